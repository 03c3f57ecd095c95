#include "runtime/cluster/peer_survey.hpp"

#include <fmt/format.h>
#include <sodium.h>

#include <algorithm>
#include <chrono>
#include <utility>

namespace starling::io {
namespace {

constexpr Duration survey_first_pause = std::chrono::milliseconds{500};
constexpr Duration survey_longest_pause = std::chrono::seconds{5};
constexpr std::size_t surveyed_max = 32;         // entries, and addresses of one entry
constexpr std::uint64_t foreign_for_rounds = 3;  // so that a lost datagram does not end a warning

}  // namespace

PeerSurvey::PeerSurvey(SurveySetup setup, const MeshId& mesh, const SigningKey& key,
                       const DatagramSocket& socket)
    : root_(std::move(setup.root)),
      mesh_(mesh),
      key_(key),
      socket_(socket),
      pause_(survey_first_pause) {
    randombytes_buf(&run_, sizeof run_);
    setup.peers.resize(std::min(setup.peers.size(), surveyed_max));
    for (Address& address : setup.peers) entries_.push_back({std::move(address)});
}

void PeerSurvey::on_tick(const std::optional<gossip::Authority>& authority, BootTime now) {
    due_ = now + pause_;
    pause_ = doubled(pause_, 1, survey_longest_pause);
    if (!authority) return;
    if (root_ && authority->is_or_was(root_->id())) forget_secret();
    if (root_ && !download_) download_.emplace(*root_, Token{key_.id(), {}, {}});
    ++round_;
    bool is_settled = !root_;
    for (std::size_t i = 0; i < entries_.size(); ++i) {
        const Entry& entry = entries_[i];
        if (!root_ && entry.is_member && entry.foreign_until <= round_) continue;
        is_settled = false;
        const auto numeric = lookup_all(entry.address, Names::numeric_only);
        if (numeric.empty()) resolver_.ask(i, entry.address);
        query(i, numeric);
    }
    if (is_settled) due_.reset();  // I4
}

void PeerSurvey::on_names() {
    for (const Resolver::Answer& answer : resolver_.take()) {
        for (const std::uint64_t entry : answer.tickets) query(entry, answer.endpoints);
    }
}

void PeerSurvey::query(std::uint64_t entry, const std::vector<Endpoint>& endpoints) const {
    for (std::size_t i = 0; i < std::min(endpoints.size(), surveyed_max); ++i) {
        send(endpoints[i], {{run_, round_, static_cast<std::uint32_t>(entry)}});
    }
}

void PeerSurvey::send(const Endpoint& to, const ClusterRequest& request) const {
    socket_.send(to,
                 signed_datagram(DatagramKind::request, encoded(request), root_ ? *root_ : key_));
}

bool PeerSurvey::has_asked(const node::PeerQuery& query) const {
    return due_ && query.run == run_ && query.entry < entries_.size();
}

Result<void> PeerSurvey::on_response(const SignedDatagram& outer, const Endpoint& from,
                                     Moment now) {
    if (outer.kind == DatagramKind::other_secret) on_other_secret(outer);
    if (outer.kind != DatagramKind::piece || !download_) return {};
    const auto piece = message_in<MeshPiece>(outer.body);
    if (!piece || !has_asked(piece->query) || !outer.is_signed_by(outer.signer)) return {};
    const auto request = download_->on_piece(outer.signer, *piece, now);
    const auto& verified = download_->mesh();
    if (!verified) {
        if (request) send(from, *request);  // I3
        return {};
    }
    const MeshId theirs = verified->genesis.mesh_id();
    forget_secret();
    if (theirs == mesh_) return {};  // this node has missed a rotation
    return failure(
        ErrorCode::invalid, "mesh_foreign",
        fmt::format("the secret and the peer {} belong to mesh {}, but the data "
                    "directory belongs to mesh {}",
                    entries_[piece->query.entry].address.text(), theirs.brief(), mesh_.brief()),
        "correct --secret-file and --peers, or join that mesh with an empty --dir");
}

void PeerSurvey::on_other_secret(const SignedDatagram& outer) {
    const auto asked = message_in<node::PeerQuery>(outer.body);
    if (!asked || !has_asked(*asked) || outer.signer.is_zero()) return;
    Entry& entry = entries_[asked->entry];
    if (outer.signer == mesh_tag(mesh_, *asked)) {
        entry.is_member = true;
    } else {
        entry.foreign_until = round_ + foreign_for_rounds;
    }
}

void PeerSurvey::forget_secret() {  // I1
    download_.reset();
    root_.reset();
}

node::ClusterOptionsAsk PeerSurvey::report() const {
    node::ClusterOptionsAsk report{download_.has_value()};
    for (const Entry& entry : entries_) {
        if (entry.foreign_until > round_) report.foreign_peers.push_back(entry.address.text());
    }
    return report;
}

}  // namespace starling::io
