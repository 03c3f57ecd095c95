// The requests that ask agents for answers.
#include "features/asking/calls.hpp"
#include "node/client/questions.hpp"

#include <array>

namespace starling {

std::string_view name_of(AnswerSource source) {
    constexpr auto names = std::to_array<std::string_view>({"live", "cached", "fallback"});
    return names.at(static_cast<std::size_t>(source));
}

std::string_view name_of(AnswerMerge merge) {
    constexpr auto names = std::to_array<std::string_view>(
        {"none", "first", "majority", "median", "best", "union", "weighted"});
    return names.at(static_cast<std::size_t>(merge));
}

namespace calls {

Request<AskResult> ask(const std::string& skill, const Value& payload, const AskOptions& options) {
    return detail::request_of(node::OneAnswerAsk{skill, payload, options});
}

Request<AskAllResult> ask_all(const std::string& skill, const Value& payload,
                              const AskAllOptions& options) {
    return detail::request_of(node::AllAnswersAsk{skill, payload, options});
}

}  // namespace calls
}  // namespace starling
