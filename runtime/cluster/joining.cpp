#include "runtime/cluster/joining.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

namespace starling::io {
namespace {

// After so long without progress, any member's file replaces the one in hand. The time doubles,
// or no transfer would end where the round trip is longer.
constexpr Duration transfer_stalled_after = std::chrono::milliseconds{1500};
constexpr Duration transfer_patience_max = std::chrono::seconds{6};

}  // namespace

std::optional<ClusterRequest> Joining::on_piece(const NodeId& member, const MeshPiece& piece,
                                                Moment now) {
    if (piece.size > mesh_file_bytes_max || piece.bytes.empty()) return std::nullopt;
    const bool is_current = member == member_ && piece.digest == digest_;
    if (!is_current) {
        const bool is_stalled = now.boot_time - progressed_ >
                                doubled(transfer_stalled_after, stalls_, transfer_patience_max);
        const bool has_changed = member == member_ && !mesh_;
        if (!member_.is_zero() && !is_stalled && !has_changed) return std::nullopt;
        if (is_stalled && !member_.is_zero()) ++stalls_;
        member_ = member;
        digest_ = piece.digest;
        progressed_ = now.boot_time;
        text_.clear();
        mesh_.reset();
    }
    if (piece.offset == text_.size() && text_.size() < piece.size) {
        append(text_, piece.bytes);
        progressed_ = now.boot_time;
        const auto certified = text_.size() < piece.size ? Result<void>() : certify_self(now.wall);
        if (!certified) trouble_ = certified.error().message;
    } else if (is_current && piece.offset != 0) {
        return std::nullopt;  // a duplicate
    }
    if (mesh_) return ClusterRequest{piece.query, 0, certificate_};
    if (text_.size() >= piece.size) return std::nullopt;
    return ClusterRequest{piece.query, text_.size()};
}

Result<void> Joining::certify_self(WallTime wall) {
    auto mesh = parse_mesh_file(starling::text_of(text_), "the mesh file of a peer");
    if (!mesh) return tl::unexpected<Error>(mesh.error());
    if (digest_of_mesh_file(text_) != digest_ || mesh->find(member_) == nullptr) {  // I1
        return failure(ErrorCode::invalid, "bad_mesh_file",
                       "a peer sent a mesh file that does not list it as a member");
    }
    auto own = certify(*mesh, root_, {own_, {}}, wall_ms(wall), gossip::role_holds_secret);
    if (!own) return tl::unexpected<Error>(own.error());
    certificate_ = encoded(own->certificate);
    const auto id_of = [](const node::Contact& each) { return each.certificate.node; };
    std::erase_if(mesh->members, [&](const auto& each) { return id_of(each) == own_.node; });
    mesh->members.push_back(std::move(*own));
    std::ranges::sort(mesh->members, {}, id_of);
    mesh_ = std::move(*mesh);
    return {};
}

std::optional<MeshFile> Joining::on_verdict(const NodeId& member, const AdmissionVerdict& verdict) {
    if (member != member_ || !mesh_) return std::nullopt;
    if (verdict.refusal.empty()) return mesh_;
    trouble_ = "a member refused this node: " + verdict.refusal;
    return std::nullopt;
}

}  // namespace starling::io
