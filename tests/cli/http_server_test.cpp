#include "cli/arguments.hpp"
#include "cli/commands.hpp"
#include "cli/terminal.hpp"
#include "server/common/descriptor.hpp"
#include "server/common/json.hpp"
#include "server/documents/fields.hpp"
#include "server/http/client.hpp"
#include "server/http/server.hpp"
#include "tests/server/test_place.hpp"

#include <poll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <fstream>
#include <sstream>
#include <thread>

namespace starling::cli::http_server_test {
namespace {

using namespace std::chrono_literals;

// A server that a thread of its own turns until the end of the test.
class Served {
public:
    explicit Served(const std::string& path, HttpServer::Handler handler,
                    const HttpPatience& patience = {}) {
        auto server = HttpServer::listen(path, std::move(handler), patience);
        REQUIRE(server);
        server_.emplace(std::move(*server));
        thread_ = std::thread([this] {
            while (!done_) server_->turn(5ms);
        });
    }

    Served(const Served&) = delete;
    Served& operator=(const Served&) = delete;

    ~Served() {
        done_ = true;
        thread_.join();
    }

private:
    std::optional<HttpServer> server_;
    std::atomic<bool> done_{false};
    std::thread thread_;
};

void echo(const HttpRequest& request, const Exchange& exchange) {
    exchange.reply(Value(Value::Map{{"path", request.path}, {"body", request.body}}));
}

// Everything that the other side sends until it closes, or until nothing came for a while.
std::string read_all(int fd) {
    std::string text;
    std::array<char, 4096> buffer{};
    pollfd polled{fd, POLLIN, 0};
    while (::poll(&polled, 1, 2000) == 1) {
        const auto count = ::recv(fd, buffer.data(), buffer.size(), 0);
        if (count <= 0) break;
        text.append(buffer.data(), static_cast<std::size_t>(count));
    }
    return text;
}

void write_all(int fd, std::string_view text) {
    while (!text.empty()) {
        pollfd polled{fd, POLLOUT, 0};
        ::poll(&polled, 1, 2000);
        const auto count = ::send(fd, text.data(), text.size(), MSG_NOSIGNAL);
        if (count <= 0) return;
        text.remove_prefix(static_cast<std::size_t>(count));
    }
}

TEST_CASE("a request gets its answer", "[cli][server]") {
    const TestPlace place;
    const Served served(place / "s", echo);
    const auto answer = HttpClient(place / "s", 5s).post("/x", Value("hi"));
    REQUIRE(answer);
    CHECK(text_at(*answer, "path") == "/x");
    CHECK(text_at(*answer, "body") == "\"hi\"");
}

TEST_CASE("a socket that nobody serves is an error that names it", "[cli][client]") {
    const TestPlace place;
    const auto answer = HttpClient(place / "gone", 5s).get("/");
    REQUIRE_FALSE(answer);
    CHECK(answer.error().name == "node_unreachable");
    CHECK(answer.error().message.find(place / "gone") != std::string::npos);
    CHECK(answer.error().message.find("No such file") != std::string::npos);
}

TEST_CASE("a socket path of 100 bytes is used, one more names path and limit", "[cli][server]") {
    const TestPlace place;
    const std::string longest = place / std::string(100 - place.path().size() - 1, 's');
    CHECK(longest.size() == 100);
    { const Served served(longest, echo); }
    const auto longer = HttpServer::listen(longest + "s", echo);
    REQUIRE_FALSE(longer);
    CHECK(longer.error().name == "socket_path_too_long");
    CHECK(longer.error().message.find(longest) != std::string::npos);
    CHECK(longer.error().message.find("100") != std::string::npos);
}

TEST_CASE("a socket in use is not taken away", "[cli][server]") {
    const TestPlace place;
    const Served served(place / "s", echo);
    const auto second = HttpServer::listen(place / "s", echo);
    REQUIRE_FALSE(second);
    CHECK(second.error().name == "socket_in_use");
    CHECK(HttpClient(place / "s", 5s).get("/"));
}

TEST_CASE("a socket left behind by a dead process is replaced", "[cli][server]") {
    const TestPlace place;
    { const auto left = listen_unix(place / "s"); }
    const Served served(place / "s", echo);
    CHECK(HttpClient(place / "s", 5s).get("/"));
}

TEST_CASE("a file that is no socket is never replaced", "[cli][server]") {
    const TestPlace place;
    std::ofstream(place / "s") << "precious";
    const auto server = HttpServer::listen(place / "s", echo);
    REQUIRE_FALSE(server);
    CHECK(server.error().name == "file_exists");
}

TEST_CASE("the socket is gone with its server", "[cli][server]") {
    const TestPlace place;
    { const Served served(place / "s", echo); }
    CHECK_FALSE(std::filesystem::exists(place / "s"));
}

TEST_CASE("a thousand requests on one connection are answered in their order", "[cli][server]") {
    const TestPlace place;
    const Served served(place / "s", echo);
    const auto fd = connect_unix(place / "s");
    REQUIRE(fd);
    std::string requests;
    for (int i = 0; i < 999; ++i)
        requests += "GET /" + std::to_string(i) + " HTTP/1.1\r\nHost: h\r\n\r\n";
    requests += "GET /last HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n";
    std::thread writer([&] { write_all(fd->get(), requests); });
    const std::string answers = read_all(fd->get());
    writer.join();
    std::size_t at = 0;
    for (int i = 0; i < 999; ++i) {
        at = answers.find("\"path\":\"/" + std::to_string(i) + "\"", at);
        REQUIRE(at != std::string::npos);
    }
    CHECK(answers.find("/last", at) != std::string::npos);
}

TEST_CASE("empty lines before a request are ignored", "[cli][server]") {
    const TestPlace place;
    const Served served(place / "s", echo);
    const auto fd = connect_unix(place / "s");
    REQUIRE(fd);
    write_all(fd->get(), "\r\nGET /a HTTP/1.1\r\n\r\n\r\n\nGET /b HTTP/1.0\r\n\r\n");
    CHECK(read_all(fd->get()).find(R"("path":"/b")") != std::string::npos);
}

TEST_CASE("what is no HTTP is answered with a problem and the end", "[cli][server]") {
    const TestPlace place;
    const Served served(place / "s", echo);
    const auto fd = connect_unix(place / "s");
    REQUIRE(fd);
    write_all(fd->get(), "hello?\r\n\r\n");
    const std::string answer = read_all(fd->get());
    CHECK(answer.starts_with("HTTP/1.1 400"));
    CHECK(answer.find("application/problem+json") != std::string::npos);
    CHECK(answer.find("http_malformed") != std::string::npos);
}

constexpr std::string_view plain_request =
    "GET /me HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n";

// So many connections, each of which said this.
std::vector<Descriptor> connections(const std::string& path, std::size_t count,
                                    std::string_view said) {
    std::vector<Descriptor> open;
    for (std::size_t i = 0; i < count; ++i) {
        auto fd = connect_unix(path);
        REQUIRE(fd);
        write_all(fd->get(), said);
        open.push_back(std::move(*fd));
    }
    return open;
}

std::string answer_to(const std::string& path, std::string_view request) {
    const auto fd = connect_unix(path);
    REQUIRE(fd);
    write_all(fd->get(), request);
    return read_all(fd->get());
}

TEST_CASE("the 256th connection that asks is served, the next one is told that it is full",
          "[cli][server]") {
    const TestPlace place;
    const Served served(place / "s", echo);
    const auto open = connections(place / "s", http_connections, "GET /256 HTTP/1.1\r\n");
    const auto refused = HttpClient(place / "s", 5s).post("/", Value(std::string(500'000, 'x')));
    REQUIRE_FALSE(refused);
    CHECK(refused.error().name == "too_many_connections");
    write_all(open.back().get(), "Host: h\r\nConnection: close\r\n\r\n");
    CHECK(read_all(open.back().get()).find("/256") != std::string::npos);
}

TEST_CASE("connections that say nothing make room for those that ask", "[cli][server]") {
    const TestPlace place;
    const Served served(place / "s", echo);
    const auto silent = connections(place / "s", http_connections, "");
    std::string answer;
    for (int i = 0; i < 400 && answer.find("/me") == std::string::npos; ++i) {
        answer = answer_to(place / "s", plain_request);
        std::this_thread::sleep_for(5ms);  // they may have come just now
    }
    CHECK(answer.find("/me") != std::string::npos);
}

TEST_CASE("clients that wait for late answers leave room for those that ask", "[cli][server]") {
    const TestPlace place;
    std::atomic<std::size_t> waiting{0};
    const Served served(place / "s", [&](const HttpRequest& request, const Exchange& exchange) {
        if (request.path != "/late") return echo(request, exchange);
        if (exchange.be_patient()) ++waiting;
    });
    const auto late =
        connections(place / "s", http_waiting, "GET /late HTTP/1.1\r\nHost: h\r\n\r\n");
    while (waiting < http_waiting) std::this_thread::yield();
    CHECK(answer_to(place / "s", plain_request).find("/me") != std::string::npos);
    const std::string refused =
        answer_to(place / "s", "GET /late HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n");
    CHECK(refused.starts_with("HTTP/1.1 503"));
    CHECK(refused.find("too_many_connections") != std::string::npos);
}

TEST_CASE("an answer that comes too late does not answer the next request", "[cli][server]") {
    const TestPlace place;
    std::vector<Exchange> exchanges;
    auto server = HttpServer::listen(
        place / "s",
        [&](const HttpRequest&, const Exchange& exchange) { exchanges.push_back(exchange); },
        {.stalled = 20ms});
    REQUIRE(server);
    const auto client = connect_unix(place / "s");
    REQUIRE(client);
    const std::string_view request = "GET / HTTP/1.1\r\nHost: h\r\n\r\n";
    write_all(client->get(), request);
    while (exchanges.empty()) server->turn(5ms);
    std::this_thread::sleep_for(30ms);
    server->turn(0ms);  // it is given up
    write_all(client->get(), request);
    while (exchanges.size() < 2) server->turn(5ms);
    exchanges[0].reply(Value("first"));
    exchanges[1].reply(Value("second"));
    server->turn(0ms);
    ::shutdown(client->get(), SHUT_WR);
    server->turn(5ms);
    server->turn(5ms);
    const std::string answers = read_all(client->get());
    CHECK(answers.find("504") != std::string::npos);
    CHECK(answers.find("first") == std::string::npos);
    CHECK(answers.find("second") != std::string::npos);
}

TEST_CASE("a reader of a stream that is too slow gets lagged and the end", "[cli][server]") {
    const TestPlace place;
    std::atomic<bool> ended{false};
    const Served served(place / "s", [&](const HttpRequest&, const Exchange& exchange) {
        exchange.begin_stream([&] { ended = true; });
        const std::string kilobyte(1024, 'x');
        for (int i = 0; i < 2048; ++i) exchange.push("item", kilobyte);
    });
    const auto fd = connect_unix(place / "s");
    REQUIRE(fd);
    write_all(fd->get(), "GET / HTTP/1.1\r\nHost: h\r\n\r\n");
    const std::string stream = read_all(fd->get());
    CHECK(stream.ends_with("event: lagged\ndata: {}\n\n"));
    CHECK(stream.size() <= http_queued_bytes + 4096);
    CHECK(ended);
}

TEST_CASE("an idle stream sends comment lines, which are not events", "[cli][server]") {
    const TestPlace place;
    const auto handler = [](const HttpRequest&, const Exchange& exchange) {
        exchange.begin_stream([] {});
        exchange.later(300ms, [exchange] {
            exchange.push("item", "{}", "7");
            exchange.end_stream();
        });
    };
    const Served served(place / "s", handler, {.heartbeat = 0ms});
    const auto fd = connect_unix(place / "s");
    REQUIRE(fd);
    write_all(fd->get(), "GET / HTTP/1.1\r\nHost: h\r\n\r\n");
    CHECK(read_all(fd->get()).ends_with(":\nevent: item\ndata: {}\nid: 7\n\n"));
}

TEST_CASE("a stream that its reader leaves is given up", "[cli][server]") {
    const TestPlace place;
    std::atomic<bool> ended{false};
    const Served served(place / "s", [&](const HttpRequest&, const Exchange& exchange) {
        exchange.begin_stream([&] { ended = true; });
        exchange.push("item", "{\"n\":1}");
    });
    std::vector<std::int64_t> got;
    const auto end =
        HttpClient(place / "s", 5s).stream("/", [&](std::string_view event, const Value& value) {
            CHECK(event == "item");
            got.push_back(number_at(value, "n"));
            return false;
        });
    CHECK(end);
    CHECK(got == std::vector<std::int64_t>{1});
    for (int i = 0; i < 400 && !ended; ++i) std::this_thread::sleep_for(5ms);
    CHECK(ended);
}

TEST_CASE("a stream that was quiet for long is not taken for a stalled one", "[cli][server]") {
    const TestPlace place;
    std::optional<Exchange> stream;
    auto server = HttpServer::listen(place / "s",
                                     [&](const HttpRequest&, const Exchange& exchange) {
                                         exchange.begin_stream([] {});
                                         stream = exchange;
                                     },
                                     {.stalled = 20ms});
    REQUIRE(server);
    const Descriptor bell(::eventfd(0, EFD_NONBLOCK));
    server->watch(bell.get(), [&] {
        ::eventfd_t rung = 0;
        ::eventfd_read(bell.get(), &rung);
        stream->push("news", "{}");
    });
    const auto client = connect_unix(place / "s");
    REQUIRE(client);
    const std::string_view request = "GET / HTTP/1.1\r\nHost: node\r\n\r\n";
    REQUIRE(::send(client->get(), request.data(), request.size(), 0) > 0);
    while (!stream) server->turn(5ms);
    for (int quiet = 0; quiet < 3; ++quiet) {
        std::this_thread::sleep_for(20ms);
        server->turn(0ms);
    }
    ::eventfd_write(bell.get(), 1);
    server->turn(5ms);
    CHECK(server->connections() == 1);
}

TEST_CASE("a web page is refused", "[cli][server]") {
    const TestPlace place;
    const Served served(place / "s", echo);
    const auto fd = connect_unix(place / "s");
    REQUIRE(fd);
    write_all(fd->get(),
              "GET / HTTP/1.1\r\nHost: h\r\nOrigin: http://x\r\nConnection: close\r\n\r\n");
    CHECK(read_all(fd->get()).starts_with("HTTP/1.1 403"));
}

TEST_CASE("an error crosses the local interface whole", "[cli][routes]") {
    const Error sent{ErrorCode::overloaded, "disk_low", "12 MiB free", "free space", Changed::no};
    const Error got = error_of_problem(problem(sent).body);
    CHECK(got.code == sent.code);
    CHECK(got.name == sent.name);
    CHECK(got.message == sent.message);
    CHECK(got.hint == sent.hint);
    CHECK(problem(sent).status == 503);
    CHECK(error_of_problem("<html>").name == "answer_malformed");
    CHECK(error_of_problem(R"({"name": "of_a_later_release"})").code == ErrorCode::failed);
}

TEST_CASE("a list of tasks is partial when one of its pages is", "[cli][client]") {
    const TestPlace place;
    const Served served(place / "s", [](const HttpRequest& request, const Exchange& exchange) {
        const bool first = !request.query.contains("after");
        exchange.reply(Value(Value::Map{{"items", Value::List{Value::Map{{"id", "t"}}}},
                                        {"last", first ? "a" : "b"},
                                        {"more", first},
                                        {"partial", first}}));
    });
    const std::vector<std::string> words{"task", "ls", "--json", "--node", "unix:" + (place / "s")};
    const auto call = parse(words, [](const std::string&) { return std::nullopt; });
    REQUIRE(call);
    std::ostringstream out;
    std::ostringstream err;
    Terminal terminal(out, err);
    terminal.set_format(call->format, call->quiet);
    REQUIRE(call->command->run(*call, terminal));
    const auto document = json_value(out.str());
    REQUIRE(document);
    CHECK(list_at(*document, "items").size() == 2);
    CHECK(flag_at(*document, "partial"));
    CHECK(err.str().find("some task replicas did not respond") != std::string::npos);
}

}  // namespace
}  // namespace starling::cli::http_server_test
