#include "node/core/call_steps.hpp"

#include <string>
#include <utility>
#include <vector>

namespace starling::node {
namespace {

StepId reservation_step_id(const Reservation& reservation) {
    return step_id(StepKind::reserve, std::string_view(reservation.id),
                   step_id(StepKind::reserve, std::string_view(reservation.limit)));
}

// This node does not know the trace of the earlier step, so a query finds it by its id.
void link_earlier_step(StepNote& step, const Cause& earlier) {
    step.also = {&earlier, 1};
}

StepId claim_step_id(std::string_view id) {
    return step_id(StepKind::act, id);
}

// A refusal names the claim that stood in the way as a cause.
void record_claim(CauseLog& causes, const ClaimState& state, StepNote step, Moment now) {
    const Claim& claim = state.claim;
    if (claim.patterns.empty() || state.phase == LockPhase::renewed) return;
    std::vector<std::string_view> others{claim.id};
    others.insert(others.end(), claim.patterns.begin() + 1, claim.patterns.end());
    const std::string attempted = "to claim " + claim.patterns.front();
    const Cause rival{{}, claim_step_id(state.rival.id)};
    step.subject = claim.patterns.front();
    step.others = others;
    if (state.won()) {
        step.kind = StepKind::act;
        step.id = claim_step_id(claim.id);
        step.name = claim_step_name;
        step.reason = claim.reason;
    } else {
        step.kind = StepKind::failure;
        step.name = attempted;
        step.reason = state.refusal.message;
        link_earlier_step(step, rival);
    }
    causes.record(step, now);
}

}  // namespace

template <class Ask, class Record>
void CallSteps::on_success(CallId call, std::string_view agent, const Turn& turn, Record record) {
    if (!causes_.is_on()) return;
    expected_[call] = [this, cause = cause_of_call(turn),
                       actor = std::string(acting_agent(agent, turn)),
                       record = std::move(record)](ByteView response, Moment now) {
        const auto answer = answer_from<typename Ask::Answer>(decoder_, response);
        if (answer)
            record(*answer, StepNote{.id = causes_.fresh_id(), .cause = cause, .agent = actor},
                   now);
    };
}

void CallSteps::expect(CallId call, const ReserveAsk& ask, const Turn& turn) {
    const auto record = [this, limit = ask.limit, id = ask.options.id, amount = ask.amount](
                            const ReserveOutcome& outcome, StepNote step, Moment now) {
        if (outcome.reservation.repeated) return;
        const std::string detail = amount.text();
        const std::string attempted = outcome.refusal ? "to reserve from " + limit : std::string();
        step.detail = detail;
        if (outcome.refusal) {
            step.kind = StepKind::failure;
            step.subject = id.empty() ? limit : id;
            step.name = attempted;
            step.reason = outcome.refusal->message;
        } else {
            step.kind = StepKind::reserve;
            step.id = reservation_step_id(outcome.reservation);
            step.subject = outcome.reservation.id;
            step.name = limit;
        }
        causes_.record(step, now);
    };
    on_success<ReserveAsk>(call, ask.options.agent, turn, record);
}

void CallSteps::expect(CallId call, const SettleAsk& ask, const Turn& turn) {
    const auto record = [this, kind = ask.settlement.kind](const Reservation& reservation,
                                                           StepNote step, Moment now) {
        const Cause reserved{{}, reservation_step_id(reservation)};
        const std::string detail =
            reservation.counted.text() + " of " + reservation.amount.text() + " used";
        step.kind = kind == SettlementKind::give_back ? StepKind::release : StepKind::settle;
        step.subject = reservation.id;
        step.name = reservation.limit;
        step.detail = detail;
        link_earlier_step(step, reserved);
        causes_.record(step, now);
    };
    on_success<SettleAsk>(call, {}, turn, record);
}

void CallSteps::expect(CallId call, const TaskCancelAsk& ask, const Turn& turn) {
    const auto record = [this, reason = ask.reason](const TaskInfo& task, StepNote step,
                                                    Moment now) {
        const auto id = TaskId::from_hex(task.id);
        if (task.state != TaskState::cancelled || !id) return;
        const Cause offer{{}, step_id(StepKind::offer, id->view())};
        step.kind = StepKind::cancel;
        step.id = step_id(StepKind::cancel, id->view());
        step.subject = task.id;
        step.reason = reason;
        link_earlier_step(step, offer);
        causes_.record(step, now);
    };
    on_success<TaskCancelAsk>(call, {}, turn, record);
}

void CallSteps::expect(CallId call, const DecideProposeAsk& /*ask*/, const Turn& turn) {
    const auto record = [this](const Decision& decision, StepNote step, Moment now) {
        if (decision.outcome != RegisterOutcome::applied) return;
        step.kind = StepKind::vote;
        step.id = step_id(StepKind::vote, std::string_view(decision.name));
        step.subject = decision.name;
        step.reason = decision.question;
        causes_.record(step, now);
    };
    on_success<DecideProposeAsk>(call, {}, turn, record);
}

void CallSteps::expect(CallId call, const DecideVoteAsk& ask, const Turn& turn) {
    const auto record = [this, ballot = ask.ballot](const Decision& decision, StepNote step,
                                                    Moment now) {
        if (decision.outcome != RegisterOutcome::applied) return;
        const Cause proposal{{}, step_id(StepKind::vote, std::string_view(decision.name))};
        step.kind = StepKind::ballot;
        step.subject = decision.name;
        step.reason = ballot.reason;
        step.detail = ballot.option;
        link_earlier_step(step, proposal);
        causes_.record(step, now);
        if (!decision.closed) return;
        causes_.record({.kind = StepKind::decision,
                        .id = causes_.fresh_id(),
                        .cause = cause_after(step.cause, step.id),
                        .subject = decision.name,
                        .reason = decision.why,
                        .detail = decision.decided,
                        .also = {&proposal, 1}},
                       now);
    };
    on_success<DecideVoteAsk>(call, ask.ballot.agent, turn, record);
}

void CallSteps::expect(CallId call, const RegisterCasAsk& ask, const Turn& turn) {
    if (!causes_.is_on() || !has_steps(ask.name)) return;
    const StepKind kind = ask.value ? StepKind::write : StepKind::erase;
    const std::string detail = ask.value ? value_in_brief(*ask.value) : std::string();
    const auto record = [this, kind, detail, name = ask.name](const RegisterState& state,
                                                              StepNote step, Moment now) {
        if (!state.won()) return;
        step.kind = kind;
        step.id =
            step_id(kind, std::string_view(state.operation), step_id(kind, std::string_view(name)));
        step.subject = name;
        step.name = register_step_name;
        step.detail = detail;
        causes_.record(step, now);
    };
    on_success<RegisterCasAsk>(call, {}, turn, record);
}

void CallSteps::expect(CallId call, const ClaimAsk& ask, const Turn& turn) {
    const auto record = [this](const ClaimAnswer& answer, const StepNote& step, Moment now) {
        record_claim(causes_, answer.state, step, now);
    };
    on_success<ClaimAsk>(call, ask.wish.agent, turn, record);
}

void CallSteps::expect(CallId call, const ClaimAddAsk& ask, const Turn& turn) {
    expect(call, ClaimAsk{ask.wish}, turn);
}

void CallSteps::expect(CallId call, const ClaimEndAsk& ask, const Turn& turn) {
    const auto record = [this, claim = ask.id](const Written&, StepNote step, Moment now) {
        const std::string_view id = claim;
        const Cause claimed{{}, claim_step_id(id)};
        step.kind = StepKind::act_end;
        step.id = step_id(StepKind::act_end, id);
        step.name = claim_step_name;
        step.others = {&id, 1};
        link_earlier_step(step, claimed);
        causes_.record(step, now);
    };
    on_success<ClaimEndAsk>(call, {}, turn, record);
}

void CallSteps::expect(CallId call, const MailReadAsk& ask, const Turn& turn) {
    const auto record = [this](const Mail& mail, StepNote step, Moment now) {
        step.kind = StepKind::receive;
        step.id = step_id(StepKind::receive, std::string_view(mail.traceparent));
        step.cause = cause_in(mail.traceparent);
        step.subject = mail.id;
        step.name = mail.sender;
        causes_.record(step, now);
    };
    on_success<MailReadAsk>(call, ask.name.to, turn, record);
}

bool CallSteps::on_answers(const Effects& out, Moment now) {
    const std::size_t before = expected_.size();
    if (before == 0) return false;
    for (const Answer& answer : out.answers()) {
        const auto expected = expected_.extract(answer.call);
        if (expected) expected.mapped()(out.view(answer.body), now);
    }
    return expected_.size() < before;
}

}  // namespace starling::node
