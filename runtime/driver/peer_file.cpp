#include "runtime/driver/peer_file.hpp"

#include <algorithm>
#include <utility>

namespace starling::io {

void PeerFile::add_to(MeshFile& mesh) const {
    if (mesh.members.size() != 1) return;
    auto known = read_mesh_file(path_);
    if (!known || known->genesis.mesh_id() != mesh.genesis.mesh_id()) return;
    const NodeId self = mesh.members.front().certificate.node;
    for (node::Contact& member : known->members) {
        if (member.certificate.node != self) mesh.members.push_back(std::move(member));
    }
    std::ranges::sort(mesh.members, {}, [](const auto& each) { return each.certificate.node; });
    mesh.rotations = std::move(known->rotations);
}

void PeerFile::follow(std::span<const TraceRecord> traced, CallQueue& calls) {
    const auto has = [&](Event event) {
        return std::ranges::find(traced, event, &TraceRecord::event) != traced.end();
    };
    const bool has_removal = has(Event::member_removed);
    if (!has_removal && !has(Event::member_joined) && !has(Event::member_alive)) return;
    const auto take = [this, has_removal](ByteView body, bool /*last*/) {
        if (body.empty()) return;  // the node is closing
        Decoder decoder;
        const auto answer = node::answer_from<node::MeshAnswer>(decoder, body);
        if (answer) store(mesh_file_of(*answer), has_removal);
    };
    constexpr std::uint32_t members_kept = 8;  // the voters come first
    static_cast<void>(calls.post(node::request_bytes(node::MeshAsk{members_kept}), take));
}

void PeerFile::store(const MeshFile& mesh, bool follows_removal) {
    if (mesh.members.size() > 1) {
        writer_.replace(text_of(mesh));
    } else if (follows_removal) {
        writer_.replace(std::nullopt);
    }
}

}  // namespace starling::io
