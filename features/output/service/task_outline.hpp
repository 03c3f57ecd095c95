// The subtasks, questions and votes of a task, and their places among its chunks. All of that is
// derived from its step log, so every node finds the same.
//
// Invariants:
//   I1  A wait keeps its number as the log grows, also after the task has abandoned it.
//
// Not thread safe.
#pragma once

#include "features/output/service/output.hpp"
#include "node/calls/work.hpp"

#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace starling::node {

struct OutlinedWait {
    TaskId task{};     // of a subtask
    std::string id{};  // of a question or a vote
    bool is_vote = false;
    std::uint32_t chain = 0;  // a hash of this wait and of those before it

    bool is_abandoned = false;  // the task has replaced or forgotten it
    bool has_result = false;
    bool has_failed = false;  // that result is a failure
    bool is_over = false;     // the task no longer waits for it
};

// The opening of a wait, or its result.
struct OutlinePoint {
    std::size_t wait = 0;
    bool is_result = false;
    OutputMark mark{};  // of the chunks before it
};

class TaskOutline {
public:
    // The number of segments that it lacks at the end of the log, or all of them.
    [[nodiscard]] std::uint32_t segments_to_read(const OutputPlace& place) const;

    // `entries` are those of the last `segments` segments. REQUIRES: that is segments_to_read(),
    // or the whole log.
    void read(const OutputPlace& place, const auction::LogEntries& entries, std::uint32_t segments);

    [[nodiscard]] const std::vector<OutlinedWait>& waits() const { return waits_; }

    [[nodiscard]] const std::vector<OutlinePoint>& points() const { return points_; }

    [[nodiscard]] OutputMark logged() const { return output_.mark(); }

    [[nodiscard]] std::size_t bytes() const { return output_.bytes() + entry_bytes_; }

private:
    void add(const auction::LogEntry& entry, Decoder& decoder);
    void judge();

    OutputPlace place_;
    Output output_;
    auction::LogEntries entries_;  // without the values of results and without chunks
    std::size_t entry_bytes_ = 0;
    std::map<std::size_t, OutputMark> marks_;  // before the entries of waits
    std::vector<std::size_t> openings_;        // the entry of each wait
    std::vector<OutlinedWait> waits_;
    std::vector<OutlinePoint> points_;
};

}  // namespace starling::node
