#include "features/asking/service/ask_reasons.hpp"

#include "auction/bidding/bid_values.hpp"
#include "auction/bidding/bids.hpp"

#include <algorithm>
#include <vector>

namespace starling::node {
namespace {

// Why the workers in the task's latest round of bids did not take it.
std::string bid_refusals(const auction::TaskView& task, bool is_named) {
    const auction::QuoteTable table = auction::table_from(task.bids);
    std::vector<MissingAnswer> refusals;
    for (const auction::Quote& row : table.rows) {
        const BidEntry bid = auction::public_entry(row);
        if (bid.outcome == "unmatched" || bid.reason.empty()) continue;
        refusals.push_back({is_named ? "" : bid.agent, unwilling_reason(bid)});
    }
    return refusals.empty() ? "no worker made a valid bid" : missing_summary(refusals);
}

}  // namespace

bool is_declined(const auction::TaskView& task) {
    return task.reason == auction::WaitReason::all_declined && task.attempts.empty() &&
           !task.bids.empty();
}

bool is_stranded(const auction::TaskView& task) {
    using auction::WaitReason;
    return task.reason == WaitReason::no_agent || task.reason == WaitReason::no_match ||
           task.reason == WaitReason::all_declined || task.reason == WaitReason::no_bid;
}

std::string unanswered_reason(const std::optional<auction::TaskView>& task, bool is_named,
                              Duration budget) {
    using auction::AttemptEnd;
    using auction::WaitReason;
    const std::string late = "no answer within " + std::to_string(count_ms(budget)) + " ms";
    if (!task) return late;
    const auction::Attempt last =
        task->attempts.empty() ? auction::Attempt{} : task->attempts.back();
    if (last.end == AttemptEnd::unwanted || last.end == AttemptEnd::unable)
        return "the handler declined: " + last.reason;
    if (last.end == AttemptEnd::postponed) return "the handler asked to retry: " + last.reason;
    if (last.end == AttemptEnd::crashed || last.end == AttemptEnd::lease_lost ||
        last.end == AttemptEnd::left || last.end == AttemptEnd::stopped) {
        return "the worker stopped or was lost before it answered";
    }
    switch (task->reason) {
        case WaitReason::no_agent:
        case WaitReason::no_match:
            return is_named ? "it has no matching worker for the skill"
                            : "no agent has a matching worker for the skill";
        case WaitReason::no_worker:
            return late + ", because all workers were busy or had stopped";
        case WaitReason::all_declined:
        case WaitReason::no_bid:
            return bid_refusals(*task, is_named);
        case WaitReason::no_majority:
            return "too few task replicas responded";
        case WaitReason::max_running:
            return late + ", because the skill had reached its max_running";
        case WaitReason::rate:
            return late + ", because the skill had reached its rate";
        case WaitReason::paused:
            return late + ", because the skill was paused";
        case WaitReason::none:
        case WaitReason::recording:
        case WaitReason::backoff:
        case WaitReason::settling:
        case WaitReason::sleep:
        case WaitReason::event:
        case WaitReason::human:
        case WaitReason::subtask:
        case WaitReason::dependency:
        case WaitReason::check:
        case WaitReason::lock:
        case WaitReason::reservation:
        case WaitReason::order:
        case WaitReason::diverged:
        case WaitReason::vote:
            break;
    }
    return late;
}

std::string ended_reason(const TaskInfo& task) {
    const TaskCause cause = task_cause(task.why);
    if (cause == TaskCause::attempts || cause == TaskCause::failed) {
        return "the handler failed" + task.why.substr(name_of(cause).size());
    }
    if (cause == TaskCause::deadline) return "no answer within the budget";
    return "the task was cancelled: " + task.why;
}

std::string unwilling_reason(const BidEntry& bid) {
    return (bid.outcome == "declined" ? "it declined: " : "it made no valid bid: ") + bid.reason;
}

std::string missing_summary(const std::vector<MissingAnswer>& missing) {
    constexpr std::size_t listed_max = 5;
    std::string text;
    for (std::size_t i = 0; i < std::min(missing.size(), listed_max); ++i) {
        if (i > 0) text += "; ";
        if (!missing[i].agent.empty()) text += missing[i].agent + ": ";
        text += missing[i].reason;
    }
    if (missing.size() <= listed_max) return text;
    return text + "; and " + std::to_string(missing.size() - listed_max) + " more";
}

}  // namespace starling::node
