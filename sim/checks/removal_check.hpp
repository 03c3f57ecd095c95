// The invariants that hold once a host knows that another one was removed.
//
// Invariants:
//   removed_is_not_heard       it reads no HELLO of the removed host, and is never the first to
//                              apply a write which that host made afterwards
//   removed_is_told_nothing    it sends that host nothing but HELLO and the notice
//   removed_reads_nothing_new  that host applies none of its later writes, whoever relays them;
//                              checked only if the network delivers frames in order
//
// Not thread safe.
#pragma once

#include "sim/checks/check.hpp"
#include "sim/world/host_numbers.hpp"
#include "sim/world/world.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <tuple>
#include <utility>

namespace starling::sim {

class RemovalCheck final : public Check {
public:
    RemovalCheck(const World& world, Findings& findings);

    void on_traced(std::uint32_t host, const TraceRecord& record, Duration now) override;
    void on_started(std::uint32_t host, Boot boot, Duration now) override;
    void on_fault(const Fault& fault, Phase phase, Duration now) override;

    [[nodiscard]] bool wants_words() const override { return true; }

    void on_said(const Told& frame) override;

    [[nodiscard]] std::optional<Duration> next_time() const override { return std::nullopt; }

    void on_time(Duration /*now*/) override {}

private:
    struct Knowledge {
        Duration since{};
        std::uint64_t records = 0;  // a batch of records that includes it; 0: not known yet
        bool is_durable = false;
    };

    struct Write {
        Duration at{};
        bool has_spread = false;
    };

    using WriteId = std::tuple<std::uint64_t, std::uint64_t, std::uint64_t>;  // node, boot, counter

    void on_applied(std::uint32_t host, std::uint32_t writer, Write& write, Duration now);
    [[nodiscard]] bool knew(std::uint32_t host, std::uint32_t removed, Duration when) const;

    Findings& findings_;
    HostNumbers hosts_;
    bool is_in_order_ = true;
    std::map<std::pair<std::uint32_t, std::uint32_t>, Knowledge> knowledge_;  // by host, removed
    std::map<WriteId, Write> writes_;
};

}  // namespace starling::sim
