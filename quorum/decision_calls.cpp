#include "quorum/decision_calls.hpp"

#include "base/mutant.hpp"
#include "base/probes.hpp"
#include "base/stored.hpp"
#include "quorum/names.hpp"
#include "quorum/past_decisions.hpp"

#include <algorithm>
#include <utility>

namespace starling::quorum {
namespace {

using namespace std::chrono_literals;

constexpr Duration between_electors = 200ms;
constexpr Duration try_again_after = 1s;
constexpr Duration look_for_waiting = 500ms;
constexpr Duration close_within = 5s;

// What an elector keeps of a decision that it watches.
struct KeptWatch {
    Duration duration{};

    void encode(Writer& out) const {
        out.list(1);
        out.duration(duration);
    }

    static bool decode(Reader& in, KeptWatch& kept) {
        kept.duration = in.duration();
        return in.ok();
    }
};

const Decision* decision_of(const Finished& finished) {
    return std::get_if<Decision>(&finished.snapshot.contents);
}

template <class T>
void sort_each_once(std::vector<T>& all) {
    std::ranges::sort(all);
    all.erase(std::unique(all.begin(), all.end()), all.end());
}

bool is_open(const Decision* decision) {
    return decision != nullptr && decision->state == DecisionState::open;
}

}  // namespace

DecisionCalls::DecisionCalls(const Place& place, const RecordSource& records, Moment now)
    : place_(place) {
    Decoder decoder;
    records.scan(Table::fences, [&](ByteView key, ByteView value) {
        const std::string_view name = text_of(key);
        if (!name.starts_with(decision_name(""))) return;
        const auto kept = loaded_record<KeptWatch>(decoder, Table::fences, key, value);
        STARLING_PROBE(watch_read_back);
        const std::string plain(name.substr(decision_name("").size()));
        if (watch(plain, kept.duration, now)) watched_.at(plain).kept = true;
    });
}

void DecisionCalls::propose(const Caller& caller, Decision decision, Moment now, Effects& out) {
    decision.proposer = place_.self;
    sort_each_once(decision.electors);
    sort_each_once(decision.agents);
    Flow flow{Question::propose, caller, false, decision};
    if (!decision.well_formed()) return refuse(flow, Reason::invalid);
    start(std::move(flow), caller.name, OpenDecision{std::move(decision)}, now, out);
}

void DecisionCalls::vote(const Caller& caller, const Vote& vote, Moment now, Effects& out,
                         DecisionState seen) {
    Flow flow{Question::vote, caller};
    const bool texts_fit =
        vote.agent.size() <= limits::name_bytes && vote.reason.size() <= limits::name_bytes;
    if (!texts_fit) return refuse(flow, Reason::invalid);
    start(std::move(flow), caller.name, CastVote{place_.self, vote, seen != DecisionState::open},
          now, out);
}

void DecisionCalls::show(const Caller& caller, bool wait, Moment now, Effects& out) {
    const Flow flow{Question::show_decision, caller, wait};
    if (!is_name(caller.name)) return refuse(flow, Reason::bad_name);
    const Ticket ticket = place_.tickets.next(Part::decisions);
    flows_.emplace(ticket, flow);
    place_.registers.read(ticket, decision_name(caller.name), caller.deadline, now, out);
}

void DecisionCalls::on_call_ended(CallId call) {
    const auto gone =
        std::ranges::find(flows_, call, [](auto& each) { return each.second.caller.call; });
    if (gone == flows_.end()) return;
    show_timers_.set(gone->first, std::nullopt);
    flows_.erase(gone);
}

void DecisionCalls::start(Flow flow, const std::string& name, Change change, Moment now,
                          Effects& out) {
    if (!is_name(name)) return refuse(flow, Reason::bad_name);
    const Ticket ticket = place_.tickets.next(Part::decisions);
    Request request{ticket, decision_name(name), place_.operation(std::move(change)),
                    flow.caller.deadline};
    flows_.emplace(ticket, std::move(flow));
    place_.registers.change(std::move(request), now, out);
}

void DecisionCalls::refuse(const Flow& flow, Reason reason) {
    place_.ended.push_back(refused(flow.caller.call, flow.question, reason));
}

void DecisionCalls::copy_superseded(Flow flow, Moment now, Effects& out) {
    const std::string name = superseded_name(flow.caller.name, flow.superseded->wall_ms);
    OpenDecision copy{std::get<Decision>(flow.superseded->contents)};
    start(std::move(flow), name, std::move(copy), now, out);
}

// Takes the next step of a proposal whose name holds an old decision: copy that, then replace it.
// Returns false if the proposal has ended and `finished` is its result.
bool DecisionCalls::supersedes(const Finished& finished, Flow flow, Moment now, Effects& out) {
    const Decision* found = decision_of(finished);
    const bool is_taken = finished.reason == Reason::exists && found != nullptr;
    if (!flow.superseded && !(is_taken && is_replaceable(*found, finished.unchanged))) return false;
    flows_.erase(finished.ticket);
    if (!flow.superseded) {
        flow.superseded = finished.snapshot;
        std::get<Decision>(flow.superseded->contents).is_superseded = true;
        copy_superseded(std::move(flow), now, out);
    } else if (finished.outcome != Outcome::applied && !is_taken) {
        refuse(flow, finished.reason);
    } else if (is_taken && finished.snapshot.contents != flow.superseded->contents) {
        flow.superseded->wall_ms += 1000;  // another decision has the name of the copy
        copy_superseded(std::move(flow), now, out);
    } else {
        const std::string name = flow.caller.name;
        OpenDecision open{flow.proposed, flow.superseded->version};
        flow.superseded.reset();
        start(std::move(flow), name, std::move(open), now, out);
    }
    return true;
}

void DecisionCalls::end(Ticket ticket, const Finished& finished) {
    const auto found = flows_.find(ticket);
    const Flow& flow = found->second;
    place_.ended.push_back(ended_of(flow.caller.call, flow.question, finished));
    flows_.erase(found);
}

void DecisionCalls::on_finished(const Finished& finished, Moment now, Effects& out) {
    if (const auto look = looks_.extract(finished.ticket)) {
        return on_watched(look.mapped(), finished, now, out);
    }
    const auto found = flows_.find(finished.ticket);
    if (found == flows_.end()) return;
    const Flow flow = found->second;
    const std::string& name = flow.caller.name;
    const Decision* decision = decision_of(finished);
    if (flow.question == Question::propose) {
        if (supersedes(finished, flow, now, out)) return;
        on_opened(finished, flow, now, out);
    }
    if (flow.question == Question::vote && finished.outcome == Outcome::not_applied) {
        out.trace(Event::vote_refused, trace_name(name), finished.reason);
    }
    if (is_open(decision)) watch(name, decision->duration, now);
    if (flow.question == Question::show_decision && flow.wait && is_open(decision) &&
        now.boot_time < flow.caller.deadline) {
        found->second.last = finished;
        show_timers_.set(finished.ticket, flow.caller.deadline);
        if (watched_.contains(name)) look_again(name, now);
        return;
    }
    end(finished.ticket, finished);
    if (decision == nullptr || is_open(decision)) return;
    const bool closed_by_this = flow.question == Question::vote && finished.reason == Reason::none;
    if (closed_by_this) tell_electors(name, *decision, Duration{}, out);
    note_closed(name, finished, out);
}

// The opening is known here first; whoever it concerns hears of it now.
void DecisionCalls::on_opened(const Finished& finished, const Flow& flow, Moment now,
                              Effects& out) {
    const std::string& name = flow.caller.name;
    const bool may_be_open = finished.outcome == Outcome::unknown;
    const Duration duration = flow.proposed.duration;
    if (may_be_open && watch(name, duration, now)) keep(name, duration, out);
    const Decision* decision = decision_of(finished);
    if (finished.outcome != Outcome::applied || decision == nullptr) return;
    out.trace(Event::decision_opened, trace_name(name), decision->electors.size());
    tell_electors(name, *decision, decision->duration, out);
    if (!watch(name, decision->duration, now)) return;
    keep(name, decision->duration, out);
    note_open(name, finished, now, out);
}

void DecisionCalls::tell_electors(const std::string& name, const Decision& decision,
                                  Duration remaining, Effects& out) {
    std::vector<NodeId> others = decision.electors;
    others.push_back(decision.proposer);
    if (!decision.agents.empty()) {  // nobody knows where they are: the voters close it in time
        const auto voters = place_.registers.voter_nodes();
        others.insert(others.end(), voters.begin(), voters.end());
    }
    sort_each_once(others);
    std::erase(others, place_.self);
    out.send_all(others, DecisionOpened{name, remaining});
}

NoticeVerdict DecisionCalls::on_decision_opened(const DecisionOpened& notice, Moment now,
                                                Effects& out) {
    const auto found = watched_.find(notice.name);
    if (found != watched_.end()) {
        found->second.seen_open = false;  // look again: it may have been closed
        if (!found->second.asking) watch_timers_.set(notice.name, now.boot_time);
        return NoticeVerdict::known;
    }
    if (!watch(notice.name, notice.remaining, now)) return NoticeVerdict::overloaded;
    if (notice.remaining > Duration::zero()) keep(notice.name, notice.remaining, out);
    return NoticeVerdict::watched;
}

// False when too many are watched.  The next tick looks at it.
bool DecisionCalls::watch(const std::string& name, Duration remaining, Moment now) {
    if (watched_.contains(name)) return true;
    if (watched_.size() >= limits::decisions_watched) return false;  // I3
    last_end_ = std::max(last_end(), now.boot_time + remaining);
    watched_[name].ends = now.boot_time + remaining;
    watched_[name].ends_ms = wall_ms(now.wall + remaining);
    watch_timers_.set(name, now.boot_time);
    return true;
}

// REQUIRES: watched.
void DecisionCalls::keep(const std::string& name, Duration duration, Effects& out) {
    if (std::exchange(watched_.at(name).kept, true)) return;
    out.persist(Table::fences, view_of(decision_name(name)), KeptWatch{duration});  // I1
}

// REQUIRES: watched.
void DecisionCalls::forget(const std::string& name, Effects& out) {
    if (watched_.at(name).kept) out.erase(Table::fences, view_of(decision_name(name)));
    watched_.erase(name);
    watch_timers_.set(name, std::nullopt);
}

void DecisionCalls::on_tick(Moment now, Effects& out) {
    while (const auto name = watch_timers_.take_due(now.boot_time)) look_at(*name, now, out);
    while (const auto ticket = show_timers_.take_due(now.boot_time)) {
        end(*ticket, Finished(flows_.at(*ticket).last));
    }
}

void DecisionCalls::on_time_jump(const TimeJump& jump, BootTime near) {
    for (auto& [name, watched] : watched_) {
        if (watched.ends <= near) continue;
        watched.ends = jump.moved(watched.ends, watched.ends_ms);
        if (watched.asking) continue;
        watched.seen_open = false;  // the next read sets the timer for the new end
        watch_timers_.set(name, jump.now);
    }
}

void DecisionCalls::look_at(const std::string& name, Moment now, Effects& out) {
    Watched& watched = watched_.at(name);
    const Ticket ticket = place_.tickets.next(Part::decisions);
    watched.asking = ticket;
    looks_.emplace(ticket, name);
    const BootTime deadline = now.boot_time + place_.registers.time_allowed(close_within);
    if (!watched.seen_open) {
        return place_.registers.read(ticket, decision_name(name), deadline, now, out);
    }
    place_.registers.change(
        {ticket, decision_name(name), place_.operation(CloseDecision{}), deadline}, now, out);
}

void DecisionCalls::on_watched(const std::string& name, const Finished& finished, Moment now,
                               Effects& out) {
    const auto found = watched_.find(name);
    if (found == watched_.end()) return;
    const bool was_close = found->second.seen_open;
    found->second.asking.reset();
    const Decision* decision = decision_of(finished);
    const bool answered = finished.outcome == Outcome::applied || finished.reason == Reason::closed;
    if (!answered && finished.reason != Reason::not_found) {
        STARLING_PROBE(closing_failed);
        watch_timers_.set(name, now.boot_time + try_again_after);
    } else if (is_open(decision)) {
        note_open(name, finished, now, out);
    } else if (decision != nullptr) {
        const bool closed_by_this = was_close && finished.outcome == Outcome::applied;
        if (closed_by_this) tell_electors(name, *decision, Duration{}, out);
        note_closed(name, finished, out);
    } else {
        forget(name, out);  // there is no such decision
    }
}

// It is open: an elector hears of it, and it will be closed when its time is over.
void DecisionCalls::note_open(const std::string& name, const Finished& finished, Moment now,
                              Effects& out) {
    Watched& watched = watched_.at(name);
    const Decision& decision = *decision_of(finished);
    const auto elector = decision.elector_index(place_.self);
    const auto rank = static_cast<Duration::rep>(elector.value_or(decision.electors.size()));
    watched.seen_open = true;
    watch_timers_.set(name,
                      STARLING_MUTANT(22, watched.ends + rank * between_electors, now.boot_time));
    if (is_awaited(name)) look_again(name, now);
    if (elector) keep(name, decision.duration, out);
}

bool DecisionCalls::is_awaited(const std::string& name) const {
    return std::ranges::any_of(flows_, [&](const auto& each) {
        const Flow& flow = each.second;
        return flow.wait && flow.caller.name == name;
    });
}

// Somebody waits here: who is no elector hears of no closing.
void DecisionCalls::look_again(const std::string& name, Moment now) {
    Watched& watched = watched_.at(name);
    if (watched.asking || now.boot_time + look_for_waiting >= watched.ends) return;
    STARLING_PROBE(closing_awaited_here);
    watched.seen_open = false;
    watch_timers_.set(name, now.boot_time + look_for_waiting);
}

void DecisionCalls::note_closed(const std::string& name, const Finished& finished, Effects& out) {
    const Decision& decision = *decision_of(finished);
    if (watched_.contains(name)) {
        forget(name, out);
        out.trace(Event::decision_closed, trace_name(name), decision.outcome,
                  decision.votes.size());
    }
    std::vector<Ticket> waiting;
    for (const auto& [ticket, flow] : flows_) {
        if (flow.question == Question::show_decision && flow.wait && flow.caller.name == name) {
            waiting.push_back(ticket);
        }
    }
    Finished shown = finished;
    shown.outcome = Outcome::applied;
    shown.reason = Reason::none;
    for (const Ticket ticket : waiting) {
        show_timers_.set(ticket, std::nullopt);
        end(ticket, shown);
    }
}

std::optional<BootTime> DecisionCalls::next_deadline() const {
    return earlier(watch_timers_.next(), show_timers_.next());
}

}  // namespace starling::quorum
