// The life of a node, its members, and the ways to take answers.
#include "tests/consumer/behaviour/check.hpp"
#include <starling/starling.hpp>

#include <thread>

namespace behaviour {
namespace {

using namespace std::chrono_literals;
using namespace starling;

void look_at(const Node& node) {
    const std::string& id = node.id();
    const std::string& bound = node.bound();
    check(id.size() == 64 && bound.starts_with("127.0.0.1:"), "a node has an id and an address");
    const bool healthy = node.healthy();
    check(healthy, "a node that runs is healthy");
    const Result<Status> status = node.status().wait();
    check(status && status->id == id && status->name == "ann" && status->alive == 1 &&
              status->bound == bound && status->mode == MemberMode::up && status->voter,
          "a node of a mesh of one is alive alone");
    const auto metrics = node.metrics().wait();
    check(metrics && !metrics->counters.empty() && !metrics->gauges.empty() &&
              !metrics->histograms.empty(),
          "a node has numbers");
    const Histogram& histogram = metrics->histograms.at(0);
    check(histogram.counts.size() == histogram.bounds.size() + 1, "a histogram has a last count");
    const MemberPage page = must(node.members().wait(), "members");
    check(page.members.size() == 1 && !page.more && page.members[0].self &&
              page.members[0].state == MemberState::alive,
          "a node is its own member");
    const auto behind = node.members(id).wait();
    const auto one = node.members({}, 1).wait();
    check(behind && behind->members.empty() && one && one->members.size() == 1, "members in pages");
    const Pending<std::string> text = node.mesh_file();
    static_cast<void>(text.ready());
}

void use_pending(Node& node) {
    Pending<Status> pending = node.status();
    for (int turn = 0; turn < 100 && !pending.ready(); ++turn) std::this_thread::sleep_for(10ms);
    check(pending.ready(), "an answer comes without waiting for it");
    Pending<Status> moved = std::move(pending);
    pending = node.status();
    check(moved.wait(1s) && pending.wait(std::chrono::seconds(1)), "a Pending can be moved");

    std::string seen;
    node.metrics().then([&](const Result<Metrics>& metrics) { seen = metrics ? "metrics" : ""; });
    std::size_t ran = 0;
    for (int turn = 0; turn < 100 && ran == 0; ++turn) ran += node.poll(50ms);
    check(ran == 1 && seen == "metrics", "poll runs what is due and counts it");
}

// Last: nothing waits in a node that was told to stop.
void run_and_stop(Node& node) {
    std::string seen;
    bool refused = false;
    const Pending<Status>::Handler handler = [&](Result<Status> status) {
        seen = status ? status->id : status.error().message;
        const auto inside = node.status().wait();
        refused = !inside && inside.error().code == ErrorCode::would_deadlock;
        node.stop();
    };
    node.status().then(handler);
    node.run();
    check(seen == node.id() && refused, "a handler gets the answer and does not wait itself");
}

void use_member_events(Node& node) {
    std::vector<Phase> phases;
    const Node::MemberHandler handler = [&](const MemberEvent& event) {
        phases.push_back(event.phase);
    };
    auto watch = node.watch_members(handler);
    check(watch.has_value(), "members are watched");
    for (int turn = 0; turn < 100 && phases.size() < 2; ++turn) node.poll(50ms);
    check(phases == std::vector{Phase::current, Phase::caught_up}, "a watch tells who is there");

    Watch quiet = must(node.watch_members(), "watch_members");
    const std::uint64_t id = quiet.id();
    const auto event = node.next_event(5s);
    check(event && event->watch == id, "an event names its watch");
    const bool is_member = event && std::holds_alternative<MemberEvent>(event->what);
    check(is_member && std::get<MemberEvent>(event->what).member.id == node.id(),
          "an event of members shows one");
    Watch moved = std::move(quiet);
    quiet = std::move(*watch);
    check(moved.id() == id && quiet.id() != id, "a Watch can be moved");
    const int descriptor = node.event_fd();
    check(descriptor >= 0, "a program can poll for a node's events");
    const NodeEvent made{7, MemberEvent{}};
    const NodeEvent named{.watch = 7, .what = StateChange{}};
    check(made.watch == named.watch, "a NodeEvent is a struct");
}

}  // namespace

void use_node() {
    const Scratch scratch;
    Options options;
    options.data_dir = scratch.file("ann");
    options.name = "ann";
    options.log_level = LogLevel::error;
    Result<Node> opened = Node::open(options);
    Node first = must(std::move(opened), "open");
    Node node = std::move(first);
    for (int turn = 0; turn < 500 && !node.ready(); ++turn) std::this_thread::sleep_for(10ms);
    check(node.ready(), "a node of a mesh of one is ready soon");
    look_at(node);
    use_pending(node);
    use_member_events(node);
    run_and_stop(node);

    const auto locked = Node::open(options);
    check(!locked, "one node in a directory");
    const Result<Unit> left = node.leave().wait();
    check(left.has_value(), "a node leaves");
    const Result<void> closed = node.close();
    check(closed.has_value(), "a node closes");
    const auto late = node.status().wait();
    check(!late && late.error().name == "node_closed", "a closed node says so");
    node = must(Node::open(options), "open again");
    check(node.status().wait().has_value(), "a directory opens again");
}

}  // namespace behaviour
