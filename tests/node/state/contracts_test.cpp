// Contracts in a mesh: versions that follow each other, and data that breaks them.
#include "node/calls/agreement.hpp"
#include "node/calls/groups.hpp"
#include "node/calls/policy.hpp"
#include "node/calls/state.hpp"
#include "node/calls/work.hpp"
#include "node/policy/policy.hpp"
#include "tests/node/village.hpp"

#include <catch2/catch.hpp>

#include <string>
#include <utility>
#include <vector>

namespace starling::node::contracts_test {
namespace {

using namespace std::chrono_literals;

using Map = Value::Map;
using List = Value::List;

Value percent_of(const std::string& type) {
    return Map{{"type", "object"},
               {"properties", Map{{"percent", Map{{"type", type}}}}},
               {"required", List{"percent"}}};
}

Value governed(const std::string& name) {
    return Map{{name, Map{{"contract", "discount/1"}}}};
}

const Value good = Map{{"percent", 5}};
const Value bad = Map{{"percent", "five"}};

struct Mesh : Village {
    explicit Mesh(std::size_t count = 3) : Village(count) {
        const bool are_ready = run_until([&] { return is_whole(count); });
        REQUIRE(are_ready);
    }

    bool is_whole(std::size_t count) {
        for (std::size_t i = 0; i < count; ++i) {
            if (!node(i).ready()) return false;
        }
        return true;
    }

    Result<Written> write(std::size_t index, WriteStep step) {
        return ask<Written>(index, WriteAsk{{std::move(step)}});
    }

    Result<Written> push(std::size_t index, const std::string& name, const Value& schema,
                         const std::string& level = {}) {
        Map contract{{"schema", schema}};
        if (!level.empty()) contract["level"] = level;
        return write(index, WriteStep::set("starling/contract/" + name, contract));
    }

    void apply(const Value& policy) {
        const auto written = write(0, policy_replacement(policy));
        INFO((written ? "" : written.error().message));
        REQUIRE(written);
    }

    std::string error(std::size_t index, WriteStep step) {
        const auto written = write(index, std::move(step));
        if (!written) last = written.error();
        return written ? "" : written.error().name;
    }

    Value value(std::size_t index, const std::string& key) {
        run(10ms);
        const auto page = ask<EntryPage>(index, GetAsk{key, std::nullopt});
        REQUIRE(page);
        return page->entries.empty() ? Value() : page->entries.front().value();
    }

