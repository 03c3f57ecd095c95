#include "node/services/agreement/lease_holds.hpp"

#include "base/hash.hpp"
#include "base/limits.hpp"
#include "base/stored.hpp"
#include "node/services/agreement/agreement_answers.hpp"

#include <algorithm>
#include <string>
#include <utility>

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

// For a program that names none: nobody else can name it.
SessionId session_for(const NodeId& node, Boot boot, CallId program) {
    const Hash256 hash =
        Hasher("starling/v1/program").add(node.view()).add(boot.value).add(program.value).finish();
    return *SessionId::from_bytes(hash.view().first(SessionId::size));
}

}  // namespace

Holds::Holds(const Cores& cores)
    : quorum_(cores.quorum),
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
        holds_[held] = {
            .stage = Stage::held, .term = kept.term, .until = cores.now.boot_time + back_within};
        timers_.set(held, cores.now.boot_time);
    });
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
    hold.term = options.term;
    hold.timeout = quorum_.registers().time_allowed(options.timeout);
    hold.program = program;
    hold.fence = options.fence;
    hold.is_confirmed = hold.is_moving = false;
    const Duration wait = std::clamp(options.wait, Duration{0}, wait_max);
    hold.until = now + (hold.stage == Stage::held ? options.term : wait);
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
    if (hold.stage == Stage::releasing && now < hold.kept_until) {  // I4
        return timers_.set(key, hold.kept_until);
    }
    const CallId call = calls_.next_id();
    hold.asked = call;
    asked_[call] = key;
    const auto& [name, session] = key;
    if (hold.stage == Stage::acquiring) {
        const Duration wait = std::max(hold.until - now, Duration{0});
        quorum_.acquire({call, name, now + wait + hold.timeout},
                        {hold.agent, "", hold.term, wait, session}, turn.now, turn.out);
    } else if (hold.stage == Stage::held && hold.is_moving) {
        timers_.set(key, hold.until);
        hold.kept_until = now + answer_within + hold.term;
        quorum_.take_over({call, name, now + answer_within}, hold.fence, {}, turn.now, turn.out);
    } else if (hold.stage == Stage::held) {
        timers_.set(key, hold.until);
        quorum_.renew({call, name, now + answer_within}, session, turn.now, turn.out);
    } else {
        quorum_.release({call, name, now + answer_within}, session, turn.now, turn.out);
    }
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
    if (std::exchange(hold.is_moving, false)) hold.kept_until = now + lease.term;
    if (hold.program) {
        hold.until = ended.valid_until.value_or(now);
        tell(hold, ended, turn);
    }
    // A response that was slow leaves less time for the next renewal.
    const BootTime latest = hold.program ? std::max(now, hold.until - hold.term / 2) : hold.until;
    timers_.set(key, std::min(latest, now + hold.term / renewals_per_term));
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
