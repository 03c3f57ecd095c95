// The human inbox: durable questions that a person answers.
//
//   open ──> answered | expired (the default applies) | withdrawn
//
//   auto asked = node.ask(calls::ask_human({.text = "refund o-17?", .options = {"yes", "no"}}));
//   node.follow(calls::wait_for_answer(id), [](const Result<HumanQuestion>& ended) { .. });
//
// Invariants:
//   I1  A question ends once, and every node shows the same end.
//   I2  Asking, answering and withdrawing need a majority of the voters.
//   I3  An ended question stays readable for 400 days, like a decision.
//
// Values, not thread safe; const ones are.
#pragma once

#include <starling/export.hpp>
#include <starling/request.hpp>
#include <starling/state.hpp>
#include <starling/value.hpp>

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace starling {

// The type of the event that announces a new question. Its subject is the question's id.
inline constexpr std::string_view question_event = "starling.question.asked";

enum class QuestionState : std::uint8_t { open, answered, expired, withdrawn };

// Where evidence comes from. The node sets it, and ignores what a request says.
enum class EvidenceSource : std::uint8_t {
    unknown,   // the stored question has no source, or the node could not read the key
    asker,     // the asker supplied it, and the node has not confirmed it
    mesh,      // the node read it from the mesh
    withheld,  // the reader's access token may not read it
};

// A vote that led to a question.
struct QuestionVote {
    std::string agent{};
    std::string option{};  // empty: the agent did not vote
    std::string reason{};
    Value confidence{};  // a number from 0 to 1, or null
};

// A key on which a question is based.
struct QuestionKey {
    std::string key{};
    std::string version{};  // empty: the node fills in its current version
    Value value{};          // null: the node fills it in if it has that version, up to 1 KiB
    EvidenceSource source{};
};

// The facts that the person needs. With the rest of the question they take at most 48 KiB.
struct QuestionEvidence {
    std::vector<QuestionVote> votes{};
    std::vector<QuestionKey> keys{};
    std::vector<Rival> rivals{};  // the concurrent values of a conflict
    Value details{};              // anything else
    EvidenceSource source{};      // of all but the keys, and the asker's `data` in a vote's details
};

// As the `to` of a task's question, this addresses the A2A caller that has sent the task.
inline constexpr const char* question_caller = "starling/caller";

struct QuestionRequest {
    // 1 to 200 bytes; empty: the node generates one. Asking again under an id returns the first
    // question, if text, options, default and addressee are the same.
    std::string id{};
    std::string text{};                  // 1 to 4096 bytes
    std::vector<std::string> options{};  // at most 64 of up to 256 bytes; none: any value
    Value default_answer{};              // the answer if it expires; null: none
    std::chrono::nanoseconds within = std::chrono::hours(24);  // at most 366 days
    std::string to{};                                          // who alone may answer; empty: all
    std::string agent{};                                       // who asks
    QuestionEvidence evidence{};
};

struct QuestionReply {
    Value answer{};  // one of the options; without options any value of up to 8 KiB except null
    std::string agent{};
    std::string reason{};  // at most 1024 bytes
};

struct STARLING_EXPORT HumanQuestion {
    std::string id{};
    std::string text{};
    std::vector<std::string> options{};
    Value default_answer{};
    std::string to{};
    std::string agent{};
    QuestionEvidence evidence{};
    std::uint64_t asked_ms = 0;  // milliseconds since 1970, by the clock of the asker's node
    std::uint64_t until_ms = 0;

    QuestionState state{};
    Value answer{};        // the person's answer, or the default once it has expired
    std::string by{};      // who answered or withdrew it
    std::string reason{};  // and why
    std::uint64_t ended_ms = 0;

    // Of an open question: an answer that was given at this node while it had no quorum.
    std::optional<QuestionReply> draft{};
    bool behind = false;  // this node lacks state that the asker had seen

    // The id of the task that has asked it, or has begun its vote; empty if there is none.
    [[nodiscard]] std::string task() const;
};

struct QuestionQuery {
    bool all = false;     // also the questions that have ended
    std::string to{};     // only those that this person may answer
    std::string after{};  // QuestionPage::last of the page before
    std::uint32_t max = 100;
    std::string prefix{};  // of the id
    // Only questions in these states, whatever `all` says. Unless `open` is one of them, they are
    // ordered by the time of their end.
    std::vector<QuestionState> states{};
    bool newest = false;  // reverses the order
    // Orders the open questions by their deadlines. It excludes `all` and `states`.
    bool by_deadline = false;
};

struct STARLING_EXPORT QuestionPage {
    std::vector<HumanQuestion> questions{};  // the oldest first, unless the query differs
    bool more = false;
    std::string last{};
    std::uint64_t open = 0;  // the number of open questions in the mesh
};

[[nodiscard]] STARLING_EXPORT std::string_view name_of(QuestionState state);
[[nodiscard]] STARLING_EXPORT std::string_view name_of(EvidenceSource source);

namespace calls {

// Stores the question and returns at once. Errors: question_malformed, no_such_option, id_differs,
// no_quorum.
[[nodiscard]] STARLING_EXPORT Request<HumanQuestion> ask_human(const QuestionRequest& request);

// Delivers one item, the question when it has ended. Error: question_missing.
[[nodiscard]] STARLING_EXPORT Stream<HumanQuestion> wait_for_answer(const std::string& id);

// Repeating the same reply succeeds again. Errors: question_closed (Error::agent names who ended
// it), no_such_option, not_addressee, question_missing, answer_undecided (saved as a draft).
[[nodiscard]] STARLING_EXPORT Request<HumanQuestion> answer_question(const std::string& id,
                                                                     const QuestionReply& reply);

// Returns the question as it ended, which may have been by an earlier answer or by expiry.
[[nodiscard]] STARLING_EXPORT Request<HumanQuestion> withdraw_question(
    const std::string& id, const std::string& agent = {}, const std::string& reason = {});

// These read this node's replica. Only finding a question that it lacks needs a quorum.
[[nodiscard]] STARLING_EXPORT Request<HumanQuestion> find_question(const std::string& id);
[[nodiscard]] STARLING_EXPORT Request<QuestionPage> list_questions(const QuestionQuery& query = {});

}  // namespace calls
}  // namespace starling
