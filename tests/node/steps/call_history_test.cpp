// What a history derives from a step log: the two versions of the strikes, and the recorded path.
#include "node/services/tasks/call_history.hpp"

#include "base/value_codec.hpp"

#include <catch2/catch.hpp>

#include <sstream>
#include <string>
#include <vector>

namespace starling::node::call_history_test {
namespace {

using Texts = std::vector<std::string>;

// A script writes a choice as one of these signs, in the order of ChoiceKind, and the call's name.
// "a/b" is nested in "a", a name with a star has its own attempts, and "nap" is a sleep.
constexpr std::string_view choice_signs = "+=!~^?-";

struct WrittenLog {
    explicit WrittenLog(std::uint32_t version = second_rules) : rules(version) {}

    void write(auction::LoggedChoices logged) {
        logged.life = life;
        logged.rules = rules == first_rules ? 0 : rules;
        entries.push_back(logged.entry(1));
    }

    // Each choice gets this value.
    std::vector<TaskChoice> choose(const std::string& script, const Value& value = {}) {
        std::vector<TaskChoice> choices;
        std::istringstream words(script);
        for (std::string word; words >> word;) {
            const std::string name = word.substr(1);
            TaskChoice choice{number++, static_cast<ChoiceKind>(choice_signs.find(word[0])), name};
            if (name.ends_with("nap")) choice.kind = TaskStepKind::sleep;
            if (name.find('/') != name.npos) choice.inside = name.substr(0, name.rfind('/'));
            choice.retries = name.ends_with('*');
            choice.value = value;
            choices.push_back(choice);
        }
        write({.choices = choices});
        return choices;
    }

    void record(const std::string& name, TaskStepKind kind = TaskStepKind::step) {
        entries.push_back({.name = name, .kind = kind, .value = value_bytes(Value(1))});
    }

    void fail(const Texts& escaped) { write({.failure = FailureTrace{escaped}}); }

    void reject() {
        entries.push_back(
            {.name = "check", .kind = TaskStepKind::check, .value = value_bytes(Value("no"))});
    }

    [[nodiscard]] CallHistory history() const { return {entries, life}; }

    [[nodiscard]] TaskReplay replay() const { return history().replay({}, {}); }

    [[nodiscard]] std::string script() const { return script_of(replay().choices); }

    static std::string script_of(const std::vector<TaskChoice>& choices) {
        std::string script;
        for (const TaskChoice& choice : choices) {
            if (!script.empty()) script += ' ';
            script += choice_signs.at(static_cast<std::size_t>(choice.how)) + choice.name;
        }
        return script;
    }

    // The names of the path's calls that have this flag, or of all.
    [[nodiscard]] Texts path(bool RecordedCall::*flag = nullptr) const {
        Texts names;
        for (const RecordedCall& call : replay().path) {
            if (flag == nullptr || call.*flag) names.push_back(call.name);
        }
        return names;
    }

