// Throughput of tasks and events with the recording of causes on and off, in one run.
//
//     causes DIRECTORY [ROUNDS=7] [TASKS=30000] [EVENTS=150000]
//
// Each measurement starts a fresh mesh of three embedded nodes under DIRECTORY. Node 1 offers or
// publishes with 64 calls in flight, and node 2 runs the worker or the consumer. The time ends with
// the last result or the last handled event. "Off" is Options::causes_bytes = 0.
//
// A round measures off and on, in alternating order. For each workload, with and without a trace
// that the client has begun, the program prints the median rates and the median of the rounds'
// costs, with their range. A round also takes the CPU time of all three nodes.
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
#include <string>
#include <thread>
#include <tuple>
#include <utility>
#include <vector>

namespace {

using namespace std::chrono_literals;
using starling::Node;
namespace fs = std::filesystem;

constexpr std::uint64_t in_flight = 64;
const std::string padding(100, 'x');

template <class T>
T checked(starling::Result<T> result) {
    if (result) return std::move(*result);
    std::cerr << result.error().message << std::endl;
    std::_Exit(1);
}

std::vector<Node> open_mesh(const fs::path& root, bool records) {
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
        if (!records) each.causes_bytes = 0;
        nodes.push_back(checked(Node::open(each)));
    }
    for (Node& node : nodes) checked(node.when_ready().wait(1min));
    return nodes;
}

// Begins a call whenever one has ended.
struct Client {
    Node& node;
    bool offers = false;
    std::uint64_t wanted = 0;
    std::uint64_t begun = 0;
    std::uint64_t ended = 0;

    void begin() {
        const std::string subject = "subject-" + std::to_string(begun++ % 256);
        const auto next = [this](auto result) {
            checked(std::move(result));
            if (++ended == wanted) return node.stop();
            if (begun < wanted) begin();
        };
        if (offers) {
            node.offer_and_wait({.skill = "work", .payload = padding, .agent = "client"})
                .finished.then(next);
        } else {
            node.publish({"job", padding, subject}, {.agent = "client"}).then(next);
        }
    }
};

struct Workload {
    bool offers = false;
    bool is_traced = false;
    std::uint64_t count = 0;
};

struct Measured {
    double per_second = 0;
    double cpu_seconds = 0;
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

void run_calls(Node& node, const Workload& load, const std::atomic<std::uint64_t>& handled) {
    const std::uint64_t before = handled;
    Client client{node, load.offers, load.count};
    while (client.begun < std::min(in_flight, load.count)) client.begin();
    node.run();
    while (handled < before + load.count) std::this_thread::sleep_for(1ms);
}

Measured measure(const fs::path& root, const Workload& load, bool records) {
    std::vector<Node> nodes = open_mesh(root, records);
    std::atomic<std::uint64_t> handled = 0;
    const starling::Watch watch = serve(nodes[1], load.offers, handled);
    std::thread worker([&] { nodes[1].run(); });
    starling::CallContext context;
    if (load.is_traced) {
        const auto begin = starling::calls::begin_trace({.agent = "client", .reason = "a bench"});
        context.traceparent = checked(nodes[0].ask(begin).wait()).traceparent;
    }
    const starling::TraceScope scope(context);
    run_calls(nodes[0], {load.offers, load.is_traced, 500}, handled);  // the warm-up
    const std::clock_t cpu = std::clock();
    const auto start = std::chrono::steady_clock::now();
    run_calls(nodes[0], load, handled);
    const std::chrono::duration<double> took = std::chrono::steady_clock::now() - start;
    const double used = static_cast<double>(std::clock() - cpu) / CLOCKS_PER_SEC;
    nodes[1].stop();
    worker.join();
    return {static_cast<double>(load.count) / took.count(), used};
}

double median(std::vector<double> numbers) {
    std::ranges::sort(numbers);
    return (numbers[numbers.size() / 2] + numbers[(numbers.size() - 1) / 2]) / 2;
}

void compare(const fs::path& root, const Workload& load, std::uint64_t rounds) {
    std::vector<double> off_rates;
    std::vector<double> on_rates;
    std::vector<double> costs;
    std::vector<double> cpu_costs;
    for (std::uint64_t round = 0; round < rounds; ++round) {
        Measured off;
        Measured on;
        for (const bool records : {round % 2 == 0, round % 2 != 0}) {
            (records ? on : off) = measure(root, load, records);
            fs::remove_all(root);
        }
        off_rates.push_back(off.per_second);
        on_rates.push_back(on.per_second);
        costs.push_back(100 * (1 - on.per_second / off.per_second));
        cpu_costs.push_back(100 * (on.cpu_seconds / off.cpu_seconds - 1));
    }
    std::cout << R"({"workload": ")" << (load.offers ? "tasks" : "events") << R"(", "traced": )"
              << (load.is_traced ? "true" : "false") << R"(, "off_per_second": )"
              << median(off_rates) << R"(, "on_per_second": )" << median(on_rates)
              << R"(, "cost_percent": )" << median(costs) << R"(, "cost_range": [)"
              << std::ranges::min(costs) << ", " << std::ranges::max(costs)
              << R"(], "cpu_cost_percent": )" << median(cpu_costs) << "}" << std::endl;
}

}  // namespace

int main(int count, char** words) {
    const auto number = [&](int place, std::uint64_t otherwise) -> std::uint64_t {
        return place < count ? std::strtoull(words[place], nullptr, 10) : otherwise;
    };
    const std::uint64_t rounds = number(2, 7);
    const std::uint64_t tasks = number(3, 30'000);
    const std::uint64_t events = number(4, 150'000);
    if (count < 2 || rounds == 0 || tasks == 0 || events == 0) {
        std::cerr << "usage: causes DIRECTORY [ROUNDS] [TASKS] [EVENTS]\n";
        return 2;
    }
    const fs::path root = fs::path(words[1]) / "causes-mesh";
    if (fs::exists(root)) {
        std::cerr << root.string() << " exists: remove it, or name another directory\n";
        return 2;
    }
    for (const bool is_traced : {false, true}) {
        compare(root, {true, is_traced, tasks}, rounds);
        compare(root, {false, is_traced, events}, rounds);
    }
    return 0;
}
