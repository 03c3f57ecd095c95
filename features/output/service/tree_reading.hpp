// Makes one page for a reader of a task and its subtasks, from what the node knows of them now.
//
//   survey: follow each task, and compare the cursor with its outline
//   read:   own chunks ── an opening: read that subtask ── its result: stop until it has ended
//
// Invariants:
//   I1  A chunk is read only if the outline of its task is at least as new. So a chunk that follows
//       the result of a subtask finds that result in the outline, and waits for the subtask.
//   I2  Between two items the cursor changes only in ways that the reader need not learn.
//
// Errors: tree_too_large, output_gone. Not thread safe.
#pragma once

#include "features/output/service/followed_output.hpp"
#include "features/output/service/tree_cursor.hpp"

#include <optional>
#include <string>

namespace starling::node {

class TreeReading {
public:
    class Host {
    public:
        // Returns the task with a branch, or null if the node cannot follow another one.
        virtual FollowedOutput* follow_branch(const std::string& word) = 0;
        // Looks the question up, unless that has just been done.
        virtual void find_question(FollowedOutput& task, const OutlinedWait& wait) = 0;

    protected:
        ~Host() = default;
    };

    struct Outcome {
        OutputPage page{};
        std::optional<Error> error{};
        bool is_loading = false;  // there may be items that the node has not fetched yet
    };

    // The reader's call began at `since`.
    TreeReading(Host& host, BootTime since, BootTime now) : host_(host), since_(since), now_(now) {}

    [[nodiscard]] Outcome page_after(FollowedOutput& root, TreeCursor cursor);

private:
    void survey(FollowedOutput& task, TreeCursor& cursor, bool is_abandoned);
    [[nodiscard]] bool fits(FollowedOutput& task, TreeCursor& cursor);
    [[nodiscard]] FollowedOutput* subtask_of(const OutlinedWait& wait);

    // Each of these returns whether the reader now has all that there will be. `index` is the
    // number of chunks that it has of `task`.
    [[nodiscard]] bool read_task(FollowedOutput& task, TreeCursor& cursor);
    [[nodiscard]] bool read_subtask(const OutlinedWait& wait, TreeCursor& cursor);
    [[nodiscard]] bool read_question(FollowedOutput& task, const OutlinedWait& wait,
                                     TreeCursor& cursor, std::uint64_t index);
    [[nodiscard]] bool take_back(FollowedOutput& task, OutlinedWait wait, TreeCursor& cursor,
                                 std::uint64_t index);
    [[nodiscard]] bool tell_failure(const FollowedOutput& task, const std::string& id,
                                    TreeCursor& cursor);

    void read_chunks(const FollowedOutput& task, TreeCursor& cursor, std::size_t end);
    [[nodiscard]] bool runs_again(const OutlinedWait& wait);

    // Adds an item, or returns null if the page is full. The caller then moves the cursor.
    [[nodiscard]] OutputChunk* add_item(const FollowedOutput& task, std::uint64_t index);
    void seal_item();

    Host& host_;
    BootTime since_;
    BootTime now_;
    TreeCursor cursor_;
    Outcome outcome_;
    std::size_t waits_ = 0;
    std::size_t bytes_ = 0;
    bool is_full_ = false;
    bool is_in_doubt_ = false;  // the cursor may come from a node that is ahead
    bool starts_over_ = false;  // it names tasks that this node cannot identify
    bool is_too_long_ = false;
};

// The error for a task that is done, and whose log no voter has.
[[nodiscard]] Error output_gone(const TaskId& task);

}  // namespace starling::node
