// The cost of recording causes, and their byte budget. A run takes about 90 s.
//
//     causes DIRECTORY [ROUNDS=16] [SLICE_MS=400]
//
// For each workload, two meshes of three embedded nodes run under DIRECTORY, one of them with
// Options::causes_bytes = 0. Node 1 offers or publishes with 64 calls in flight, and node 2 runs
// the worker or the consumer. A round loads each mesh for one slice, in alternating order. A slice
// ends with the last result or the last handled event. The random ids of a mesh decide which node
// does what, so both meshes are replaced after four rounds.
//
// The program prints the medians of the rounds: the rates, the CPU time of all nodes per operation,
// and the cost of recording in both. `total_cost_percent` compares the sums of all rounds, so it
// includes rare work such as checkpoints. Each workload runs with and without a client's trace.
//
// Then it publishes ten times the events that fill a small budget, and prints the most bytes of
// steps that an audit found at any node. It exits with 1 if they exceed the budget.
#include <starling/starling.hpp>
#include <starling/text_file.hpp>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <ctime>
#include <filesystem>
#include <iostream>
#include <limits>
#include <span>
#include <string>
#include <thread>
#include <tuple>
#include <utility>
#include <vector>

namespace {

using namespace std::chrono_literals;
using starling::Node;
namespace fs = std::filesystem;
using Clock = std::chrono::steady_clock;

constexpr std::uint64_t in_flight = 64;
const std::string padding(100, 'x');

template <class T>
T checked(starling::Result<T> result) {
    if (result) return std::move(*result);
    std::cerr << result.error().message << std::endl;
    std::_Exit(1);
}

std::vector<Node> open_mesh(const fs::path& root, std::uint64_t causes_bytes) {
    fs::create_directories(root);
    starling::NewMesh mesh{.name = "bench", .root_key_file = root / "root.key"};
    std::vector<starling::Options> options(3);
    for (std::size_t i = 0; i < options.size(); ++i) {
        options[i].data_dir = root / std::to_string(i);
        mesh.members.push_back({checked(starling::make_identity(options[i].data_dir)).token, {}});
    }
    const std::string mesh_file = root / "mesh.json";
    if (!starling::write_text_file(mesh_file, checked(starling::make_mesh(mesh)))) std::_Exit(1);
    std::vector<Node> nodes;
    for (starling::Options& each : options) {
        each.mesh_file = mesh_file;
        each.bind = "127.0.0.1:0";
        if (!nodes.empty()) each.join = {nodes.front().bound()};
        each.causes_bytes = causes_bytes;
        nodes.push_back(checked(Node::open(each)));
    }
    for (Node& node : nodes) checked(node.when_ready().wait(1min));
    return nodes;
}

struct Workload {
    bool offers = false;
    bool is_traced = false;
};

// A slice ends after so many calls or at that time.
struct Slice {
    std::uint64_t calls = std::numeric_limits<std::uint64_t>::max();
    Clock::time_point until = Clock::time_point::max();
};

// Begins a call whenever one has ended.
struct Client {
    Node& node;
    bool offers = false;
    Slice slice;
    std::uint64_t begun = 0;
    std::uint64_t ended = 0;

    void begin() {
        const std::string subject = "subject-" + std::to_string(begun++ % 256);
        const auto next = [this](auto result) {
            checked(std::move(result));
            if (begun < slice.calls && Clock::now() < slice.until) begin();
            if (++ended == begun) node.stop();
        };
        if (offers) {
            node.offer_and_wait({.skill = "work", .payload = padding, .agent = "client"})
                .finished.then(next);
        } else {
            node.publish({"job", padding, subject}, {.agent = "client"}).then(next);
        }
    }
};

struct Measured {
    double calls = 0;
    double seconds = 0;
    double cpu_seconds = 0;

    [[nodiscard]] double per_second() const { return calls / seconds; }

