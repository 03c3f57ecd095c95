#include "node/services/tasks/task_steps.hpp"

#include "auction/bidding/bid_values.hpp"
#include "node/kit/carried_causes.hpp"

#include <algorithm>

namespace starling::node {
namespace {

StepId award_step_id(const TaskId& task, std::uint32_t round) {
    return step_id(StepKind::award, task.view(), round);
}

StepId attempt_step_id(const TaskId& task, const auction::Epoch& epoch) {
    const std::uint64_t award = epoch.granter.prefix() + (epoch.term << 32U) + epoch.round;
    return step_id(StepKind::attempt, task.view(), award);
}

bool has_answered(const auction::Quote& row) {
    using auction::BidOutcome;
    return row.outcome != BidOutcome::busy && row.outcome != BidOutcome::unmatched &&
           row.outcome != BidOutcome::breaker_open;
}

// Such as "cost 2, confidence 0.8".
std::string price_in_words(const auction::Price& price) {
    const Value fields = auction::value_of(price);
    std::string text;
    for (const char* name : {"cost", "seconds", "confidence"}) {
        if (fields[name].is_null()) continue;
        text.append(text.empty() ? "" : ", ").append(name).append(" ");
        text.append(value_in_brief(fields[name]));
    }
    return text;
}

std::string why_awarded(const auction::Ranked& ranked, const auction::QuoteTable& table) {
    const auto valid =
        1 + std::ranges::count(table.rows, auction::BidOutcome::lost, &auction::Quote::outcome);
    if (valid == 1 && table.omitted == 0) return "the only worker that could take it";
    const std::string rule =
        ranked.prefer ? value_in_brief(auction::value_of(*ranked.prefer)) : "\"cheapest\"";
    return std::string(ranked.is_joint ? "the best for its joint round, of " : "the best of ") +
           (table.omitted == 0 ? "" : "at least ") + std::to_string(valid) + " workers by " + rule;
}

// Clients give a random key to an offer that has none. Such a key tells a reader nothing.
bool is_random_offer_key(std::string_view key) {
    constexpr std::size_t digits = 32;
    return key.size() >= digits &&
           key.find_first_not_of("0123456789abcdef", key.size() - digits) == key.npos;
}

}  // namespace

Cause step_of_offer(const TaskId& task, std::string_view trace) {
    return cause_after(trace, step_id(StepKind::offer, task.view()));
}

void record_offer(CauseLog& causes, const TaskId& task, const auction::TaskSpec& spec,
                  const Turn& turn) {
    if (!causes.is_on()) return;
    const std::string_view key = spec.key;
    causes.record({.kind = StepKind::offer,
                   .id = step_id(StepKind::offer, task.view()),
                   .cause = cause_in(spec.trace),
                   .agent = acting_agent(spec.agent, turn),
                   .subject = task.hex(),
                   .name = spec.skill,
                   .detail = is_random_offer_key(key) ? std::string_view() : key,
                   .others = {&key, key.empty() ? 0U : 1U}},
                  turn.now);
}

void record_auction(CauseLog& causes, const auction::Ranked& ranked, const Turn& turn) {
    if (!causes.is_on()) return;
    const auction::QuoteTable table = auction::table_from(ranked.table);
    const Cause offer = step_of_offer(ranked.task, ranked.trace);
    const std::string id = ranked.task.hex();
    StepNote award{.kind = StepKind::award,
                   .id = award_step_id(ranked.task, ranked.round),
                   .cause = offer,
                   .agent = ranked.winner,
                   .subject = id,
                   .name = ranked.skill};
    Cause winning_bid;
    std::string winning_price;
    for (const auction::Quote& row : table.rows) {
        if (!has_answered(row)) continue;
        const std::string price = price_in_words(row.price);
        const std::string outcome(name_of(row.outcome));
        const StepId bid = causes.fresh_id();
        causes.record(
            {.kind = StepKind::bid,
             .id = bid,
             .cause = offer,
             .agent = row.worker.agent,
             .subject = id,
             .name = ranked.skill,
             .reason = row.price.reason,
             .detail = price.empty() ? outcome : std::string(price).append(": ").append(outcome),
             .agent_node = &row.node},
            turn.now);
        if (row.outcome != auction::BidOutcome::won) continue;
        winning_bid = {offer.trace, bid};
        winning_price = price;
        award.also = {&winning_bid, 1};
        award.agent_node = &row.node;
    }
    const std::string reason = why_awarded(ranked, table);
    award.reason = reason;
    award.detail = winning_price;
    causes.record(award, turn.now);
}

// The worker's node or the canceller's may record the same id, and a story prefers that step.
void record_setback(CauseLog& causes, const auction::Setback& setback, const Turn& turn) {
    using auction::SetbackKind;
    if (!causes.is_on()) return;
    const TaskId& task = setback.task;
    const std::string subject = task.hex();
    const bool is_cancel =
        setback.kind == SetbackKind::cancelled || setback.kind == SetbackKind::dropped;
    const StepKind kind = is_cancel ? StepKind::cancel : StepKind::failure;
    StepNote step{.kind = kind,
                  .id = step_id(kind, task.view(), setback.epoch.life() + 1),
                  .cause = step_of_offer(task, setback.trace),
                  .subject = subject,
                  .name = setback.skill,
                  .reason = setback.reason};
    switch (setback.kind) {
        case SetbackKind::attempt_lost:
            step.id = step_id(kind, std::string_view(), attempt_step_id(task, setback.epoch));
            step.agent_node = &setback.node;
            break;
        case SetbackKind::dead_lettered:
            step.detail = "dead-lettered";
            break;
        case SetbackKind::given_up:
            step.detail = "given up";
            break;
        case SetbackKind::cancelled:
            step.id = step_id(kind, task.view());
            break;
        case SetbackKind::dropped:
            step.detail = "dead letter dropped";
            step.reason = {};
            break;
    }
    causes.record(step, turn.now);
}

Cause step_of_attempt(const auction::Assignment& assignment) {
    const auction::Record& task = assignment.record;
    return {step_of_offer(task.id, task.spec.trace).trace,
            attempt_step_id(task.id, assignment.epoch)};
}

void record_attempt(CauseLog& causes, const auction::Assignment& assignment,
                    const AttemptStep& attempt, std::span<const crdt::Dot> lacked,
                    const Turn& turn) {
    if (!causes.is_on()) return;
    const auction::Record& task = assignment.record;
    const Cause award{attempt.own.trace, award_step_id(task.id, assignment.epoch.round)};
    const std::string number =
        assignment.attempt > 1 ? "attempt " + std::to_string(assignment.attempt) : std::string();
    causes.record({.kind = StepKind::attempt,
                   .id = attempt.own.step,
                   .cause = {attempt.own.trace, step_id(StepKind::offer, task.id.view())},
                   .agent = attempt.agent,
                   .subject = task.id.hex(),
                   .name = task.spec.skill,
                   .detail = number,
                   .also = {&award, assignment.price ? 1U : 0U},
                   .behind = !lacked.empty(),
                   .lacked = lacked},
                  turn.now);
}

void record_attempt_end(CauseLog& causes, const AttemptStep& attempt, const AttemptEnd& end,
                        const Turn& turn) {
    // A stopped attempt may report a failure too. That has the same id, so a story shows the first.
    causes.record({.kind = end.kind,
                   .id = step_id(end.kind, std::string_view(), attempt.own.step),
                   .cause = attempt.own,
                   .agent = attempt.agent,
                   .subject = end.task.hex(),
                   .name = end.skill,
                   .reason = end.reason,
                   .detail = end.detail},
                  turn.now);
}

}  // namespace starling::node
