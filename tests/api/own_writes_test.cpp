// The writes that a C++ client makes while it runs an act.
#include "runtime/api/node_inside.hpp"
#include "tests/server/test_place.hpp"
#include <starling/act.hpp>

#include <catch2/catch.hpp>

#include <string>

namespace starling::own_writes_test {
namespace {

using namespace std::chrono_literals;
using Map = Value::Map;

TEST_CASE("a write through the Node of an act is its own, and one through another is not",
          "[api][acts]") {
    const cli::TestPlace place;
    Node node = *Node::open({.data_dir = place / "node", .log_level = LogLevel::off});
    REQUIRE(node.when_ready().wait(1min));
    const Value policy = Map{{"records", Map{{"account/", Map{{"strict", true}}}}}};
    REQUIRE(node.write({WriteStep::set("starling/policy", policy)}).wait(1min));
    Node other = detail::NodeAccess::second_handle(node);
    std::int64_t credit = 0;
    for (Node* writer : {&node, &other}) {
        std::string id;
        const auto watch = node.follow(calls::act("account/a", {.agent = "billing"}),
                                       [&](const Result<ActState>& act) {
                                           if (won(act)) id = act->id;
                                       });
        while (id.empty()) node.poll(1s);
        const WriteStep deposit = WriteStep::patch("account/a", Map{{"credit", ++credit}});
        REQUIRE(writer->write({deposit}, {.agent = "billing"}).wait(1min));
        const auto ended =
            node.ask(calls::end_act("account/a", id, {Map{{"credit", 0}}})).wait(1min);
        CHECK((ended ? "" : ended.error().name) == (writer == &node ? "" : "conflict"));
    }
}

}  // namespace
}  // namespace starling::own_writes_test
