#include "features/questions/service/question_record.hpp"

#include "base/characters.hpp"
#include "base/mutant.hpp"
#include "base/value_codec.hpp"
#include "crdt/operation.hpp"
#include "node/kit/public_values.hpp"

#include <algorithm>
#include <set>
#include <utility>

namespace starling::node {
namespace {

constexpr std::size_t question_id_bytes = 200;
constexpr std::size_t question_text_bytes = 4096;
constexpr std::size_t question_options_max = 64;
constexpr std::size_t question_keys_max = 32;
constexpr std::size_t question_answer_bytes = 8 * 1024;
constexpr std::size_t question_reason_bytes = 1024;

Error question_malformed(std::string message) {
    return {ErrorCode::invalid, "question_malformed", std::move(message), "starling help inbox ask",
            Changed::no};
}

std::optional<Error> fault_in_question_size(std::string_view what, std::size_t bytes,
                                            std::size_t least, std::size_t most) {
    if (bytes >= least && bytes <= most) return std::nullopt;
    return question_malformed("invalid " + std::string(what) + ": " + std::to_string(bytes) +
                              " bytes, expected " + std::to_string(least) + " to " +
                              std::to_string(most));
}

// The beginning of a value, for a message.
std::string quoted_answer(const Value& value) {
    constexpr std::size_t shown_bytes = 200;
    if (const auto* number = value.as<std::int64_t>()) return std::to_string(*number);
    if (const auto* truth = value.as<bool>()) return *truth ? "true" : "false";
    const auto* words = value.as<std::string>();
    if (words == nullptr) return "(see starling inbox show)";
    const std::string text = '"' + *words + '"';
    if (text.size() <= shown_bytes) return printable(text);
    const std::string start = text.substr(0, shown_bytes);
    return printable(start.substr(0, first_broken(start))) + "...";
}

bool is_same_answer(const Value& a, const Value& b) {
    return value_bytes(a) == value_bytes(b);
}

std::optional<Error> fault_in_choice(const std::vector<std::string>& options, const Value& choice,
                                     const std::string& what) {
    if (options.empty()) {
        // An event carries the default two levels deeper.
        const Value nested = Value::Map{{"data", Value::Map{{"default", choice}}}};
        const auto fault = detail::fault_in(nested);
        if (fault && fault->name == "value_too_deep") {
            return question_malformed("the " + what + " has more than 13 levels of lists and maps");
        }
        return fault_in_question_size(what, value_bytes(choice).size(), 1, question_answer_bytes);
    }
    const auto* text = choice.as<std::string>();
    if (text != nullptr && std::ranges::find(options, *text) != options.end()) return std::nullopt;
    return Error{ErrorCode::invalid, "no_such_option",
                 "the " + what + " " + quoted_answer(choice) + " is not one of the options",
                 "use one of " + quoted_answer(Value::List(options.begin(), options.end())),
                 Changed::no};
}

std::optional<Error> fault_in_question_options(const std::vector<std::string>& options) {
    if (options.size() > question_options_max) {
        return question_malformed("the question has " + std::to_string(options.size()) +
                                  " options, but at most 64 are allowed");
    }
    std::set<std::string_view> seen;
    for (const std::string& option : options) {
        auto fault = fault_in_question_size("option", option.size(), 1, limits::name_bytes);
        if (fault) return fault;
        if (seen.insert(option).second) continue;
        return question_malformed("the option " + quoted_answer(option) + " appears twice");
    }
    return std::nullopt;
}

std::optional<Error> fault_in_question_keys(const std::vector<QuestionKey>& keys) {
    if (keys.size() > question_keys_max) {
        return question_malformed("the evidence names " + std::to_string(keys.size()) +
                                  " keys, but at most 32 are allowed");
    }
    for (const QuestionKey& each : keys) {
        if (crdt::is_key(each.key)) continue;
        return question_malformed(quoted_answer(each.key) + " in the evidence is not a valid key");
    }
    return std::nullopt;
}

Error question_closed(const QuestionRecord& record) {
    const QuestionReply& end = record.end;
    std::string how = "was withdrawn" + (end.agent.empty() ? "" : " by " + printable(end.agent));
    if (record.state == QuestionState::answered) {
        how = "was already answered by " + printable(end.agent) + ": " + quoted_answer(end.answer);
    } else if (record.state == QuestionState::expired) {
        how = "expired before anybody answered";
        if (!end.answer.is_null()) how += "; its default " + quoted_answer(end.answer) + " applies";
    }
    const std::string id = printable(record.request.id);
    return {ErrorCode::conflict,         "question_closed", "the question " + id + " " + how,
            "starling inbox show " + id, Changed::no,       end.agent};
}

}  // namespace

std::optional<Error> fault_in_question_id(const std::string& id) {
    if (auto fault = fault_in_question_size("question id", id.size(), 1, question_id_bytes)) {
        return fault;
    }
    if (crdt::is_key(id)) return std::nullopt;
    return question_malformed("invalid question id " + quoted_answer(id) +
                              ": it has a control character, or a slash at an end or doubled");
}

std::optional<Error> fault_in_signature(const std::string& agent, const std::string& reason) {
    auto fault = fault_in_question_size("agent name", agent.size(), 0, limits::name_bytes);
    if (fault) return fault;
    return fault_in_question_size("reason", reason.size(), 0, question_reason_bytes);
}

std::optional<Error> fault_in_question(const QuestionRequest& request) {
    auto fault = fault_in_question_size("question", request.text.size(), 1, question_text_bytes);
    if (!fault && !request.id.empty()) fault = fault_in_question_id(request.id);
    if (!fault) fault = fault_in_signature(request.agent, {});
    if (!fault)
        fault = fault_in_question_size("addressee", request.to.size(), 0, limits::name_bytes);
    if (!fault) fault = fault_in_question_options(request.options);
    if (!fault) fault = fault_in_question_keys(request.evidence.keys);
    if (!fault && !request.default_answer.is_null()) {
        fault = fault_in_choice(request.options, request.default_answer, "default");
    }
    if (fault) return fault;
    if (count_ms(request.within) < 1 || request.within > question_within_max) {
        return question_malformed(
            "invalid time for an answer: " + std::to_string(count_ms(request.within)) +
            " ms, expected 1 ms to 366 days");
    }
    const Bytes bytes = encoded(QuestionRecord{request});
    fault = fault_in_question_size("question with evidence", bytes.size(), 1, question_bytes_max);
    Decoder decoder;
    if (fault || decoded<QuestionRecord>(decoder, bytes)) return fault;
    return question_malformed(
        "the evidence has a list of over 1000 items, or is nested too deeply");
}

std::optional<Error> fault_in_repeat(const QuestionRecord& record, const QuestionRequest& request) {
    const QuestionRequest& first = record.request;
    if (first.text == request.text && first.options == request.options && first.to == request.to &&
        is_same_answer(first.default_answer, request.default_answer)) {
        return std::nullopt;
    }
    return Error{ErrorCode::conflict, "id_differs",
                 "the id " + printable(first.id) +
                     " belongs to a question with another text, options, default or addressee",
                 "use a new id for each question", Changed::no};
}

std::optional<Error> fault_in_reply(const QuestionRecord& record, const QuestionReply& reply) {
    if (reply.agent.empty()) return question_malformed("an answer needs the name of who gives it");
    if (reply.answer.is_null()) return question_malformed("the answer is missing");
    auto fault = fault_in_signature(reply.agent, reply.reason);
    if (!fault) fault = fault_in_choice(record.request.options, reply.answer, "answer");
    if (fault) return fault;
    if (!record.is_open()) {
        const bool is_repeat =
            record.state == QuestionState::answered && record.end.agent == reply.agent &&
            record.end.reason == reply.reason && is_same_answer(record.end.answer, reply.answer);
        if (STARLING_MUTANT(300, is_repeat, true)) return std::nullopt;
        return question_closed(record);
    }
    const std::string& to = record.request.to;
    // The caller is outside the mesh, so a gateway answers for it under a name of its own.
    if (to.empty() || to == reply.agent || to == question_caller) return std::nullopt;
    return Error{ErrorCode::conflict,
                 "not_addressee",
                 "the question " + printable(record.request.id) + " is for " + printable(to) +
                     ", not for " + printable(reply.agent),
                 "ask " + printable(to) + " to answer it",
                 Changed::no,
                 to};
}

void end_question(QuestionRecord& record, QuestionState state, QuestionReply end, WallTime now) {
    if (STARLING_MUTANT(303, !record.is_open(), false)) return;
    record.state = state;
    record.end = std::move(end);
    record.ended_ms = wall_ms(now);
    record.overdue_at.clear();
}

void expire_question(QuestionRecord& record, ExpiryProof proof, WallTime now) {
    const char* reason = proof == ExpiryProof::elapsed_time
                             ? "nobody answered in time"
                             : "the deadline passed by the clocks of a quorum";
    end_question(record, QuestionState::expired, {record.request.default_answer, {}, reason}, now);
}

HumanQuestion shown_question(QuestionRecord record) {
    const std::uint64_t until_ms = record.until_ms();
    QuestionRequest& request = record.request;
    return {.id = std::move(request.id),
            .text = std::move(request.text),
            .options = std::move(request.options),
            .default_answer = std::move(request.default_answer),
            .to = std::move(request.to),
            .agent = std::move(request.agent),
            .evidence = std::move(request.evidence),
            .asked_ms = record.asked_ms,
            .until_ms = until_ms,
            .state = record.state,
            .answer = std::move(record.end.answer),
            .by = std::move(record.end.agent),
            .reason = std::move(record.end.reason),
            .ended_ms = record.ended_ms};
}

Publication announcement_of(const QuestionRecord& record) {
    const QuestionRequest& request = record.request;
    const auto name = [](const std::string& text) { return text.empty() ? Value() : Value(text); };
    return {
        .type = std::string(question_event),
        .data = Value::Map{{"id", request.id},
                           {"question", request.text},
                           {"options", Value::List(request.options.begin(), request.options.end())},
                           {"default", request.default_answer},
                           {"to", name(request.to)},
                           {"agent", name(request.agent)},
                           {"within_ms", count_ms(request.within)}},
        .subject = request.id,
        .id = request.id + '@' + std::to_string(record.asked_ms)};
}

Error question_missing(const std::string& id) {
    return {ErrorCode::not_found, "question_missing", "there is no question " + printable(id),
            "starling inbox ls --all", Changed::no};
}

}  // namespace starling::node