    Error last;
};

std::string name_of(const Result<Written>& written) {
    return written ? "" : written.error().name;
}

TEST_CASE("a version of a contract follows the last one at its level, from any node",
          "[node][contracts]") {
    Mesh mesh;
    REQUIRE(mesh.push(0, "discount/1", percent_of("integer")));
    CHECK(name_of(mesh.push(1, "discount/1", percent_of("integer"))) == "conflict");
    CHECK(name_of(mesh.push(1, "discount/3", percent_of("integer"))) == "conflict");
    const auto broken = mesh.push(1, "discount/2", percent_of("string"));
    REQUIRE_FALSE(broken);
    CHECK(broken.error().name == "breaking_change");
    CHECK(broken.error().rule == "/properties/percent/type");
    CHECK(broken.error().message ==
          "discount is incompatible with discount/1 at /properties/percent/type: the old schema "
          "accepts an "
          "integer, the new one accepts a string");
    CHECK(name_of(mesh.push(1, "discount/2", percent_of("number"))) == "breaking_change");
    REQUIRE(mesh.push(1, "discount/2", percent_of("number"), "BACKWARD"));
    REQUIRE(mesh.push(2, "discount/3", Map{}));  // the level stays
    CHECK(name_of(mesh.push(2, "discount/4", percent_of("number"))) == "breaking_change");
    REQUIRE(mesh.push(2, "discount/4", percent_of("string"), "NONE"));
}

TEST_CASE("a transitive level asks all versions", "[node][contracts]") {
    Mesh mesh(1);
    REQUIRE(mesh.push(0, "a/1", percent_of("integer")));
    REQUIRE(mesh.push(0, "a/2", Map{{"type", "object"}}, "BACKWARD"));
    const Value other =
        Map{{"type", "object"}, {"properties", Map{{"percent", Map{{"type", "string"}}}}}};
    CHECK(name_of(mesh.push(0, "a/3", other, "BACKWARD_TRANSITIVE")) == "breaking_change");
    CHECK(mesh.push(0, "a/3", other, "BACKWARD"));
}

TEST_CASE("what is no contract is refused, and a version never changes", "[node][contracts]") {
    Mesh mesh(1);
    CHECK(name_of(mesh.push(0, "a/1", Map{{"pattern", "("}})) == "contract_malformed");
    CHECK(name_of(mesh.push(0, "a/1", Map{}, "ALL")) == "contract_malformed");
    CHECK(name_of(mesh.push(0, "a", Map{})) == "contract_malformed");
    CHECK(name_of(mesh.push(0, "a/01", Map{})) == "contract_malformed");
    CHECK(name_of(mesh.push(0, "a/b/1", Map{})) == "contract_malformed");
    REQUIRE(mesh.push(0, "a/1", Map{}));
    const std::string key = "starling/contract/a/1";
    CHECK(mesh.error(0, WriteStep::del(key)) == "contract_malformed");
    CHECK(mesh.error(0, WriteStep::patch(key, Map{{"schema", true}})) == "contract_malformed");
    const auto cas = mesh.ask<RegisterState>(0, RegisterCasAsk{key, Value(1)});
    REQUIRE_FALSE(cas);
    CHECK(cas.error().name == "strict_key");
}

TEST_CASE("a policy names only contracts that are there", "[node][contracts]") {
    Mesh mesh(1);
    const auto apply = [&](const Value& policy) {
        return mesh.error(0, policy_replacement(policy));
    };
    const Value policy = Map{{"events", governed("log.raw")}};
    CHECK(apply(policy) == "contract_missing");
    REQUIRE(mesh.push(0, "discount/1", Map{}));
    CHECK(apply(policy).empty());
    CHECK(apply(Map{{"skills", Map{{"a", Map{{"contract", "discount"}}}}}}) == "policy_malformed");
    CHECK(apply(Map{{"results", Map{{"a", Map{{"contrat", "discount/1"}}}}}}) ==
          "policy_malformed");
}

TEST_CASE("a record that breaks its contract is refused, strict or shared, at every node",
          "[node][contracts]") {
    Mesh mesh;
    REQUIRE(mesh.push(1, "discount/1", percent_of("integer")));
    const Value strict = Map{{"strict", true}, {"contract", "discount/1"}};
    mesh.apply(Map{{"records", Map{{"s/", strict}, {"n/", Map{{"contract", "discount/1"}}}}}});
    for (const std::string key : {"s/a", "n/a"}) {
        for (std::size_t node = 0; node < 3; ++node) {
            INFO(key << " at " << node);
            CHECK(mesh.error(node, WriteStep::set(key, bad)) == "broken_contract");
            CHECK(mesh.last.rule == "discount/1#/properties/percent/type");
            CHECK(mesh.last.message ==
                  "'" + key +
                      "' violates discount/1: /percent: it is a string, not an "
                      "integer");
            CHECK(mesh.error(node, WriteStep::set(key, good)).empty());
            CHECK(mesh.error(node, WriteStep::patch(key, bad)) == "broken_contract");
            CHECK(mesh.error(node, WriteStep::patch(key, Map{{"percent", Value()}})) ==
                  "broken_contract");
            CHECK(mesh.error(node, WriteStep::patch(key, Map{{"by", "ann"}})).empty());
            CHECK(mesh.value(node, key) == Value(Map{{"percent", 5}, {"by", "ann"}}));
            CHECK(mesh.error(node, WriteStep::del(key)).empty());
        }
    }
    CHECK(mesh.error(0, WriteStep::add("n/sum", 1)) == "broken_contract");
    CHECK(mesh.error(0, WriteStep::set("other", bad)).empty());
}

TEST_CASE("an act on a record that broke its contract before begins, and ends with what keeps it",
          "[node][contracts]") {
    Mesh mesh;
    const auto records = [](const Value& rules) { return Map{{"records", Map{{"s/", rules}}}}; };
    mesh.apply(records(Map{{"strict", true}}));
    REQUIRE(mesh.write(0, WriteStep::set("s/a", bad)));
    REQUIRE(mesh.push(0, "discount/1", percent_of("integer")));
    mesh.apply(records(Map{{"strict", true}, {"contract", "discount/1"}}));
    REQUIRE(mesh.write(1, WriteStep::begin("s/a", "act")));
    CHECK(mesh.error(1, WriteStep::end("s/a", "act", Map{{"by", "ann"}})) == "broken_contract");
    CHECK(mesh.error(1, WriteStep::end("s/a", "act", good)).empty());
    CHECK(mesh.value(2, "s/a") == good);
}

// --------------------------------------------------------------------------------------- events

struct Team : Mesh {
    explicit Team(std::size_t count) : Mesh(count) {}

