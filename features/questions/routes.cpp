// The human inbox (starling/question.hpp).
#include "features/questions/calls.hpp"
#include "server/common/json.hpp"
#include "server/documents/documents.hpp"
#include "server/routes/handlers.hpp"
#include "server/routes/requests/fields.hpp"
#include "server/routes/requests/read_into.hpp"
#include <starling/question.hpp>

#include <chrono>
#include <memory>
#include <optional>
#include <utility>

namespace starling::cli {
namespace {

constexpr std::string_view questions_path = "/v1/questions/";
constexpr std::uint64_t questions_page_max = 1000;

Value::Map evidence_document(const QuestionEvidence& evidence) {
    Value::List votes;
    for (const QuestionVote& vote : evidence.votes) {
        votes.emplace_back(Value::Map{{"agent", vote.agent},
                                      {"option", text_or_null(vote.option)},
                                      {"reason", vote.reason},
                                      {"confidence", vote.confidence}});
    }
    Value::List keys;
    for (const QuestionKey& key : evidence.keys) {
        keys.emplace_back(Value::Map{{"key", key.key},
                                     {"version", text_or_null(key.version)},
                                     {"value", key.value},
                                     {"source", std::string(name_of(key.source))}});
    }
    Value::List values;
    for (const Rival& rival : evidence.rivals) values.emplace_back(document_of(rival));
    return {{"votes", std::move(votes)},
            {"keys", std::move(keys)},
            {"values", std::move(values)},
            {"details", evidence.details},
            {"source", std::string(name_of(evidence.source))}};
}

Value::Map human_question_document(const HumanQuestion& question) {
    Value draft;
    if (question.draft) {
        draft = Value::Map{{"answer", question.draft->answer},
                           {"agent", question.draft->agent},
                           {"reason", question.draft->reason}};
    }
    return {{"id", question.id},
            {"question", question.text},
            {"options", texts_value(question.options)},
            {"default", question.default_answer},
            {"to", text_or_null(question.to)},
            {"agent", text_or_null(question.agent)},
            {"task", text_or_null(question.task())},
            {"evidence", evidence_document(question.evidence)},
            {"asked_at", time_value(question.asked_ms)},
            {"until", time_value(question.until_ms)},
            {"state", text_value(name_of(question.state))},
            {"answer", question.answer},
            {"by", text_or_null(question.by)},
            {"reason", question.reason},
            {"ended_at", time_value(question.ended_ms)},
            {"draft", std::move(draft)},
            {"behind", question.behind}};
}

// Reads each object of the list `name` with `read`.
template <class Item>
std::vector<Item> evidence_items(Fields& in, const std::string& name, Item (*read)(Fields&)) {
    const Value given = in.value(name);
    const auto* list = given.as<Value::List>();
    std::vector<Item> items;
    if (list == nullptr) {
        if (!given.is_null()) in.fault(name, name + " must be a list of objects");
        return items;
    }
    for (const Value& each : *list) {
        const auto* map = each.as<Value::Map>();
        if (map == nullptr) in.fault(name, name + " must be a list of objects");
        Fields fields(map == nullptr ? Value::Map() : *map);
        items.push_back(read(fields));
        in.fault_inside(name, fields);
    }
    return items;
}

QuestionKey cited_key_in(Fields& in) {
    static_cast<void>(in.text("source"));  // the node determines the source itself
    return {in.required("key"), in.text("version"), in.value("value")};
}

QuestionVote cited_vote_in(Fields& in) {
    QuestionVote vote{in.required("agent"), in.text("option"), in.text("reason"),
                      in.value("confidence")};
    const auto* whole = vote.confidence.as<std::int64_t>();
    const auto* real = vote.confidence.as<double>();
    const bool is_share = (whole != nullptr && (*whole == 0 || *whole == 1)) ||
                          (real != nullptr && *real >= 0 && *real <= 1);
    if (!is_share && !vote.confidence.is_null())
        in.fault("confidence", "confidence must be from 0 to 1");
    return vote;
}

void post_question(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const QuestionRequest asked = question_in(in);
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(calls::ask_human(asked)), exchange, human_question_document);
}

void get_questions(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    const QuestionQuery query{
        in.flag("all"),
        in.text("to"),
        in.text("after"),
        static_cast<std::uint32_t>(in.number("max", questions_page_max, {1, questions_page_max})),
        in.text("prefix"),
        all_named_in<QuestionState>(in, "state"),
        in.flag("newest"),
        in.flag("by_deadline")};
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(calls::list_questions(query)), exchange, [](const QuestionPage& page) {
        Value::List items;
        for (const HumanQuestion& each : page.questions) {
            items.emplace_back(human_question_document(each));
        }
        return Value::Map{{"items", std::move(items)},
                          {"more", page.more},
                          {"last", text_or_null(page.last)},
                          {"open", number_value(page.open)}};
    });
}

void get_question(Node& node, const HttpRequest& request, const Exchange& exchange) {
    answer_with(node.ask(calls::find_question(path_rest(request, questions_path))), exchange,
                human_question_document);
}

