// What a local program gets from a mesh of NodeCores: state, agreement, work.
#include "node/calls/agreement.hpp"
#include "node/calls/state.hpp"
#include "node/calls/work.hpp"
#include "node/policy/policy.hpp"
#include "tests/node/village.hpp"

#include <catch2/catch.hpp>

namespace starling::node::services_test {
namespace {

using namespace std::chrono_literals;

// Three nodes that know each other.
struct Three : Village {
    Three() : Village(3) {
        REQUIRE(run_until([&] { return node(0).ready() && node(1).ready() && node(2).ready(); }));
    }

    Result<Written> put(std::size_t index, std::string key, const Value& value,
                        std::uint32_t copies = 1) {
        WriteAsk ask;
        ask.steps.push_back(WriteStep::set(std::move(key), value));
        ask.options = {"ann", "because", {}, copies, 2s};
        return this->ask<Written>(index, ask);
    }

    Result<EntryPage> get(std::size_t index, std::string key) {
        return ask<EntryPage>(index, GetAsk{std::move(key), std::nullopt});
    }
};

TEST_CASE("a value written on one node is read on another with its author", "[node][state]") {
    Three mesh;
    REQUIRE(mesh.put(0, "price/sku", 100).has_value());
    mesh.run(10ms);
    const auto answer = mesh.get(2, "price/sku");
    REQUIRE(answer.has_value());
    REQUIRE(answer->entries.size() == 1);
    CHECK(answer->entries[0].values[0] == Value(100));
    CHECK(answer->entries[0].agent == "ann");
    CHECK(answer->entries[0].reason == "because");
    CHECK(answer->entries[0].node == mesh.id(0).hex());
}

TEST_CASE("a deleted key is gone everywhere", "[node][state]") {
    Three mesh;
    REQUIRE(mesh.put(0, "price/sku", 100).has_value());
    mesh.run(10ms);
    WriteAsk erase;
    erase.steps.push_back(WriteStep::del("price/sku"));
    REQUIRE(mesh.ask<Written>(1, erase).has_value());
    mesh.run(10ms);
    CHECK(mesh.get(0, "price/sku")->entries.empty());
}

TEST_CASE("a write that asks for three copies is answered when three nodes have it",
          "[node][state]") {
    Three mesh;
    const auto answer = mesh.put(0, "a", 1, 3);
    REQUIRE(answer.has_value());
    CHECK(answer->copies == 3);
}

TEST_CASE("a write that asks for more copies than there are nodes says what is known",
          "[node][state]") {
    Three mesh;
    const auto answer = mesh.put(0, "a", 1, 4);
    REQUIRE_FALSE(answer.has_value());
    CHECK(answer.error().name == "copies_missing");
    CHECK(answer.error().changed == Changed::yes);
}

TEST_CASE("a write that is repeated while it waits for copies is answered as often as it was asked",
          "[node][state]") {
    Three mesh;
    WriteAsk ask;
    ask.steps.push_back(WriteStep::set("a", 1));
    ask.options = {"ann", "because", {}, 3, 2s, "once"};
    const CallId first = mesh.call(0, ask);
    const CallId again = mesh.call(0, ask);
    const CallId gone = mesh.call(0, ask);
    mesh.end_call(0, gone);  // the others still wait
    const auto written = mesh.answer<Written>(first);
    const auto repeated = mesh.answer<Written>(again);
    REQUIRE(written.has_value());
    REQUIRE(repeated.has_value());
    CHECK(written->copies == 3);
    CHECK(written->version == repeated->version);
}

TEST_CASE("a key that two nodes created with two types is changed by the version that is shown",
          "[node][state]") {
    Three mesh;
    WriteAsk put;
    put.steps.push_back(WriteStep::set("a", 1));
    WriteAsk add;
    add.steps.push_back(WriteStep::add("a", 1));
    mesh.call(0, put);
    mesh.call(1, add);
    mesh.call(1, add);  // the newest of the three
    mesh.run(10ms);
    const auto shown = mesh.get(2, "a");
    REQUIRE(shown.has_value());
    REQUIRE(shown->entries.size() == 2);
    REQUIRE(shown->entries[0].type == KeyType::last_writer);
    WriteAsk change;
    change.steps.push_back(WriteStep::set("a", 2));
    change.steps[0].if_version = "";
    CHECK(mesh.ask<Written>(2, change).error().name == "conflict");
    change.steps[0].if_version = shown->entries[0].version;
    CHECK(mesh.ask<Written>(2, change).has_value());
    CHECK(mesh.ask<Written>(2, change).error().name == "conflict");
}

TEST_CASE("a watch tells what is there, that it caught up, then what changes", "[node][state]") {
    Three mesh;
    REQUIRE(mesh.put(0, "a/1", 1).has_value());
    REQUIRE(mesh.put(0, "b/1", 1).has_value());
    mesh.run(10ms);
    const CallId watch = mesh.call(1, WatchAsk{"a/"});
    CHECK(mesh.answer<StateChange>(watch, 0)->entry.key == "a/1");
    CHECK(mesh.answer<StateChange>(watch, 1)->phase == Phase::caught_up);
    REQUIRE(mesh.put(2, "b/2", 2).has_value());
    REQUIRE(mesh.put(2, "a/2", 2).has_value());
    const auto change = mesh.answer<StateChange>(watch, 2);
    REQUIRE(change.has_value());
    CHECK(change->phase == Phase::change);
    CHECK(change->entry.key == "a/2");
    CHECK(change->remote);
}

TEST_CASE("a listing comes in pages and misses nothing", "[node][state]") {
    Three mesh;
    for (int i = 0; i < 25; ++i) {
        REQUIRE(mesh.put(0, "k/" + std::to_string(100 + i), i).has_value());
    }
    std::vector<std::string> keys;
    ListAsk ask{"k/", {}, 10};
    for (bool more = true; more;) {
        const auto page = mesh.ask<EntryPage>(0, ask);
        REQUIRE(page.has_value());
        for (const Entry& entry : page->entries) keys.push_back(entry.key);
        ask.after = keys.back();
        more = page->more;
    }
    CHECK(keys.size() == 25);
    CHECK(std::ranges::is_sorted(keys));
}

TEST_CASE("a node that was down catches up on what it missed", "[node][state]") {
    Three mesh;
    mesh.kill(2);
    for (int i = 0; i < 50; ++i) REQUIRE(mesh.put(0, "k/" + std::to_string(i), i).has_value());
    mesh.run(1s);
    mesh.start(2);
    mesh.run(8s);
    CHECK(mesh.get(2, "k/49")->entries.size() == 1);
    CHECK(mesh.get(2, "k/0")->entries.size() == 1);
}

TEST_CASE("a register changes once under the version that was read", "[node][register]") {
    Three mesh;
    const RegisterCasAsk ask{"leader", Value(1), {0, {}, 2s}};
    const auto first = mesh.ask<RegisterState>(0, ask);
    REQUIRE(first.has_value());
    CHECK(first->outcome == RegisterOutcome::applied);
    const auto second = mesh.ask<RegisterState>(1, ask);
    REQUIRE(second.has_value());
    CHECK(second->outcome == RegisterOutcome::not_applied);
    CHECK(second->version == first->version);
    const auto read = mesh.ask<RegisterState>(2, RegisterGetAsk{"leader", 2s});
    REQUIRE(read.has_value());
    CHECK(read->value == Value(1));
}

TEST_CASE("a change asked for again shows what it wrote, whatever stands there now",
          "[node][register]") {
    Three mesh;
    const RegisterCasAsk ask{"leader", Value(1), {{}, "op#1", 2s}};
    const auto first = mesh.ask<RegisterState>(0, ask);
    REQUIRE(mesh.ask<RegisterState>(1, RegisterCasAsk{"leader", Value(2), {{}, {}, 2s}}));
    const auto again = mesh.ask<RegisterState>(2, ask);
    REQUIRE(again.has_value());
    CHECK(again->outcome == RegisterOutcome::applied);
    CHECK(again->version == first->version);
    CHECK(again->value == Value(1));
}

TEST_CASE("a minority is told that there is no quorum", "[node][register]") {
    Three mesh;
    mesh.kill(1);
    mesh.kill(2);
    mesh.run(8s);
    const auto answer = mesh.ask<RegisterState>(0, RegisterCasAsk{"x", Value(1), {0, {}, 2s}});
    REQUIRE_FALSE(answer.has_value());
    CHECK(answer.error().name == "no_quorum");
    CHECK(answer.error().code == ErrorCode::no_quorum);
}

TEST_CASE("a lease is one node's until it is released", "[node][lease]") {
    Three mesh;
    const auto mine = mesh.ask<LeaseAnswer>(0, LeaseAcquireAsk{"l", "ann", 5s, 2s});
    REQUIRE(mine.has_value());
    CHECK(mine->lease.mine);
    const auto other = mesh.ask<LeaseAnswer>(1, LeaseAcquireAsk{"l", "bob", 5s, 100ms});
    REQUIRE(other.has_value());
    CHECK(other->lease.outcome == RegisterOutcome::not_applied);
    CHECK_FALSE(other->lease.mine);
    REQUIRE(mesh.ask<LeaseAnswer>(0, LeaseReleaseAsk{"l", mine->lease.fence, 2s}).has_value());
    const auto next = mesh.ask<LeaseAnswer>(1, LeaseAcquireAsk{"l", "bob", 5s, 2s});
    REQUIRE(next.has_value());
    CHECK(next->lease.mine);
    CHECK(next->lease.fence > mine->lease.fence);
}

TEST_CASE("of two programs of one node one has the lease", "[node][lease]") {
    Three mesh;
    const auto ann = mesh.ask<LeaseAnswer>(0, LeaseAcquireAsk{"l", "ann", 5s, 2s});
    const auto bob = mesh.ask<LeaseAnswer>(0, LeaseAcquireAsk{"l", "ann", 5s, 2s});
    REQUIRE(ann.has_value());
    REQUIRE(bob.has_value());
    CHECK(ann->lease.won());
    CHECK(bob->lease.held);
    CHECK_FALSE(bob->lease.mine);
    CHECK_FALSE(bob->lease.won());
}

TEST_CASE("names of registers are listed by any node, without strict keys", "[node][register]") {
    Village mesh(7);  // the last ones have no vote
    REQUIRE(mesh.run_until([&] { return mesh.node(6).ready() && mesh.node(0).ready(); }));
    for (const char* name : {"shop/b", "shop/a", "other"}) {
        RegisterCasAsk ask{name, Value(1)};
        REQUIRE(mesh.ask<RegisterState>(0, ask)->won());
    }
    using Map = Value::Map;
    const Value policy = Map{{"records", Map{{"plan/", Map{{"strict", true}}}}}};
    WriteAsk apply;
    apply.steps.push_back(WriteStep::set(std::string(policy_key), policy));
    REQUIRE(mesh.ask<Written>(0, apply).has_value());
    mesh.run(100ms);
    WriteAsk strict;
    strict.steps.push_back(WriteStep::set("plan/1", 1));
    REQUIRE(mesh.ask<Written>(6, strict).has_value());
    REQUIRE(mesh.ask<RegisterState>(6, RegisterCasAsk{"plan/2", Value(1)})->won());
    using Names = std::vector<std::string>;
    const auto all = mesh.ask<NamePage>(6, RegisterListAsk{});
    REQUIRE(all.has_value());
    CHECK(all->names == Names{"other", "shop/a", "shop/b"});
    const auto first = mesh.ask<NamePage>(6, RegisterListAsk{{"shop/", {}, 1}});
    REQUIRE(first.has_value());
    CHECK((first->names == Names{"shop/a"} && first->more));
    CHECK(mesh.ask<NamePage>(6, RegisterListAsk{{"shop/", first->last}})->names == Names{"shop/b"});
    CHECK(mesh.ask<NamePage>(6, LeaseListAsk{})->names.empty());
    CHECK(mesh.ask<NamePage>(6, DecideListAsk{})->names.empty());
}

TEST_CASE("a majority of the electors decides", "[node][decision]") {
    Three mesh;
    DecideProposeAsk propose;
    propose.proposal = {"ship", "Ship it?", {"yes", "no"}, "no", {}, 5s};
    for (std::size_t i = 0; i < 3; ++i) propose.proposal.electors.push_back(mesh.id(i).hex());
    propose.timeout = 2s;
    REQUIRE(mesh.ask<Decision>(0, propose).has_value());
    const auto vote = [&](std::size_t index, std::string option) {
        return mesh.ask<Decision>(index, DecideVoteAsk{"ship", {std::move(option)}, 2s});
    };
    REQUIRE(vote(1, "yes").has_value());
    const auto last = vote(2, "yes");
    REQUIRE(last.has_value());
    CHECK(last->closed);
    CHECK(last->decided == "yes");
    CHECK_FALSE(vote(0, "maybe").has_value());
}

TEST_CASE("an offered task is done by a worker elsewhere", "[node][task]") {
    Three mesh;
    const CallId serve = mesh.call(2, TaskServeAsk{{{"sum"}, 1, "eve"}});
    mesh.run(100ms);
    TaskOfferAsk offer;
    offer.task.skill = "sum";
    offer.task.payload = 7;
    offer.wait = true;
    const CallId call = mesh.call(0, offer);
    const auto assigned = mesh.answer<AssignmentNews>(serve);
    REQUIRE(assigned.has_value());
    CHECK(assigned->assignment.payload == Value(7));
    CHECK(mesh.ask<TaskReport>(2, TaskFinishAsk{assigned->assignment.award, 8})->counts);
    const auto done = mesh.answer<TaskInfo>(call, 1);
    REQUIRE(done.has_value());
    CHECK(done->state == TaskState::done);
    CHECK(done->result == Value(8));
    CHECK(done->winner == mesh.id(2).hex());
    const auto shown = mesh.ask<TaskInfo>(1, TaskShowAsk{assigned->assignment.award.task});
    REQUIRE(shown.has_value());
    CHECK(shown->executions == 1);
}

TEST_CASE("a worker whose result no custodian can accept is told that its fate is unknown",
          "[node][task]") {
    Three mesh;
    const CallId serve = mesh.call(2, TaskServeAsk{{{"sum"}, 1, "eve"}});
    mesh.run(100ms);
    TaskOfferAsk offer;
    offer.task.skill = "sum";
    mesh.call(0, offer);
    const auto assigned = mesh.answer<AssignmentNews>(serve);
    REQUIRE(assigned.has_value());
    mesh.kill(0);
    mesh.kill(1);
    const auto told = mesh.ask<TaskReport>(2, TaskFinishAsk{assigned->assignment.award, 8});
    REQUIRE_FALSE(told.has_value());
    CHECK(told.error().code == ErrorCode::unknown);
    CHECK(told.error().name == "finish_unknown");
}

TEST_CASE("a task nobody can do waits and says why", "[node][task]") {
    Three mesh;
    TaskOfferAsk offer;
    offer.task.skill = "fly";
    const auto taken = mesh.ask<TaskInfo>(0, offer);
    REQUIRE(taken.has_value());
    mesh.run(1s);
    const auto shown = mesh.ask<TaskInfo>(1, TaskShowAsk{taken->id});
    REQUIRE(shown.has_value());
    CHECK(shown->state == TaskState::waiting);
    CHECK(shown->why == "no_agent");
}

TEST_CASE("an offer made before its node met the others waits for that", "[node][task]") {
    Village mesh(3);
    TaskOfferAsk offer;
    offer.task.skill = "fly";
    const auto taken = mesh.ask<TaskInfo>(0, offer);
    REQUIRE(taken.has_value());
    mesh.run(1s);
    const auto shown = mesh.ask<TaskInfo>(1, TaskShowAsk{taken->id});
    REQUIRE(shown.has_value());
    CHECK(shown->custodians.size() == 3);
}

TEST_CASE("a restarted node still knows whom to ask about a task", "[node][task]") {
    Three mesh;
    TaskOfferAsk offer;
    offer.task.skill = "fly";
    const auto taken = mesh.ask<TaskInfo>(0, offer);
    REQUIRE(taken.has_value());
    mesh.kill(2);
    mesh.start(2);
    mesh.run(3s);
    CHECK(mesh.ask<TaskInfo>(2, TaskShowAsk{taken->id}).has_value());
}

TEST_CASE("a task whose worker dies is done by another", "[node][task]") {
    Three mesh;
    const CallId first = mesh.call(2, TaskServeAsk{{{"sum"}, 1, "eve"}});
    mesh.run(100ms);
    TaskOfferAsk offer;
    offer.task.skill = "sum";
    offer.wait = true;
    const CallId call = mesh.call(0, offer);
    REQUIRE(mesh.answer<AssignmentNews>(first).has_value());
    const CallId second = mesh.call(1, TaskServeAsk{{{"sum"}, 1, "bob"}});
    mesh.run(100ms);
    mesh.kill(2);
    const auto assigned = mesh.answer<AssignmentNews>(second);
    REQUIRE(assigned.has_value());
    REQUIRE(mesh.ask<TaskReport>(1, TaskFinishAsk{assigned->assignment.award, {}}).has_value());
    const auto done = mesh.answer<TaskInfo>(call, 1);
    REQUIRE(done.has_value());
    CHECK(done->winner == mesh.id(1).hex());
}

TEST_CASE("a worker whose task is cancelled is told to stop, and takes the next when it has",
          "[node][task]") {
    Three mesh;
    const CallId serve = mesh.call(2, TaskServeAsk{{{"sum"}, 1, "eve"}});
    mesh.run(100ms);
    TaskOfferAsk offer;
    offer.task.skill = "sum";
    mesh.call(0, offer);
    const auto assigned = mesh.answer<AssignmentNews>(serve);
    REQUIRE(assigned.has_value());
    CHECK(assigned->stop == TaskStop::none);
    REQUIRE(mesh.ask<TaskInfo>(1, TaskCancelAsk{assigned->assignment.award.task, {}}).has_value());
    const auto stop = mesh.answer<AssignmentNews>(serve, 1);
    REQUIRE(stop.has_value());
    CHECK(stop->assignment.award.task == assigned->assignment.award.task);
    CHECK(stop->assignment.award.epoch == assigned->assignment.award.epoch);
    CHECK(stop->stop == TaskStop::cancelled);
    const auto told = mesh.ask<TaskReport>(2, TaskFailAsk{stop->assignment.award, "stopped"});
    REQUIRE(told.has_value());
    CHECK_FALSE(told->counts);
    mesh.call(0, offer);
    const auto next = mesh.answer<AssignmentNews>(serve, 2);
    REQUIRE(next.has_value());
    CHECK(next->stop == TaskStop::none);
}

}  // namespace
}  // namespace starling::node::services_test
