#include "server/http/lasting.hpp"

#include "server/http/server.hpp"
#include "tests/server/test_place.hpp"

#include <optional>

namespace starling::cli::lasting_test {
namespace {

using namespace std::chrono_literals;

// A node's socket that comes and goes, and one stream of it, all in this thread.
class Node {
public:
    explicit Node(LastingStream::Lasts lasts = LastingStream::Lasts::over_restarts)
        : stream_(place_ / "s", "/events", 5s, lasts,
                  {.take = [this](std::string_view name,
                                  const Value&) { heard += std::string(name) + " "; },
                   .ended = [this](const Error& why) { heard += "ended:" + why.name + " "; },
                   .away = [this] { heard += "away "; },
                   .back = [this] { heard += "back "; }}) {}

    void start(const std::string& event) {
        auto server =
            HttpServer::listen(place_ / "s", [event](const HttpRequest&, const Exchange& exchange) {
                if (event.empty()) {
                    return exchange.fail({ErrorCode::invalid, "worker_refused", "no", "", {}});
                }
                exchange.begin_stream([] {});
                exchange.push(event, "{}");
            });
        REQUIRE(server);
        server_.emplace(std::move(*server));
    }

    void stop() { server_.reset(); }

    void open() { stream_.open(); }

    // Until the stream told this, or told nothing of it for long.
    void run_until(const std::string& word) {
        const auto until = LastingStream::Clock::now() + 20s;
        while (heard.find(word) == std::string::npos && LastingStream::Clock::now() < until) {
            if (server_) server_->turn(0ms);
            poll_once({&stream_.wire()}, 1ms);
            stream_.turn(LastingStream::Clock::now());
        }
    }

    std::string heard;

private:
    TestPlace place_;
    std::optional<HttpServer> server_;
    LastingStream stream_;
};

TEST_CASE("a stream goes on when its node is back", "[cli][lasting]") {
    Node node;
    node.start("first");
    node.open();
    node.run_until("first");
    node.stop();
    node.run_until("away");
    node.start("second");
    node.run_until("back");
    node.run_until("second");
    CHECK(node.heard.starts_with("first away "));
    CHECK(node.heard.find("back") != std::string::npos);
    CHECK(node.heard.find("second") != std::string::npos);
    CHECK(node.heard.find("ended") == std::string::npos);
}

TEST_CASE("a stream that lasts once ends with its node", "[cli][lasting]") {
    Node node(LastingStream::Lasts::once);
    node.start("first");
    node.open();
    node.run_until("first");
    node.stop();
    node.run_until("ended");
    CHECK(node.heard == "first ended:connection_lost ");
}

TEST_CASE("a node that was never there is an error at once", "[cli][lasting]") {
    Node node;
    node.open();
    CHECK(node.heard == "ended:node_unreachable ");
}

TEST_CASE("a refusal ends the stream, also when the connection stays open", "[cli][lasting]") {
    Node node;
    node.start("");
    node.open();
    node.run_until("ended");
    CHECK(node.heard == "ended:worker_refused ");
}

TEST_CASE("pauses between attempts grow up to two seconds", "[cli][lasting]") {
    Pauses pauses;
    CHECK(pauses.next() == 50ms);
    CHECK(pauses.next() == 100ms);
    for (int i = 0; i < 10; ++i) static_cast<void>(pauses.next());
    CHECK(pauses.next() == 2s);
    pauses.reset();
    CHECK(pauses.next() == 50ms);
}

}  // namespace
}  // namespace starling::cli::lasting_test
