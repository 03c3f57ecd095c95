// Votes (vote.hpp) in coroutines (co.hpp).
//
//   const auto choose = [](const VoteRequest& request) { return VoteChoice{"yes"}; };
//   const auto elector = co::spawn(c, co::elect("risk", choose));
//   const Result<Decision> vote = co_await co::decide({"refund?", {"yes", "no"}, {"risk"}});
//
// Not thread safe.
#pragma once

#include <starling/co.hpp>
#include <starling/vote.hpp>

#include <cstdint>
#include <functional>
#include <string>
#include <type_traits>
#include <utility>

namespace starling {
namespace detail {

using ElectorCoroutine = std::function<co::Async<Result<VoteChoice>>(VoteRequest request)>;

STARLING_EXPORT co::Async<Result<void>> serve_votes(std::string agent, ElectorCoroutine choose,
                                                    std::uint32_t slots);
STARLING_EXPORT co::Async<Result<Decision>> closed_vote(calls::Stream<Decision> vote);

template <class Choose>
co::Async<Result<VoteChoice>> choice_of(Choose& choose, VoteRequest request) {
    using Returned = std::invoke_result_t<Choose&, VoteRequest&>;
    if constexpr (std::is_convertible_v<Returned, Result<VoteChoice>>) {
        co_return choose(request);
    } else {
        auto choosing = choose(request);
        co_return co_await detail::shielded(choosing);
    }
}

}  // namespace detail

namespace co {

// Asks the electors, and gives the vote when it has closed. Cancelling this does not end the vote.
// Errors: those of calls::decide.
[[nodiscard]] inline Async<Result<Decision>> decide(const Motion& motion) {
    return detail::closed_vote(calls::decide(motion));
}

// Votes as `agent` with `choose(request)`, for up to `slots` requests at a time. The function gives
// a VoteChoice or a Result of one, and may be a coroutine, which is cancelled when its round ends.
// After an error with the code `overloaded`, it is asked again until the round ends. After another
// error or an exception, Decision::missing has the elector and the reason.
// It returns only with an error, which it also logs.
template <class Choose>
[[nodiscard]] Async<Result<void>> elect(const std::string& agent, Choose choose,
                                        std::uint32_t slots = 16) {
    auto start = [choose = std::move(choose)](VoteRequest request) mutable {
        return detail::choice_of(choose, std::move(request));
    };
    return detail::Nested(detail::serve_votes(agent, std::move(start), slots)).logging_its_error();
}

}  // namespace co
}  // namespace starling