    [[nodiscard]] double cpu_us() const { return 1e6 * cpu_seconds / calls; }
};

starling::Watch serve(Node& node, bool offers, std::atomic<std::uint64_t>& handled) {
    if (offers) {
        return checked(node.serve({.skills = {"work"}, .slots = in_flight, .agent = "worker"},
                                  [&handled](starling::Task task) {
                                      ++handled;
                                      std::ignore = task.finish(1);
                                  }));
    }
    const starling::GroupOptions group{
        .group = "jobs", .type = "job", .agent = "worker", .slots = in_flight, .since_ms = 0};
    return checked(node.on(group, [&handled](const starling::GroupWork& work) {
        handled += work.events.size();
        return starling::WorkReport{};
    }));
}

class LoadedMesh {
public:
    LoadedMesh(const fs::path& root, const Workload& load, std::uint64_t causes_bytes)
        : load_(load),
          nodes_(open_mesh(root, causes_bytes)),
          watch_(serve(nodes_[1], load.offers, handled_)),
          worker_([this] { nodes_[1].run(); }) {}

    LoadedMesh(const LoadedMesh&) = delete;
    LoadedMesh(LoadedMesh&&) = delete;
    LoadedMesh& operator=(const LoadedMesh&) = delete;
    LoadedMesh& operator=(LoadedMesh&&) = delete;

    ~LoadedMesh() {
        nodes_[1].stop();
        worker_.join();
    }

    Measured run(const Slice& slice) {
        const starling::TraceScope scope(context());
        const std::uint64_t before = handled_;
        const std::clock_t cpu = std::clock();
        const auto start = Clock::now();
        Client client{nodes_[0], load_.offers, slice};
        while (client.begun < std::min(in_flight, slice.calls)) client.begin();
        nodes_[0].run();
        while (handled_ < before + client.ended) std::this_thread::sleep_for(1ms);
        const std::chrono::duration<double> took = Clock::now() - start;
        std::this_thread::sleep_for(100ms);  // so that its last work counts for this mesh
        return {static_cast<double>(client.ended), took.count(),
                static_cast<double>(std::clock() - cpu) / CLOCKS_PER_SEC};
    }

    // The bytes of steps at each node.
    std::vector<std::uint64_t> steps_bytes() {
        std::vector<std::uint64_t> bytes;
        bytes.reserve(nodes_.size());
        for (Node& node : nodes_) {
            bytes.push_back(checked(node.ask(starling::calls::verify_audit()).wait()).steps_bytes);
        }
        return bytes;
    }

private:
    starling::CallContext context() {
        if (!load_.is_traced) return {};
        const auto begin = starling::calls::begin_trace({.agent = "client", .reason = "a bench"});
        return {.traceparent = checked(nodes_[0].ask(begin).wait()).traceparent};
    }

    Workload load_;
    std::atomic<std::uint64_t> handled_ = 0;
    std::vector<Node> nodes_;
    starling::Watch watch_;
    std::thread worker_;
};

struct Round {
    Measured off;
    Measured on;

