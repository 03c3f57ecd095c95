// Keeps a running mesh as busy as it can with tasks or events.
//
//     console_load tasks|events CLIENT_NODE WORKER_NODE
//
// For each line of its input it prints how many tasks or events have been completed so far. It
// exits at the end of its input. An event is in flight until the consumer has it, so no backlog
// builds up.
#include <starling/connect.hpp>
#include <starling/starling.hpp>

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <cstdlib>
#include <iostream>
#include <mutex>
#include <string>
#include <string_view>
#include <thread>
#include <tuple>
#include <utility>

namespace {

using starling::Node;

constexpr std::uint32_t worker_slots = 64;
constexpr std::uint32_t events_in_flight = 256;

template <class T>
T checked(starling::Result<T> result) {
    if (result) return std::move(*result);
    std::cerr << result.error().message << std::endl;
    std::_Exit(1);
}

class Load {
public:
    explicit Load(bool offers)
        : offers_(offers), in_flight_(offers ? worker_slots : events_in_flight) {}

    starling::Watch serve(Node& node) {
        if (offers_) {
            return checked(
                node.serve({.skills = {"work"}, .slots = worker_slots, .agent = "worker"},
                           [](starling::Task task) { std::ignore = task.finish(1); }));
        }
        const starling::GroupOptions group{.group = "jobs",
                                           .type = "job",
                                           .agent = "worker",
                                           .slots = worker_slots,
                                           .since_ms = 0};
        return checked(node.on(group, [this](const starling::GroupWork& work) {
            for (std::size_t i = 0; i < work.events.size(); ++i) complete();
            return starling::WorkReport{};
        }));
    }

    [[noreturn]] void produce(Node& node) {
        const std::string padding(100, 'x');
        for (std::uint64_t number = 0;; ++number) {
            wait_for_room(number);
            if (offers_) {
                node.offer_and_wait({.skill = "work", .payload = padding, .agent = "client"})
                    .finished.then([this](auto result) {
                        checked(std::move(result));
                        complete();
                    });
            } else {
                const std::string subject = "subject-" + std::to_string(number % 256);
                node.publish({"job", padding, subject}, {.agent = "client"}).then([](auto result) {
                    checked(std::move(result));
                });
            }
        }
    }

    [[nodiscard]] std::uint64_t completed() const { return completed_; }

private:
    void wait_for_room(std::uint64_t begun) {
        std::unique_lock lock(mutex_);
        progress_.wait(lock, [&] { return begun < completed_ + in_flight_; });
    }

    void complete() {
        const std::scoped_lock lock(mutex_);
        ++completed_;
        progress_.notify_one();
    }

    bool offers_;
    std::uint64_t in_flight_;
    std::mutex mutex_;
    std::condition_variable progress_;
    std::atomic<std::uint64_t> completed_ = 0;
};

}  // namespace

int main(int count, char** words) {
    const std::string_view workload = count == 4 ? words[1] : "";
    if (workload != "tasks" && workload != "events") {
        std::cerr << "usage: console_load tasks|events CLIENT_NODE WORKER_NODE\n";
        return 2;
    }
    Node client = checked(starling::connect({.node = words[2]}));
    Node worker = checked(starling::connect({.node = words[3]}));
    Load load(workload == "tasks");
    [[maybe_unused]] const starling::Watch watch = load.serve(worker);
    const std::thread working([&] { worker.run(); });
    const std::thread receiving([&] { client.run(); });
    const std::thread producing([&] { load.produce(client); });
    for (std::string line; std::getline(std::cin, line);)
        std::cout << load.completed() << std::endl;
    std::_Exit(0);
}
