// What `starling event publish` asks of a node.
#include "server/common/json.hpp"
#include "server/http/server.hpp"
#include "tests/cli/command_run.hpp"
#include "tests/server/test_place.hpp"

#include <catch2/catch.hpp>

#include <atomic>
#include <chrono>
#include <string>
#include <thread>
#include <vector>

namespace starling::cli::publish_test {
namespace {

// The bodies that a node would get.
std::vector<std::string> bodies_of(const std::vector<std::vector<std::string>>& commands) {
    const TestPlace place;
    std::vector<std::string> bodies;
    auto server =
        HttpServer::listen(place / "s", [&](const HttpRequest& request, const Exchange& exchange) {
            bodies.push_back(request.body);
            exchange.reply(Value(Value::Map{{"id", "e-1"}}));
        });
    REQUIRE(server);
    std::atomic<bool> done = false;
    std::thread turns([&] {
        while (!done) server->turn(std::chrono::milliseconds(5));
    });
    std::vector<Exit> exits;
    for (std::vector<std::string> words : commands) {
        words.insert(words.end(), {"--node", "unix:" + (place / "s")});
        exits.push_back(run(words).exit);
    }
    done = true;
    turns.join();
    CHECK(exits == std::vector<Exit>(commands.size(), Exit::ok));
    return bodies;
}

TEST_CASE("an event names groups and a time to wait only if the command does", "[cli][events]") {
    const auto bodies = bodies_of(
        {{"event", "publish", "log.raw", "1"},
         {"event", "publish", "log.raw", "1", "--seen-by", "parse,store", "--wait", "2s"}});
    REQUIRE(bodies.size() == 2);
    CHECK(bodies[0].find("seen_by") == std::string::npos);
    CHECK(bodies[0].find("within_ms") == std::string::npos);
    CHECK(bodies[1].find(R"("seen_by":["parse","store"])") != std::string::npos);
    CHECK(bodies[1].find(R"("within_ms":2000)") != std::string::npos);
}

}  // namespace
}  // namespace starling::cli::publish_test
