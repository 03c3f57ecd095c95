// Wakeups: which parts of a node need a tick. A part is the quorum, the auctions or a service.
//
//      asleep ── its own input, news that it declared, its deadline ──> awake ── tick ──> asleep
//
// Invariants:
//   I1  A part that is woken after its tick stays awake for the next turn with an input. Its
//       deadline is read again at once, so that it can ask for that turn.
//   I2  The cached deadline and sources of a part hold until it is woken.
//
// Not thread safe.
#pragma once

#include "base/moment.hpp"
#include "node/core/services.hpp"
#include "node/kit/service.hpp"

#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <optional>

namespace starling::node {

class Wakeups {
public:
    using Set = std::uint64_t;  // a bit for each part

    // The numbers of the parts, which are ticked in this order.
    static constexpr std::size_t quorum = 0;
    static constexpr std::size_t auctions = 1;
    static constexpr std::size_t first_service = 2;
    static constexpr std::size_t count = first_service + Services::count;
    static_assert(count < 64);
    static constexpr Set all = (Set{1} << count) - 1;

    [[nodiscard]] static constexpr Set only(std::size_t part) { return Set{1} << part; }

    // REQUIRES: the set is not empty.
    [[nodiscard]] static std::size_t first_of(Set parts) {
        return static_cast<std::size_t>(std::countr_zero(parts));
    }

    // The service has an input of its own, so its tick may call any core.
    void wake_service(std::size_t service) {
        awake_ |= only(first_service + service);
        addressed_ |= only(first_service + service);
    }

    // The service has only taken note of something, as of the name of a changed key.
    void notify_service(std::size_t service) { awake_ |= only(first_service + service); }

    void wake_all() { awake_ = addressed_ = all; }

    // Wakes these cores, and the services that have declared one of them.
    void announce(WakeOn cores);

    // At the start of a turn with an input.
    void wake_due(BootTime now);

    [[nodiscard]] Set awake() const { return awake_; }

    // Returns whether the part had an input of its own.
    bool begin_tick(std::size_t part);

    // The parts whose deadlines and sources must be read again, and passed to remember().
    [[nodiscard]] Set take_outdated();
    void remember(std::size_t part, WakeOn sources, std::optional<BootTime> deadline);

    [[nodiscard]] WakeOn sources_of(std::size_t part) const { return sources_[part]; }

    [[nodiscard]] std::optional<BootTime> deadline_of(std::size_t part) const;
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    // Of cores and services, since the start.
    [[nodiscard]] std::uint64_t ticks() const { return ticks_; }

private:
    Set awake_ = all;
    Set addressed_ = all;
    Set ticked_ = 0;  // in this turn
    Set on_store_ = 0;
    Set on_quorum_ = 0;
    Set on_auctions_ = 0;
    Set on_any_input_ = 0;
    Set timed_ = 0;  // these have a deadline
    std::uint64_t ticks_ = 0;
    std::array<WakeOn, count> sources_{};
    std::array<BootTime, count> deadlines_{};
};

}  // namespace starling::node
