// What broken implementations would do, made of the frames and disks of a sound one.
#include "tests/quorum/world.hpp"

#include <utility>

namespace starling::quorum {

// As if no voter looked at the epoch.
void World::mutate_epoch(Packet& packet) {
    const auto as = [&]<class M>(M*) {
        if (packet.kind != M::kind) return;
        auto message = *decoded<M>(decoder_, packet.body);
        message.epoch = core(index(packet.to)).electorate().epoch();
        packet.body = encoded(message);
    };
    as(static_cast<Prepare*>(nullptr));
    as(static_cast<Accept*>(nullptr));
    as(static_cast<Read*>(nullptr));
    as(static_cast<Purge*>(nullptr));
}

// Who takes a seat finds on its disk what stood there when it lost the last one.
void World::read_old_memory(std::size_t node) {
    Host& host = hosts_[node];
    const bool votes = host.core && host.core->acceptor() != nullptr &&
                       host.core->electorate().seat_of(ids_[node])->since > 0;
    if (votes && !host.votes) {
        crash(node, host.batches.size());
        restart(node);
    }
    host.votes = votes;
}

// What a voter reads to settle a name, and what its clients do meanwhile.
bool World::is_unsettled(const Packet& packet) {
    if (packet.kind != Kind::read) return packet.kind == Kind::compare;
    const bool vacant = core(index(packet.from)).electorate().has_vacant();
    return vacant && decoded<Read>(decoder_, packet.body)->name != electorate_name;
}

// Makes this node's frames what a broken implementation would send.
void World::mutate(Packet& packet) {
    if (shape_.mutation == Mutation::lost_records && packet.kind == Kind::promise) {
        auto message = *decoded<Promise>(decoder_, packet.body);
        message.accepted = {};
        message.state = {};
        packet.body = encoded(message);
    }
    if (packet.kind == Kind::seats) {
        auto message = *decoded<Seats>(decoder_, packet.body);
        if (!message.handover) return;
        if (shape_.mutation == Mutation::unsettled) {
            message.handover->settled = message.handover->may_shrink = true;
        }
        if (shape_.mutation == Mutation::no_floor) message.handover->floor = {};
        packet.body = encoded(message);
    }
    if (shape_.mutation == Mutation::stale_read && packet.kind == Kind::read_ok) {
        auto message = *decoded<ReadOk>(decoder_, packet.body);
        if (message.accepted.is_zero()) return;
        auto& shown = shown_[{packet.from, message.name}];
        if (shown.empty() || shown.back() != message.state) shown.push_back(message.state);
        if (shown.size() < 2) return;
        message.state = shown[shown.size() - 2];
        packet.body = encoded(message);
    }
}

}  // namespace starling::quorum
