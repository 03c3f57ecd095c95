// Tasks that emit chunks outside and inside two steps, and sometimes fail. A step emits other
// chunks in each run. Every second task waits between its steps for a subtask of the same kind.
// Each task has two readers with subtasks and two without, which move from node to node. One of
// each starts late.
//
// Invariants:
//   output_equals_result  a reader's chunks come in order, and at the end they spell the result;
//                         those of a subtask come before those of its parent's next step
//   readers_end           the readers of a task that was done in time have reached its end
//
// Not thread safe.
#pragma once

#include "features/output/calls.hpp"
#include "sim/clients/worker_load.hpp"

#include <map>
#include <memory>
#include <optional>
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
        std::string text{};                      // of the whole run
        std::string spoken{};                    // in the present step
        std::optional<std::string> delegated{};  // the result of its subtask
    };

    struct Listener {
        std::string task;
        std::uint32_t host = 0;
        std::string root{};  // the id of the task if it reads subtasks too
        std::string cursor{};
        std::map<std::string, std::vector<std::string>> chunks{};  // by their task
        std::optional<std::string> delegated{};  // the subtask's text when the next step began
        bool has_gap = false;
        std::string error{};
        bool has_ended = false;

        [[nodiscard]] std::string text(bool of_subtask) const;
    };

    void add_task(std::uint64_t number) override;
    void on_news(std::uint32_t host, const node::AssignmentNews& news) override;

    void drop_runs(std::uint32_t /*host*/) override {}

    void advance(const std::shared_ptr<Run>& run, unsigned place);
    void delegate(const std::shared_ptr<Run>& run);
    void listen(std::size_t number);
    void take(Listener& listener, const OutputChunk& chunk);
    void await_result(const std::string& task);

    std::vector<Listener> listeners_;
    std::map<std::string, std::pair<Value, Duration>> results_;  // and since when each is known
};

}  // namespace starling::sim
