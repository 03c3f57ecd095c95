// The fields with which every request of a run carries its choices (starling/task_choice.hpp).
//
// Not thread safe, as requests/fields.hpp.
#pragma once

#include "server/routes/handlers.hpp"
#include "server/routes/requests/fields.hpp"
#include <starling/task_choice.hpp>

#include <optional>

namespace starling::cli {

inline constexpr Field choices_field{
    "choices",
    "the run's unacknowledged choices, at most 1,000; only if the assignment has `replay`",
    Field::maps};
inline constexpr Field replayed_field{
    "replayed", "with choices: the run has replayed a call or read `saved`", Field::flag};
inline constexpr Field diverged_field{
    "diverged",
    "stops the task: the `call`, `recorded` and `next` of the `stop` that `/admit` has returned",
    Field::object};

// Nothing if the request has no `choices`.
[[nodiscard]] std::optional<RunChoices> choices_in(Fields& in);
// The same for a decline, which may have `diverged`.
[[nodiscard]] std::optional<RunChoices> decline_choices_in(Fields& in);

}  // namespace starling::cli
