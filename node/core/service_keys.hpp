// Finds the requests of clients that would change the records of a service.
//
// Pure functions, thread safe.
#pragma once

#include "node/calls/all_asks.hpp"
#include "node/core/parts.hpp"
#include "node/kit/reserved.hpp"

#include <concepts>
#include <string>
#include <string_view>

namespace starling::node {

// The first key, register, lease or decision that the request changes among the records of a
// service; empty if there is none.
template <class Ask>
[[nodiscard]] std::string_view service_key_in(const Ask& ask) {
    std::string_view name;
    if constexpr (std::same_as<Ask, WriteAsk>) {
        for (const WriteStep& step : ask.steps) {
            const bool is_key = step.action != WriteAction::publish;
            if (is_key && !service_range(step.key).empty()) return step.key;
        }
    } else if constexpr (std::same_as<Ask, DecideProposeAsk>) {
        name = ask.proposal.name;
    } else if constexpr (std::same_as<Ask, VoteAsk>) {
        if (is_question_of_wait(ask.motion.id)) return ask.motion.id;
    } else if constexpr (std::same_as<Ask, TaskOfferAsk>) {
        // A client's task under such a key would take the place of a scheduled one or a subtask.
        const std::string& key = ask.task.key;
        if (key.starts_with(schedule_prefix) || key.starts_with(auction::subtask_prefix))
            name = key;
    } else if constexpr (requires { std::string_view(ask.key); }) {
        name = ask.key;
    } else if constexpr (requires { std::string_view(ask.name); }) {
        name = ask.name;
    }
    if (Ask::call.effect == Effect::none || service_range(name).empty()) return {};
    return name;
}

}  // namespace starling::node
