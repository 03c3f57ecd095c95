// The errors of asks, consultations, features, limits and questions that one node can give.
// The tests in tests/node provoke those that need several nodes.
#include "tests/server/test_place.hpp"
#include <starling/ask.hpp>
#include <starling/consult.hpp>
#include <starling/feature.hpp>
#include <starling/limit.hpp>
#include <starling/node.hpp>
#include <starling/question.hpp>

#include <catch2/catch.hpp>

#include <chrono>
#include <functional>
#include <string>
#include <utility>

namespace starling::service_errors_test {
namespace {

using namespace std::chrono_literals;

template <class T>
T must(Result<T> result) {
    if (!result) FAIL(result.error().name + ": " + result.error().message);
    return std::move(*result);
}

template <class T>
std::string name_in(const Result<T>& result) {
    return result ? "nothing" : result.error().name;
}

struct Embedded {
    cli::TestPlace place;
    Node node = must(Node::open({.data_dir = place / "ann", .log_level = LogLevel::off}));

    template <class T>
    std::string error_of(const calls::Request<T>& request) {
        return name_in(node.ask(request).wait());
    }

    template <class T>
    std::string error_of(const calls::Stream<T>& stream) {
        std::string name;
        const Watch watch =
            must(node.follow(stream, [&name](const Result<T>& item) { name = name_in(item); }));
        poll_until([&name] { return !name.empty(); });
        return name;
    }

    // Handlers run only while the program polls.
    void poll_until(const std::function<bool()>& is_done) {
        for (int round = 0; round < 3000 && !is_done(); ++round) node.poll(10ms);
    }
};

// Computes a subject by requesting the same subject, and reports the error that it gets.
void compute_from_itself(Node& node, const FeatureWork& work) {
    const FeatureQuery same{.name = "loop", .subject = work.subject, .parent = work.id};
    node.ask(calls::get_feature(same)).then([&node, id = work.id](const Result<FeatureValue>& got) {
        static_cast<void>(node.ask(calls::fail_computation(id, name_in(got))));
    });
}

TEST_CASE("malformed asks and handlers are refused", "[api][errors]") {
    Embedded mesh;
    CHECK(mesh.error_of(calls::ask("price", 1, {.within = 0s})) == "ask_malformed");
    CHECK(mesh.error_of(calls::ask_all("price", 1, {.n = 257})) == "ask_malformed");
    CHECK(mesh.error_of(calls::consultations({"judge", "weather"})) == "consultation_malformed");
}

TEST_CASE("a feature that is malformed or has no server gives no value", "[api][errors]") {
    Embedded mesh;
    CHECK(mesh.error_of(calls::serve_feature({"clv", 0, "sum"})) == "feature_malformed");
    CHECK(mesh.error_of(calls::get_feature({"clv", ""})) == "feature_malformed");
    CHECK(mesh.error_of(calls::get_feature({"clv", "acme", {}, 10ms})) == "feature_unserved");
}

TEST_CASE("a feature that depends on itself fails with the reason", "[api][errors]") {
    Embedded mesh;
    const auto on_work = [&mesh](const Result<FeatureWork>& work) {
        if (work && work->phase == FeaturePhase::compute) compute_from_itself(mesh.node, *work);
    };
    const auto server = mesh.node.follow(calls::serve_feature({"loop", 1, "itself"}), on_work);
    auto pending = mesh.node.ask(calls::get_feature({"loop", "acme", {}, 30s}));
    mesh.poll_until([&pending] { return pending.ready(); });
    const auto got = pending.wait();
    REQUIRE(name_in(got) == "feature_failed");
    CHECK(got.error().message.ends_with("feature_cycle"));
}

TEST_CASE("limits, shares and reservations that are missing or differ", "[api][errors]") {
    Embedded mesh;
    constexpr LimitAmount one = LimitAmount::whole(1);
    CHECK(mesh.error_of(calls::limit("credit")) == "limit_missing");
    CHECK(mesh.error_of(calls::reserve("credit", one)) == "limit_missing");
    REQUIRE(mesh.node.ask(calls::set_limit("credit", one, {.unit = "EUR"})).wait());
    CHECK(mesh.error_of(calls::set_limit("credit", one, {.period = 1h})) == "limit_differs");
    CHECK(mesh.error_of(calls::reserve("credit", one, {.unit = "USD"})) == "limit_differs");
    CHECK(mesh.error_of(calls::reconcile_limit("credit", "bob", one)) == "share_missing");
    CHECK(mesh.error_of(calls::settle("order", one)) == "reservation_missing");
}

TEST_CASE("an id that two limits share is settled only with its limit", "[api][errors]") {
    Embedded mesh;
    constexpr LimitAmount one = LimitAmount::whole(1);
    for (const char* limit : {"credit", "tokens"}) {
        REQUIRE(mesh.node.ask(calls::set_limit(limit, one)).wait());
        REQUIRE(mesh.node.ask(calls::reserve(limit, one, {.id = "order"})).wait());
    }
    CHECK(mesh.error_of(calls::settle("order", one)) == "reservation_ambiguous");
    CHECK(mesh.node.ask(calls::settle("order", one, {.limit = "tokens"})).wait());
}

TEST_CASE("a question needs a text, and only its addressee answers it", "[api][errors]") {
    Embedded mesh;
    CHECK(mesh.error_of(calls::ask_human({.id = "a"})) == "question_malformed");
    REQUIRE(mesh.node.ask(calls::ask_human({.id = "a", .text = "refund?", .to = "eva"})).wait());
    CHECK(mesh.error_of(calls::answer_question("a", {"yes", "max"})) == "not_addressee");
    CHECK(must(mesh.node.ask(calls::answer_question("a", {"yes", "eva"})).wait()).by == "eva");
}

}  // namespace
}  // namespace starling::service_errors_test
