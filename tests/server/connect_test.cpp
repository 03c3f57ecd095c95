// starling::connect() against a node and its server in this process. tests/cli/connect_test.py
// covers finding the node, and processes that are killed.
#include "node/client/questions.hpp"
#include "runtime/backend/frame_socket.hpp"
#include "runtime/backend/relay.hpp"
#include "tests/server/served_alone.hpp"
#include <starling/connect.hpp>
#include <starling/run_agent.hpp>
#include <starling/version.hpp>

#include <sys/wait.h>

#include <future>

namespace starling::cli::connect_test {
namespace {

using namespace std::chrono_literals;

constexpr auto patience = 60s;

template <class T>
T must(Result<T> result) {
    if (!result) FAIL(result.error().name + ": " + result.error().message);
    return std::move(*result);
}

template <class T>
std::string error_name(const Result<T>& result) {
    return result ? "no error" : result.error().name;
}

Node client_of(const ServedAlone& served) {
    Node node = must(connect({.node = served.socket(), .timeout = patience}));
    must(node.when_ready().wait(patience));
    return node;
}

void poll_until(Node& node, const std::function<bool()>& done) {
    const auto deadline = std::chrono::steady_clock::now() + patience;
    while (!done() && std::chrono::steady_clock::now() < deadline) node.poll(10ms);
    REQUIRE(done());
}

// Holds the lease "door" for an hour, so only the end of its stream can release it.
Watch hold_door(Node& node, const std::shared_ptr<std::optional<Result<Lease>>>& last) {
    Watch hold = must(node.lease_hold("door", [last](const Result<Lease>& lease) { *last = lease; },
                                      {.term = 1h}));
    poll_until(node, [&] { return last->has_value(); });
    REQUIRE(must(**last).mine);
    return hold;
}

Watch hold_door(Node& node) {
    return hold_door(node, std::make_shared<std::optional<Result<Lease>>>());
}

bool gets_door(Node& node) {
    return must(node.lease_await("door", {.wait = 30s}).wait(patience)).mine;
}

TEST_CASE("a connected client reads and writes without becoming a member", "[connect]") {
    ServedAlone served;
    Node node = client_of(served);
    CHECK(node.id() == served.node().id());
    CHECK(node.ready());
    CHECK(node.healthy());
    CHECK(must(node.status().wait(patience)).bound == served.node().bound());
    CHECK(must(node.members().wait(patience)).members.size() == 1);
    const auto counters = must(node.metrics().wait(patience)).counters;
    CHECK(std::ranges::count(counters, "driver_turns", &Metric::name) == 1);

    const Watch watch = must(node.watch("plan", {}, WatchFrom::now));
    must(node.set("plan", 7).wait(patience));
    CHECK(must(served.node().get("plan").wait(patience)).entries.at(0).values.at(0) == Value(7));
    auto event = node.next_event(patience);
    while (event && std::get<StateChange>(event->what).phase != Phase::change) {
        event = node.next_event(patience);
    }
    REQUIRE(event);
    CHECK(std::get<StateChange>(event->what).entry.key == "plan");
    CHECK(error_name(node.set("a//b", 1).wait(patience)) == "key_invalid");
}

TEST_CASE("a result larger than the socket's buffer crosses in both directions", "[connect]") {
    ServedAlone served;
    Node node = client_of(served);
    const Value large = std::string(2 * 1024 * 1024, 'x');
    const Watch worker = must(node.serve(
        {.skills = {"large"}}, [&](Task task) { static_cast<void>(task.finish(large)); }));
    auto task = node.offer_and_wait({.skill = "large"});
    poll_until(node, [&] { return task.finished.ready(); });
    CHECK((must(task.finished.wait()).result == large));
}

TEST_CASE("a connected client cannot stop or administer the node", "[connect]") {
    ServedAlone served;
    Node node = client_of(served);
    CHECK(error_name(node.drain().wait(patience)) == "owner_only");
    CHECK(error_name(node.leave().wait(patience)) == "owner_only");
    CHECK(error_name(node.backup("file").wait(patience)) == "owner_only");
    CHECK(error_name(node.disturb(node.id(), {})) == "owner_only");
    CHECK(node.close());
    const auto late = node.set("plan", 1).wait(patience);
    CHECK(error_name(late) == "node_closed");
    CHECK(late.error().changed == Changed::no);
    CHECK(must(client_of(served).status().wait(patience)).mode == MemberMode::up);
}

TEST_CASE("close sends the queued writes and releases the held leases", "[connect]") {
    ServedAlone served;
    Node node = client_of(served);
    const Watch hold = hold_door(node);
    for (int i = 0; i < 100; ++i) static_cast<void>(node.add("count", 1));
    CHECK(node.close());
    CHECK(gets_door(served.node()));
    CHECK(must(served.node().get("count").wait(patience)).entries.at(0).sum == 100);
}

TEST_CASE("when the node stops, streams and calls get the cause and run returns", "[connect]") {
    ServedAlone served;
    std::promise<Error> told;
    Node node = must(connect(
        {.node = served.socket(), .on_closed = [&](const Error& why) { told.set_value(why); }}));
    must(node.when_ready().wait(patience));
    const auto last = std::make_shared<std::optional<Result<Lease>>>();
    const Watch hold = hold_door(node, last);
    auto read = node.events({.type = "never", .wait = 1min});
    auto task = node.offer_and_wait({.skill = "nobody"});
    must(task.acknowledged.wait(patience));

    CHECK(served.node().close());
    node.run();
    CHECK_THAT(told.get_future().get().message, Catch::Contains("the node was stopped"));
    CHECK(error_name(**last) == "connection_lost");
    CHECK(error_name(read.wait()) == "connection_lost");
    CHECK(read.wait().error().changed == Changed::no);
    CHECK(task.finished.wait().error().changed == Changed::unknown);
    CHECK(error_name(node.status().wait()) == "node_closed");
    CHECK_FALSE(node.healthy());
    CHECK(error_name(node.close()) == "connection_lost");
}

TEST_CASE("a child of fork has no connection and does not disturb its parent's", "[connect]") {
    ServedAlone served;
    Node node = client_of(served);
    const Watch hold = hold_door(node);
    const pid_t child = ::fork();
    if (child == 0) {
        const bool is_refused = error_name(node.status().wait()) == "node_closed";
        ::_exit(is_refused && node.close() ? 0 : 1);
    }
    int status = -1;
    REQUIRE(::waitpid(child, &status, 0) == child);
    CHECK(status == 0);
    CHECK(must(node.lease_show("door").wait(patience)).held);
}

TEST_CASE("a client of another version is refused", "[connect]") {
    const ServedAlone served;
    const Error newer = served.ask("POST", "/v1/connect", R"({"layout": "0123"})");
    CHECK(newer.name == "version_mismatch");
    CHECK_THAT(newer.message, Catch::Contains("0123"));
}

TEST_CASE("the status has the node's version", "[connect]") {
    ServedAlone served;
    CHECK(must(client_of(served).status().wait(patience)).version == version());
}

TEST_CASE("connecting to a silent or missing socket names the cause", "[connect]") {
    const TestPlace place;
    const Descriptor silent = must(listen_unix(place / "s"));
    CHECK(error_name(connect({.node = place / "s", .timeout = 20ms})) == "timed_out");
    CHECK(error_name(connect({.node = place / "none"})) == "node_unreachable");
    CHECK(error_name(connect({.node = "127.0.0.1:7900"})) == "address_unsupported");
}

struct Historian : Agent {
    void on_start(Ctx& c) override {
        c.put("plan", 1, [this, &c](const Result<Written>&) {
            c.ask(calls::history("plan"), [this, &c](const Result<HistoryPage>& page) {
                changes = page ? page->changes.size() : 0;
                c.stop();
            });
        });
    }

