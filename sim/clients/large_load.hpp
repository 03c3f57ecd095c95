// Clients that pass values above 64 KiB in keys, events, payloads and results. Some keys get a
// large draft and, without waiting for it, their final value, which may be small.
//
// Invariants:
//   large_values_are_whole   a reader or worker gets exactly a value that was written there
//   large_values_are_kept    at the end, every node returns each acknowledged key and event, and
//                            the result of each acknowledged task. A lost disk excuses the writes
//                            of its host that did not wait for a second copy.
//
// Not thread safe.
#pragma once

#include "sim/clients/worker_load.hpp"
#include "sim/plan/plan.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace starling::sim {

class LargeLoad final : public WorkerLoad {
public:
    LargeLoad(const LoadSetup& setup, const Plan& plan, Findings& findings);

    void conclude(Duration now) override;

private:
    enum class Carrier : std::uint8_t { key, event, task };

    struct Item {
        Carrier carrier{};
        std::string name;  // the key, the event's type or the task's key
        Value draft{};     // the payload, or an earlier value of the key
        Value value{};
        bool is_owed = false;
        std::map<std::uint32_t, std::string> unread{};  // the reasons, by host
    };

    void add_task(std::uint64_t number) override;
    void on_news(std::uint32_t host, const node::AssignmentNews& news) override;

    void drop_runs(std::uint32_t /*host*/) override {}

    [[nodiscard]] Value draw_value(std::size_t number);
    void write(std::uint32_t host, std::size_t number);
    void offer(std::uint32_t host, std::size_t number);
    void read_everywhere();
    void read(std::uint32_t host, std::size_t number);
    void on_read(std::uint32_t host, std::size_t number, const Result<Value>& value);

    std::vector<Item> items_;
    std::optional<std::uint32_t> loser_;  // of its disk
    Duration resumed_within_;
};

}  // namespace starling::sim
