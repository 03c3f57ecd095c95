#include "server/common/descriptor.hpp"
#include "server/http/server.hpp"

#include <arpa/inet.h>
#include <catch2/catch.hpp>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>

#include <array>
#include <string>

namespace starling::cli::loopback_test {
namespace {

using namespace std::chrono_literals;

std::uint16_t port_in(const std::string& address) {
    return static_cast<std::uint16_t>(std::stoi(address.substr(address.rfind(':') + 1)));
}

Descriptor connected(const std::string& address) {
    Descriptor fd(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    sockaddr_in where{};
    where.sin_family = AF_INET;
    where.sin_port = htons(port_in(address));
    where.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    REQUIRE(::connect(fd.get(), reinterpret_cast<const sockaddr*>(&where), sizeof where) == 0);
    return fd;
}

void say(const Descriptor& fd, std::string_view text) {
    REQUIRE(::send(fd.get(), text.data(), text.size(), MSG_NOSIGNAL) ==
            static_cast<ssize_t>(text.size()));
}

constexpr std::string_view request = "GET /x HTTP/1.1\r\nHost: localhost\r\nX-Word: a\r\n\r\n";

TEST_CASE("a server on a loopback port hands out requests with their headers", "[cli][server]") {
    auto server = HttpServer::listen_tcp("127.0.0.1:0", [](const HttpRequest& asked,
                                                           const Exchange& to) {
        to.reply({200, "text/plain", asked.headers.at("x-word") + asked.headers.at("host"), {}});
    });
    REQUIRE(server);
    CHECK(port_in(server->path()) != 0);
    const Descriptor client = connected(server->path());
    say(client, request);
    pollfd polled{client.get(), POLLIN, 0};
    while (::poll(&polled, 1, 0) == 0) server->turn(5ms);
    std::array<char, 1024> buffer{};
    const auto count = ::recv(client.get(), buffer.data(), buffer.size(), 0);
    CHECK(std::string_view(buffer.data(), static_cast<std::size_t>(count)).ends_with("alocalhost"));
}

TEST_CASE("a server notices that a waiting client on a port has left", "[cli][server]") {
    std::optional<Exchange> exchange;
    auto server = HttpServer::listen_tcp(
        "localhost:0", [&](const HttpRequest&, const Exchange& to) { exchange = to; });
    REQUIRE(server);
    {
        const Descriptor client = connected(server->path());
        say(client, request);
        while (!exchange) server->turn(5ms);
        CHECK(exchange->is_open());
    }
    while (exchange->is_open()) server->turn(5ms);
}

TEST_CASE("what is to be done later is done in its order, and not before", "[cli][server]") {
    std::string done;
    auto server =
        HttpServer::listen_tcp("127.0.0.1:0", [&](const HttpRequest&, const Exchange& to) {
            to.later(20ms, [&] { done += "b"; });
            to.later(0ms, [&, to] {
                done += "a";
                to.later(40ms, [&] { done += "c"; });
            });
        });
    REQUIRE(server);
    const Descriptor client = connected(server->path());
    say(client, request);
    const auto began = std::chrono::steady_clock::now();
    while (done.size() < 3) server->turn(10s);
    CHECK(done == "abc");
    CHECK(std::chrono::steady_clock::now() - began >= 40ms);
}

TEST_CASE("addresses that others can reach are refused by name", "[cli][server]") {
    for (const char* address : {"0.0.0.0:0", "[::]:0", "192.168.0.1:0", "example.com:0"}) {
        const auto listener = listen_loopback(address);
        REQUIRE_FALSE(listener);
        CHECK(listener.error().name == "address_not_local");
        CHECK(listener.error().message.find(address) != std::string::npos);
    }
    for (const char* address : {"", "127.0.0.1", ":80", "127.0.0.1:70000", "127.0.0.1:x"}) {
        const auto listener = listen_loopback(address);
        REQUIRE_FALSE(listener);
        CHECK(listener.error().name == "bad_address");
    }
    const auto first = listen_loopback("127.0.0.1:0");
    REQUIRE(first);
    const auto second = listen_loopback(first->address);
    REQUIRE_FALSE(second);
    CHECK(second.error().name == "address_in_use");
}

}  // namespace
}  // namespace starling::cli::loopback_test
