// The requests that filter, group and search, and the names of their enumerations.
#include "node/calls/listings.hpp"
#include "node/client/questions.hpp"
#include <starling/calls.hpp>

#include <array>

namespace starling {

std::string_view name_of(MatchKind kind) {
    constexpr std::array<std::string_view, 8> names{"key",   "task",     "agent", "node",
                                                    "group", "question", "limit", "trace"};
    return names.at(static_cast<std::size_t>(kind));
}

namespace calls {

Request<TaskPage> tasks(const TaskQuery& query) {
    const bool filters = query.state || !query.states.empty() || !query.skill.empty() ||
                         !query.agent.empty() || !query.node.empty() || !query.trace.empty() ||
                         !query.text.empty() || query.stuck || query.diverged ||
                         !query.follows.empty();
    if (filters || query.newest || query.counts) {
        return detail::request_of(node::TaskSearchAsk{query});
    }
    return detail::request_of(node::TaskListAsk{query});
}

Request<PrefixPage> prefixes(const PrefixQuery& query) {
    return detail::request_of(node::PrefixesAsk{query});
}

Request<KeyRule> key_rule(const std::string& key) {
    return detail::request_of(node::KeyRuleAsk{key});
}

Request<MatchList> find(const std::string& text, std::uint32_t max) {
    return detail::request_of(node::FindAsk{text, max});
}

}  // namespace calls
}  // namespace starling
