#include "crdt/store.hpp"

#include "base/buggify.hpp"
#include "base/mutant.hpp"
#include "base/probes.hpp"

#include <algorithm>
#include <iterator>

namespace starling::crdt {

Store::Store(const Setup& setup, const Verifier& verifier, const RecordSource& records, Moment now)
    : key_(setup.key),
      own_{setup.key.id(), setup.boot},
      log_limit_(std::max(setup.log_bytes, limits::log_bytes_min)),
      log_age_(setup.log_age),
      verifier_(verifier),
      origins_(own_, records),
      volumes_(records, origins_),
      pieces_(records),
      given_ids_(records, origins_),
      events_(records, setup.events),
      event_gaps_(records),
      event_streams_(records),
      values_(records, setup.random_seed),
      given_(origins_, values_, given_ids_),
      taken_(setup.boot, records, setup.swap),
      retirement_(own_.node),
      purge_(own_, origins_, values_.tombstones()) {
    values_.tell(&given_);
    for (const auto& [origin, head] : origins_.all()) clock_.observe(head.time, now.wall);
    origin_reused_ = origins_.counter_of(own_) > 0;  // a new boot has written nothing yet
}

bool Store::origin_reused() const {
    const Head* own = origins_.find(own_);
    return origin_reused_ || (own != nullptr && own->frozen);
}

WantVerdict Store::on_want(const NodeId& from, const Want& message, Effects& out) {
    Want stored{{}, message.evidence, message.bytes};
    for (Range range : message.ranges) {
        if (origins_.is_retired(range.origin) && !message.evidence) {
            STARLING_PROBE(retired_wanted);
            if (STARLING_MUTANT(134, true, false)) out.send(from, LogGone{range.origin});
            continue;
        }
        const Head* head = origins_.find(range.origin);
        const std::uint64_t begin = head == nullptr ? 1 : head->from;
        if (range.from < begin && !message.evidence) {
            out.send(from, LogGone{range.origin});
            continue;
        }
        range.from = std::max(range.from, begin);
        if (range.from <= range.to) stored.ranges.push_back(range);
    }
    return serves_.on_want(from, stored, volatile_order_, out);
}

void Store::on_backlog(const NodeId& from, Moment now, Effects& out) {
    pulls_.on_backlog(from, now.boot_time);
    taken_.on_backlog(from, now.boot_time, out);
}

bool Store::on_fetched(std::uint64_t tag, std::span<const ByteView> stored, Effects& out) {
    return serves_.on_fetched(tag, stored, out);
}

CopiesVerdict Store::on_copies(const NodeId& from, const Copies& message) {
    if (message.origin != own_ || from == own_.node) return CopiesVerdict::not_mine;
    held_[from] = message.counter;
    copy_waits_.held(from, message.counter, reached_);
    if (copy_waits_.count() == 0) copies_due_.reset();
    return CopiesVerdict::counted;
}

void Store::on_reconcile(const NodeId& peer, Moment now, Effects& out) {
    seal(out);
    const auto [last, first_time] = reconciled_.try_emplace(peer, now.boot_time);
    if (!first_time && now.boot_time - last->second < limits::reconcile_period) return;
    last->second = now.boot_time;

    STARLING_PROBE(heads_reconciled);
    Heads heads{Purpose::reconcile, std::nullopt, std::nullopt, {}};
    for (const auto& [origin, head] : origins_.all()) {
        if (head.counter == 0) continue;
        const bool small = !heads.entries.empty() && STARLING_BUGGIFY(heads_in_small_frames);
        if (small || heads.entries.size() == limits::list_entries) {
            heads.through = heads.entries.back().origin;
            out.send(peer, heads);
            heads = {Purpose::reconcile, heads.through, std::nullopt, {}};
        }
        heads.entries.push_back(entry_of(origin, head));
    }
    out.send(peer, heads);
}

void Store::on_peer_lost(const NodeId& peer) {
    pulls_.forget_peer(peer);
    given_.on_peer_lost(peer);
    taken_.on_peer_lost(peer);
    catch_up_.on_peer_lost(peer);
    reconciled_.erase(peer);
    held_.erase(peer);
}

void Store::catch_up(std::span<const NodeId> neighbours, std::span<const NodeId> greeted,
                     Moment now, Effects& out) {
    for (const NodeId& peer : greeted) on_reconcile(peer, now, out);
    // The vector stands still until a snapshot is whole, and while the disk is behind.
    if (taken_.is_copying() || !pace_.has_room()) return catch_up_.wait_on();
    catch_up_.look(neighbours, origins_, now.boot_time);
}

HeadsVerdict Store::on_heads(const NodeId& from, const Heads& message, Moment now, Effects& out) {
    seal(out);
    HeadsVerdict worst = HeadsVerdict::level;
    for (const HeadEntry& entry : message.entries) {
        worst = std::max(worst, on_head(from, entry, out));
    }
    if (message.purpose == Purpose::reconcile) answer_heads(from, message, out);
    if (message.purpose == Purpose::same) retirement_.on_same(from, message);
    if (message.purpose == Purpose::compare && has_exactly(message)) {
        out.send(from, Heads{Purpose::same, message.after, message.through, message.entries});
    }
    if (message.purpose == Purpose::purge) out.send(from, purge_.response_to(message));
    if (message.purpose == Purpose::purged) purge_.on_response(from, message);
    if (is_answer(message.purpose)) catch_up_.on_answer(from, message, origins_);
    if (message.purpose == Purpose::confirm && !message.entries.empty()) {
        const Origin& origin = message.entries.back().origin;
        const std::uint64_t counter = origins_.counter_of(origin);
        if (origin.node == from && counter > 0) out.send(from, Copies{origin, counter});
    }
    ask_on(now, out);
    return worst;
}

HeadsVerdict Store::on_head(const NodeId& from, const HeadEntry& entry, Effects& out) {
    const Head* head = origins_.find(entry.origin);
    if (head != nullptr && head->frozen) return HeadsVerdict::level;
    if (origins_.is_retired(entry.origin)) return HeadsVerdict::level;
    const std::uint64_t here = head == nullptr ? 0 : head->counter;
    if (entry.counter > here + STARLING_MUTANT(28, 0U, 1U)) {
        STARLING_PROBE(heads_show_more);
        pulls_.want(entry.origin, entry.counter, from);
        return HeadsVerdict::behind;
    }
    const bool differs =
        entry.counter > 0 && entry.counter == here && entry.chain != head->chain.prefix();
    if (!differs) return HeadsVerdict::level;
    // Hearsay: only a signed batch convicts.  The one that ends here begins at most so far back.
    const std::uint64_t back = limits::operations_per_batch - 1;
    out.send(from, Want{{{entry.origin, here > back ? here - back : 1, here}}, true});
    return HeadsVerdict::suspicious;
}

// Tells a peer what it lacks of the range that its entries speak for, range by range.
void Store::answer_heads(const NodeId& from, const Heads& message, Effects& out) const {
    if (message.after && message.through && *message.after >= *message.through) return;
    const auto& all = origins_.all();
    auto place = message.after ? all.upper_bound(*message.after) : all.begin();
    const auto end = message.through ? all.upper_bound(*message.through) : all.end();
    auto theirs = message.entries.begin();
    Heads answer{Purpose::answer, message.after, std::nullopt, {}};
    // Both are sorted by origin.
    for (; place != end; ++place) {
        const auto& [origin, head] = *place;
        theirs =
            std::find_if(theirs, message.entries.end(),
                         [&from = origin](const HeadEntry& entry) { return entry.origin >= from; });
        const bool named = theirs != message.entries.end() && theirs->origin == origin;
        if (head.counter <= (named ? theirs->counter : 0)) continue;
        answer.entries.push_back(entry_of(origin, head));
        const bool small = STARLING_BUGGIFY(answers_in_small_frames);
        if (!small && answer.entries.size() < limits::list_entries) continue;
        answer.through = origin;
        out.send(from, answer);
        answer = {Purpose::answer, origin, std::nullopt, {}};
    }
    if (!answer.entries.empty()) STARLING_PROBE(heads_answered);
    if (catch_up_.is_done()) answer.purpose = Purpose::answer_of_caught_up;
    answer.through = message.through;
    out.send(from, answer);
}

void Store::ask_copies(const Step& step) {
    const Head* own = origins_.find(own_);
    step.out.send_all(step.links,
                      Heads{Purpose::confirm, std::nullopt, std::nullopt, {entry_of(own_, *own)}});
}

void Store::ask_far_copies(std::vector<NodeId> far, std::size_t neighbours, Moment now,
                           Effects& out) {
    ask_holders(copy_waits_.to_ask(std::move(far), neighbours, now.boot_time), now, out);
}

void Store::ask_holders(std::span<const NodeId> members, Moment now, Effects& out) {
    if (members.empty()) return;
    seal(out);
    ask_copies({members, now, out});
    out.hold_until_durable(Kind::heads);  // until then, the members could not fetch the batch
}

void Store::ask_on(Moment now, Effects& out) {
    if (!pace_.has_room()) return;
    pulls_.ask(origins_, now, out);
    taken_.ask_on(now.boot_time, out);
}

bool Store::on_disk(std::uint64_t handed, std::uint64_t durable) {
    const bool waited = !pace_.has_room();
    pace_.on_disk(handed, durable);
    return waited && pace_.has_room();
}

void Store::on_tick(std::span<const NodeId> links, Moment now, Effects& out) {
    seal(out);
    volatile_order_.drop_expired(now.boot_time);
    if (const std::set<Origin> held = volatile_order_.take_held(); !held.empty()) {
        for (const Origin& origin : held) wake(origin, {links, now, out});
        wake_released({links, now, out});
    }
    pulls_.on_tick(now);
    ask_on(now, out);
    if (copy_waits_.count() == 0) copies_due_.reset();
    if (copies_due_ && now.boot_time >= *copies_due_) {
        copies_due_ = now.boot_time + limits::copies_period;
        ask_copies({links, now, out});
    }
    given_.on_tick(now.boot_time);
    taken_.on_tick(now, out);
    if (pace_.has_room()) join_some(out);
    if (!taken_.is_joining()) before_snapshot_ = nullptr;
    clear_stale_twins({links, now, out});
    forget_tombstones({links, now, out});
    if (can_start_snapshot()) given_.start_waiting(now, out);
    ticked_ = now.boot_time;
    pieces_.on_tick(now.boot_time, log_limit_ / 4, out);
    given_ids_.on_tick(now, out);
    keep_to_budget(now, out);
    events_.keep_to_budget(now.wall, out);
}

std::optional<BootTime> Store::next_deadline() const {
    if (can_start_snapshot() || twins_.has_clears()) return BootTime{};  // at once
    const auto goes_on = pace_.has_room() ? taken_.next_deadline() : ticked_ + limits::disk_look;
    const auto next =
        earlier(earlier(given_.next_deadline(), goes_on), volatile_order_.next_deadline());
    const auto cleaning = earlier(given_ids_.next_deadline(), purge_.next_deadline());
    return earlier(earlier(next, cleaning), earlier(pulls_.next_deadline(), copies_due_));
}

void Store::check(Invariants& found) const {
    origins_.check(found);
    waiting_.check(found);
    pulls_.check(found);
    values_.check(found, [&](const Dot& dot) {
        return origins_.covers(dot) || (dot.origin == own_ && dot.counter < next_counter());
    });
    found.require(
        !open_ || (open_->origin == own_ && open_->first == origins_.counter_of(own_) + 1),
        "Store: the open batch follows this node's last one (I6)");
    found.require(open_operations_ == (open_ ? open_->operations() : 0),
                  "Store: it counts the operations of the open batch");
    found.require(copy_waits_.count() == 0 || copies_due_.has_value(),
                  "Store: a write that waits for replicas has a timer");
    for (const Origin& origin : waiting_.origins()) {
        const Parcel* next = waiting_.front(origin);
        if (next == nullptr) continue;
        found.require(!origins_.is_frozen(origin) && !origins_.is_retired(origin),
                      "Store: no batch of a frozen or retired origin waits (I5)");
        const bool is_blocked = next->batch.first > origins_.counter_of(origin) + 1 ||
                                origins_.missing(next->batch) || next->volatile_write != 0;
        found.require(is_blocked || has_released_,
                      "Store: a batch waits only for something that is missing");
    }
}

}  // namespace starling::crdt
