// What really happened to the epochs and ends of tasks, which no client can see. The invariants of
// steps need it (sim/checks/step_account.hpp, sim/clients/step_load.hpp).
//
// It listens only in plans with steps. Not thread safe.
#pragma once

#include "auction/messages/messages.hpp"
#include "base/codec.hpp"
#include "sim/checks/check.hpp"
#include "sim/world/electorates.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>

namespace starling::sim {

class EpochWatch final : public Check {
public:
    // `electorates` outlives it.
    EpochWatch(const Electorates& electorates, bool listens)
        : electorates_(electorates), listens_(listens) {}

    void on_traced(std::uint32_t host, const TraceRecord& record, Duration now) override;

    void on_started(std::uint32_t /*host*/, Boot /*boot*/, Duration /*now*/) override {}

    void on_fault(const Fault& /*fault*/, Phase /*phase*/, Duration /*now*/) override {}

    [[nodiscard]] bool wants_words() const override { return listens_; }

    [[nodiscard]] bool wants_heartbeats() const override { return false; }

    void on_said(const Told& frame) override;
    void on_heard(const Told& frame) override;

    [[nodiscard]] std::optional<Duration> next_time() const override { return std::nullopt; }

    void on_time(Duration /*now*/) override {}

    // The highest epoch that a majority of one electorate has granted, unless it was withdrawn.
    [[nodiscard]] auction::Epoch granted(const TaskId& task) const { return of(task).granted; }

    // The highest epoch whose award has reached this host. A run may go on under a later epoch
    // than the one that its worker knows, but not under a later one than this.
    [[nodiscard]] auction::Epoch awarded_to(std::uint32_t host, const TaskId& task) const;

    // False until a node has sent an outcome of the task.
    [[nodiscard]] bool may_have_ended(const TaskId& task) const { return of(task).has_outcome; }

    // When a runner last accepted an outcome; zero if none did.
    [[nodiscard]] Duration ended_at(const TaskId& task) const { return of(task).ended_at; }

private:
    using Ballot = std::pair<auction::Epoch, std::uint64_t>;  // and its electorate

    struct Seen {
        auction::Epoch granted{};
        std::map<Ballot, std::set<std::uint32_t>> votes{};
        std::set<auction::Epoch> withdrawn{};
        std::map<std::uint32_t, auction::Epoch> awarded{};  // by host
        bool has_outcome = false;
        Duration ended_at{};
    };

    [[nodiscard]] const Seen& of(const TaskId& task) const;
    void on_vote(std::uint32_t host, const auction::GrantAnswer& vote);
    void on_withdrawn(const auction::Cancel& message);

    const Electorates& electorates_;
    bool listens_;
    Decoder decoder_;
    std::map<std::uint64_t, Seen> tasks_;
    Seen unseen_;
};

}  // namespace starling::sim
