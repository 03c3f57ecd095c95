#include "node/blobs/blob_writes.hpp"

#include "node/kit/departures.hpp"

#include <algorithm>
#include <string_view>

namespace starling::node {
namespace {

constexpr Duration blob_keep_period = std::chrono::milliseconds{500};
constexpr Duration blob_keeper_patience = std::chrono::seconds{3};
constexpr std::size_t blob_keepers_spare = 2;  // tried in place of those that fail
constexpr unsigned blob_stores_per_write = 3;
constexpr Duration blob_keepers_equally_near = std::chrono::milliseconds{10};

// The write waits for its keepers, and a slow link shows in the round trip.
std::vector<NodeId> nearest_first(std::span<const NodeId> nodes, const gossip::Gossip& gossip) {
    std::vector<NodeId> sorted(nodes.begin(), nodes.end());
    const Duration unknown = gossip.farthest();
    std::ranges::stable_sort(sorted, {}, [&](const NodeId& node) {
        return gossip.round_trip_to(node).value_or(unknown) / blob_keepers_equally_near;
    });
    return sorted;
}

}  // namespace

void BlobWrites::add(Write write) {
    keys_.insert(write.keys.begin(), write.keys.end());
    for (const BlobRef& ref : write.blobs)
        count_write(ref, write.copies).needs_lasting_peers |= write.needs_lasting_peers;
    writes_.push_back({std::move(write)});
}

void BlobWrites::set_keeps_for_peers(bool keeps) {
    keeps_for_peers_ = keeps;
    if (!keeps) keeping_.clear();
}

bool BlobWrites::is_lasting(const NodeId& node) const {
    const auto member = gossip_.member(node);
    return member && !member->is_ephemeral() && !goes_for_ever(gossip_, node);
}

BlobWrites::Copying& BlobWrites::count_write(const BlobRef& ref, std::size_t copies) {
    Copying& copying = copying_[ref];
    ++copying.writes;
    copying.peers = std::max(copying.peers, copies - 1);
    return copying;
}

void BlobWrites::on_keep(const NodeId& from, const BlobKeep& keep, const Turn& turn) {
    if (!keeps_for_peers_) return;
    const BootTime now = turn.now.boot_time;
    store_.pin(keep.blob, now + limits::blob_pinned);
    downloads_.hint(keep.blob, from);
    const bool is_new = keeping_.insert_or_assign({keep.blob, from}, now).second;
    // Silence makes the writer choose another peer.
    if (!is_new && !downloads_.is_failing(keep.blob)) turn.out.send(from, BlobKept{keep.blob});
}

void BlobWrites::on_kept(const NodeId& from, const BlobKept& kept, BootTime now) {
    const auto found = copying_.find(kept.blob);
    if (found == copying_.end() || !found->second.tried.contains(from)) return;
    Copying& copying = found->second;
    if (kept.is_stored) {
        copying.stored.insert(from);
        copying.asked.erase(from);
    } else if (copying.asked.contains(from)) {
        copying.asked[from] = now;
    }
}

void BlobWrites::copy(const BlobRef& ref, Copying& copying, const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    store_.pin(ref, now + limits::blob_pinned);
    const Duration patience = blob_keeper_patience + 4 * gossip_.farthest();
    std::erase_if(copying.asked, [&](const auto& each) {
        return now >= each.second + patience || !gossip_.may_answer(each.first);
    });
    // If each spare waited for the last one to fail, an isolated node would outlast its client.
    const bool is_doubtful = std::ranges::any_of(
        copying.asked, [&](const auto& each) { return now >= each.second + patience * 2 / 5; });
    const auto needs_more = [&] {
        return copying.stored.size() + (is_doubtful ? 0 : copying.asked.size()) < copying.peers &&
               copying.tried.size() < copying.peers + blob_keepers_spare;
    };
    const auto ask = [&](std::span<const NodeId> nodes) {
        for (const NodeId& node : nodes) {
            if (!needs_more() || node == gossip_.id() || !gossip_.may_answer(node)) continue;
            if (copying.needs_lasting_peers && !is_lasting(node)) continue;
            if (!copying.tried.insert(node).second) continue;
            copying.asked[node] = now;
            copying.repeat_at = now;
        }
    };
    if (needs_more()) ask(nearest_first(turn.neighbours, gossip_));
    if (needs_more()) ask(gossip_.ids_after(std::nullopt, limits::members));
    if (now < copying.repeat_at) return;
    copying.repeat_at = now + blob_keep_period;
    for (const auto& [node, heard] : copying.asked) turn.out.send(node, BlobKeep{ref});
}

bool BlobWrites::is_ready(const Write& write) const {
    return std::ranges::all_of(write.blobs, [&](const BlobRef& ref) {
        const Copying& copying = copying_.at(ref);
        const bool is_copied = copying.stored.size() + 1 >= write.copies || copying.asked.empty();
        return is_copied && !store_.is_writing(ref);  // I2
    });
}

bool BlobWrites::has_read(const Held& write, const Turn& turn) {
    bool has_all = true;
    for (const BlobRef& ref : write.reads) {
        const bool is_here = downloads_.await(ref, turn.now.boot_time) || store_.is_writing(ref);
        if (!is_here || store_.read(ref, turn.out) == nullptr) has_all = false;
    }
    return has_all;
}

bool BlobWrites::prepare(Held& write, const Turn& turn) {
    const Needs needs = write.prepare(write.stores < blob_stores_per_write, turn);
    const bool reads_others = needs.reads != write.reads;
    for (const BlobRef& ref : needs.reads) store_.begin_use(ref);
    for (const BlobRef& ref : std::exchange(write.reads, needs.reads)) store_.end_use(ref);
    const std::size_t known = write.blobs.size();
    for (const BlobRef& ref : needs.blobs) {
        if (std::ranges::find(write.blobs, ref) != write.blobs.end()) continue;
        write.blobs.push_back(ref);
        copy(ref, count_write(ref, write.copies), turn);
    }
    if (write.blobs.size() > known) ++write.stores;
    return reads_others || write.blobs.size() > known;
}

// I3
bool BlobWrites::advance(Held& write, const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    if (write.is_early && write.is_early(now)) return false;
    if (!write.prepare) return is_ready(write);
    while (is_ready(write)) {
        if (!write.prepared) write.prepared = now;
        if (now >= *write.prepared + limits::blob_patience) return true;
        // While a value is missing, its key may get another one that is here.
        const bool had_read = has_read(write, turn);
        if (!prepare(write, turn)) return had_read;
    }
    return false;
}

void BlobWrites::run(const Held& write, const Turn& turn) {
    std::size_t copies = write.copies;
    for (const BlobRef& ref : write.blobs) {
        Copying& copying = copying_.at(ref);
        const auto peers = std::ranges::count_if(copying.stored, [&](const NodeId& node) {
            return !write.needs_lasting_peers || is_lasting(node);
        });
        copies = std::min(copies, static_cast<std::size_t>(peers) + 1);
        if (--copying.writes == 0) copying_.erase(ref);
    }
    for (const std::string& key : write.keys) keys_.erase(keys_.find(key));
    write.run(copies, turn);
    for (const BlobRef& ref : write.reads) store_.end_use(ref);
}

void BlobWrites::on_tick(const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    std::erase_if(keeping_, [&](const auto& each) {
        const auto& [ref, writer] = each.first;
        if (!downloads_.await(ref, now)) return now >= each.second + blob_keeper_patience;
        turn.out.send(writer, BlobKept{ref, true});
        return true;
    });
    for (auto& [ref, copying] : copying_) copy(ref, copying, turn);
    std::set<std::string_view> blocked;
    const auto is_blocked = [&](const std::string& key) { return blocked.contains(key); };
    for (auto write = writes_.begin(); write != writes_.end();) {
        if (std::ranges::none_of(write->keys, is_blocked) && advance(*write, turn)) {  // I1
            run(*write, turn);
            write = writes_.erase(write);
        } else {
            blocked.insert(write->keys.begin(), write->keys.end());
            ++write;
        }
    }
}

}  // namespace starling::node
