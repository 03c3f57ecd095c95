// A value that goes into a node one way comes out of it every way: as C++, over HTTP, from words
// and from standard input.
#include "cli/typed.hpp"
#include "server/common/json.hpp"
#include "server/http/client.hpp"
#include "tests/cli/any_value.hpp"
#include "tests/cli/command_run.hpp"
#include "tests/server/served_alone.hpp"

#include <catch2/catch.hpp>

#include <array>
#include <chrono>
#include <iostream>
#include <sstream>

namespace starling::cli::round_trip_test {
namespace {

using namespace std::chrono_literals;

constexpr int draws = 12;  // each takes some thirty calls

enum class Way { program, http, word, input };

constexpr std::array ways{Way::program, Way::http, Way::word, Way::input};

// Standard input of this process, for as long as it lives.
class Given {
public:
    explicit Given(const std::string& text) : text_(text), before_(std::cin.rdbuf(text_.rdbuf())) {
        std::cin.clear();
    }

    Given(const Given&) = delete;
    Given& operator=(const Given&) = delete;

    ~Given() { std::cin.rdbuf(before_); }

private:
    std::istringstream text_;
    std::streambuf* before_;
};

class Ways {
public:
    Ways() {
        auto echo = served_.node().serve({.skills = {"echo"}}, [](Task task) {
            static_cast<void>(task.finish(task.payload()));
        });
        REQUIRE(echo);
        echo_.emplace(std::move(*echo));
    }

    Run run(std::vector<std::string> words, const std::string& input = {}) {
        const Given given(input);
        words.insert(words.end(), {"--node", "unix:" + served_.socket(), "--timeout", "30s"});
        return cli::run(words);
    }

    // A command that takes the value as JSON, by word or by standard input.
    Run tell(Way way, std::vector<std::string> words, const Value& value) {
        words.push_back(way == Way::word ? json_text(value) : "-");
        words.emplace_back("--json-value");
        return run(words, json_text(value) + "\n");
    }

    // Empty, or the name of the error.
    std::string set(Way way, const std::string& key, const Value& value) {
        if (way == Way::program) return name_in(node().set(key, value).wait(wait));
        if (way == Way::http) {
            const Value step = Value::Map{{"key", key}, {"value", value}};
            return name_in(http_.post("/v1/state", Value::Map{{"steps", Value::List{step}}}));
        }
        return name_in(tell(way, {"set", key}, value));
    }

    Value get(Way way, const std::string& key) {
        if (way == Way::program) return node().get(key).wait(wait).value().entries.at(0).value();
        if (way == Way::http) {
            return at(list_at(http_.get("/v1/state/" + key).value(), "items").at(0), "value");
        }
        return json_value(run({"get", key, "--json-value"}).out).value();
    }

    std::string cas(Way way, const std::string& name, const Value& value) {
        if (way == Way::program) return name_in(node().register_cas(name, value).wait(wait));
        if (way == Way::http) {
            return name_in(http_.post("/v1/registers/" + name, Value::Map{{"value", value}}));
        }
        return name_in(tell(way, {"register", "cas", "--if-version", "any", name}, value));
    }

    Value held(Way way, const std::string& name) {
        if (way == Way::program) return node().register_get(name).wait(wait).value().value.value();
        if (way == Way::http) return at(http_.get("/v1/registers/" + name).value(), "value");
        return json_value(run({"register", "get", name, "--json-value"}).out).value();
    }

    // The result of a task whose worker gives its payload back.
    Value echo(Way way, const Value& value) {
        if (way == Way::program) {
            return node()
                .offer_and_wait({"echo", value})
                .finished.wait(wait)
                .value()
                .result.value();
        }
        if (way == Way::http) {
            const Value::Map offer{{"skill", "echo"}, {"payload", value}, {"wait", true}};
            return at(http_.post("/v1/tasks", offer).value(), "result");
        }
        const auto done = tell(way, {"task", "offer", "--wait", "--json", "echo"}, value);
        return at(json_value(done.out).value(), "result");
    }

    Node& node() { return served_.node(); }

private:
    static constexpr std::chrono::seconds wait{30};

    template <class T>
    static std::string name_in(const Result<T>& answer) {
        return answer ? "" : answer.error().name;
    }