    void publish(const Value& data, const std::string& type = "raw") {
        const Publication event{.type = type, .data = data, .subject = "x"};
        REQUIRE(ask<Written>(0, WriteAsk{{WriteStep::publish(event)}}));
    }

    // A member of a group; what comes are its answers behind the first.
    CallId join(const GroupOptions& options) {
        const CallId member = call(0, GroupServeAsk{options});
        REQUIRE(answer<GroupWork>(member));
        return member;
    }

    GroupInfo info() {
        const auto list = ask<GroupList>(0, GroupsAsk{});
        REQUIRE(list);
        REQUIRE(list->groups.size() == 1);
        return list->groups.front();
    }
};

TEST_CASE("an event that breaks its contract is not published", "[node][contracts]") {
    Team mesh(2);
    REQUIRE(mesh.push(0, "discount/1", percent_of("integer")));
    mesh.apply(Map{{"events", governed("log.*")}});
    const auto publish = [&](const std::string& type, const Value& data) {
        return mesh.error(1, WriteStep::publish(Publication{.type = type, .data = data}));
    };
    CHECK(publish("log.raw", bad) == "broken_contract");
    CHECK(mesh.last.message.starts_with(
        "an event of type 'log.raw' violates discount/1: /percent: "));
    CHECK(publish("log.", Value()) == "broken_contract");
    CHECK(publish("log.raw", good).empty());
    CHECK(publish("lo", bad).empty());
}

TEST_CASE("an event of a node that did not check it is a dead letter, and the others are handled",
          "[node][contracts]") {
    Team mesh(1);
    for (const Value& data : {good, bad, good, bad}) mesh.publish(data);
    REQUIRE(mesh.push(0, "discount/1", percent_of("integer")));
    mesh.apply(Map{{"events", governed("raw")}});
    const std::uint32_t batch = GENERATE(1U, 10U);
    const CallId member =
        mesh.join({.group = "team", .type = "raw", .batch = batch, .since_ms = 1});
    std::size_t handled = 0;
    for (std::size_t place = 1; handled < 2; ++place) {
        const auto work = mesh.answer<GroupWork>(member, place);
        REQUIRE(work);
        for (const CloudEvent& event : work->events) CHECK(event.data == good);
        handled += work->events.size();
        REQUIRE(mesh.ask<WorkReported>(0, GroupReportAsk{{.id = work->id}}));
    }
    REQUIRE(mesh.run_until([&] { return mesh.info().lag == 0; }));
    CHECK(mesh.info().dead == 2);
}

TEST_CASE("a reader is told which event breaks its contract", "[node][contracts]") {
    Team mesh(1);
    mesh.publish(good);
    mesh.publish(bad);
    REQUIRE(mesh.push(0, "discount/1", percent_of("integer")));
    mesh.apply(Map{{"events", governed("raw")}});
    const auto page = mesh.ask<EventPage>(0, EventsAsk{{.type = "raw", .since_ms = 0}});
    REQUIRE(page);
    REQUIRE(page->events.size() == 2);
    const auto broken = [&](std::size_t place) {
        return page->events[place].attributes.as<Map>()->contains("brokencontract");
    };
    CHECK_FALSE(broken(0));
    CHECK(broken(1));
}

TEST_CASE("what a handler gives out keeps the contract of its type, or its event is a dead letter",
          "[node][contracts]") {
    Team mesh(1);
    REQUIRE(mesh.push(0, "discount/1", percent_of("integer")));
    mesh.apply(Map{{"events", governed("cooked")}});
    const CallId member = mesh.join({.group = "team", .type = "raw", .out = "cooked"});
    mesh.publish(1);
    mesh.publish(2);
    const auto first = mesh.answer<GroupWork>(member, 1);
    REQUIRE(first);
    const auto refused =
        mesh.ask<WorkReported>(0, GroupReportAsk{{.id = first->id, .output = bad}});
    REQUIRE_FALSE(refused);
    CHECK(refused.error().name == "broken_contract");
    CHECK(refused.error().changed == Changed::yes);
    const auto second = mesh.answer<GroupWork>(member, 2);
    REQUIRE(second);
    CHECK(mesh.ask<WorkReported>(0, GroupReportAsk{{.id = second->id, .output = good}}));
    REQUIRE(mesh.run_until([&] { return mesh.info().lag == 0; }));
    CHECK(mesh.info().dead == 1);
    const auto page = mesh.ask<EventPage>(0, EventsAsk{{.type = "cooked", .since_ms = 0}});
    REQUIRE(page);
    REQUIRE(page->events.size() == 1);
    CHECK(page->events.front().data == good);
}

// ---------------------------------------------------------------------------------------- tasks

TEST_CASE("a task that breaks the contract of its skill is not taken", "[node][contracts]") {
    Mesh mesh;
    REQUIRE(mesh.push(0, "discount/1", percent_of("integer")));
    mesh.apply(Map{{"skills", governed("discount")}});
    TaskOfferAsk offer;
    offer.task = {.skill = "discount", .payload = bad};
    const auto refused = mesh.ask<TaskInfo>(1, offer);
    REQUIRE_FALSE(refused);
    CHECK(refused.error().name == "broken_contract");
    offer.task.payload = good;
    CHECK(mesh.ask<TaskInfo>(1, offer));
}

TEST_CASE("a task that its node did not check reaches no worker", "[node][contracts]") {
    Mesh mesh;
    TaskOfferAsk offer;
    offer.task = {.skill = "discount", .payload = bad};
    const auto task = mesh.ask<TaskInfo>(1, offer);
    REQUIRE(task);
    REQUIRE(mesh.push(0, "discount/1", percent_of("integer")));
    mesh.apply(Map{{"skills", governed("discount")}});
    TaskServeAsk serve;
    serve.options.skills = {"discount"};
    const CallId worker = mesh.call(2, serve);
    REQUIRE(mesh.run_until([&] {
        const auto shown = mesh.ask<TaskInfo>(0, TaskShowAsk{task->id});
        return shown && shown->state == TaskState::dead;
    }));
    CHECK(mesh.answers(worker).empty());
    offer.task.payload = good;
    REQUIRE(mesh.ask<TaskInfo>(1, offer));
    const auto next = mesh.answer<AssignmentNews>(worker);  // it is free for others
    REQUIRE(next);
    CHECK(next->assignment.payload == good);
}

TEST_CASE("a result that breaks its contract ends the attempt, and the next one may do better",
          "[node][contracts]") {
    Mesh mesh;
    REQUIRE(mesh.push(0, "discount/1", percent_of("integer")));
    mesh.apply(Map{{"results", governed("discount")}});
    TaskServeAsk serve;
    serve.options.skills = {"discount"};
    const CallId worker = mesh.call(2, serve);
    TaskOfferAsk offer;
    offer.task = {.skill = "discount"};
    const auto task = mesh.ask<TaskInfo>(1, offer);
    REQUIRE(task);
    const auto first = mesh.answer<AssignmentNews>(worker);
    REQUIRE(first);
    const auto refused = mesh.ask<TaskReport>(2, TaskFinishAsk{first->assignment.award, bad});
    REQUIRE_FALSE(refused);
    CHECK(refused.error().name == "broken_contract");
    const auto second = mesh.answer<AssignmentNews>(worker, 1);
    REQUIRE(second);
    CHECK(second->assignment.attempt == 2);
    const auto taken = mesh.ask<TaskReport>(2, TaskFinishAsk{second->assignment.award, good});
    REQUIRE(taken);
    CHECK(taken->counts);
}

}  // namespace
}  // namespace starling::node::contracts_test
