#include "runtime/cluster/lan_search.hpp"

#include "runtime/os/lan_group.hpp"

#include <sodium.h>

#include <algorithm>
#include <chrono>

namespace starling::io {
namespace {

constexpr Duration lan_query_period = std::chrono::milliseconds{350};
constexpr Duration lan_meshes_compared_for = std::chrono::milliseconds{300};
constexpr Duration lan_responder_kept = std::chrono::seconds{3};
constexpr std::size_t lan_responders_max = 16;

}  // namespace

LanSearch::LanSearch(const SigningKey& root, const Token& own, const DatagramSocket& socket)
    : root_(root), own_(own), socket_(socket) {
    randombytes_buf(&run_, sizeof run_);
}

void LanSearch::on_tick(BootTime now) {
    if (now < query_at_) return;
    query_at_ = now + lan_query_period;
    std::erase_if(responders_,
                  [&](const auto& each) { return now - each.second.since > lan_responder_kept; });
    const ClusterRequest request{{run_, ++round_, 0}};
    const LanFaults faults =
        send_to_lan(socket_, signed_datagram(DatagramKind::request, encoded(request), root_));
    fault_ = faults.empty() ? "" : *faults.begin();
}

Result<void> LanSearch::on_piece(const NodeId& member, const MeshPiece& piece, const Endpoint& from,
                                 Moment now) {
    if (responders_.size() >= lan_responders_max && !responders_.contains(member)) return {};  // I3
    Joining& joining = responders_.try_emplace(member, Responder{{root_, own_}, now.boot_time})
                           .first->second.joining;
    const auto request = joining.on_piece(member, piece, now);
    if (!joining.trouble().empty()) trouble_ = joining.trouble();
    if (const auto& file = joining.mesh()) {
        const MeshId found = file->genesis.mesh_id();
        if (!mesh_) compared_until_ = now.boot_time + lan_meshes_compared_for;
        if (mesh_.value_or(found) != found) {
            return failure(ErrorCode::invalid, "mesh_foreign",
                           "two meshes on this network accept the secret: " + mesh_->brief() +
                               " and " + found.brief(),
                           "name members of the right one with --peers instead of --lan");
        }
        mesh_ = found;
        if (now.boot_time < compared_until_) return {};
        if (!responders_.contains(sponsor_)) sponsor_ = member;
        if (member != sponsor_) return {};
    }
    if (request)
        socket_.send(from, signed_datagram(DatagramKind::request, encoded(*request), root_));
    return {};
}

std::optional<MeshFile> LanSearch::on_verdict(const NodeId& member,
                                              const AdmissionVerdict& verdict) {
    const auto found = responders_.find(member);
    if (found == responders_.end() || member != sponsor_) return std::nullopt;
    auto mesh = found->second.joining.on_verdict(member, verdict);
    trouble_ = found->second.joining.trouble();
    return mesh;
}

std::string LanSearch::waiting_for() const {
    std::string text = "waiting for a member with --lan and the same secret";
    if (!fault_.empty()) text += "; " + fault_;
    if (!first_lan_host()) return text + "; this machine has no IPv4 network with multicast";
    return trouble_.empty() ? text : text + "; " + trouble_;
}

}  // namespace starling::io
