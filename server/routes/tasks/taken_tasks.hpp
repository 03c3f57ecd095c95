// Tasks that agents without a stream of their own have taken: a model takes one with one call and
// ends it with another.
//
//   take ──worker of one slot──> waiting ──task──> held under a handle ──finish | fail──> gone
//                                   └──nobody waits any more──> gone     └──held too long──> gone
//
// Invariants:
//   I1  A worker ends with its entry: a task that it still holds then goes to other workers.
//   I2  At most 256 workers wait or hold a task.
//
// Not thread safe: everything in the thread that polls the node.
#pragma once

#include <starling/node.hpp>

#include <cstdint>
#include <map>
#include <optional>
#include <string>

namespace starling::cli {

class TakenTasks {
public:
    static constexpr std::size_t workers_max = 256;

    [[nodiscard]] bool is_full() const { return workers_.size() >= workers_max; }

    // A place for the Watch of a worker of this agent and session.
    [[nodiscard]] std::uint64_t add(const std::string& agent, const std::string& session) {
        workers_[++last_] = {.agent = agent, .session = session};
        return last_;
    }

    void keep(std::uint64_t worker, Watch watch) {
        if (const auto found = workers_.find(worker); found != workers_.end()) {
            found->second.watch = std::move(watch);
        }
    }

    // The worker has this task: false when it has one already, or is gone.
    [[nodiscard]] bool assign(std::uint64_t worker, const Task& task) {
        const auto found = workers_.find(worker);
        if (found == workers_.end() || found->second.award) return false;
        found->second.award = task.award();
        found->second.traceparent = task.traceparent();
        return true;
    }

    // The cause of what a model does while it holds one task. Empty if it holds none, or several.
    [[nodiscard]] std::string traceparent_of(const std::string& agent,
                                             const std::string& session) const {
        const Worker* only = nullptr;
        for (const auto& [number, worker] : workers_) {
            if (!worker.award || worker.agent != agent || worker.session != session) continue;
            if (only != nullptr) return {};
            only = &worker;
        }
        return only == nullptr ? std::string() : only->traceparent;
    }

    [[nodiscard]] bool has_task(std::uint64_t worker) const {
        const auto found = workers_.find(worker);
        return found != workers_.end() && found->second.award.has_value();
    }

    void end(std::uint64_t worker) { workers_.erase(worker); }

    void end(const Award& award) {
        std::erase_if(workers_, [&](const auto& each) {
            const auto& held = each.second.award;
            return held && held->task == award.task && held->epoch == award.epoch;
        });
    }

private:
    struct Worker {
        std::optional<Watch> watch{};
        std::optional<Award> award{};
        std::string agent{};
        std::string session{};
        std::string traceparent{};  // of the attempt
    };

    std::map<std::uint64_t, Worker> workers_;
    std::uint64_t last_ = 0;
};

}  // namespace starling::cli
