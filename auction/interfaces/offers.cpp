#include "auction/interfaces/offers.hpp"

#include "auction/auctions_step.hpp"

#include <algorithm>
#include <utility>

namespace starling::auction {

Offers::Offers(Auctions& core)
    : core_(core), announcer_(core.announcer_), ledger_(core.ledger_), pickups_(core.pickups_) {}

Offered Offers::offer(const TaskSpec& spec, CallId call, Moment now, Effects& out,
                      std::uint32_t life_max) {
    return core_.step(now, out, [&] { return announcer_.offer(spec, call, now, out, life_max); });
}

AskVerdict Offers::wait(CallId call, const TaskId& task, Moment now, Effects& out) {
    if (announcer_.wait(task, call)) return AskVerdict::asked;
    return core_.step(
        now, out, [&] { return ledger_.inquire(Ledger::Purpose::watch, call, task, now, out); });
}

AskVerdict Offers::cancel(const Cancellation& asked, const TaskId& task, Moment now, Effects& out) {
    const std::string reason = asked.reason.empty() ? "cancelled" : cut_text(asked.reason);
    const Cancellation told{asked.call, reason, asked.shelves};
    return core_.step(now, out, [&] {
        if (announcer_.cancel(task, told, now, out)) return AskVerdict::asked;
        return ledger_.cancel(told, task, now, out);
    });
}

void Offers::retry(const DeadLetter& letter, CallId call, Moment now, Effects& out) {
    core_.step(now, out, [&] { announcer_.retry(letter, call, now, out); });
}

Offered Offers::restart(const DeadLetter& letter, const TaskSpec& spec, CallId call, Moment now,
                        Effects& out) {
    return core_.step(now, out, [&] {
        announcer_.on_dead_letter(letter, out);
        return announcer_.offer(spec, call, now, out, letter.epoch.next_life());
    });
}

void Offers::drop(const DeadLetter& letter, CallId call, Moment now, Effects& out) {
    core_.step(now, out, [&] { announcer_.drop(letter, call, now, out); });
}

AskVerdict Offers::show(CallId call, const TaskId& task, Moment now, Effects& out,
                        Ledger::Purpose purpose) {
    return core_.step(now, out, [&] { return ledger_.inquire(purpose, call, task, now, out); });
}

AskVerdict Offers::list(CallId call, const ListRequest& request, Moment now, Effects& out) {
    return core_.step(now, out, [&] { return ledger_.list(call, request, now, out); });
}

bool Offers::collect_bids(CallId call, const TaskSpec& spec, Moment now, Effects& out) {
    return core_.step(now, out, [&] { return announcer_.collect_bids(call, spec, now, out); });
}

void Offers::forget(CallId call) {
    announcer_.forget(call);
    ledger_.forget(call);
    pickups_.forget(call);
}

void Offers::forget_offer(CallId call, const TaskId& task) {
    announcer_.forget(call, task);
    ledger_.forget_watch(call, task);
    pickups_.forget(call);
}

std::uint64_t Offers::read_last_steps(const TaskId& task, const LogTip& tip,
                                      std::uint32_t segments) {
    const std::uint32_t first = tip.segments - std::min(tip.segments, segments) + 1;
    return core_.log_reads_.begin(
        {LogReader::program, task, first, tip.segments, tip.hash, tip.segments * 1024ULL});
}

std::optional<LogEntries> Offers::take_steps_read(std::uint64_t read) {
    const auto ended = core_.steps_read_.extract(read);
    return ended ? std::optional(std::move(ended.mapped())) : std::nullopt;
}

// A member that does not respond may have a handler until its lease ends. The clock that dated the
// task's end may be ahead of this one.
bool Offers::may_have_handlers(const Shown& shown, Moment now) const {
    if (shown.has_handlers || core_.custodian_.subtasks().has_subtasks(shown.task)) return true;
    const std::uint64_t now_ms = wall_ms(now.wall);
    const auto [first, last] = std::minmax(now_ms, shown.view->finished_ms);
    const auto lease_ms = static_cast<std::uint64_t>(count_ms(core_.timing_.lease_judged()));
    const auto is_cut_off = [&](const Attempt& attempt) {
        return attempt.end != AttemptEnd::failed && attempt.end != AttemptEnd::suspended &&
               !core_.members_.is_alive(attempt.node);
    };
    const Attempts& attempts = shown.view->attempts;
    return last - first < lease_ms &&
           (shown.partial || (!attempts.empty() && is_cut_off(attempts.back())));
}

}  // namespace starling::auction