void push_question_end(Node& node, const HttpRequest& request, const Exchange& exchange) {
    auto watch = node.follow(calls::wait_for_answer(path_rest(request, questions_path, "/end")),
                             [exchange](const Result<HumanQuestion>& ended) {
                                 if (!ended) return exchange.end_stream(ended.error());
                                 exchange.push("ended", json_text(human_question_document(*ended)));
                                 exchange.end_stream();
                             });
    if (!watch) return exchange.fail(watch.error());
    const auto kept = std::make_shared<std::optional<Watch>>(std::move(*watch));
    exchange.begin_stream([kept] { kept->reset(); });
}

void post_answer(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const std::string id = path_rest(request, questions_path, "/answer");
    const QuestionReply reply{in.required_value("answer"), in.required("agent"), in.text("reason")};
    if (const auto error = in.error()) return exchange.fail(*error);
    const auto respond = [&node, id, exchange](const Result<HumanQuestion>& answered) {
        if (answered) return exchange.reply(Value(human_question_document(*answered)));
        const Error& error = answered.error();
        if (error.name != "question_closed") return exchange.fail(error);
        node.ask(calls::find_question(id))
            .then([exchange, error](const Result<HumanQuestion>& end) {
                if (!end) return exchange.fail(error);
                refuse(exchange, error, human_question_document(*end));
            });
    };
    node.ask(calls::answer_question(id, reply)).then(respond);
}

void post_withdrawal(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const std::string agent = in.text("agent");
    const std::string reason = in.text("reason");
    if (const auto error = in.error()) return exchange.fail(*error);
    const std::string id = path_rest(request, questions_path, "/withdraw");
    answer_with(node.ask(calls::withdraw_question(id, agent, reason)), exchange,
                human_question_document);
}

const std::vector<Route> question_route_table{
    {"POST",
     "/v1/questions",
     needs(scope::work),
     "HumanQuestion",
     "puts a question into the human inbox, and returns without waiting for the answer",
     post_question,
     {{"question", "the text, at most 4096 bytes", Field::text, Field::required},
      {"options", "the possible answers; without them any value is an answer", Field::texts},
      {"default", "the answer that applies if the question expires", Field::value},
      {"within_ms", "how long people have to answer (default 24 h)", Field::duration},
      {"to", "the only person who may answer"},
      {"id", "idempotency key: asking again returns the first question"},
      {"agent", "the asking agent"},
      {"keys", "evidence: objects with `key`, and optionally `version` and `value`", Field::maps},
      {"votes", "evidence: objects with `agent`, `option`, `reason` and `confidence`", Field::maps},
      {"details", "evidence: any value", Field::value}}},
    {"GET",
     "/v1/questions",
     needs(scope::read),
     "HumanQuestionPage",
     "lists a page of the open questions, oldest first",
     get_questions,
     {{"all", "also the questions that have ended", Field::flag},
      {"state",
       "open, answered, expired or withdrawn; separate several with commas. Without open, the "
       "order is that of their ends"},
      {"newest", "reverse the order", Field::flag},
      {"by_deadline", "list the open questions that expire next first", Field::flag},
      {"to", "only questions that this person may answer"},
      {"prefix", "only questions whose id begins with this"},
      {"max", "at most this many questions, 1 to 1000", Field::number},
      {"after", "cursor: `last` of the previous page"}}},
    {"GET", "/v1/questions/{id}", needs(scope::read | scope::work), "HumanQuestion",
     "returns a question with its evidence and state", get_question},
    {"GET",
     "/v1/questions/{id}/end",
     needs(scope::read | scope::work),
     "HumanQuestionStream",
     "waits until a question has ended, and sends it as the only event",
     push_question_end,
     {},
     Answer::events},
    {"POST",
     "/v1/questions/{id}/answer",
     needs(scope::write),
     "HumanQuestion",
     "answers a question; only the first answer is accepted",
     post_answer,
     {{"answer", "one of the options, or any value if it has none", Field::value, Field::required},
      {"agent", "the person who answers", Field::text, Field::required},
      {"reason", "a human-readable reason"}}},
    {"POST",
     "/v1/questions/{id}/withdraw",
     needs(scope::work),
     "HumanQuestion",
     "ends an open question without an answer, and returns the question as it ended",
     post_withdrawal,
     {{"agent", "who withdraws it"}, {"reason", "a human-readable reason"}}},
};

}  // namespace

QuestionRequest question_in(Fields& in) {
    return {.id = in.text("id"),
            .text = in.required("question"),
            .options = in.texts("options"),
            .default_answer = in.value("default"),
            .within = in.duration("within_ms", std::chrono::hours{24}),
            .to = in.text("to"),
            .agent = in.text("agent"),
            .evidence = {.votes = evidence_items(in, "votes", cited_vote_in),
                         .keys = evidence_items(in, "keys", cited_key_in),
                         .details = in.value("details")}};
}

std::span<const Route> question_routes() {
    return question_route_table;
}

}  // namespace starling::cli
