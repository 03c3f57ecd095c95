// Decides how an offer, or a parent that resumes its subtask, treats a task that already exists.
//
// Invariants:
//   I1  Only a new offer that asks for it removes the steps of a dead letter, and only if its agent
//       owns the task or may requeue it.
//   I2  One life of a parent requeues a subtask that has failed at most once.
//
// Pure functions, thread safe. REQUIRES: `shown` has a view and a record.
#pragma once

#include "auction/news.hpp"
#include <starling/task.hpp>

#include <cstdint>
#include <optional>

namespace starling::node {

struct OfferTerms {
    std::optional<auction::TaskSpec> spec;  // only a parent may omit it
    IfDead if_dead{};
    bool spares_steps = false;
    std::optional<std::uint32_t> parent_life{};  // of the parent that takes up its subtask
};

enum class OfferAction : std::uint8_t {
    follow,  // the task stays as it is
    join,    // the same, but its custodians must learn the offer's source
    requeue,
    restart,
    refuse,  // the offer is for other work, or the subtask must be replaced
};

[[nodiscard]] OfferAction action_for(const OfferTerms& terms, const auction::Shown& shown);

// The task that takes the place of the dead letter in a restart, or joins an unfinished one.
[[nodiscard]] auction::TaskSpec spec_for(const OfferTerms& terms, const auction::Shown& shown);

// The dead letter as its next life stores it.
[[nodiscard]] auction::DeadLetter letter_for(const OfferTerms& terms, const auction::Shown& shown);

}  // namespace starling::node
