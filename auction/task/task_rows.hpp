// Short rows in memory for unfinished tasks whose records are only on a disk. They serve listings.
//
// Invariants:
//   I1  A row names nodes, custodians, its owner and its skill by reference, and has no payload.
//
// Not thread safe.
#pragma once

#include "auction/retention/finished_tasks.hpp"
#include "auction/task/open_tasks.hpp"
#include "auction/task/view.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

namespace starling::auction {

class TaskRows {
public:
    // About 290 bytes with its names.
    struct Row {
        std::uint64_t offered_ms = 0;
        Boot boot{};
        std::uint64_t term = 0;
        BootTime deadline{};            // the default: none
        std::uint64_t deadline_ms = 0;  // see time_jump.hpp
        std::uint64_t blocked_ms = 0;   // see TaskView
        std::uint64_t vouched_in = 0;   // the version of its coordinator's queue; see QueueWatch
        std::uint32_t round = 0;
        std::uint32_t granter = 0;  // this and the next are numbers of nodes
        std::uint32_t announcer = 0;
        std::uint32_t custodians = 0;  // the number of their list; 0: the task has a key
        std::uint32_t log_round = 0;
        std::uint32_t version = 0;
        std::uint32_t segments = 0;
        std::uint32_t steps = 0;
        std::uint32_t bytes = 0;    // of its payload and its head
        std::uint32_t group = 0;    // listing/tally.hpp
        std::uint32_t binding = 0;  // its number; 0: the task has no owner
        std::uint16_t executions = 0;
        std::uint8_t priority = 0;
        WaitReason reason{};
        bool is_suspended = false;  // otherwise it has a coordinator
        OpenTasks::Ticket skill{};
        Bytes names{};

        [[nodiscard]] bool has_key() const { return custodians == 0; }
    };

    using Rows = std::map<TaskId, Row>;

    // REQUIRES: !contains(view.id).
    Row& put(const TaskView& view, bool is_suspended, std::optional<BootTime> deadline);
    void erase(const TaskId& task);

    [[nodiscard]] bool contains(const TaskId& task) const { return rows_.contains(task); }

    [[nodiscard]] const Row* find(const TaskId& task) const;

    [[nodiscard]] const Rows& rows() const { return rows_; }

    [[nodiscard]] Rows& rows() { return rows_; }

    [[nodiscard]] const OpenTasks& skills() const { return skills_; }

    [[nodiscard]] std::size_t suspended_count() const { return suspended_; }

    // By Row::custodians. The first one is empty.
    [[nodiscard]] const std::vector<std::vector<NodeId>>& lists() const { return lists_; }

    [[nodiscard]] Epoch epoch_of(const Row& row) const;
    [[nodiscard]] static TaskBrief brief_of(const TaskId& task, const Row& row);
    // It lacks attempts and waits, and the custodians of a key. REQUIRES: contains(task).
    [[nodiscard]] TaskView view(const TaskId& task, BootTime now) const;

private:
    [[nodiscard]] std::uint32_t number_of(const NodeId& node);
    [[nodiscard]] std::uint32_t number_of(const std::vector<NodeId>& custodians);
    [[nodiscard]] std::uint32_t number_of(const Binding& binding);

    Rows rows_;
    OpenTasks skills_;
    std::size_t suspended_ = 0;
    std::vector<NodeId> nodes_;
    std::map<NodeId, std::uint32_t> node_numbers_;
    std::vector<std::vector<NodeId>> lists_{1};
    std::map<std::vector<NodeId>, std::uint32_t> list_numbers_;
    std::vector<Binding> bindings_{1};
    std::map<Binding, std::uint32_t> binding_numbers_;
    mutable Decoder decoder_;
};

}  // namespace starling::auction
