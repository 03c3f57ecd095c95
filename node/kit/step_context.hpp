// The context of one execution of a step's function, which a client sends with each request of
// that function (CallContext::step), and the forms of the ids that the node derives from it.
//
// A context grants nothing: a client that invents one could as well have chosen the ids.
//
// Values and pure functions, thread safe.
#pragma once

#include "base/ids.hpp"
#include "node/kit/turn.hpp"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace starling::node {

struct StepContext {
    TaskId task{};
    std::uint32_t round = 0;      // of the run's epoch
    std::uint64_t failures = 0;   // the earlier tries of the step that failed
    std::uint64_t execution = 0;  // a hash of the epoch, the failures and the key
    std::string key{};

    std::string after{};  // the end of the call's provisional id, had its function run before

    // Nothing unless the text has the form of step_context(). FAILURES may be followed by items
    // of the form ,NAME=HASH. Only the name `after` has an effect.
    [[nodiscard]] static std::optional<StepContext> from(std::string_view text);
};

// The step inside which a client made the call that is being served.
[[nodiscard]] std::optional<StepContext> step_of_call(const Turn& turn);

[[nodiscard]] std::string derived_id(const Hash256& hash);
[[nodiscard]] bool is_derived_id(std::string_view id);

// A client that wants to resend a request makes up a provisional id, which the node replaces inside
// a step. It is "auto:" and 32 random hexadecimal digits, and any further text is an argument.
inline constexpr std::size_t provisional_id_bytes = 37;
[[nodiscard]] bool is_provisional_id(std::string_view id);

}  // namespace starling::node
