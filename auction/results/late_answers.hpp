// Questions about ended tasks whose answer lies on the disk: they wait until it is read, and are
// answered then as if they came just now.
//
//   question ──await()──> waits ──fetch──> journal ──take()──> what was read, and all that waited
//
// Invariants:
//   I1  A question waits as long as the disk takes.  Only past limits::late_questions one is lost,
//       as a frame may be: who asked asks again.
//   I2  Who repeats a question waits for one answer: to what was asked last.
//   I3  A task is read once for all who ask; limits::contents_read at a time, the others in turn.
//   I4  What was kept anew while it was read is read again.
//
// Not thread safe.
#pragma once

#include "auction/messages/log_messages.hpp"
#include "auction/messages/messages.hpp"
#include "auction/messages/seat_messages.hpp"
#include "base/effects.hpp"

#include <array>
#include <compare>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <span>
#include <variant>
#include <vector>

namespace starling::auction {

// A node is back that may have missed where the task went, and what came of it.
struct Return {};

using LateQuestion = std::variant<RecordTask, Grant, StoreResult, Query, Return, Inform,
                                  TasksWanted, LogWrite, TasksGiven>;

struct Waiting {
    NodeId from;
    LateQuestion question;
};

// Whether one answer will do for both: that to what was asked last.
[[nodiscard]] bool is_repeated(const Waiting& a, const Waiting& b);

// Of a record in Table::contents.
struct ContentsKey {
    TaskId task;
    std::uint64_t hash = 0;

    friend auto operator<=>(const ContentsKey&, const ContentsKey&) = default;

    [[nodiscard]] static ContentsKey of(const TaskId& task, ByteView contents);
    [[nodiscard]] std::array<std::uint8_t, TaskId::size + 8> bytes() const;
};

class LateAnswers {
public:
    struct Ready {
        TaskId task;
        std::optional<ByteView> contents;  // nothing: they are gone
        std::vector<Waiting> waiting;
    };

    // False: too many wait, this one is lost.
    [[nodiscard]] bool await(const ContentsKey& key, Waiting asked, Effects& out);

    // These are written in this turn.
    void kept_anew(const ContentsKey& key);

    // REQUIRES: the tag is of Fetcher::late_answers.  Nothing: it is read again.
    [[nodiscard]] std::optional<Ready> take(std::uint64_t tag, std::span<const ByteView> stored,
                                            Effects& out);

    [[nodiscard]] bool is_read(const TaskId& task) const { return readings_.contains(task); }

    [[nodiscard]] std::size_t count() const { return count_; }

private:
    struct Reading {
        ContentsKey key;
        std::vector<Waiting> waiting = {};
        bool begun = false;
        bool again = false;
    };

    void begin_next(Effects& out);
    void begin(Reading& reading, Effects& out);

    std::map<TaskId, Reading> readings_;
    std::deque<TaskId> in_turn_;
    std::map<std::uint64_t, TaskId> under_way_;  // by tag
    std::uint64_t last_tag_ = 0;
    std::size_t count_ = 0;  // questions
    std::size_t bytes_ = 0;
};

}  // namespace starling::auction