    [[nodiscard]] double cost() const { return 100 * (1 - on.per_second() / off.per_second()); }
};

void print_rounds(const Workload& load, const std::vector<Round>& rounds) {
    const auto print_median = [&](const char* name, double (*figure)(const Round&)) {
        std::vector<double> all(rounds.size());
        std::ranges::transform(rounds, all.begin(), figure);
        std::ranges::sort(all);
        const double median = (all[all.size() / 2] + all[(all.size() - 1) / 2]) / 2;
        std::cout << R"(, ")" << name << R"(": )" << median;
    };
    std::cout << R"({"workload": ")" << (load.offers ? "tasks" : "events") << R"(", "traced": )"
              << (load.is_traced ? "true" : "false");
    print_median("off_per_second", [](const Round& each) { return each.off.per_second(); });
    print_median("on_per_second", [](const Round& each) { return each.on.per_second(); });
    print_median("cost_percent", [](const Round& each) { return each.cost(); });
    print_median("off_cpu_us", [](const Round& each) { return each.off.cpu_us(); });
    print_median("on_cpu_us", [](const Round& each) { return each.on.cpu_us(); });
    print_median("cpu_cost_percent", [](const Round& each) {
        return 100 * (each.on.cpu_us() / each.off.cpu_us() - 1);
    });
    Round total;
    for (const Round& each : rounds) {
        total.off = {total.off.calls + each.off.calls, total.off.seconds + each.off.seconds};
        total.on = {total.on.calls + each.on.calls, total.on.seconds + each.on.seconds};
    }
    const auto [least, most] = std::ranges::minmax(rounds, {}, &Round::cost);
    std::cout << R"(, "cost_range": [)" << least.cost() << ", " << most.cost()
              << R"(], "total_cost_percent": )" << total.cost() << "}" << std::endl;
}

void add_rounds(LoadedMesh& off, LoadedMesh& on, std::chrono::milliseconds slice,
                std::span<Round> rounds) {
    for (LoadedMesh* mesh : {&off, &on}) mesh->run({.calls = 300});  // the warm-up
    bool is_on_first = false;
    for (Round& round : rounds) {
        if (is_on_first) round.on = on.run({.until = Clock::now() + slice});
        round.off = off.run({.until = Clock::now() + slice});
        if (!is_on_first) round.on = on.run({.until = Clock::now() + slice});
        is_on_first = !is_on_first;
    }
}

void compare(const fs::path& root, const Workload& load, std::uint64_t count,
             std::chrono::milliseconds slice) {
    constexpr std::size_t rounds_per_pair = 4;
    const std::uint64_t budget = starling::Options().causes_bytes;
    std::vector<Round> rounds(count);
    bool is_first_on = false;
    for (std::span<Round> left = rounds; !left.empty(); is_first_on = !is_first_on) {
        const std::span<Round> next = left.first(std::min(left.size(), rounds_per_pair));
        left = left.subspan(next.size());
        fs::remove_all(root);
        LoadedMesh first(root / "first", load, is_first_on ? budget : 0);
        LoadedMesh second(root / "second", load, is_first_on ? 0 : budget);
        add_rounds(is_first_on ? second : first, is_first_on ? first : second, slice, next);
    }
    print_rounds(load, rounds);
}

bool stays_within_budget(const fs::path& root) {
    constexpr std::uint64_t budget = 1U << 20U;
    constexpr std::uint64_t sample = 1000;
    LoadedMesh mesh(root, {}, budget);
    mesh.run({.calls = sample});
    const std::uint64_t filling = sample * budget / std::ranges::max(mesh.steps_bytes());
    std::uint64_t most = 0;
    for (int times = 0; times < 10; ++times) {
        mesh.run({.calls = filling});
        if (times % 3 == 0) most = std::max(most, std::ranges::max(mesh.steps_bytes()));
    }
    std::cout << R"({"budget_bytes": )" << budget << R"(, "events_that_fill_it": )" << filling
              << R"(, "events": )" << sample + 10 * filling << R"(, "most_steps_bytes": )" << most
              << "}" << std::endl;
    return most <= budget;
}

}  // namespace

int main(int count, char** words) {
    const auto number = [&](int place, std::uint64_t otherwise) -> std::uint64_t {
        return place < count ? std::strtoull(words[place], nullptr, 10) : otherwise;
    };
    const std::uint64_t rounds = number(2, 16);
    const std::chrono::milliseconds slice(number(3, 400));
    if (count < 2 || rounds == 0 || slice <= 0ms) {
        std::cerr << "usage: causes DIRECTORY [ROUNDS] [SLICE_MS]\n";
        return 2;
    }
    const fs::path root = fs::path(words[1]) / "causes-mesh";
    if (fs::exists(root)) {
        std::cerr << root.string() << " exists: remove it, or name another directory\n";
        return 2;
    }
    for (const Workload load :
         {Workload{true, false}, {false, false}, {true, true}, {false, true}}) {
        compare(root, load, rounds, slice);
        fs::remove_all(root);
    }
    const bool is_within = stays_within_budget(root);
    fs::remove_all(root);
    return is_within ? 0 : 1;
}
