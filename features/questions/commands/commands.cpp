// `starling inbox`: questions that agents put to people.
#include "cli/commands.hpp"

#include "cli/client/asking.hpp"
#include "cli/client/values.hpp"
#include "cli/typed.hpp"
#include "features/questions/commands/asking.hpp"
#include "features/questions/commands/question_texts.hpp"
#include "features/questions/commands/review.hpp"
#include "server/common/words.hpp"
#include "server/documents/fields.hpp"
#include "server/http/lasting.hpp"
#include "server/http/server.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <cstdlib>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace starling::cli {
namespace {

constexpr std::size_t shortest_question_prefix = 4;
constexpr std::string_view task_question_word = "task-";
constexpr Option answerer_option{"as", "NAME", "the person who answers (default: $USER)"};

Result<std::string> answerer_of(const Invocation& call) {
    if (call.has("as")) return call.text("as");
    const char* user = std::getenv("USER");
    if (user != nullptr && *user != '\0') return std::string(user);
    return failure(ErrorCode::invalid, "missing_argument", "--as is missing: name who answers",
                   fmt::format("starling help {}", call.command->name));
}

// A chosen id cannot be abbreviated, because order-217 is not short for order-2170.
bool abbreviates(const std::string& prefix, const Value& question) {
    const std::string id = text_at(question, "id");
    if (!question["task"].is_null() && id.starts_with(task_question_word))
        return prefix.size() >= task_question_word.size() + shortest_question_prefix;
    constexpr std::size_t digits = 12;
    return id.size() == digits && id.find_first_not_of("0123456789abcdef") == std::string::npos;
}

// The question with this id, or else the only one whose generated id begins with it. The
// word may omit the "task-" in front of the digits.
Result<Value> question_named(const HttpClient& client, const std::string& word) {
    if (word.empty()) {
        return failure(ErrorCode::invalid, "question_malformed", "the question id is empty",
                       "starling inbox ls shows the ids");
    }
    auto exact = client.get(question_route(word));
    if (exact || word.size() < shortest_question_prefix) return exact;
    if (exact.error().name != "question_missing" && exact.error().name != "no_quorum") return exact;
    Value::List found;
    std::string abbreviation;
    for (const std::string& prefix : {word, std::string(task_question_word) + word}) {
        const auto page = client.get("/v1/questions" +
                                     query_of({{"prefix", prefix}, {"all", "true"}, {"max", "2"}}));
        if (!page) return exact;
        for (const Value& question : list_at(*page, "items")) {
            if (abbreviates(prefix, question)) abbreviation = prefix;
            found.push_back(question);
        }
    }
    if (abbreviation.empty()) return exact;
    if (found.size() == 1) return found.front();
    return failure(ErrorCode::not_found, "question_missing",
                   "the ids of several questions begin with " + printable(word),
                   "starling inbox ls --all " + printable(shell_word(abbreviation)));
}

std::string full_question_text(const Value& question) {
    return question_card(question, inbox_clock_ms(), EvidenceDetail::full);
}

std::string ended_question_line(const Value& question) {
    constexpr std::size_t text_bytes = 60;
    return fmt::format("{} \"{}\": {}", answer_line(question["id"]),
                       shortened(answer_line(question["question"]), text_bytes),
                       question_end_text(question));
}

// An option is a string, even if it looks like a number.
Result<Value> answer_of_word(const Invocation& call, const std::string& word, bool has_options) {
    return has_options ? typed_value(word, WordType::text) : value_of_word(call, word);
}

// It outlasts restarts of the node.
Result<Value> await_question_end(const Invocation& call, const HttpClient& client,
                                 const std::string& id) {
    std::optional<Result<Value>> end;
    const auto take = [&](std::string_view name, const Value& event) {
        if (name == "ended") end.emplace(event);
        if (name != "error") return;
        const Error error = error_of_problem(json_text(event));
        if (!passes(error)) end.emplace(tl::unexpected(error));
    };
    const auto ended = [&](const Error& why) {
        if (!end) end.emplace(tl::unexpected(why));
    };
    LastingStream stream(client.path(), question_route(id, "/end"), call.timeout,
                         LastingStream::Lasts::over_restarts,
                         {.take = take, .ended = ended, .waits_for_disk = true});
    stream.open();
    while (!end) poll_streams({&stream}, {});
    return *end;
}

Result<Exit> inbox_ask(const Invocation& call, Terminal& terminal) {
    const auto body = question_body(call, call.words[0]);
    if (!body) return tl::unexpected(body.error());
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto asked = client->post("/v1/questions", *body);
    if (!asked || call.has("no-wait")) {
        return print(asked, terminal,
                     [](const Value& stored) { return answer_line(stored["id"]); });
    }
    const std::string id = text_at(*asked, "id");
    if (text_at(*asked, "state") != "open") return print_question_end(asked, terminal);
    if (terminal.format() == Format::text)
        terminal.note("waiting for the answer to " + printable(id));
    return print_question_end(await_question_end(call, *client, id), terminal);
}

Result<Exit> list_inbox(const Invocation& call, const std::string& person, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto items = all_pages(*client, [&](const std::string& after) {
        return "/v1/questions" + query_of({{"all", call.has("all") ? "true" : ""},
                                           {"to", person},
                                           {"prefix", call.words.empty() ? "" : call.words[0]},
                                           {"after", after}});
    });
    if (!items) return tl::unexpected(items.error());
    terminal.result({{"items", *items}}, [&] {
        if (items->empty()) terminal.note("there are no questions");
        return items->empty() ? "" : questions_table(*items, inbox_clock_ms());
    });
    return Exit::ok;
}

Result<Exit> inbox_ls(const Invocation& call, Terminal& terminal) {
    return list_inbox(call, call.text("to"), terminal);
}

Result<Exit> inbox_review(const Invocation& call, Terminal& terminal) {
    const auto undo = duration_of(call, "undo");
    if (!undo) return tl::unexpected(undo.error());
    const bool has_terminal = ::isatty(STDIN_FILENO) == 1 && ::isatty(STDOUT_FILENO) == 1;
    if (!has_terminal || call.format != Format::text) {
        return list_inbox(call, call.text("as"), terminal);
    }
    const auto person = answerer_of(call);
    if (!person) return tl::unexpected(person.error());
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto* undo_ms = undo->as<std::int64_t>();
    const std::chrono::milliseconds delay(undo_ms == nullptr ? 0 : *undo_ms);
    return review_inbox(*client, {*person, delay}, terminal);
}

Result<Exit> inbox_show(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    auto question = question_named(*client, call.words[0]);
    if (question && call.has("wait")) {
        question = await_question_end(call, *client, text_at(*question, "id"));
    }
    return print(question, terminal, full_question_text);
}

// Without an answer among the arguments, it is the draft of this person.
Result<Value> reply_body(const Invocation& call, const Value& question, const std::string& person) {
    Value::Map body{{"agent", person}, {"reason", call.text("reason")}};
    if (call.words.size() > 1) {
        auto answer = answer_of_word(call, call.words[1], !list_at(question, "options").empty());
        if (!answer) return answer;
        body["answer"] = std::move(*answer);
        return Value(std::move(body));
    }
    const Value& draft = question["draft"];
    if (text_at(question, "state") != "open") {
        return failure(ErrorCode::conflict, "question_closed",
                       "the question is closed: " + question_end_text(question));
    }
    if (text_at(draft, "agent") != person) {
        return failure(ErrorCode::invalid, "missing_argument",
                       "the answer is missing, and " + printable(person) + " has no draft",
                       "starling inbox answer ID ANSWER");
    }
    body["answer"] = draft["answer"];
    if (!call.has("reason")) body["reason"] = draft["reason"];
    return Value(std::move(body));
}

Result<Exit> inbox_answer(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto person = answerer_of(call);
    if (!person) return tl::unexpected(person.error());
    const auto question = question_named(*client, call.words[0]);
    if (!question) return tl::unexpected(question.error());
    const auto body = reply_body(call, *question, *person);
    if (!body) return tl::unexpected(body.error());
    return print(client->post(question_route(text_at(*question, "id"), "/answer"), *body), terminal,
                 ended_question_line);
}

Result<Exit> inbox_withdraw(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto question = question_named(*client, call.words[0]);
    if (!question) return tl::unexpected(question.error());
    const Value body = Value::Map{{"agent", call.text("as")}, {"reason", call.text("reason")}};
    const auto ended = client->post(question_route(text_at(*question, "id"), "/withdraw"), body);
    if (ended && text_at(*ended, "state") != "withdrawn") {
        return failure(ErrorCode::conflict, "question_closed",
                       "the question is closed: " + question_end_text(*ended));
    }
    return print(ended, terminal, ended_question_line);
}

const std::vector<Command> inbox_table{
    {.name = "inbox",
     .group = "agreement",
     .summary = "answer the open questions, one after another",
     .options = {answerer_option,
                 {"undo", "TIME", "how long an answer can be taken back before it is sent", "3s"}},
     .examples = {"starling inbox --as eva"},
     .notes = "Keys: 1 to 9 choose an option, and so do y and n for yes and no; a types an answer; "
              "r adds a reason; e shows all evidence; s skips; u takes the last answer back; q "
              "sends the remaining answers and quits. Ctrl-C quits without sending them. Without "
              "a terminal, the command lists the questions.",
     .run = inbox_review},
    {.name = "inbox ls",
     .group = "agreement",
     .summary = "list the open questions, oldest first",
     .usage = "[PREFIX]",
     .options = {{"all", "", "also the questions that have ended"},
                 {"to", "NAME", "only questions that this person may answer"}},
     .examples = {"starling inbox ls", "starling inbox ls --all --json"},
     .run = inbox_ls},
    {.name = "inbox show",
     .group = "agreement",
     .summary = "show a question with its evidence and answer",
     .usage = "ID",
     .options = {{"wait", "", "wait until the question has ended"}},
     .examples = {"starling inbox show 7f3a"},
     .notes = "The first four or more digits of a generated id are enough if they are unique, "
              "with or without the task- in front of them.",
     .run = inbox_show},
    {.name = "inbox answer",
     .group = "agreement",
     .summary = "answer a question",
     .usage = "ID [ANSWER]",
     .options = {answerer_option,
                 {"reason", "TEXT", "why you answer so"},
                 {"text", "", "treat a free answer as a string, even if it looks like JSON"}},
     .examples = {"starling inbox answer 7f3a yes --as eva --reason 'good customer'"},
     .notes = "Only the first answer is accepted. Exit code 5: the question has ended, and the "
              "message says how. Exit code 6: no quorum is reachable, and the answer is saved as "
              "a draft; the command without ANSWER sends it.",
     .run = inbox_answer},
    {.name = "inbox ask",
     .group = "agreement",
     .summary = "ask a person, and print the answer",
     .usage = "QUESTION",
     .options =
         options_and({{"id", "ID", "idempotency key: asking again waits for the same question"},
                      {"no-wait", "", "print the id instead of waiting for the answer"}},
                     question_options),
     .examples = {"starling inbox ask 'refund o-17?' --options yes,no --default no --within 1h"},
     .notes = "Standard error says who answered, or that the question expired and its default "
              "applies. Exit code 6: it ended without an answer and without a default. The "
              "question stays open if the command is interrupted. --within limits the wait for the "
              "answer, and --timeout only each request to the node.",
     .run = inbox_ask},
    {.name = "inbox withdraw",
     .group = "agreement",
     .summary = "end a question without an answer",
     .usage = "ID",
     .options = {{"as", "AGENT", "who withdraws it"},
                 {"reason", "TEXT", "a human-readable reason"}},
     .examples = {"starling inbox withdraw 7f3a --reason 'the order was cancelled'"},
     .notes = "Exit code 5: the question was answered or has expired.",
     .run = inbox_withdraw},
};

}  // namespace

