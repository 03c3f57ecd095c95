#include "node/blobs/blob_writes.hpp"

#include <algorithm>
#include <string_view>

namespace starling::node {
namespace {

constexpr Duration blob_keep_period = std::chrono::milliseconds{500};
constexpr Duration blob_keeper_patience = std::chrono::seconds{3};
constexpr std::size_t blob_keepers_spare = 2;  // tried in place of those that fail

}  // namespace

void BlobWrites::add(Write write) {
    keys_.insert(write.keys.begin(), write.keys.end());
    for (const BlobRef& ref : write.blobs) {
        Copying& copying = copying_[ref];
        ++copying.writes;
        copying.peers = std::max(copying.peers, write.copies - 1);
    }
    writes_.push_back(std::move(write));
}

void BlobWrites::on_keep(const NodeId& from, const BlobKeep& keep, const Turn& turn) {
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
    const auto needs_more = [&] {
        return copying.stored.size() + copying.asked.size() < copying.peers &&
               copying.tried.size() < copying.peers + blob_keepers_spare;
    };
    const auto ask = [&](std::span<const NodeId> nodes) {
        for (const NodeId& node : nodes) {
            if (!needs_more() || node == gossip_.id() || !gossip_.may_answer(node)) continue;
            if (!copying.tried.insert(node).second) continue;
            copying.asked[node] = now;
            copying.repeat_at = now;
        }
    };
    if (needs_more()) ask(turn.neighbours);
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

void BlobWrites::run(const Write& write, const Turn& turn) {
    std::size_t copies = write.copies;
    for (const BlobRef& ref : write.blobs) {
        Copying& copying = copying_.at(ref);
        copies = std::min(copies, copying.stored.size() + 1);
        if (--copying.writes == 0) copying_.erase(ref);
    }
    for (const std::string& key : write.keys) keys_.erase(keys_.find(key));
    write.run(copies, turn);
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
        if (is_ready(*write) && std::ranges::none_of(write->keys, is_blocked)) {  // I1
            run(*write, turn);
            write = writes_.erase(write);
        } else {
            blocked.insert(write->keys.begin(), write->keys.end());
            ++write;
        }
    }
}

}  // namespace starling::node