    static std::string name_in(const Run& run) {
        const std::size_t at = run.err.find("starling explain ");
        return at == std::string::npos ? ""
                                       : std::string(entry_of(run.err.substr(at + 17, 4))->name);
    }

    ServedAlone served_;
    HttpClient http_{served_.socket(), wait};
    std::optional<Watch> echo_;
};

void key_keeps(Ways& node, Way in, const Value& value) {
    RC_ASSERT(node.set(in, "k", value).empty());
    for (const Way out : ways) {
        RC_ASSERT(is_same(node.get(out, "k"), value));
    }
    RC_ASSERT(node.set(Way::program, "k", "another").empty());
}

void register_keeps(Ways& node, Way in, const Value& value) {
    RC_ASSERT(node.cas(in, "r", value).empty());
    for (const Way out : ways) {
        RC_ASSERT(is_same(node.held(out, "r"), value));
    }
    RC_ASSERT(node.cas(Way::program, "r", "another").empty());
}

void task_keeps(Ways& node, Way way, const Value& value) {
    RC_ASSERT(is_same(node.echo(way, value), value));
}

TEST_CASE("a key gives back what it was given, by every way in and out", "[cli][values][laws]") {
    Ways node;
    CHECK(holds(draws, [&] {
        const Value value = any_value();
        for (const Way in : ways) key_keeps(node, in, value);
    }));
}

TEST_CASE("a register gives back what it was given, by every way in and out",
          "[cli][values][laws]") {
    Ways node;
    CHECK(holds(draws, [&] {
        const Value value = any_value();
        for (const Way in : ways) register_keeps(node, in, value);
    }));
}

TEST_CASE("payloads and results are what was given, by every way", "[cli][values][laws]") {
    Ways node;
    CHECK(holds(draws, [&] {
        const Value value = any_value();
        for (const Way way : ways) task_keeps(node, way, value);
    }));
}

TEST_CASE("whole doubles stay doubles by every way", "[cli][values]") {
    Ways node;
    const Value doubles = Value::List{0.0, -0.0, 1.0, -3.0, 1e19, 0x1p63, 0x1p64};
    for (const Way way : ways) {
        CHECK(node.set(way, "k", doubles).empty());
        CHECK(is_same(node.get(way, "k"), doubles));
        CHECK(node.cas(way, "r", doubles).empty());
        CHECK(is_same(node.held(way, "r"), doubles));
        CHECK(is_same(node.echo(way, doubles), doubles));
    }
}

TEST_CASE("a text and bytes pass through pipes as they are", "[cli][values][laws]") {
    Ways node;
    CHECK(holds(draws, [&] {
        const std::string text = any_text();
        const bool is_text = typed_value(text, WordType::text).has_value();
        const auto set = node.run({"set", "k", "-", is_text ? "--text" : "--bytes"},
                                  is_text ? text + "\n" : text);
        RC_ASSERT(set.exit == Exit::ok);
        RC_ASSERT(node.run({"get", "k", "--raw"}).out == text);
        if (!is_text) return;
        const std::string shown = node.run({"get", "k"}).out;
        RC_ASSERT(shown == text + "\n");
        RC_ASSERT(
            node.run({"register", "cas", "r", "-", "--text", "--if-version", "any"}, shown).exit ==
            Exit::ok);
        RC_ASSERT(node.run({"register", "get", "r"}).out == shown);
        RC_ASSERT(node.run({"task", "offer", "echo", "-", "--text", "--wait"}, shown).out == shown);
    }));
}

TEST_CASE("what no node can keep is refused with one name by every way", "[cli][values]") {
    Ways node;
    Value deep;
    for (int i = 0; i < 16; ++i) deep = Value::List{deep};
    for (const Way way : ways) {
        CHECK(node.set(way, "k", deep) == "value_too_deep");
        CHECK(node.set(way, "k", std::string(16 * 1024 * 1024 + 1, 'x')) == "value_too_long");
    }
    deep = deep.as<Value::List>()->front();
    CHECK(node.set(Way::input, "k", deep).empty());
    CHECK(node.get(Way::word, "k") == deep);
}

}  // namespace
}  // namespace starling::cli::round_trip_test