    std::vector<auction::LogEntry> entries;
    std::uint32_t rules;
    std::uint32_t life = 0;
    std::uint32_t number = 0;
};

Value escaping(Value::List names) {
    return Value::Map{{"escaped", std::move(names)}};
}

TEST_CASE("only a task without calls takes the second rules", "[call_history]") {
    WrittenLog log(first_rules);
    CHECK(log.history().take_second_rules());
    SECTION("a choice") {
        log.choose("+a");
    }
    SECTION("a result from before release 0.2.0") {
        log.record("a");
    }
    CallHistory history = log.history();
    CHECK_FALSE(history.take_second_rules());
    CHECK(history.rules() == first_rules);
}

TEST_CASE("a failure with a fallback survives an own error only under the second rules",
          "[call_history]") {
    const std::uint32_t rules = GENERATE(first_rules, second_rules);
    WrittenLog log(rules);
    log.choose("+card !card +invoice +mail !mail +nap");
    SECTION("a failed attempt") {
        log.fail({});
    }
    SECTION("a rejection") {
        log.reject();
    }
    CHECK(log.replay().rules == rules);
    CHECK(log.script() == (rules == first_rules ? "+invoice +nap" : "+card !card +invoice +nap"));
}

TEST_CASE("an escaped failure is struck although it was built on", "[call_history]") {
    WrittenLog log(GENERATE(first_rules, second_rules));
    log.choose("+card !card +undo");
    log.fail({""});
    CHECK(log.script() == "+card !card +undo");
    log.fail({"card"});
    CHECK(log.script() == "+undo");
}

TEST_CASE("a failed step strikes the nested failures that have no fallback, and reports them",
          "[call_history]") {
    struct Case {
        std::uint32_t rules;
        std::string nested;
        Value failure;
        std::string struck;
    };

    const std::string fallback = "+a/card !a/card +a/invoice +a/mail !a/mail";
    const Case given = GENERATE_COPY(values<Case>({
        {second_rules, fallback, escaping({}), "!a/mail"},
        {second_rules, fallback, escaping({"a/card"}), "!a/card !a/mail"},
        {second_rules, fallback, {}, "!a/card !a/mail"},  // from a client of release 0.2
        {first_rules, fallback, escaping({}), "!a/card !a/mail"},
        {second_rules, "+a/b +a/b/card !a/b/card !a/b", escaping({}), "!a/b"},
        {second_rules, "+a/card* !a/card*", escaping({"a/card*"}), ""},
        {second_rules, "+a/card !a/card +a/card =a/card", escaping({}), "!a/card"},
        {second_rules, "+a/nap ~a/nap", escaping({}), "~a/nap"},
        {second_rules, "+a/nap ~a/nap +a/b", escaping({}), ""},
    }));
    INFO(given.nested);
    WrittenLog log(given.rules);
    const auto before = log.choose("+other !other +a " + given.nested);
    auto sent = log.choose("!a", given.failure);
    sent.push_back(sent.front());  // a request may repeat a choice
    const auto struck = log.history().struck_by(sent);
    CHECK(WrittenLog::script_of(struck) == given.struck);
    for (const TaskChoice& each : struck) CHECK(each.number == sent.front().number);
    CHECK(log.history().struck_by({&before.front(), 1}).empty());
    CHECK(log.script().starts_with("+other !other +a "));
}

TEST_CASE("a cancelled step with a mark keeps a nested fallback", "[call_history]") {
    WrittenLog log;
    log.choose("+a", Value::Map{{"work", "1"}});
    log.choose("+a/card !a/card +a/invoice ~a");
    CHECK(log.script() == "+a +a/card !a/card +a/invoice ~a");
}

TEST_CASE("a rejection does not resume a completed block under the second rules",
          "[call_history]") {
    const std::uint32_t rules = GENERATE(first_rules, second_rules);
    const bool has_raised = GENERATE(false, true);
    WrittenLog log(rules);
    log.choose("+lock");
    log.record("lock", TaskStepKind::owned);
    log.choose("+card !card");
    log.choose("-lock", Value::Map{{"raised", has_raised}});
    log.reject();
    const bool is_kept = rules == second_rules && !has_raised;
    CHECK(log.script() == (is_kept ? "+lock +card !card -lock" : "+lock"));
}

TEST_CASE("the path has the calls in their order, without those in an ended step",
          "[call_history]") {
    WrittenLog log;
    log.choose("+z +z/done");
    log.record("z");
    log.choose("+starling/defaults-1 +card +card/inner !card +open +open/inner +mail !mail");
    CHECK(log.path() == Texts{"z", "card", "open", "open/inner", "mail"});
    CHECK(log.path(&RecordedCall::has_result) == Texts{"z"});
    CHECK(log.path(&RecordedCall::failed) == Texts{"card", "mail"});
    CHECK(log.path(&RecordedCall::built_on) == Texts{"card"});
    CHECK(log.path(&RecordedCall::newest) == Texts{"mail"});
    log.fail({"mail"});
    CHECK(log.path(&RecordedCall::newest) == Texts{"open"});
}

TEST_CASE("the path marks the calls before a save and before a rejection", "[call_history]") {
    WrittenLog log;
    log.choose("+a");
    log.reject();
    log.choose("+b");
    log.write({.has_saved = true});
    log.choose("+c");
    CHECK(log.path(&RecordedCall::left) == Texts{"b", "c"});
    CHECK(log.path(&RecordedCall::before_save) == Texts{"a", "b"});
    CHECK(log.replay().saved_at == 2);
    log.write({.restart = "c"});
    CHECK(log.path() == Texts{"a", "b"});
}

TEST_CASE("a mark has the last build that was named, and stays with its result", "[call_history]") {
    WrittenLog log;
    log.choose("+a", Value::Map{{"work", "1"}, {"build", "old"}});
    log.record("a");
    log.choose("+b", Value::Map{{"work", "2"}});
    log.choose("+a +c", Value::Map{{"work", "3"}, {"build", "new"}});
    log.choose("+d");
    const TaskReplay replay = log.replay();
    REQUIRE(replay.path.size() == 4);
    CHECK(replay.path[0].mark == Value(Value::Map{{"work", "1"}}));
    Texts builds;
    for (const RecordedCall& call : replay.path) builds.push_back(call.build);
    CHECK(builds == Texts{"old", "old", "new", ""});
    CHECK(replay.build == "new");
}

}  // namespace
}  // namespace starling::node::call_history_test
