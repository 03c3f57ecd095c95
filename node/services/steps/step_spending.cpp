// Step service: charges, and the settlements of runs that end or no longer count.
#include "node/kit/reserved.hpp"
#include "node/services/limits/limit_errors.hpp"
#include "node/services/steps/step_service.hpp"
#include "node/services/tasks/task_values.hpp"

#include <algorithm>

namespace starling::node {
namespace {

using auction::Owned;

// The wait that has acquired this reservation.
const NamedStep* block_of_hold(const RunSteps& run, const std::string& id) {
    for (const auto& [name, step] : run.steps) {
        if (step.result && step.wait && step.wait->id == id) return &step;
    }
    return nullptr;
}

// Whether the next run does all work of the block again, so that its amount includes none of it.
bool is_block_repeated(const RunSteps& run, const std::string& block) {
    const CallRecord* begun = run.history.find(block);
    return std::ranges::none_of(run.steps, [&](const auto& each) {
        const CallRecord* call = run.history.find(each.first);
        const NamedStep& step = each.second;
        const bool opens_block = step.result && step.wait && step.wait->owned != Owned::vote &&
                                 step.wait->owned != Owned::nothing;
        if (opens_block || !(step.result || step.wait)) return false;
        return begun == nullptr || call == nullptr || call->first > begun->first;
    });
}

Error limit_spent(const LimitState& limit) {
    const bool renews = limit.period != Duration{};
    return {ErrorCode::conflict, "limit_reached",
            "the limit '" + limit.name + "' is reached: " + limit.spent.text() + " of " +
                limit.amount.text() + " is spent",
            renews ? "wait for the next period, or raise the limit" : "raise the limit",
            Changed::no};
}

}  // namespace

RunSteps* StepService::end_blocks(const Award& award, const std::optional<RunChoices>& choices,
                                  bool passes_on, const Turn& turn) {
    const auto given = award_of(award);
    if (!given) return nullptr;
    // A run that has made no call must still end the holds of the runs that it has discarded.
    RunSteps* run = workers_.has_discarded_runs(*given) ? run_of(*given, turn) : find(*given);
    bool has_all_choices = true;
    if (choices && (passes_on || std::ranges::any_of(choices->choices, is_about_block))) {
        run = run_of(*given, turn);
        if (run == nullptr) settle_closing(award, choices, turn);
        has_all_choices = run != nullptr && !take_choices(*run, choices, turn);
    }
    if (run == nullptr) return nullptr;
    if (passes_on && has_all_choices && note_unpaid_holds(*run, turn)) return run;
    const bool has_blocks = choices && !run->history.blocks().all().empty();
    return has_blocks || run->whole_log != nullptr ? run : nullptr;
}

RunSteps* StepService::counting_or_closing(const auction::Award& award, const Turn& turn) {
    RunSteps* run = run_of(award, turn);
    return run != nullptr ? run : closing_.run_of(award);
}

void StepService::write_spending(RunSteps& run, const Turn& turn) {
    if (find(run.award) != &run) return closing_.write_choices(run, turn);
    write(run, {}, turn);
}

void StepService::settle_closing(const Award& award, const std::optional<RunChoices>& choices,
                                 const Turn& turn) {
    const auto given = award_of(award);
    RunSteps* run = given && choices ? closing_.run_of(*given) : nullptr;
    if (run == nullptr) return;
    for (const TaskChoice& choice : choices->choices) {
        const NamedStep* step = run->find(choice.name);
        const auto spent = is_about_block(choice) ? spent_in(choice) : std::nullopt;
        if (choice.number < run->history.next_choice() || !spent || step == nullptr) continue;
        if (!step->result || !step->wait || step->wait->owned != Owned::reservation) continue;
        settle_stopped(*given, {step->wait->subject, step->wait->id, *spent}, turn);
    }
}

void StepService::settle_stopped(const auction::Award& award, const StoppedSettlement& settlement,
                                 const Turn& turn) {
    blocks_.settle({.run = {award.task, award.epoch.round},
                    .limit = settlement.limit,
                    .id = settlement.id,
                    .spent = settlement.spent},
                   turn);
    RunSteps* run = counting_or_closing(award, turn);
    const NamedStep* block = run == nullptr ? nullptr : block_of_hold(*run, settlement.id);
    if (block == nullptr) return;
    run->spent.settle(block->wait->name, settlement.spent);
    write_spending(*run, turn);
}

void StepService::charge(const auction::Award& award, const TaskCharge& charged,
                         std::function<void(const Result<Reservation>&, const Turn&)> then) {
    const auto on_booked = [this, award, charged, then = std::move(then)](
                               const Result<Reservation>& booked, const Turn& later) {
        if (RunSteps* run = booked ? counting_or_closing(award, later) : nullptr) {
            run->spent.charge(charged.id, charged.limit, charged.amount);
            write_spending(*run, later);
        }
        then(booked, later);
    };
    calls_.ask(SettleAsk{{SettlementKind::charge, charged.id, charged.amount}, {charged.limit}},
               on_booked);
}

void StepService::on(CallId call, const TaskChargeAsk& ask, const Turn& turn) {
    const auto award = award_of(ask.award);
    const auto fault = award ? fault_in_limit_name(ask.charge.limit) : award.error();
    if (fault) return turn.out.answer(call, Failed{*fault});
    if (!ask.only_checks) {
        return charge(*award, ask.charge, [call](const auto& booked, const Turn& later) {
            if (!booked) return later.out.answer(call, Failed{booked.error()});
            later.out.answer(call, Ok{Done{}});
        });
    }
    const auto on_shown = [call](const Result<LimitState>& limit, const Turn& later) {
        if (!limit) return later.out.answer(call, Failed{limit.error()});
        if (limit->spent < limit->amount) return later.out.answer(call, Ok{Done{}});
        later.out.answer(call, Failed{limit_spent(*limit)});
    };
    calls_.ask(LimitShowAsk{ask.charge.limit, StrictRecords::default_timeout}, on_shown);
}

void StepService::on(CallId call, const StoppedSettleAsk& ask, const Turn& turn) {
    const StoppedSettlement& given = ask.settlement;
    const auto award = award_of(ask.award);
    auto fault = award ? fault_in_limit_name(given.limit) : award.error();
    if (!fault) fault = fault_in_limit_amount(given.spent);
    if (!fault && task_of_question(given.id) != award->task.hex())
        fault = step_malformed("the id is not that of a reservation of this task");
    if (fault) return turn.out.answer(call, Failed{*fault});
    const auto store = [this, call, award = *award, given](bool is_charged, const Turn& later) {
        settle_stopped(award, {given.limit, given.id, is_charged ? LimitAmount{} : given.spent},
                       later);
        blocks_.after(
            award.task, [call](const Turn& last) { last.out.answer(call, Ok{Done{}}); }, later);
    };
    const RunSteps* run = counting_or_closing(*award, turn);
    const NamedStep* block = run == nullptr ? nullptr : block_of_hold(*run, given.id);
    if (block == nullptr || !given.after_stop || !is_block_repeated(*run, block->wait->name))
        return store(false, turn);
    // The hold stays for the next run, whose settlement would replace this one.
    const std::string id = given.id + '/' + std::to_string(award->epoch.round);
    charge(*award, {given.limit, given.spent, id},
           [store](const auto& booked, const Turn& later) { store(booked.has_value(), later); });
}

}  // namespace starling::node
