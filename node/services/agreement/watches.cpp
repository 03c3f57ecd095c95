#include "node/services/agreement/watches.hpp"

#include "base/limits.hpp"
#include "node/kit/public_values.hpp"
#include "node/services/agreement/agreement_answers.hpp"

namespace starling::node {
namespace {

using namespace std::chrono_literals;

constexpr Duration look_every = 500ms;
constexpr Duration read_within = 4s;

}  // namespace

void Lookouts::begin(CallId program, const Place& place, const Turn& turn) {
    if (lookouts_.size() >= limits::leases_observed) {
        return turn.out.answer(
            program, Failed{error_of(quorum::Reason::overloaded, quorum::Outcome::not_applied,
                                     place.first, quorum_.registers())});
    }
    lookouts_[program] = {place};
    timers_.set(program, turn.now.boot_time);
}

void Lookouts::on_call_ended(CallId program) {
    if (lookouts_.erase(program) == 0) return;
    timers_.set(program, std::nullopt);
    std::erase_if(asked_, [&](const auto& each) { return each.second == program; });
}

void Lookouts::on_tick(const Turn& turn) {
    while (const auto program = timers_.take_due(turn.now.boot_time)) {
        const auto& [name, subject] = lookouts_.at(*program).place;
        const CallId call = calls_.next_id();
        asked_[call] = *program;
        const Duration within = quorum_.registers().time_allowed(read_within);
        const quorum::Caller caller{call, name, turn.now.boot_time + within};
        if (subject == Subject::lease)
            quorum_.show_lease(caller, turn.now, turn.out);
        else
            quorum_.read(caller, turn.now, turn.out);
    }
}

bool Lookouts::take(const quorum::CallEnded& ended, const Turn& turn) {
    const auto found = asked_.extract(ended.call);
    if (!found) return false;
    const CallId program = found.mapped();
    const bool is_read = ended.outcome == quorum::Outcome::applied && shows_contents(ended);
    if (!is_read && !may_pass(ended.reason)) {  // I2
        const Error error = error_of(ended.reason, ended.outcome, lookouts_.at(program).place.first,
                                     quorum_.registers());
        on_call_ended(program);
        turn.out.answer(program, Failed{error});
        return true;
    }
    if (is_read) tell(program, lookouts_.at(program), ended, turn);
    timers_.set(program, turn.now.boot_time + look_every);
    return true;
}

void Lookouts::tell(CallId program, Lookout& lookout, const quorum::CallEnded& ended,
                    const Turn& turn) {
    if (lookout.place.second == Subject::lease) {
        const LeaseAnswer answer = lease_answer(ended, self_, turn.now.boot_time);
        const Seen seen{answer.lease.fence, answer.lease.held};
        if (lookout.told == seen) return;  // I1
        lookout.told = seen;
        return turn.out.stream(program, Ok{answer});
    }
    const auto* value = std::get_if<Bytes>(&ended.snapshot.contents);
    const Seen seen{value == nullptr ? 0 : ended.snapshot.version, value != nullptr};
    if (lookout.told == seen) return;
    lookout.told = seen;
    RegisterState state;
    state.version = ended.snapshot.version;
    if (value != nullptr) state.value = detail::unpacked(*value);
    turn.out.stream(program, Ok{std::move(state)});
}

}  // namespace starling::node
