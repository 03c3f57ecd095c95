// Step service: the marks that allow a fresh start, and the end of what discarded runs have left.
//
// A hold ends at its settled amount, or else in full. Locks are released, open questions and votes
// are withdrawn, and unfinished subtasks are stopped. Each award repeats this, because a node may
// crash right after the fresh start is stored.
//
// A hold is *unpaid* if each run that had it has postponed the task or declined it for good, and
// the steps of its block have only failed. The last of those runs settles it with 0 in the node's
// own choice. That counts only if no run continues the block, because such a run may pay and die
// without a record. So the choice names its run, and a fresh start must be the very next one.
#include "auction/steps/fresh_starts.hpp"
#include "node/services/steps/step_service.hpp"

#include <algorithm>
#include <span>

namespace starling::node {
namespace {

const TaskChoice* last_choice_about(const std::string& block, const CallHistory& history) {
    const auto found = history.blocks().all().find(block);
    if (found == history.blocks().all().end()) return nullptr;
    const std::optional<TaskChoice>& last = found->second.last;
    return last ? &*last : nullptr;
}

bool is_unpaid_before(std::uint32_t run, const TaskChoice* last) {
    return last != nullptr && run > 1 && unpaid_until(*last) == std::int64_t{run} - 1;
}

bool is_granted_hold(const NamedStep& step) {
    return step.result && step.wait && step.wait->owned == auction::Owned::reservation;
}

// It takes the number of the last choice, so that it uses none of the client's.
TaskChoice unpaid_choice(const RunSteps& run, const std::string& block, std::uint32_t until) {
    Value::Map value{{"unpaid_until", std::int64_t{until}}};
    if (until != 0) value["spent"] = "0";
    return {.number = run.history.next_choice() - 1,
            .how = ChoiceKind::settled,
            .name = block,
            .value = std::move(value)};
}

bool is_unpaid(const RunSteps& run, const std::string& block) {
    const CallRecord* begun = run.history.find(block);
    if (begun == nullptr || run.maybe_paid.contains(block)) return false;
    const TaskChoice* last = last_choice_about(block, run.history);
    if (last != nullptr && !unpaid_until(*last)) return false;  // the handler has settled or left
    const auto may_have_paid = [&](const auto& each) {
        const NamedStep& step = each.second;
        const CallRecord* call = run.history.find(each.first);
        if (call != nullptr && call->first < begun->first) return false;
        return step.kind == TaskStepKind::subtask ||
               (step.kind == TaskStepKind::step && step.result) ||
               (step.wait && step.wait->owned == auction::Owned::vote);
    };
    return run.history.has_only_failed_steps_after(begun->first) &&
           std::ranges::none_of(run.steps, may_have_paid);
}

// `next` is the number of the run that has started afresh.
TaskChoice end_of_discarded_block(const std::string& name, const CallHistory& history,
                                  const Value& start, std::uint32_t next) {
    const TaskChoice* last = last_choice_about(name, history);
    if (last != nullptr && unpaid_until(*last) && !is_unpaid_before(next, last)) last = nullptr;
    const auto* said = (last != nullptr ? last->value : start).as<Value::Map>();
    Value::Map value = said == nullptr ? Value::Map() : *said;
    value["discarded"] = true;  // the record of the hold may have a later settlement
    return {.how = ChoiceKind::released, .name = name, .value = std::move(value)};
}

void add_leftovers(std::vector<BlockChoices::Leftover>& left, const CallHistory& history,
                   std::uint32_t next) {
    Decoder decoder;
    for (const auto& [name, call] : history.calls()) {
        if (call.opening == nullptr || !has_release(call.kind)) continue;
        auto wait = decoded<auction::Wait>(decoder, call.opening->value);
        if (!wait) continue;
        if (call.result == nullptr) {
            left.push_back({{.how = ChoiceKind::gave_up, .name = name}, std::move(wait)});
        } else if (wait->owned == auction::Owned::lock ||
                   wait->owned == auction::Owned::reservation) {
            left.push_back({end_of_discarded_block(name, history, {}, next), std::move(wait)});
        }
    }
    for (const TaskChoice& choice : history.replay({}, {}).choices) {
        if (choice.how == ChoiceKind::reserved)
            left.push_back({end_of_discarded_block(choice.name, history, choice.value, next), {}});
    }
}

std::vector<BlockChoices::Leftover> leftovers_in(std::span<const auction::LogEntry> log) {
    std::vector<BlockChoices::Leftover> left;
    for (std::size_t first = 0, next = 0; next < log.size(); ++next) {
        if (!log[next].is_fresh_start()) continue;
        const auto start = auction::fresh_start_in(log[next]).value_or(auction::FreshStart{});
        add_leftovers(left, CallHistory(log.subspan(first, next - first), 0), start.run);
        first = next + 1;
    }
    return left;
}

}  // namespace

void StepService::note_mark(const RunSteps& run, const std::string& step, const Value& mark) {
    if (auction::Takeover* takeover = workers_.takeover_of(run.award))
        takeover->note_mark(step, mark);
}

// Until a quorum has the fresh start, the earlier owner may still continue inside its blocks.
void StepService::end_discarded(RunSteps& run, const Turn& turn) {
    auto left = leftovers_in(*run.whole_log);
    if (left.empty()) return;
    run.urgent = workers_.write_log(run.award, {}, turn.now.boot_time);
    const auto on_stored = [this, award = run.award, left = std::move(left)](bool counts,
                                                                             const Turn& later) {
        if (counts) blocks_.end_leftovers(*find(award), left, later);
    };
    after(run, run.urgent, on_stored, turn);
}

// A client that sends no choices may have begun a step that the node knows nothing of.
bool StepService::note_unpaid_holds(RunSteps& run, const Turn& turn) {
    if (run.history.next_choice() == 0) return false;
    bool has_any = false;
    for (const auto& [name, step] : run.steps) {
        if (!is_granted_hold(step) || !is_unpaid(run, name)) continue;
        const TaskChoice choice = unpaid_choice(run, name, run.number);
        if (run.choose(choice)) break;
        has_any = true;
        run.urgent = write(run, {}, turn);
        const auto on_stored = [this, award = run.award, choice](bool counts, const Turn& later) {
            if (counts) blocks_.apply(*find(award), choice, later);
        };
        after(run, run.urgent, on_stored, turn);
    }
    return has_any;
}

// The run may spend its holds, so they are unsettled again, also in the task's costs.
void StepService::continue_holds(RunSteps& run) {
    for (const auto& [name, step] : run.steps) {
        if (!is_granted_hold(step)) continue;
        const TaskChoice* last = last_choice_about(name, run.history);
        if (!is_unpaid_before(run.number, last)) run.maybe_paid.insert(name);
        if (last != nullptr && unpaid_until(*last) > 0)
            static_cast<void>(run.choose(unpaid_choice(run, name, 0)));
    }
}

}  // namespace starling::node
