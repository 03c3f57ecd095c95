#include "server/tools/tools.hpp"

#include "server/common/json.hpp"
#include "server/documents/fields.hpp"
#include "server/http/client.hpp"
#include "tests/server/served_alone.hpp"

#include <future>
#include <regex>
#include <set>
#include <thread>

namespace starling::cli::tools_test {
namespace {

using namespace std::chrono_literals;

struct Told {
    Value document;
    std::string text;
    bool is_error = false;
};

Result<Value> post_tool(const ServedAlone& served, const std::string& tool,
                        const Value& arguments) {
    return HttpClient(served.socket(), 30s)
        .post(
            "/v1/tools/" + tool,
            Value::Map{
                {"arguments", arguments}, {"agent", "sales"}, {"trace", "t-1"}, {"groups", "all"}});
}

Told told_by(const Result<Value>& answer) {
    REQUIRE(answer);
    const std::string text = text_at(*answer, "text");
    const auto document = json_value(text);
    REQUIRE(document);
    return {*document, text, flag_at(*answer, "is_error")};
}

Told use(const ServedAlone& served, const std::string& tool, const Value& arguments) {
    INFO(tool << ' ' << json_text(arguments));
    return told_by(post_tool(served, tool, arguments));
}

Value done(const ServedAlone& served, const std::string& tool, const Value& arguments) {
    const Told told = use(served, tool, arguments);
    INFO(tool << ' ' << json_text(arguments) << ": " << told.text);
    REQUIRE_FALSE(told.is_error);
    return told.document;
}

Value refused(const ServedAlone& served, const std::string& tool, const Value& arguments) {
    const Told told = use(served, tool, arguments);
    INFO(tool << ' ' << json_text(arguments) << ": " << told.text);
    REQUIRE(told.is_error);
    CHECK_FALSE(text_at(told.document, "message").empty());
    CHECK_FALSE(text_at(told.document, "next").empty());
    return told.document;
}

bool has(const Value& document, std::string_view field, std::string_view part) {
    return text_at(document, field).find(part) != std::string::npos;
}

Value::Map required_arguments(const Tool& tool) {
    Value::Map arguments;
    for (const ToolField& field : tool.fields) {
        if (field.need == Field::optional) continue;
        arguments.emplace(field.name, field.kind == Field::text ? Value("x") : Value(1));
        if (field.kind == Field::texts) arguments[std::string(field.name)] = Value::List{"x"};
        if (field.kind == Field::maps) arguments[std::string(field.name)] = Value::List{};
        if (field.name == tool.object_field) arguments[std::string(field.name)] = Value::Map{};
    }
    if (tool.name == "state_add") arguments.emplace("amount", 1);
    if (tool.name == "search") arguments.emplace("like", "x");
    return arguments;
}

TEST_CASE("every tool and each of its fields is described", "[cli][tools]") {
    static const std::regex plain("[a-zA-Z0-9_-]{1,64}");
    std::set<std::string_view> names;
    for (const Tool& tool : tools()) {
        INFO(tool.name);
        CHECK(std::regex_match(std::string(tool.name), plain));
        CHECK(names.insert(tool.name).second);
        CHECK(tool.description.size() > 20);
        CHECK_FALSE(tool.output.empty());
        std::set<std::string_view> fields;
        for (const ToolField& field : tool.fields) {
            INFO(field.name);
            CHECK_FALSE(field.help.empty());
            CHECK(fields.insert(field.name).second);
        }
    }
}

TEST_CASE("what a model reads about the default tools fits into 20 KiB", "[cli][tools]") {
    const Value document = tools_document();
    Value::List items;
    for (const Value& tool : list_at(document, "items")) {
        Value::Map item = *tool.as<Value::Map>();
        item.erase("output_schema");  // these two are for the model's host
        item.erase("group");
        items.emplace_back(std::move(item));
    }
    CHECK(json_text(Value::Map{{"items", items}}).size() <= tool_rows_bytes);
}

TEST_CASE("a schema is JSON Schema and requires what the tool cannot do without", "[cli][tools]") {
    const Value document = tools_document();
    const auto set = std::ranges::find_if(list_at(document, "items"), [](const Value& tool) {
        return text_at(tool, "name") == "state_set";
    });
    const Value& schema = at(*set, "input_schema");
    CHECK(text_at(schema, "type") == "object");
    CHECK(list_at(schema, "required") == Value::List{"key", "value"});
    CHECK(text_at(at(at(schema, "properties"), "key"), "type") == "string");
    CHECK(list_at(at(at(schema, "properties"), "value"), "type") ==
          Value::List{"object", "array", "string", "number", "boolean", "null"});
    CHECK_FALSE(flag_at(*set, "read_only"));
}

TEST_CASE("a tool takes the fields of its row and no others", "[cli][tools]") {
    const ServedAlone served;
    std::set<std::string> words{"colour"};
    for (const Tool& tool : tools()) {
        for (const ToolField& field : tool.fields) words.emplace(field.name);
    }
    for (const Tool& tool : tools()) {
        Value::Map arguments = required_arguments(tool);
        arguments.emplace("~", 1);  // behind all others, and known to none: nothing happens
        for (const std::string& word : words) {
            const bool listed =
                std::ranges::find(tool.fields, word, &ToolField::name) != tool.fields.end();
            Value::Map more = arguments;
            more.try_emplace(word);
            INFO(tool.name << ' ' << word);
            CHECK(has(refused(served, std::string(tool.name), more), "message",
                      "unknown field " + (listed ? "~" : word)));
        }
    }
}

TEST_CASE("a number beyond the range in its schema is refused", "[cli][tools]") {
    const ServedAlone served;
    for (const Tool& tool : tools()) {
        for (const ToolField& field : tool.fields) {
            if (!field.range) continue;
            Value::Map arguments = required_arguments(tool);
            arguments[std::string(field.name)] = number_value(field.range->max + 1);
            INFO(tool.name << ' ' << field.name);
            CHECK(has(refused(served, std::string(tool.name), arguments), "message",
                      std::string(field.name) + " must be from"));
        }
    }
}

TEST_CASE("a model reads and writes shared state", "[cli][tools]") {
    const ServedAlone served;
    done(served, "state_set",
         Value::Map{{"key", "price/a"}, {"value", 100}, {"reason", "list price"}});
    const Value read = done(served, "state_get", Value::Map{{"key", "price/a"}});
    CHECK(at(read, "value") == Value(100));
    CHECK(text_at(read, "agent") == "sales");
    CHECK(text_at(read, "reason") == "list price");
    CHECK_FALSE(text_at(read, "age").empty());
    CHECK_FALSE(text_at(read, "version").empty());
    const Value list = done(served, "state_list", Value::Map{{"prefix", "price/"}, {"max", 1}});
    CHECK(text_at(list_at(list, "items").at(0), "key") == "price/a");
    done(served, "state_delete", Value::Map{{"key", "price/a"}, {"reason", "sold"}});
    const Value history = done(served, "state_history", Value::Map{{"key", "price/a"}});
    REQUIRE(list_at(history, "items").size() == 2);
    CHECK(text_at(list_at(history, "items").at(0), "action") == "del");
    CHECK(text_at(list_at(history, "items").at(0), "reason") == "sold");
    const Value gone = refused(served, "state_get", Value::Map{{"key", "price/a"}});
    CHECK(text_at(gone, "error") == "key_missing");
    CHECK(has(gone, "next", "state_list"));
}

TEST_CASE("a model does not overwrite what others wrote meanwhile", "[cli][tools]") {
    const ServedAlone served;
    const auto set = [&](const Value& value, const Value& version) {
        return Value::Map{{"key", "plan"}, {"value", value}, {"if_version", version}};
    };
    const Value first = done(served, "state_set", set(1, ""));
    done(served, "state_set", set(2, at(first, "version")));
    const Value late = refused(served, "state_set", set(3, at(first, "version")));
    CHECK(text_at(late, "error") == "conflict");
    CHECK(at(at(late, "now"), "value") == Value(2));
    done(served, "state_set", set(3, at(at(late, "now"), "version")));
}

TEST_CASE("a model adds to counters and sets", "[cli][tools]") {
    const ServedAlone served;
    done(served, "state_add", Value::Map{{"key", "sold"}, {"amount", 3}});
    CHECK(at(done(served, "state_add", Value::Map{{"key", "sold"}, {"amount", -1}}), "value") ==
          Value(2));
    done(served, "state_add", Value::Map{{"key", "tags"}, {"element", "red"}});
    done(served, "state_add", Value::Map{{"key", "tags"}, {"element", "blue"}});
    done(served, "state_delete", Value::Map{{"key", "tags"}, {"element", "red"}});
    CHECK(at(done(served, "state_get", Value::Map{{"key", "tags"}}), "value") ==
          Value(Value::List{"blue"}));
    CHECK(has(refused(served, "state_add", Value::Map{{"key", "sold"}}), "message",
              "either amount or element"));
}

TEST_CASE("a model lets counters and sets expire, and deletes them", "[cli][tools]") {
    const ServedAlone served;
    const std::string change = GENERATE("amount", "element");
    done(served, "state_add", Value::Map{{"key", "seen"}, {change, 3}, {"ttl_seconds", 60}});
    CHECK(!at(done(served, "state_get", Value::Map{{"key", "seen"}}), "expires_at").is_null());
    done(served, "state_delete", Value::Map{{"key", "seen"}});
    CHECK(has(refused(served, "state_get", Value::Map{{"key", "seen"}}), "message", "no value"));
}

TEST_CASE("a long value is cut in a list, and a text of JSON is pointed out", "[cli][tools]") {
    const ServedAlone served;
    done(served, "state_set", Value::Map{{"key", "long"}, {"value", std::string(5000, 'x')}});
    const Value list = done(served, "state_list", Value::Map{});
    CHECK(text_at(list_at(list, "items").at(0), "value").size() < 500);
    CHECK(number_at(list_at(list, "items").at(0), "bytes") == 5002);
    const Value wrapped =
        done(served, "state_set", Value::Map{{"key", "w"}, {"value", "{\"a\": 1}"}});
    CHECK(has(wrapped, "note", "string that contains JSON"));
    const Value plain =
        done(served, "state_set", Value::Map{{"key", "p"}, {"value", Value::Map{{"a", 1}}}});
    CHECK(text_at(plain, "note").empty());
}

// Offers a task and waits for its end, while `work` gets what a worker takes. The thread that waits
// makes no assertion, because Catch2 is not thread safe.
template <class Work>
Value offered_and_worked(const ServedAlone& served, const Value& offer, Work work) {
    auto offered =
        std::async(std::launch::async, [&] { return post_tool(served, "task_offer", offer); });
    work(done(served, "task_take", Value::Map{{"skill", offer["skill"]}, {"wait_seconds", 30}}));
    const Told ended = told_by(offered.get());
    INFO(ended.text);
    REQUIRE_FALSE(ended.is_error);
    return ended.document;
}

TEST_CASE("one model does the work that another offers", "[cli][tools]") {
    const ServedAlone served;
    const Value::Map offer{
        {"skill", "upper"}, {"data", "hello"}, {"key", "k-1"}, {"wait_seconds", 30}};
    const Value ended = offered_and_worked(served, offer, [&](const Value& task) {
        CHECK(at(task, "data") == Value("hello"));
        CHECK(text_at(task, "offered_by") == "sales");
        const Value::Map end{{"handle", at(task, "handle")}, {"result", "HELLO"}};
        CHECK(flag_at(done(served, "task_finish", end), "accepted"));
    });
    CHECK(text_at(ended, "state") == "done");
    CHECK(text_at(ended, "result") == "HELLO");
    const Value shown = done(served, "task_show", Value::Map{{"task", at(ended, "task")}});
    CHECK(text_at(shown, "result") == "HELLO");
    CHECK(list_at(shown, "attempts").size() == 1);
    const Value list = done(served, "task_list", Value::Map{{"state", "done"}});
    CHECK(list_at(list, "items").size() == 1);
}

TEST_CASE("a task that cannot be done ends with the worker's reason", "[cli][tools]") {
    const ServedAlone served;
    const Value::Map offer{{"skill", "fly"}, {"wait_seconds", 30}};
    const Value ended = offered_and_worked(served, offer, [&](const Value& task) {
        done(served, "task_fail",
             Value::Map{{"handle", at(task, "handle")}, {"reason", "no wings"}, {"retry", false}});
    });
    CHECK(text_at(ended, "state") == "dead");
    CHECK(has(ended, "why", "no wings"));
}

// A task shows its first waits shortly after the offer was acknowledged.
Value shown_with_waits(const ServedAlone& served, const std::string& key) {
    const auto deadline = std::chrono::steady_clock::now() + 60s;
    while (true) {
        Value shown = done(served, "task_show", Value::Map{{"task", key}});
        if (!list_at(shown, "waits").empty()) return shown;
        REQUIRE(std::chrono::steady_clock::now() < deadline);
        std::this_thread::sleep_for(5ms);
    }
}

TEST_CASE("a model offers a graph, and a worker gets the earlier results", "[cli][tools]") {
    const ServedAlone served;
    const Value first = done(served, "task_offer",
                             Value::Map{{"skill", "fetch"}, {"key", "a"}, {"wait_seconds", 0}});
    Value::Map second{
        {"skill", "sum"}, {"after", Value::List{"a"}}, {"when", "ended"}, {"wait_seconds", 0}};
    CHECK(text_at(refused(served, "task_offer", second), "error") == "needs_key");
    second["key"] = "b";
    done(served, "task_offer", second);
    const Value shown = shown_with_waits(served, "b");
    CHECK(list_at(shown, "after") == Value::List{at(first, "task")});
    CHECK(shown["waits"][0]["kind"] == Value("dependency"));
    CHECK(done(served, "task_list", Value::Map{{"follows", "a"}})["items"][0]["key"] == Value("b"));
    CHECK(list_at(done(served, "task_list", Value::Map{{"stuck", true}}), "items").empty());
    const Value taken = done(served, "task_take", Value::Map{{"skill", "fetch"}});
    done(served, "task_finish", Value::Map{{"handle", at(taken, "handle")}, {"result", 7}});
    CHECK(done(served, "task_take", Value::Map{{"skill", "sum"}})["inputs"]["a"] == Value(7));
}

TEST_CASE("a model sees why a check rejected its result", "[cli][tools]") {
    const ServedAlone served;
    const auto take = [&](const char* agent, const char* skill) {
        const Value::Map call{{"arguments", Value::Map{{"skill", skill}}}, {"agent", agent}};
        return told_by(HttpClient(served.socket(), 30s).post("/v1/tools/task_take", call)).document;
    };
    const auto finish = [&](const Value& task, const Value& result) {
        done(served, "task_finish", Value::Map{{"handle", at(task, "handle")}, {"result", result}});
    };
    done(served, "task_offer",
         Value::Map{{"skill", "write"}, {"key", "a"}, {"check", "review"}, {"wait_seconds", 0}});
    finish(take("ann", "write"), "draft");
    finish(take("bob", "review"), Value::Map{{"accept", false}, {"reason", "too short"}});
    CHECK(list_at(take("ann", "write"), "rejected_because") == Value::List{"too short"});
}

TEST_CASE("a model offers a task for later", "[cli][tools]") {
    const ServedAlone served;
    done(served, "task_offer",
         Value::Map{{"skill", "call"}, {"key", "a"}, {"at", "1h"}, {"wait_seconds", 0}});
    const Value shown = shown_with_waits(served, "a");
    CHECK(shown["waits"][0]["kind"] == Value("sleep"));
    CHECK(has(refused(served, "task_offer", Value::Map{{"skill", "call"}, {"at", "soon"}}),
              "message", "at must be"));
}

TEST_CASE("a task that nobody does yet says so, and can be cancelled", "[cli][tools]") {
    const ServedAlone served;
    const Value waits =
        done(served, "task_offer", Value::Map{{"skill", "nobody"}, {"wait_seconds", 1}});
    CHECK(text_at(waits, "state") == "waiting");
    CHECK(has(waits, "next", "task_show"));
    const Value ended = done(served, "task_cancel",
                             Value::Map{{"task", at(waits, "task")}, {"reason", "not needed"}});
    CHECK(text_at(ended, "state") == "cancelled");
    const Value none =
        done(served, "task_take", Value::Map{{"skill", "nobody"}, {"wait_seconds", 1}});
    CHECK(at(none, "task").is_null());
    CHECK(has(none, "next", "task_take"));
}

TEST_CASE("a task that a model forgets goes to the next one", "[cli][tools]") {
    const ServedAlone served;
    const Value offered =
        done(served, "task_offer", Value::Map{{"skill", "slow"}, {"wait_seconds", 0}});
    const Value first =
        done(served, "task_take",
             Value::Map{{"skill", "slow"}, {"wait_seconds", 30}, {"hold_seconds", 1}});
    const Value second =
        done(served, "task_take", Value::Map{{"skill", "slow"}, {"wait_seconds", 30}});
    CHECK(text_at(first, "handle") != text_at(second, "handle"));
    CHECK(flag_at(done(served, "task_finish", Value::Map{{"handle", at(second, "handle")}}),
                  "accepted"));
    CHECK(text_at(done(served, "task_show", Value::Map{{"task", at(offered, "task")}}), "state") ==
          "done");
}

TEST_CASE("one model holds a name at a time", "[cli][tools]") {
    const ServedAlone served;
    const Value held = done(served, "lease_acquire", Value::Map{{"name", "deploy"}});
    const Value fence = at(held, "fence");
    const Value busy = refused(served, "lease_acquire", Value::Map{{"name", "deploy"}});
    CHECK(text_at(busy, "error") == "not_applied");
    CHECK(text_at(at(busy, "now"), "holder") == "sales");
    done(served, "lease_renew", Value::Map{{"name", "deploy"}, {"fence", fence}, {"seconds", 60}});
    const Value free =
        done(served, "lease_release", Value::Map{{"name", "deploy"}, {"fence", fence}});
    CHECK_FALSE(flag_at(free, "held"));
    refused(served, "lease_renew", Value::Map{{"name", "deploy"}, {"fence", fence}});
    done(served, "lease_acquire", Value::Map{{"name", "deploy"}});
}

TEST_CASE("a model sees who is there", "[cli][tools]") {
    ServedAlone served;
    const Value mesh = done(served, "mesh_status", Value());
    CHECK(number_at(mesh, "alive") == 1);
    CHECK(flag_at(list_at(mesh, "members").at(0), "self"));
    const auto attached = served.node().attach("painter");
    REQUIRE(attached);
    Value agents;
    while (list_at(agents, "items").empty()) agents = done(served, "agent_list", Value());
    CHECK(text_at(list_at(agents, "items").at(0), "agent") == "painter");
}

TEST_CASE("a model's mistakes are answers that say how to go on", "[cli][tools]") {
    const ServedAlone served;
    const Value unknown = refused(served, "fly", Value::Map{{"to", "Rome"}});
    CHECK(text_at(unknown, "error") == "tool_unknown");
    CHECK(has(unknown, "next", "state_get"));
    const Value missing = refused(served, "state_get", Value::Map{});
    CHECK(has(missing, "message", "key is missing"));
    CHECK(has(missing, "next", "key (string, required)"));
    CHECK(has(refused(served, "state_get", Value::Map{{"key", 5}}), "message",
              "key must be a string"));
    CHECK(has(refused(served, "state_list", Value::Map{{"max", 0}}), "message", "from 1 to 200"));
    CHECK(has(refused(served, "state_get", Value("price")), "message", "JSON object"));
    CHECK(has(refused(served, "task_list", Value::Map{{"state", "asleep"}}), "message", "waiting"));
    CHECK(text_at(refused(served, "task_show", Value::Map{{"task", "x"}}), "error") !=
          "query_malformed");
    refused(served, "task_finish", Value::Map{{"handle", "no such handle"}});
}

}  // namespace
}  // namespace starling::cli::tools_test
