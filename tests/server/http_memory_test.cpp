// Large bodies and slow streams under a memory limit.
#include "base/limits.hpp"
#include "base/memory_room.hpp"
#include "server/http/json_meter.hpp"
#include "server/http/server.hpp"
#include "tests/server/test_place.hpp"

#include <catch2/catch.hpp>

#include <list>

namespace starling::cli::http_memory_test {
namespace {

using namespace std::chrono_literals;

std::string repeated(std::string_view text, std::size_t times) {
    std::string all;
    for (std::size_t i = 0; i < times; ++i) all += text;
    return all;
}

bool is_too_long(const std::string& text, bool is_batch = false) {
    JsonMeter meter(is_batch);
    meter.feed(text);
    return meter.is_too_long();
}

TEST_CASE("the items of a body are counted wherever it is cut", "[cli][http]") {
    const std::string_view text = R"({"a": [1.5, [], {}, "x,\"[\\", true], "\u002c": {"b": null}})";
    for (std::size_t cut = 0; cut < text.size(); ++cut) {
        JsonMeter meter(false);
        meter.feed(text.substr(0, cut));
        meter.feed(text.substr(cut));
        CHECK(meter.items() == 12);
    }
}

TEST_CASE("only a body with a value beyond the limits is too long", "[cli][http]") {
    const std::string half = "[" + repeated("7,", 1'500'000) + "7]";
    CHECK_FALSE(is_too_long(R"({"steps":[)" + half + "," + half + "]}", true));
    CHECK(is_too_long(R"({"value":[)" + half + "," + half + "]}"));
    CHECK_FALSE(is_too_long(R"({"value":[)" + repeated(R"({"$base64":""},)", 800'000)));
    const std::size_t most = limits::large_value_bytes;
    CHECK_FALSE(is_too_long(R"({"value":{"$base64":")" + std::string(most / 3 * 4 + 4, ',')));
    CHECK_FALSE(is_too_long(R"({"value":")" + repeated("\\u0001", most / 4)));
    CHECK(is_too_long(R"({"value":")" + std::string(2 * most, 'x')));
}

struct Caller {
    Descriptor fd;
    std::string unsent;
    std::string received{};
    bool reads = true;
};

// The server has memory for one claim at a time, or for none.
struct Tight {
    Tight() {
        server.stay_within({[] { return std::uint64_t{64} << 20U; },
                            [this](std::uint64_t cost, auto) -> Result<std::shared_ptr<void>> {
                                if (refuses) return tl::unexpected(no_memory_for_request({}, cost));
                                if (claim.use_count() > 1 || cost > most)
                                    return std::shared_ptr<void>();
                                costs.push_back(cost);
                                return claim;
                            }});
    }

    void handle(const HttpRequest& request, const Exchange& exchange) {
        if (request.method != "GET") return exchange.reply(Value(request.body.size()));
        ++streams;
        exchange.begin_stream([this] { --streams; });
        exchange.push("state", std::string(3 << 20, 'x'));
    }

    Caller& call(std::string request) {
        return callers.emplace_back(Caller{connect_unix(place / "s").value(), std::move(request)});
    }

    Caller& put(const std::string& body) {
        return call("PUT /v1/state/k HTTP/1.1\r\nHost: h\r\nContent-Length: " +
                    std::to_string(body.size()) + "\r\n\r\n" + body);
    }

    void turn() {
        for (Caller& each : callers) {
            each.unsent.erase(0, send_some(each.fd.get(), each.unsent).value_or(0));
            if (each.reads) static_cast<void>(receive_some(each.fd.get(), each.received));
        }
        server.turn(1ms);
    }

    template <class Done>
    void turn_until(const Done& done) {
        for (int turns = 0; !done(); ++turns) {
            REQUIRE(turns < 20'000);
            turn();
        }
    }

    const std::string& response_of(const Caller& caller) {
        turn_until([&] { return !caller.received.empty(); });
        return caller.received;
    }

    TestPlace place;
    std::shared_ptr<void> claim = std::make_shared<int>();
    std::vector<std::uint64_t> costs;
    std::uint64_t most = UINT64_MAX;
    bool refuses = false;
    int streams = 0;
    std::list<Caller> callers;
    HttpServer server =
        HttpServer::listen(place / "s", [this](const auto& request, const auto& exchange) {
            handle(request, exchange);
        }).value();
};

TEST_CASE("large bodies wait unread for their turn, and small ones pass", "[cli][server]") {
    Tight tight;
    auto held = tight.claim;
    const Caller& first = tight.put(std::string(2'000'000, '1'));
    const Caller& second = tight.put(std::string(3'000'000, '1'));
    CHECK_THAT(tight.response_of(tight.put("1")), Catch::Contains("200 OK"));
    for (int i = 0; i < 50; ++i) tight.turn();
    CHECK_FALSE(first.unsent.empty());
    held.reset();
    CHECK_THAT(tight.response_of(second), Catch::EndsWith("3000000"));
    CHECK_THAT(first.received, Catch::EndsWith("2000000"));
    CHECK(tight.costs.size() == 2);
    CHECK(tight.claim.use_count() == 1);
}

TEST_CASE("a body that does not fit lets smaller ones pass", "[cli][server]") {
    Tight tight;
    tight.most = transfer_cost(2'500'000);
    const Caller& first = tight.put(std::string(3'000'000, '1'));
    CHECK_THAT(tight.response_of(tight.put(std::string(2'000'000, '1'))),
               Catch::Contains("200 OK"));
    CHECK(first.received.empty());
}

TEST_CASE("a body with many items claims their memory before it is parsed", "[cli][server]") {
    Tight tight;
    CHECK_THAT(tight.response_of(tight.put("[" + repeated("7,", 100'000) + "7]")),
               Catch::Contains("200 OK"));
    CHECK(tight.costs.back() > transfer_cost(0, 100'000));
}

TEST_CASE("a body without room gets memory_low, unless it is invalid", "[cli][server]") {
    Tight tight;
    tight.refuses = true;
    CHECK_THAT(tight.response_of(tight.put(std::string(2'000'000, '1'))),
               Catch::Contains("memory_low"));
    const Caller& oversized = tight.put("{\"value\":[" + repeated("7,", 4'000'000) + "7]}");
    CHECK_THAT(tight.response_of(oversized), Catch::Contains("value_too_long"));
    CHECK_FALSE(oversized.unsent.empty());
}

TEST_CASE("slow readers of large events are closed until their backlog fits", "[cli][server]") {
    Tight tight;
    for (int i = 0; i < 4; ++i) tight.call("GET / HTTP/1.1\r\nHost: h\r\n\r\n").reads = false;
    tight.turn_until([&] { return tight.streams == 4; });
    tight.turn_until([&] { return tight.streams == 1; });
}

}  // namespace
}  // namespace starling::cli::http_memory_test
