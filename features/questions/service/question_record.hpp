// A question as its strict key stores it, and the rules by which it changes.
//
// Invariants:
//   I1  Only an open question ends, and nothing changes an end.
//   I2  Every change recognizes its own effect, as node/kit/strict_records.hpp requires.
//
// Pure functions, thread safe.
#pragma once

#include "base/ids.hpp"
#include "base/moment.hpp"
#include "features/questions/calls.hpp"

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace starling::node {

inline constexpr std::string_view question_prefix = "starling/question/";
inline constexpr std::size_t question_bytes_max = 48 * 1024;  // the rest is for the answer
inline constexpr Duration question_within_max = std::chrono::hours{366 * 24};

// This is a stored format, with the structs that it contains.
struct QuestionRecord {
    QuestionRequest request{};
    NodeId node{};  // where it was asked
    std::uint64_t asked_ms = 0;
    bool is_announced = false;
    std::vector<NodeId> overdue_at{};  // voters whose wall clocks have passed the deadline
    QuestionState state{};
    QuestionReply end{};
    std::uint64_t ended_ms = 0;

    [[nodiscard]] bool is_open() const { return state == QuestionState::open; }

    [[nodiscard]] std::uint64_t until_ms() const {
        return asked_ms + static_cast<std::uint64_t>(count_ms(request.within));
    }

    STARLING_FIELDS(request, node, asked_ms, is_announced, overdue_at, state, end, ended_ms)
};

// How a node knows that the time for an answer is over.
enum class ExpiryProof : std::uint8_t { elapsed_time, quorum_of_clocks };

// Errors: question_malformed, no_such_option, value_too_deep. An empty id is valid.
[[nodiscard]] std::optional<Error> fault_in_question(const QuestionRequest& request);
[[nodiscard]] std::optional<Error> fault_in_question_id(const std::string& id);
// The limits of a name and a reason. Error: question_malformed.
[[nodiscard]] std::optional<Error> fault_in_signature(const std::string& agent,
                                                      const std::string& reason);

// Error: id_differs.
[[nodiscard]] std::optional<Error> fault_in_repeat(const QuestionRecord& record,
                                                   const QuestionRequest& request);

// Errors: question_malformed, no_such_option, not_addressee, and question_closed unless this reply
// is the one that ended the question.
[[nodiscard]] std::optional<Error> fault_in_reply(const QuestionRecord& record,
                                                  const QuestionReply& reply);

// These do nothing to a question that has ended.
void end_question(QuestionRecord& record, QuestionState state, QuestionReply end, WallTime now);
void expire_question(QuestionRecord& record, ExpiryProof proof, WallTime now);

[[nodiscard]] HumanQuestion shown_question(QuestionRecord record);

// Equal on all nodes, so that its id makes it count once.
[[nodiscard]] Publication announcement_of(const QuestionRecord& record);

[[nodiscard]] Error question_missing(const std::string& id);

}  // namespace starling::node
