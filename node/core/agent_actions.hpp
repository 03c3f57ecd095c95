// Counts each request that changes something for its agent, before a service handles it.
//
// Included in node/core only. Not thread safe.
#pragma once

#include "node/core/serving.hpp"

#include <concepts>
#include <string>

namespace starling::node {

template <class Ask, class... Asks>
concept AmongAsks = (std::same_as<Ask, Asks> || ...);

// Null if the request names no agent, or reports on work that this node does not have.
template <class Ask>
[[nodiscard]] const std::string* acting_agent(const NodeCore::Parts& parts, const Ask& ask) {
    if constexpr (AmongAsks<Ask, TaskFinishAsk, TaskFailAsk>) {
        return reporting_agent(parts, ask.award);
    } else if constexpr (std::same_as<Ask, GroupReportAsk>) {
        return reporting_agent(parts, ask);
    } else if constexpr (requires { ask.options.agent; }) {
        return &ask.options.agent;
    } else if constexpr (std::same_as<Ask, TaskOfferAsk>) {
        return &ask.task.agent;
    } else if constexpr (std::same_as<Ask, VoteAsk>) {
        return &ask.motion.agent;
    } else if constexpr (std::same_as<Ask, DecideVoteAsk>) {
        return &ask.ballot.agent;
    } else if constexpr (std::same_as<Ask, QuestionOpenAsk>) {
        return &ask.request.agent;
    } else if constexpr (std::same_as<Ask, QuestionAnswerAsk>) {
        return &ask.reply.agent;
    } else {
        return nullptr;
    }
}

template <class Ask>
void count_action(NodeCore::Parts& parts, const Ask& ask, BootTime now) {
    Activity& activity = parts.decisions.activity();
    constexpr bool begins_serving = AmongAsks<Ask, TaskServeAsk, GroupServeAsk>;
    if constexpr (AmongAsks<Ask, TaskProgressAsk, DeadLetterRequeueAsk, DeadLetterDropAsk,
                            StepRecordAsk, WaitOpenAsk, CallsBeginAsk, TaskSuspendAsk,
                            GraphRequeueAsk>) {
        ++activity.changes.tasks;
    } else if constexpr (AmongAsks<Ask, ReserveAsk, SettleAsk>) {
        ++activity.changes.limits;
    }
    if constexpr (begins_serving || Ask::call.effect != Effect::none) {
        const std::string* agent = acting_agent(parts, ask);
        if (agent == nullptr) return;
        activity.advance(now);
        AgentTally& tally = activity.agent(*agent);
        if constexpr (!begins_serving) ++tally.actions;
        if constexpr (begins_serving ||
                      AmongAsks<Ask, TaskFinishAsk, TaskFailAsk, GroupReportAsk>) {
            tally.has_served = true;
        }
        if constexpr (std::same_as<Ask, TaskFailAsk>) ++tally.failed;
        if constexpr (std::same_as<Ask, GroupReportAsk>) {
            if (ask.report.end == WorkEnd::failed || ask.report.end == WorkEnd::reject)
                ++tally.failed;
        }
    }
}

}  // namespace starling::node
