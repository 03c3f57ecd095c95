// A program with a node of its own that publishes, hears and handles events as it is told.
//
//     node DIRECTORY MESH_FILE
//
// Each line that it reads is a command, and it answers each with a line of JSON:
//
//     publish TYPE EVENTS IN_FLIGHT   begins a publish whenever one was answered
//     pace TYPE EVENTS PER_SECOND     publishes evenly, whatever is answered
//     hear TYPE EVENTS                says {} once it listens, then how long they took to come
//     serve GROUP TYPE MEMBERS BATCH DIES_AFTER, from the first event on
//                                     says {} once all have asked, then which events were handled;
//                                     any line ends it, and it says {}.  It kills itself with so
//                                     many events done and others in hand; 0: it does not.
//
// Times are nanoseconds of the machine's clock.
#include <starling/starling.hpp>

#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <csignal>
#include <cstdint>
#include <iostream>
#include <sstream>
#include <string>
#include <thread>
#include <vector>

namespace {

using namespace std::chrono_literals;
using starling::Node;

constexpr std::uint64_t subjects = 256;
const std::string padding(100, 'x');

std::int64_t now() {
    return std::chrono::nanoseconds(std::chrono::system_clock::now().time_since_epoch()).count();
}

// Its number and its time come first in its data.
starling::Publication event(const std::string& type, std::uint64_t number) {
    return {.type = type,
            .data = std::to_string(number) + " " + std::to_string(now()) + " " + padding,
            .subject = "subject-" + std::to_string(number % subjects)};
}

struct Told {
    std::uint64_t number = 0;
    std::int64_t published = 0;
};

Told told_by(const starling::CloudEvent& event) {
    Told told;
    if (const auto* text = event.data.as<std::string>()) {
        std::istringstream(*text) >> told.number >> told.published;
    }
    return told;
}

[[noreturn]] void fail(const starling::Error& error) {
    std::cerr << error.message << std::endl;
    std::_Exit(1);
}

// How long each one took, in milliseconds.
void print_times(std::vector<std::int64_t>& times) {
    std::ranges::sort(times);
    const auto at = [&](double part) {
        return static_cast<double>(
                   times[static_cast<std::size_t>(part * static_cast<double>(times.size() - 1))]) /
               1e6;
    };
    std::cout << R"({"p50_ms": )" << at(0.5) << R"(, "p99_ms": )" << at(0.99) << "}" << std::endl;
}

// Begins a publish whenever one was answered.
struct Publisher {
    Node& node;
    std::string type{};
    std::uint64_t events = 0;
    std::uint64_t begun = 0;
    std::uint64_t done = 0;

    void begin() {
        node.publish(event(type, begun++))
            .then([this](const starling::Result<starling::Published>& published) {
                if (!published) fail(published.error());
                if (++done == events) return node.stop();
                if (begun < events) begin();
            });
    }
};

void publish(Node& node, std::istream& words) {
    Publisher publisher{.node = node};
    std::uint64_t in_flight = 0;
    words >> publisher.type >> publisher.events >> in_flight;
    const std::int64_t start = now();
    for (; in_flight > 0; --in_flight) publisher.begin();
    node.run();
    std::cout << R"({"seconds": )" << static_cast<double>(now() - start) / 1e9 << "}" << std::endl;
}

void pace(Node& node, std::istream& words) {
    std::string type;
    std::uint64_t events = 0;
    std::uint64_t per_second = 1;
    words >> type >> events >> per_second;
    std::uint64_t done = 0;
    const auto start = std::chrono::steady_clock::now();
    for (std::uint64_t number = 0; number < events; ++number) {
        std::this_thread::sleep_until(start + number * 1'000'000'000ns / per_second);
        node.publish(event(type, number)).then([&](const auto& published) {
            if (!published) fail(published.error());
            if (++done == events) node.stop();
        });
    }
    node.run();
    std::cout << "{}" << std::endl;
}

void hear(Node& node, std::istream& words) {
    std::string type;
    std::size_t events = 0;
    words >> type >> events;
    std::vector<std::int64_t> times;
    const auto watch = node.on_event({.type = type}, [&](const starling::CloudEvent& event) {
        times.push_back(now() - told_by(event).published);
        if (times.size() == events) node.stop();
    });
    if (!watch) fail(watch.error());
    // The answer to a later call: it listens now.
    if (const auto status = node.status().wait(); !status) fail(status.error());
    std::cout << "{}" << std::endl;
    node.run();
    print_times(times);
}

// The members of a group in this program.
struct Members {
    std::uint64_t dies_after = 0;
    std::uint64_t done = 0;
    std::int64_t longest = 0;
    std::vector<std::uint64_t> handled{};  // and not told yet

    starling::WorkReport take(const starling::GroupWork& work) {
        for (const starling::CloudEvent& event : work.events) {
            const Told told = told_by(event);
            longest = std::max(longest, now() - told.published);
            handled.push_back(told.number);
        }
        done += work.events.size();
        if (dies_after > 0 && done > dies_after) {
            tell();
            std::raise(SIGKILL);
        }
        return {.end = starling::WorkEnd::done};
    }

    void tell() {
        if (handled.empty()) return;
        std::cout << R"({"at": )" << now() << R"(, "longest_ms": )"
                  << static_cast<double>(longest) / 1e6 << R"(, "events": [)";
        for (std::size_t i = 0; i < handled.size(); ++i) {
            std::cout << (i > 0 ? ", " : "") << handled[i];
        }
        std::cout << "]}" << std::endl;
        handled.clear();
        longest = 0;
    }
};

bool is_told_more() {
    pollfd input{STDIN_FILENO, POLLIN, 0};
    return ::poll(&input, 1, 0) > 0;
}

void serve(Node& node, std::istream& words) {
    starling::GroupOptions options;
    options.since_ms = 1;
    std::size_t count = 0;
    Members members;
    words >> options.group >> options.type >> count >> options.batch >> members.dies_after;
    std::vector<starling::Watch> watches;
    for (std::size_t i = 0; i < count; ++i) {
        auto watch = node.on(
            options, [&](const auto& work) { return members.take(work); }, fail);
        if (!watch) fail(watch.error());
        watches.push_back(std::move(*watch));
    }
    if (const auto status = node.status().wait(); !status) fail(status.error());
    std::cout << "{}" << std::endl;
    while (!is_told_more()) {
        if (node.poll(0ms) > 0 && members.handled.size() < 1000) continue;
        members.tell();
        node.poll(20ms);
    }
    std::cin.ignore(1000, '\n');
    std::cout << "{}" << std::endl;
}

}  // namespace

int main(int count, char** arguments) {
    if (count != 3) return 2;
    auto node = Node::open({.data_dir = arguments[1], .mesh_file = arguments[2]});
    if (!node) fail(node.error());
    if (const auto ready = node->when_ready().wait(1min); !ready) fail(ready.error());
    std::cout << "{}" << std::endl;
    for (std::string line; std::getline(std::cin, line);) {
        std::istringstream words(line);
        std::string command;
        words >> command;
        if (command == "publish") publish(*node, words);
        if (command == "pace") pace(*node, words);
        if (command == "hear") hear(*node, words);
        if (command == "serve") serve(*node, words);
    }
    return 0;
}
