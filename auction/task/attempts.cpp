// The attempts of a task: their encoding, and how two lists of them merge.
#include "auction/messages/encoding.hpp"
#include "auction/task/task.hpp"
#include "base/characters.hpp"
#include "base/limits.hpp"

#include <algorithm>
#include <set>
#include <utility>

namespace starling::auction {
namespace {

// A table for each attempt would not fit into a frame.
void drop_earlier_tables(Attempts& attempts) {
    bool has_later = false;
    for (auto each = attempts.rbegin(); each != attempts.rend(); ++each) {
        if (has_later) each->bids = Bytes();
        has_later = has_later || !each->bids.empty();
    }
}

// Declines decide who may take the task, so the last one of each agent outlasts other attempts.
Attempts::iterator first_to_forget(Attempts& attempts, const Epoch& spared) {
    const auto older_end = attempts.begin() + static_cast<std::ptrdiff_t>(attempts.size() / 2);
    for (auto each = attempts.begin(); each != older_end; ++each) {
        const auto replaces = [&](const Attempt& later) {
            return later.end == each->end && later.worker.agent == each->worker.agent;
        };
        const bool is_needed =
            is_decline(each->end) && std::none_of(each + 1, attempts.end(), replaces);
        if (each->epoch != spared && !is_needed) return each;
    }
    return attempts.begin() + (attempts.front().epoch == spared ? 1 : 0);
}

}  // namespace

std::string_view name_of(AttemptEnd end) {
    switch (end) {
        case AttemptEnd::running:
            return "running";
        case AttemptEnd::done:
            return "done";
        case AttemptEnd::failed:
            return "failed";
        case AttemptEnd::crashed:
            return "crashed";
        case AttemptEnd::lease_lost:
            return "lease_lost";
        case AttemptEnd::left:
            return "left";
        case AttemptEnd::run_limit:
            return "run_limit";
        case AttemptEnd::declined:
        case AttemptEnd::unwanted:
            return "declined";
        case AttemptEnd::superseded:
            return "superseded";
        case AttemptEnd::postponed:
            return "postponed";
        case AttemptEnd::stopped:
            return "stopped";
        case AttemptEnd::suspended:
            return "suspended";
        case AttemptEnd::unable:
            return "unable";
    }
    return "unknown";
}

void Attempt::encode(Writer& out) const {
    const bool has_worker = worker != WorkerName{} || failures_before > 0 || lost_before > 0 ||
                            !bids.empty() || retry.is_set();
    const bool more = rest != Duration{0} || run > 0 || has_worker;
    out.list((more ? 10U : 8U) + (has_worker ? 4U : 0U) + (retry.is_set() ? 1U : 0U));
    epoch.encode(out);
    out.id(node);
    out.uint(started_ms);
    out.uint(ended_ms);
    put_enum(out, end);
    out.boolean(executed);
    out.boolean(refused);
    out.text(reason);
    if (!more) return;
    out.duration(rest);
    out.uint(run);
    if (!has_worker) return;
    worker.encode(out);
    out.uint(failures_before);
    out.uint(lost_before);
    out.bytes(bids);
    if (retry.is_set()) retry.encode(out);
}

bool Attempt::decode(Reader& in, Attempt& attempt) {
    take(in, attempt.epoch);
    attempt.node = in.id<NodeId>();
    attempt.started_ms = in.uint();
    attempt.ended_ms = in.uint();
    attempt.end = take_enum<AttemptEnd>(in, 14);
    attempt.executed = in.boolean();
    attempt.refused = in.boolean();
    attempt.reason = take_text(in, limits::name_bytes);
    if (in.remaining() > 0) {
        attempt.rest = in.duration();
        attempt.run = static_cast<std::uint32_t>(in.uint(limits::task_rounds));
    }
    if (in.remaining() > 0) {
        take(in, attempt.worker);
        attempt.failures_before = static_cast<std::uint32_t>(in.uint(limits::task_rounds));
        attempt.lost_before = static_cast<std::uint32_t>(in.uint(limits::task_rounds));
        attempt.bids = take_bytes(in, limits::bid_table_bytes);
    }
    if (in.remaining() > 0) read_field(in, attempt.retry);
    return in.ok();
}

std::string cut_text(std::string text) {
    text.resize(text_start(text, limits::name_bytes).size());
    return text;
}

void merge(Attempts& into, const Attempts& news) {
    for (const Attempt& fresh : news) {
        Attempt& known = attempt_of(into, fresh.epoch, fresh.node);
        Attempt other = fresh;
        // Nobody goes back to running.
        if (known.end == AttemptEnd::running || fresh.end != AttemptEnd::running) {
            std::swap(known, other);
        }
        known.refused = known.refused || other.refused;
        known.executed = known.executed || other.executed;
        known.run = std::max(known.run, other.run);
        known.failures_before = std::max(known.failures_before, other.failures_before);
        known.lost_before = std::max(known.lost_before, other.lost_before);
        if (known.worker == WorkerName{}) known.worker = std::move(other.worker);
        if (!known.retry.is_set()) known.retry = other.retry;
        // A whole table replaces the marker of an archived one.
        if (known.bids.size() < other.bids.size()) known.bids = std::move(other.bids);
    }
    drop_earlier_tables(into);
}

void set_table(Attempts& attempts, const Epoch& epoch, Bytes table) {
    const auto attempt = std::ranges::find(attempts, epoch, &Attempt::epoch);
    if (attempt != attempts.end()) attempt->bids = std::move(table);
    drop_earlier_tables(attempts);
}

// Old attempts are forgotten, but not how many they were: runs are numbered.  Two runners of which
// the second did not know what the first awarded last may have given one number twice.
std::uint32_t runs_in(const Attempts& attempts) {
    std::uint32_t last = 0;
    std::uint32_t unnumbered = 0;
    std::set<std::pair<std::uint32_t, NodeId>> known;
    for (const Attempt& each : attempts) {
        if (!each.executed) continue;
        last = std::max(last, each.run);
        if (each.run == 0) ++unnumbered;
        if (each.run > 0) known.emplace(each.run, each.node);
    }
    return std::max(last, static_cast<std::uint32_t>(known.size())) + unnumbered;
}

void note_run(Attempts& attempts, const Epoch& epoch, const NodeId& node) {
    std::uint32_t last = 0;
    for (const Attempt& each : attempts) last = std::max(last, each.run);
    Attempt& attempt = attempt_of(attempts, epoch, node);
    if (std::exchange(attempt.executed, true) || attempt.run > 0) return;
    attempt.run = last + 1;
}

const Attempt* find_attempt(const Attempts& attempts, const Epoch& epoch) {
    const auto found = std::find_if(attempts.begin(), attempts.end(),
                                    [&](const Attempt& each) { return each.epoch == epoch; });
    return found == attempts.end() ? nullptr : &*found;
}

bool was_another(const Attempts& attempts, const Epoch& epoch, const NodeId& node) {
    const Attempt* known = find_attempt(attempts, epoch);
    return known != nullptr && known->started_ms != 0 && known->node != node;
}

Attempt& attempt_of(Attempts& attempts, const Epoch& epoch, const NodeId& node) {
    const auto position = [&] {
        return std::lower_bound(attempts.begin(), attempts.end(), epoch,
                                [](const Attempt& a, const Epoch& b) { return a.epoch < b; });
    };
    auto place = position();
    if (place != attempts.end() && place->epoch == epoch) return *place;
    place = attempts.insert(place, Attempt{.epoch = epoch, .node = node, .reason = {}});
    if (attempts.size() <= limits::attempts_kept) return *place;
    attempts.erase(first_to_forget(attempts, epoch));
    return *position();
}

}  // namespace starling::auction
