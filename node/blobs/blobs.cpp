#include "node/blobs/blobs.hpp"

#include "node/kit/pools.hpp"

#include <algorithm>
#include <string>
#include <utility>

namespace starling::node {
namespace {

constexpr std::size_t frames_held_for_blobs_max = 16'384;  // senders repeat those that are dropped
constexpr Duration blob_refusal_shown = std::chrono::minutes{1};
constexpr Duration blob_poll_period = std::chrono::milliseconds{250};
constexpr Duration blob_memory_poll = std::chrono::milliseconds{10};

}  // namespace

Blobs::Blobs(const RecordSource& records, const gossip::Gossip& gossip, Boot boot, BootTime now)
    : store(records, boot, now),
      downloads(store, gossip),
      writes(store, downloads, gossip),
      answers(store, downloads) {
    apply(owners_.load(records), now);
}

std::optional<Error> Blobs::refusal(std::size_t bytes, Pool pool) const {
    if (pool == Pool::values && used() + bytes > room_) {
        return Error{ErrorCode::overloaded, "large_values_full",
                     "this node stores " + size_text(used()) +
                         " of large values and values on disk, so " + size_text(bytes) +
                         " more would exceed the limit of " + size_text(room_),
                     "delete such keys or raise storage.values in the policy; the space of a "
                     "deleted value is free a minute later",
                     Changed::no};
    }
    if (store.writing_bytes() + bytes <= limits::blobs_unwritten_bytes) return std::nullopt;
    return Error{ErrorCode::overloaded, "overloaded",
                 "1 GiB of large values is waiting for this node's disk",
                 "send fewer large values at a time, and retry", Changed::no};
}

bool Blobs::is_full() const {
    const std::uint64_t wanted = ticked_ < refused_at_ + blob_refusal_shown ? refused_bytes_ : 0;
    return used() + std::max<std::uint64_t>(wanted, limits::value_bytes) > room_;
}

Result<BlobRef> Blobs::put(Bytes value, const Turn& turn, Pool pool) {
    if (pool == Pool::values && used() + value.size() > room_) {
        refused_bytes_ = value.size();
        refused_at_ = turn.now.boot_time;
    }
    if (auto error = refusal(value.size(), pool)) return tl::unexpected(std::move(*error));
    return store.put(std::move(value), turn.now.boot_time, turn.out);
}

void Blobs::on_frame(const NodeId& from, ByteView body) {
    for (const BlobRef& ref : blob_refs_in(body)) downloads.hint(ref, from);
}

void Blobs::hold_frame(const FrameName& name, HeldFrame frame) {
    const auto held = frames_.find(name);
    if (held != frames_.end()) frame.since = held->second.since;
    if (held != frames_.end() || frames_.size() < frames_held_for_blobs_max) {
        frames_.insert_or_assign(name, std::move(frame));
    }
}

void Blobs::on_tick(const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    ticked_ = now;
    std::erase_if(frames_, [&](const auto& each) {
        const HeldFrame& frame = each.second;
        bool has_all = true;
        bool waits = false;
        for (const BlobRef& ref : frame.blobs) {
            if (downloads.await(ref, now)) continue;
            has_all = false;
            waits = waits || !downloads.is_unavailable(ref, frame.since, now);
        }
        if (!waits) frame.handle(has_all, turn);
        return !waits;
    });
    writes.on_tick(turn);
    answers.on_tick(turn);
    store.drop_expired(now, turn.out);
    downloads.on_tick(turn);
}

void Blobs::apply(const std::vector<BlobOwners::Change>& changes, BootTime now) {
    for (const BlobOwners::Change& change : changes) {
        store.on_owner(change, now);
        if (change.is_added) downloads.begin(change.blob);
    }
}

bool Blobs::end_turn(BootTime now, Effects& out) {
    const auto changes = owners_.follow(out);
    apply(changes, now);
    // The node that offers a task or records a step keeps the value for as long as it repeats that.
    for (const Outgoing& frame : out.outgoing()) {
        if (frame.kind != Kind::record && frame.kind != Kind::log_write) continue;
        for (const BlobRef& ref : blob_refs_in(out.view(frame.body))) store.shorten_pin(ref, now);
    }
    answers.hold(now, out);
    return !changes.empty() || answers.is_due();
}

std::optional<BootTime> Blobs::next_deadline() const {
    if (answers.is_due()) return BootTime{};
    const auto next = earlier(store.next_deadline(), downloads.next_deadline());
    if (frames_.empty() && writes.is_idle() && answers.is_idle()) return next;  // I3
    return earlier(next, ticked_ + (answers.awaits_memory() ? blob_memory_poll : blob_poll_period));
}

}  // namespace starling::node
