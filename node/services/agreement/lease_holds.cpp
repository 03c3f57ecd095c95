#include "node/services/agreement/lease_holds.hpp"

#include "base/hash.hpp"
#include "base/limits.hpp"
#include "base/stored.hpp"
#include "node/services/agreement/agreement_answers.hpp"
#include "quorum/names.hpp"
#include <starling/lock.hpp>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

namespace starling::node {
namespace {

using namespace std::chrono_literals;
using quorum::Outcome;
using quorum::Reason;
using quorum::SessionId;

constexpr std::string_view hold_prefix = "h/";  // in Table::fences
constexpr Duration back_within = 5s;
constexpr Duration answer_within = 4s;
constexpr Duration try_again_after = 500ms;
constexpr int renewals_per_term = 4;
constexpr int renewal_batches_per_term = 32;
constexpr Duration renewal_batches_apart_max = 250ms;  // or long terms would make large batches
// A renewal takes three round trips after a rival's request, and an acquisition takes two.
constexpr int round_trips_to_renew = 4;
constexpr int round_trips_in_term = 10;
constexpr Duration wait_max = 24h * 30;

struct KeptHold {
    Duration term{};

    void encode(Writer& out) const {
        out.list(1);
        out.duration(term);
    }

    static bool decode(Reader& in, KeptHold& kept) {
        kept.term = in.duration();
        return in.ok() && quorum::is_term(kept.term);
    }
};

std::string record_key(const std::string& name, const SessionId& session) {
    std::string key(hold_prefix);
    key += text_of(session.view());
    return key + name;
}

bool is_lease_of_lock(const std::string& name) {
    return quorum::is_beside(quorum::lease_name(name), "");
}

// Renewals that are due at the same moment share their messages and syncs, which cost far more than
// the renewals themselves. The time is rounded down, so no renewal has less time to succeed.
BootTime next_renewal(BootTime now, Duration term) {
    const Duration apart = std::min(term / renewal_batches_per_term, renewal_batches_apart_max);
    const BootTime due = now + term / renewals_per_term;
    return due - due.time_since_epoch() % apart;
}

// For a program that names none: nobody else can name it.
SessionId session_for(const NodeId& node, Boot boot, CallId program) {
    const Hash256 hash =
        Hasher("starling/v1/program").add(node.view()).add(boot.value).add(program.value).finish();
    return *SessionId::from_bytes(hash.view().first(SessionId::size));
}

}  // namespace

Holds::Holds(const Cores& cores)
    : quorum_(cores.quorum),
      gossip_(cores.gossip),
      calls_(cores.calls),
      self_(cores.gossip.id()),
      boot_(cores.setup.boot) {
    Decoder decoder;
    cores.records.scan(Table::fences, [&](ByteView key, ByteView value) {
        constexpr std::size_t name_at = hold_prefix.size() + SessionId::size;
        if (!text_of(key).starts_with(hold_prefix) || key.size() <= name_at) return;
        const auto session =
            SessionId::from_bytes(key.subspan(hold_prefix.size(), SessionId::size));
        const auto kept = loaded_record<KeptHold>(decoder, Table::fences, key, value);
        if (!session) return;
        const Key held{text_of(key.subspan(name_at)), *session};
        const bool has_grown = is_lease_of_lock(held.first) && kept.term > lock_term;  // I5
        holds_[held] = {.stage = Stage::held,
                        .term = kept.term,
                        .until = cores.now.boot_time + (has_grown ? kept.term : back_within)};
        timers_.set(held, cores.now.boot_time);
    });
}

// To the farthest voter of the nearest quorum.
Duration Holds::round_trip() const {
    const quorum::Registers& registers = quorum_.registers();
    std::vector<Duration> times;
    for (const NodeId& voter : registers.electorate().seated()) {
        if (voter == self_) {
            times.emplace_back();
        } else if (registers.is_reachable(voter)) {
            times.push_back(gossip_.round_trip_to(voter).value_or(gossip_.farthest()));
        }
    }
    if (times.size() < registers.needed()) return {};
    std::ranges::sort(times);
    return times[registers.needed() - 1];
}

// I5. It grows in steps, because each new term costs a write to the disk.
Duration Holds::grown_term(const Key& key, Duration term) const {
    if (!is_lease_of_lock(key.first)) return term;
    const Duration ample = round_trips_in_term * round_trip();
    if (term >= ample * 4 / 5) return term;
    return std::min<Duration>(std::chrono::ceil<std::chrono::seconds>(ample),
                              limits::lease_term_max);
}

std::optional<Error> Holds::fault_in_grant(const std::string& name, const quorum::CallEnded& ended,
                                           BootTime needed_until) const {
    const auto* lease = std::get_if<quorum::Lease>(&ended.snapshot.contents);
    if (lease == nullptr || ended.outcome != Outcome::applied || !ended.valid_until ||
        *ended.valid_until > needed_until) {
        return std::nullopt;
    }
    const Duration far = round_trip();
    if (quorum::held_for(lease->term) > round_trips_to_renew * far) return std::nullopt;
    const auto enough = std::chrono::ceil<std::chrono::seconds>(round_trips_in_term * far);
    return Error{
        ErrorCode::invalid, "invalid",
        "the duration of lease '" + name +
            "' is too short for this node's links: " + std::to_string(count_ms(lease->term)) +
            " ms, but a round trip to a quorum takes " + std::to_string(count_ms(far)) + " ms",
        "pass a longer term, such as --term " + std::to_string(enough.count()) + "s", Changed::yes};
}

void Holds::begin(CallId program, const LeaseHoldAsk& ask, const Turn& turn) {
    const LeaseOptions& options = ask.options;
    const BootTime now = turn.now.boot_time;
    const auto named = session_of(options.session);
    if (!named) return turn.out.answer(program, Failed{named.error()});
    const Key key{ask.name, named->is_zero() ? session_for(self_, boot_, program) : *named};
    const auto known = holds_.find(key);
    const bool full = known == holds_.end() && holds_.size() >= limits::leases_observed;
    if (full) {
        return turn.out.answer(program, Failed{error_of(Reason::overloaded, Outcome::not_applied,
                                                        ask.name, quorum_.registers())});
    }
    if (const auto fault = fault_in_term(ask.name, options.term)) {
        return turn.out.answer(program, Failed{*fault});
    }
    Hold& hold = holds_[key];
    ask_no_more(hold);
    // A program without a fence was never told of a grant, and the one before a restart may have
    // failed. If it succeeded, acquiring under the same session returns it.
    hold.stage = options.fence != 0 ? Stage::held : Stage::acquiring;
    hold.agent = options.holder;
    const bool has_grown =
        options.fence != 0 && is_lease_of_lock(ask.name) && hold.term > options.term;
    if (has_grown) hold.kept_until = std::max(hold.kept_until, now + hold.term);  // I5
    hold.term = grown_term(key, has_grown ? hold.term : options.term);
    hold.timeout = quorum_.registers().time_allowed(options.timeout);
    hold.program = program;
    hold.fence = options.fence;
    hold.is_confirmed = hold.is_moving = false;
    const Duration wait = std::clamp(options.wait, Duration{0}, wait_max);
    hold.until = now + (hold.stage == Stage::held ? hold.term : wait);
    turn.out.persist(Table::fences, view_of(record_key(key.first, key.second)),
                     KeptHold{hold.term});  // I1
    timers_.set(key, now);
}

void Holds::on_call_ended(CallId program) {
    const auto found = std::ranges::find_if(
        holds_, [&](const auto& each) { return each.second.program == program; });
    if (found == holds_.end()) return;
    found->second.program.reset();
    release(found->first, found->second, BootTime{});
}

// The last question to the quorum may still take effect, but before any that follows.
void Holds::ask_no_more(Hold& hold) {
    if (!hold.asked) return;
    quorum_.on_call_ended(*hold.asked);
    asked_.erase(*hold.asked);
    hold.asked.reset();
}

void Holds::release(const Key& key, Hold& hold, BootTime now) {
    ask_no_more(hold);
    hold.stage = Stage::releasing;
    timers_.set(key, now);
}

void Holds::drop(const Key& key, Effects& out) {
    out.erase(Table::fences, view_of(record_key(key.first, key.second)));
    timers_.set(key, std::nullopt);
    holds_.erase(key);
}

void Holds::on_tick(const Turn& turn) {
    while (const auto key = timers_.take_due(turn.now.boot_time)) step(*key, turn);
}

void Holds::step(const Key& key, const Turn& turn) {
    Hold& hold = holds_.at(key);
    const BootTime now = turn.now.boot_time;
    if (hold.stage == Stage::held && now >= hold.until) {  // I2
        if (hold.program) {
            LeaseAnswer lost;
            lost.lease.outcome = RegisterOutcome::not_applied;
            turn.out.answer(*std::exchange(hold.program, std::nullopt), Ok{std::move(lost)});
        }
        release(key, hold, now);
        timers_.set(key, std::nullopt);
    }
    if (hold.asked) return;
    if (hold.stage == Stage::releasing && now < hold.kept_until) {  // I4, I5
        return timers_.set(key, hold.kept_until);
    }
    const CallId call = calls_.next_id();
    hold.asked = call;
    asked_[call] = key;
    const auto& [name, session] = key;
    const quorum::Caller caller{call, name, now + quorum_.registers().time_allowed(answer_within)};
    if (hold.stage == Stage::acquiring) {
        const Duration wait = std::max(hold.until - now, Duration{0});
        quorum_.acquire({call, name, now + wait + hold.timeout},
                        {hold.agent, "", grown_term(key, hold.term), wait, session}, turn.now,
                        turn.out);
    } else if (hold.stage == Stage::held && hold.is_moving) {
        timers_.set(key, hold.until);
        hold.kept_until = caller.deadline + hold.term;
        quorum_.take_over(caller, hold.fence, {}, turn.now, turn.out);
    } else if (hold.stage == Stage::held) {
        timers_.set(key, hold.until);
        renew(caller, key, hold, turn);
    } else {
        quorum_.release(caller, session, turn.now, turn.out);
    }
}

void Holds::renew(const quorum::Caller& caller, const Key& key, const Hold& hold,
                  const Turn& turn) {
    const Duration term = grown_term(key, hold.term);
    if (hold.is_confirmed && term > hold.term) {
        return quorum_.renew(caller, hold.fence, term, turn.now, turn.out);
    }
    quorum_.renew(caller, key.second, turn.now, turn.out);
}

bool Holds::take(const quorum::CallEnded& ended, const Turn& turn) {
    const auto found = asked_.extract(ended.call);
    if (!found) return false;
    const Key key = found.mapped();
    Hold& hold = holds_.at(key);
    hold.asked.reset();
    if (hold.stage == Stage::acquiring) {
        on_acquired(key, hold, ended, turn);
    } else if (hold.stage == Stage::held) {
        on_renewed(key, hold, ended, turn);
    } else if (ended.outcome == Outcome::unknown || may_pass(ended.reason)) {
        timers_.set(key, turn.now.boot_time + try_again_after);  // I3
    } else {
        drop(key, turn.out);
    }
    return true;
}

void Holds::on_acquired(const Key& key, Hold& hold, const quorum::CallEnded& ended,
                        const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    // A lock has no term that its program could change, and the next request has a longer one.
    auto fault = fault_in_grant(key.first, ended, now + round_trip());
    if (fault && hold.program && !is_lease_of_lock(key.first)) {
        fault->changed = Changed::no;
        turn.out.answer(*std::exchange(hold.program, std::nullopt), Failed{std::move(*fault)});
        return release(key, hold, now);
    }
    const Duration worth_having = now < hold.until ? hold.term / renewals_per_term : Duration{};
    if (ended.outcome == Outcome::applied && ended.valid_until <= now + worth_having) {
        // The grant has expired on its way, or soon will, which is as good as no response.
        quorum::CallEnded late = ended;
        late.outcome = Outcome::unknown;
        late.reason = Reason::deadline;
        return on_acquired(key, hold, late, turn);
    }
    if (ended.outcome == Outcome::applied) {
        hold.stage = Stage::held;
        return go_on(key, hold, ended, turn);
    }
    const bool may_have_it = ended.outcome == Outcome::unknown;
    if ((may_have_it || may_pass(ended.reason)) && now < hold.until) {
        return timers_.set(key, now + try_again_after);
    }
    if (begin_move(key, hold, ended, now)) return;
    tell_last(hold, ended, key, turn);
    if (!may_have_it) return drop(key, turn.out);
    release(key, hold, now);
}

void Holds::on_renewed(const Key& key, Hold& hold, const quorum::CallEnded& ended,
                       const Turn& turn) {
    if (ended.outcome == Outcome::applied) return go_on(key, hold, ended, turn);
    if (ended.outcome == Outcome::unknown || may_pass(ended.reason)) {
        return timers_.set(key, std::min(hold.until, turn.now.boot_time + try_again_after));
    }
    if (begin_move(key, hold, ended, turn.now.boot_time)) return;
    tell_last(hold, ended, key, turn);
    drop(key, turn.out);
}

// Only a hold that is new may move the lease, or the node that a program has left would take it
// back.
bool Holds::begin_move(const Key& key, Hold& hold, const quorum::CallEnded& ended, BootTime now) {
    const auto* lease = std::get_if<quorum::Lease>(&ended.snapshot.contents);
    if (!hold.program || hold.is_confirmed || hold.is_moving || lease == nullptr ||
        lease->holder.node == self_) {
        return false;
    }
    const std::uint64_t fence = hold.fence != 0 ? hold.fence : lease->fence;
    if (!lease->is_held_as({self_, fence, key.second, true})) return false;
    hold.stage = Stage::held;
    hold.is_moving = true;
    hold.fence = fence;
    hold.term = lease->term;
    hold.until = now + hold.term;
    timers_.set(key, now);
    return true;
}

// This session has it.
void Holds::go_on(const Key& key, Hold& hold, const quorum::CallEnded& ended, const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    const auto& lease = std::get<quorum::Lease>(ended.snapshot.contents);
    if (hold.fence != 0 && hold.fence != lease.fence) {  // it was lost, and granted once more
        tell_last(hold, ended, key, turn);
        return release(key, hold, now);
    }
    hold.fence = lease.fence;
    hold.is_confirmed = true;
    if (is_lease_of_lock(key.first) && (lease.term != hold.term || hold.is_moving)) {  // I5
        hold.term = lease.term;
        turn.out.persist(Table::fences, view_of(record_key(key.first, key.second)),
                         KeptHold{hold.term});
    }
    if (std::exchange(hold.is_moving, false)) hold.kept_until = now + lease.term;
    if (hold.program) {
        hold.until = ended.valid_until.value_or(now);
        tell(hold, ended, turn);
    }
    // A response that was slow leaves less time for the next renewal.
    const Duration needed = std::max(hold.term / 2, round_trips_to_renew * round_trip());
    const BootTime latest = hold.program ? std::max(now, hold.until - needed) : hold.until;
    timers_.set(key, std::min(latest, next_renewal(now, hold.term)));
}

void Holds::tell(Hold& hold, const quorum::CallEnded& ended, const Turn& turn) {
    const LeaseAnswer answer = lease_answer(ended, self_, turn.now.boot_time);
    if (answer.lease.mine) turn.out.stream(*hold.program, Ok{answer});
}

// Why it has no lease, or no longer.
void Holds::tell_last(Hold& hold, const quorum::CallEnded& ended, const Key& key,
                      const Turn& turn) {
    if (!hold.program) return;
    const CallId program = *std::exchange(hold.program, std::nullopt);
    if (ended.outcome == Outcome::unknown || !shows_contents(ended)) {
        return turn.out.answer(
            program, Failed{error_of(ended.reason, ended.outcome, key.first, quorum_.registers())});
    }
    LeaseAnswer answer = lease_answer(ended, self_, turn.now.boot_time);
    answer.lease.outcome = RegisterOutcome::not_applied;
    answer.lease.mine = false;
    answer.until = {};
    turn.out.answer(program, Ok{std::move(answer)});
}

}  // namespace starling::node
