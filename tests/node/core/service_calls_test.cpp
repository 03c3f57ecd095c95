#include "node/kit/service_calls.hpp"

#include "node/calls/state.hpp"

#include <catch2/catch.hpp>

#include <set>
#include <string>
#include <vector>

namespace starling::node::service_calls_test {
namespace {

// Plays the core: the test answers each call itself, and settle() delivers the answers.
struct Switchboard {
    ServiceCalls calls;
    Effects out;
    std::vector<std::string> heard;

    CallId ask() {
        return calls.ask(WriteAsk{}, [this](const Result<Written>& written, const Turn&) {
            heard.push_back(written ? written->version : written.error().name);
        });
    }

    void answer(CallId call, const std::string& version) { out.answer(call, Ok{written(version)}); }

    void item(CallId call, const std::string& version) { out.stream(call, Ok{written(version)}); }

    void settle() {
        calls.collect(out);
        calls.deliver(Turn{{}, {}, {}, out});
    }

    static Written written(const std::string& version) {
        Written made;
        made.version = version;
        return made;
    }
};

using Texts = std::vector<std::string>;

TEST_CASE("a service call becomes one step that holds the request", "[node][service_calls]") {
    ServiceCalls calls;
    CHECK_FALSE(calls.has_work());
    const CallId call = calls.ask(GetAsk{"plan", {}});
    CHECK(calls.has_work());
    const auto steps = calls.take_steps();
    REQUIRE(steps.size() == 1);
    CHECK(steps[0].call == call);
    CHECK(steps[0].number == GetAsk::call.number);
    CHECK(static_cast<const GetAsk*>(steps[0].ask.get())->key == "plan");
    CHECK_FALSE(calls.has_work());
}

TEST_CASE("ids of service calls are unique and marked as internal", "[node][service_calls]") {
    ServiceCalls calls;
    const std::set ids{calls.next_id(), calls.ask(GetAsk{}), calls.next_id(), calls.ask(GetAsk{})};
    CHECK(ids.size() == 4);
    for (const CallId id : ids) CHECK((id.value & internal_calls) != 0);
}

TEST_CASE("answers reach their callers in order, and never a client", "[node][service_calls]") {
    Switchboard board;
    const CallId first = board.ask();
    const CallId second = board.ask();
    board.out.answer(second, Failed{{ErrorCode::invalid, "key_invalid", "", ""}});
    board.answer(CallId{1}, "for a client");
    board.answer(first, "a");
    board.calls.collect(board.out);
    CHECK(board.heard.empty());
    board.settle();
    CHECK(board.heard == Texts{"key_invalid", "a"});
    REQUIRE(board.out.answers().size() == 1);
    CHECK(board.out.answers()[0].call == CallId{1});
}

TEST_CASE("a stream is delivered up to its last answer", "[node][service_calls]") {
    Switchboard board;
    const CallId call = board.ask();
    board.item(call, "a");
    board.settle();
    board.item(call, "b");
    board.answer(call, "c");
    board.item(call, "after the last");
    board.settle();
    CHECK(board.heard == Texts{"a", "b", "c"});
}

TEST_CASE("ending a call drops its collected answers", "[node][service_calls]") {
    Switchboard board;
    const CallId call = board.ask();
    board.item(call, "a");
    board.calls.collect(board.out);
    board.calls.end(call);
    board.settle();
    CHECK(board.heard.empty());
    const auto steps = board.calls.take_steps();
    REQUIRE(steps.size() == 2);
    CHECK(steps[1].call == call);
    CHECK(steps[1].ask == nullptr);
}

TEST_CASE("a callback may end its own call and start another", "[node][service_calls]") {
    Switchboard board;
    CallId call;
    CallId next;
    call = board.calls.ask(WriteAsk{}, [&](const Result<Written>& written, const Turn&) {
        board.calls.end(call);
        next = board.ask();
        board.heard.push_back(written->version);
    });
    board.item(call, "a");
    board.item(call, "after the end");
    board.settle();
    board.answer(next, "b");
    board.settle();
    CHECK(board.heard == Texts{"a", "b"});
}

TEST_CASE("answers to a call without a callback leave no work", "[node][service_calls]") {
    Switchboard board;
    const CallId call = board.calls.ask(WriteAsk{});
    static_cast<void>(board.calls.take_steps());
    board.answer(call, "a");
    board.calls.collect(board.out);
    CHECK_FALSE(board.calls.has_work());
    CHECK(board.out.answers().empty());
}

}  // namespace
}  // namespace starling::node::service_calls_test
