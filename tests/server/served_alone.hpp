// A node and its local interface inside a test.
//
// Not thread safe.
#pragma once

#include "server/common/descriptor.hpp"
#include "server/http/message.hpp"
#include "server/http/server.hpp"
#include "server/routes/routes.hpp"
#include "tests/server/test_place.hpp"
#include <starling/node.hpp>

#include <catch2/catch.hpp>
#include <poll.h>
#include <sys/socket.h>

#include <array>
#include <atomic>
#include <chrono>
#include <optional>
#include <string>
#include <string_view>
#include <thread>

namespace starling::cli {

// A mesh of one and its local interface, which a thread turns until the end of the test.
class ServedAlone {
public:
    ServedAlone() {
        using namespace std::chrono_literals;
        auto node = Node::open({.data_dir = place_ / "node", .log_level = LogLevel::off});
        REQUIRE(node);
        node_.emplace(std::move(*node));
        served_.node = &*node_;
        auto server = HttpServer::listen(place_ / "s", [this](const auto& request, const auto& to) {
            dispatch(routes(), served_, request, to);
        });
        REQUIRE(server);
        server_.emplace(std::move(*server));
        server_->watch(node_->event_fd(), [this] { node_->poll(0ms); });
        thread_ = std::thread([this] {
            while (!done_) server_->turn(std::chrono::milliseconds(5));
        });
    }

    ServedAlone(const ServedAlone&) = delete;
    ServedAlone& operator=(const ServedAlone&) = delete;

    ~ServedAlone() {
        done_ = true;
        thread_.join();
    }

    [[nodiscard]] Node& node() { return *node_; }

    [[nodiscard]] std::string socket() const { return place_ / "s"; }

    // The error that answers a request; one without a name when all went well.
    [[nodiscard]] Error ask(std::string_view method, const std::string& target,
                            const std::string& body = {}) const {
        const auto fd = connect_unix(place_ / "s");
        REQUIRE(fd);
        const std::string request = http_request_text(method, target, body);
        REQUIRE(::send(fd->get(), request.data(), request.size(), MSG_NOSIGNAL) > 0);
        ResponseReader reader;
        std::string input;
        std::array<char, 4096> buffer{};
        pollfd polled{fd->get(), POLLIN, 0};
        while (reader.status() != http_ok) {  // a stream has no end
            REQUIRE(::poll(&polled, 1, 10'000) == 1);
            const auto count = ::recv(fd->get(), buffer.data(), buffer.size(), 0);
            REQUIRE(count > 0);
            input.append(buffer.data(), static_cast<std::size_t>(count));
            if (reader.feed(input) != Reading::more) return error_of_problem(reader.take_body());
        }
        return {};
    }

private:
    TestPlace place_;
    std::optional<Node> node_;
    Served served_;
    std::optional<HttpServer> server_;
    std::atomic<bool> done_{false};
    std::thread thread_;
};

}  // namespace starling::cli
