// The choices and locks that the workers of durable tasks were told of, and their invariants.
//
// A choice is confirmed when a request that waits for a quorum has counted, or when an assignment
// had it. As in step_account.hpp, "later" means under a higher epoch.
//
// Invariants:
//   choices_survive      every later assignment has a confirmed choice, in the order of the
//                        numbers, unless a failed attempt or a requeue may have struck it
//   escapes_are_struck   no later assignment has the failure of a step that escaped, unless a run
//                        between the two has sent the same failure
//   events_are_returned  a wait that was given up keeps no event
//   task_locks_exclude   a task gets a lock only if each earlier holder has sent its release, or
//                        may have ended
//
// Not thread safe.
#pragma once

#include "sim/checks/step_account.hpp"
#include <starling/task_choice.hpp>

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

namespace starling::sim {

// The last choice for a call, or null.
[[nodiscard]] const TaskChoice* last_choice(const std::vector<TaskChoice>& choices,
                                            const std::string& name);

class ChoiceAccount {
public:
    static constexpr const char* events_invariant = "events_are_returned";

    using Witness = StepAccount::Witness;
    using Choices = std::vector<TaskChoice>;
    using HasEnded = std::function<bool(const TaskId&)>;

    ChoiceAccount(Findings& findings, HasEnded may_have_ended)
        : findings_(findings), may_have_ended_(std::move(may_have_ended)) {}

    void expect();

    void on_assigned(const Witness& by, const Choices& choices, const std::vector<TaskStep>& steps);
    void on_sending(const Witness& by, const Choices& choices);
    void on_confirmed(const Witness& by, const Choices& choices);

    // A run with these choices sends its failure. `escaped` is empty for an error of its own.
    void on_failing(const Witness& by, const Choices& choices, const std::string& escaped);

    // The report that this failure of a step has escaped was accepted.
    void on_escaped(const Witness& by, const TaskChoice& failure);

    // `name` is that of the wait.
    void on_locked(const Witness& by, const std::string& name, const std::string& key);
    void on_releasing(const TaskId& task, const std::string& name);

    // Counts one look at an invariant of the witness's task.
    void require(bool holds, const char* invariant, const Witness& by, const std::string& flaw);

private:
    // Runs use a number again if its choice was lost, so the number alone identifies no choice.
    using Key = std::tuple<std::uint32_t, ChoiceKind, std::string>;
    using Block = std::pair<TaskId, std::string>;

    struct Told {
        std::map<Key, auction::Epoch> confirmed{};  // the lowest epoch
        std::set<std::pair<Key, auction::Epoch>> escaped{};
        std::map<Key, std::set<auction::Epoch>> senders{};  // of failures
        std::set<Key> strikable{};
        std::set<Key> unused{};  // failures that nothing was built on, which a requeue strikes
        std::map<auction::Epoch, std::set<Key>> starts{};
    };

    [[nodiscard]] static Key key_of(const TaskChoice& choice);
    void note_sender(const Witness& by, const Choices& choices);
    void compare(const Witness& by);

    Findings& findings_;
    HasEnded may_have_ended_;
    std::map<StepAccount::Log, Told> logs_;
    std::map<std::string, Block> holders_;  // by key
    std::set<Block> released_;
};

}  // namespace starling::sim
