// Step service: the marks that allow a fresh start, and the end of what discarded runs have left.
//
// A hold ends at its settled amount, or else in full. Locks are released, open questions and votes
// are withdrawn, and unfinished subtasks are stopped. Each award repeats this, because a node may
// crash right after the fresh start is stored.
#include "node/services/steps/step_service.hpp"

#include <algorithm>
#include <span>

namespace starling::node {
namespace {

TaskChoice end_of_discarded_block(const std::string& name, const CallHistory& history,
                                  const Value& start) {
    const auto block = history.blocks().all().find(name);
    const bool has_last = block != history.blocks().all().end() && block->second.last;
    const auto* said = (has_last ? block->second.last->value : start).as<Value::Map>();
    Value::Map value = said == nullptr ? Value::Map() : *said;
    value["discarded"] = true;  // the record of the hold may have a later settlement
    return {.how = ChoiceKind::released, .name = name, .value = std::move(value)};
}

void add_leftovers(std::vector<BlockChoices::Leftover>& left, const CallHistory& history) {
    Decoder decoder;
    for (const auto& [name, call] : history.calls()) {
        if (call.opening == nullptr || !has_release(call.kind)) continue;
        auto wait = decoded<auction::Wait>(decoder, call.opening->value);
        if (!wait) continue;
        if (call.result == nullptr) {
            left.push_back({{.how = ChoiceKind::gave_up, .name = name}, std::move(wait)});
        } else if (wait->owned == auction::Owned::lock ||
                   wait->owned == auction::Owned::reservation) {
            left.push_back({end_of_discarded_block(name, history, {}), std::move(wait)});
        }
    }
    for (const TaskChoice& choice : history.replay({}, {}).choices) {
        if (choice.how == ChoiceKind::reserved)
            left.push_back({end_of_discarded_block(choice.name, history, choice.value), {}});
    }
}

std::vector<BlockChoices::Leftover> leftovers_in(std::span<const auction::LogEntry> log) {
    std::vector<BlockChoices::Leftover> left;
    for (std::size_t first = 0, next = 0; next < log.size(); ++next) {
        if (!log[next].is_fresh_start()) continue;
        add_leftovers(left, CallHistory(log.subspan(first, next - first), 0));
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

}  // namespace starling::node
