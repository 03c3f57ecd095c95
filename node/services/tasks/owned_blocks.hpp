// The part of a CallHistory that knows which locks and reservations a task still holds.
//
//   open ──released──> ended ──a call inside it has to run again──> open
//
// A block is the time from a wait for a lock or reservation, or from the choice `reserved`, until
// the choice `released`. The value of that choice may list the `calls` that were made inside the
// block. Otherwise all calls of that time count as inside. Stored logs depend on these rules.
//
// Pure. Places are those of the history. Not thread safe.
#pragma once

#include "auction/steps/step_log.hpp"
#include <starling/limit.hpp>

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace starling::node {

// Whether it is `released`, `settled` or `reserved`.
[[nodiscard]] bool is_about_block(const TaskChoice& choice);
// Nothing unless it is a whole number, or a decimal one as text.
[[nodiscard]] std::optional<LimitAmount> amount_in(const Value& value);
[[nodiscard]] std::optional<LimitAmount> spent_in(const TaskChoice& choice);
// Of the node's own choices about an unpaid hold (steps/leftovers.cpp): the run up to which it was
// unpaid, or 0 if a later run has continued the block.
[[nodiscard]] std::optional<std::int64_t> unpaid_until(const TaskChoice& choice);

class OwnedBlocks {
public:
    struct Block {
        std::size_t start = 0;
        std::size_t end = 0;  // the place of `released`; zero while it is open
        bool was_reopened = false;
        std::optional<TaskChoice> last{};  // its latest `released` or `settled`
        std::uint32_t life = 0;            // in which the handler made that choice
    };

    // The task has got the lock or reservation, perhaps again. `start` is where its wait began.
    void acquire(const std::string& name, std::size_t start);
    void add(const TaskChoice& choice, std::size_t place, std::uint32_t life);

    // The call at this place runs again. Returns the places of the releases that no longer count.
    [[nodiscard]] std::vector<std::size_t> reopen_around(const std::string& call,
                                                         std::size_t place);
    // The same for the blocks whose `released` says `raised`, after a failure of the handler. It
    // spares those that ended up to this place.
    [[nodiscard]] std::vector<std::size_t> reopen_raised(std::size_t after);
    // The last place at which a block ended without an exception, or with a settlement; or zero.
    [[nodiscard]] std::size_t last_completed() const;
    // The task forgets everything from this place on.
    void restart_from(std::size_t place);

    // Whether the handler is inside the block of this result, but the task has lost what it held.
    [[nodiscard]] bool is_interrupted(const auction::LogEntry& result, std::uint32_t life) const;

    [[nodiscard]] const std::map<std::string, Block>& all() const { return blocks_; }

private:
    std::vector<std::size_t> reopen(
        std::size_t from, const std::function<bool(const Block&, const Value& said)>& is_chosen);

    std::map<std::string, Block> blocks_;
    std::map<std::size_t, std::string> ends_;
};

}  // namespace starling::node