    std::size_t changes = 0;
};

TEST_CASE("an agent runs on a connected node and makes any call", "[connect]") {
    ServedAlone served;
    Node node = client_of(served);
    Historian agent;
    CHECK(run(node, agent));
    CHECK(agent.changes == 1);
}

// A backend whose only stream is fed by the test.
struct FedBackend final : io::Backend {
    CallId call(Bytes /*request*/, io::AnswerSink given) override {
        sink.set_value(std::move(given));
        return CallId{7};
    }

    void end_call(CallId call) override { ended.set_value(call); }

    Result<void> close(Duration /*within*/) override { return {}; }

    [[nodiscard]] Error refused() const override { return {}; }

    [[nodiscard]] bool closed() const override { return false; }

    [[nodiscard]] bool ready() const override { return true; }

    [[nodiscard]] bool healthy() const override { return true; }

    [[nodiscard]] const NodeId& id() const override { return node; }

    [[nodiscard]] const std::string& bound() const override { return address; }

    [[nodiscard]] io::Driver* driver() const override { return nullptr; }

    NodeId node;
    std::string address;
    std::promise<io::AnswerSink> sink;
    std::promise<CallId> ended;
};

struct PausedClient final : io::FrameSocket::Listener {
    explicit PausedClient(int fd) : socket(std::make_shared<Descriptor>(fd)) {}

    void on_frame(io::LocalFrame kind, CallId /*call*/, ByteView body) override {
        if (kind == io::LocalFrame::item) ++items;
        if (kind != io::LocalFrame::goodbye) return;
        goodbye = error_name(detail::decoded_answer<node::Done>(body));
        socket.finish({});
    }

    void on_end() override {}

    io::FrameSocket socket;
    std::string goodbye;
    int items = 0;
};

TEST_CASE("a client that stops reading loses its calls and learns why", "[connect]") {
    std::array<int, 2> ends{};
    REQUIRE(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends.data()) == 0);
    FedBackend backend;
    io::Relay relay(backend, 1024);
    relay.serve(Descriptor(ends[0]));
    const auto client = std::make_shared<PausedClient>(ends[1]);
    client->socket.send(io::LocalFrame::call, CallId{1}, calls::watch("").call->bytes);
    const io::AnswerSink sink = backend.sink.get_future().get();
    for (int i = 0; i < 3; ++i) sink(Bytes(4 * 1024 * 1024), false);
    CHECK(backend.ended.get_future().get() == CallId{7});
    client->socket.start(client);
    client->socket.join();
    CHECK(client->goodbye == "lagged");
    CHECK(client->items == 1);  // the node has freed the others
}

}  // namespace
}  // namespace starling::cli::connect_test