Result<Exit> print_question_end(const Result<Value>& ended, Terminal& terminal) {
    if (!ended) return tl::unexpected(ended.error());
    const Value& answer = (*ended)["answer"];
    const bool is_text = terminal.format() == Format::text;
    if (is_text) terminal.note(question_end_text(*ended));
    if (!is_text || !answer.is_null())
        print_value(map_of(*ended), answer, ValueForm::line, terminal);
    return answer.is_null() ? Exit::no_quorum : Exit::ok;
}

Result<Value> question_body(const Invocation& call, const std::string& text) {
    const auto within = duration_of(call, "within");
    if (!within) return tl::unexpected(within.error());
    std::vector<std::string> options;
    for (const std::string& list : call.texts("options")) {
        for (std::string& option : split(list, ',')) options.push_back(std::move(option));
    }
    Value::List keys;
    for (const std::string& key : call.texts("key")) keys.emplace_back(Value::Map{{"key", key}});
    Value::Map body{{"question", text},         {"options", texts_value(options)},
                    {"within_ms", *within},     {"to", call.text("to")},
                    {"agent", call.text("as")}, {"keys", std::move(keys)}};
    if (call.has("id")) body["id"] = call.text("id");
    for (const std::string name : {"default", "details"}) {
        if (!call.has(name)) continue;
        auto value = answer_of_word(call, call.text(name), name == "default" && !options.empty());
        if (!value) return value;
        body[name] = std::move(*value);
    }
    return Value(std::move(body));
}

std::span<const Command> inbox_commands() {
    return inbox_table;
}

}  // namespace starling::cli
