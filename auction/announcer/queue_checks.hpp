// The coordinator's side of the periodic checks of waiting tasks. See custodian/queue_watch.hpp for
// the other side.
//
// Invariants:
//   I1  While the version is unchanged, every task that was vouched for under it is still waiting.
//   I2  No other process has used a version, even if a restored disk has repeated a boot number.
//
// Not thread safe.
#pragma once

#include "auction/messages/messages.hpp"
#include "base/effects.hpp"
#include "base/limits.hpp"
#include "base/rng.hpp"

#include <cstdint>
#include <map>
#include <utility>

namespace starling::auction {

class QueueChecks {
public:
    // I2. The version never becomes zero, which a frame cannot carry.
    QueueChecks(std::uint64_t seed, Boot boot) : version_(draw(seed, 9, boot.value) / 2 + 1) {}

    [[nodiscard]] std::uint64_t version() const { return version_; }

    [[nodiscard]] std::size_t vouched_count() const { return vouched_; }

    // A custodian is told that the task with this flag is waiting.
    void vouch(bool& is_vouched) {
        if (!std::exchange(is_vouched, true)) ++vouched_;
    }

    // I1. The task with this flag stops waiting here. Most tasks start before a custodian asks
    // about them, and those leave the version as it is.
    void revoke(bool& is_vouched) {
        if (!std::exchange(is_vouched, false)) return;
        --vouched_;
        ++version_;
    }

    // Asks whether the custodian still has the task under this epoch. It responds only if not.
    void ask(const NodeId& custodian, const TaskId& task, const Epoch& epoch, Effects& out) {
        Progress& question = questions_[custodian];
        question.duties.push_back({task, epoch, DutyNote::coordinated});
        if (question.duties.size() < limits::list_entries) return;
        out.send(custodian, question);
        questions_.erase(custodian);
    }

    void flush(Effects& out) {
        for (const auto& [custodian, question] : questions_) out.send(custodian, question);
        questions_.clear();
    }

private:
    std::uint64_t version_;
    std::size_t vouched_ = 0;
    std::map<NodeId, Progress> questions_;  // of this tick
};

}  // namespace starling::auction
