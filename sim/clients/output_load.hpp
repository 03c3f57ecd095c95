// Tasks that emit chunks outside and inside two steps, and sometimes fail. A step emits other
// chunks in each run. Each task has two readers, which move from node to node; the second starts
// late.
//
// Invariants:
//   output_equals_result  a reader's chunks come in order, and at the end they spell the result
//   readers_end           the readers of a task that was done in time have reached its end
//
// Not thread safe.
#pragma once

#include "node/calls/output.hpp"
#include "sim/clients/worker_load.hpp"

#include <map>
#include <memory>
#include <string>
#include <vector>

namespace starling::sim {

class OutputLoad final : public WorkerLoad {
public:
    OutputLoad(const LoadSetup& setup, Findings& findings);

    void conclude(Duration now) override;

private:
    struct Run {
        std::uint32_t host = 0;
        Assignment task;
        std::string text{};    // of the whole run
        std::string spoken{};  // in the present step
    };

    struct Listener {
        std::string task;
        std::uint32_t host = 0;
        std::string cursor{};
        std::vector<std::string> chunks{};
        std::string error{};
        bool has_ended = false;
    };

    void add_task(std::uint64_t number) override;
    void on_news(std::uint32_t host, const node::AssignmentNews& news) override;

    void drop_runs(std::uint32_t /*host*/) override {}

    void advance(const std::shared_ptr<Run>& run, unsigned place);
    void listen(std::size_t number);
    void await_result(const std::string& task);

    std::vector<Listener> listeners_;
    std::map<std::string, std::pair<Value, Duration>> results_;  // and since when each is known
};

}  // namespace starling::sim
