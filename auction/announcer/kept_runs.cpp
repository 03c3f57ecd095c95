#include "auction/announcer/kept_runs.hpp"

#include <algorithm>

namespace starling::auction {

std::optional<AttemptEnd> end_of_wait(const Work& work, const NodeId& node, const Members& members,
                                      BootTime now) {
    if (members.is_silent(node)) {
        if (members.is_awaited(node, work.record.spec.keep_worker, now)) return std::nullopt;
        return AttemptEnd::lease_lost;
    }
    // At the earliest time, only a verdict makes a node away, and not that it was never heard of.
    if (!members.is_away(node, BootTime{})) return std::nullopt;
    return members.has_crashed(node, Boot{}) ? AttemptEnd::crashed : AttemptEnd::left;
}

std::optional<Bid> take_kept_run(Work& work, const Members& members, Moment now) {
    if (work.record.spec.keep_worker == Duration{0} || work.attempts.empty()) return std::nullopt;
    Attempt& last = work.attempts.back();
    // A coordinator that crashed may have superseded a run without telling it.
    const bool may_run =
        last.end == AttemptEnd::running || (last.end == AttemptEnd::superseded && !last.refused);
    const bool has_restarted =
        last.node == last.epoch.granter && members.has_crashed(last.node, last.epoch.boot);
    if (!may_run || has_restarted || last.epoch.life() != work.epoch().life() ||
        last.epoch >= work.epoch() || end_of_wait(work, last.node, members, now.boot_time)) {
        return std::nullopt;
    }
    last.end = AttemptEnd::superseded;
    last.ended_ms = wall_ms(now.wall);
    work.runners_up.clear();
    work.excluded.reset();
    const Boot boot = members.boot_of(last.node).value_or(Boot{});
    return Bid{last.node, boot, 0, Standing::running, work.record.id, false, {}, last.epoch};
}

// A run that has returned too late is not waited for, because the newer one is fenced meanwhile.
bool awaits_kept_winner(const Work& work) {
    const auto is_run = [](const Bid& bid) { return bid.continues.has_value(); };
    return work.stage == Stage::awarded && work.record.spec.keep_worker > Duration{0} &&
           std::ranges::none_of(work.runners_up, is_run);
}

}  // namespace starling::auction
