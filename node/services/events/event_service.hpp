// Serves local programs from the log of events, a page at a time.
//
//   ask ──behind the end──> reads on from the disk until something fits ──> page
//     └─ at the end ──waits──> what is new is read once, for all who wait ──> page
//
// Invariants:
//   I1  Every ask is answered once: when something fits, or when it has looked and its time to wait
//       has passed.  Pages that are asked for one behind the other leave no event out and have none
//       twice.
//   I2  What nobody waits for is not read.
//   I3  An event that breaks its contract has the attribute `brokencontract`, which says how: no
//       handler is to get it.
//   I4  A page says if events of its type were deleted after the offset that it continues from.
//   I5  A reader that waits costs a tick nothing, unless its time is over or an event has come.
//
// Not thread safe.
#pragma once

#include "crdt/store.hpp"
#include "node/calls/events.hpp"
#include "node/kit/service.hpp"
#include "node/kit/turn.hpp"
#include "node/kit/write_hook.hpp"
#include "node/policy/standing_rules.hpp"
#include "node/services/events/event_times.hpp"
#include "node/services/events/event_values.hpp"
#include "node/services/events/newest_events.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <tuple>
#include <vector>

namespace starling::node {

class EventService final : public Service {
public:
    using Asks = std::tuple<EventsAsk>;

    static constexpr std::size_t reading_max = 8;  // at a time; more wait
    static constexpr Duration longest_wait = std::chrono::minutes{1};

    explicit EventService(const Cores& cores)
        : store_(cores.store),
          rules_(cores.rules),
          times_(cores.store),
          newest_(cores.store, cores.rules) {
        const auto check = [](std::string_view type, const Value& contents, std::string_view) {
            return check_event(type, contents);
        };
        cores.hooks.events.push_back({"", check});
    }

    void on(CallId call, const EventsAsk& ask, const Turn& turn);
    void on_call_ended(CallId call) override;
    void on_tick(const Turn& turn) override;
    bool on_fetched(std::uint64_t tag, std::span<const FetchedRecord> records,
                    const Turn& turn) override;
    [[nodiscard]] std::optional<BootTime> next_deadline() const override;
    void measure(Metrics& metrics) const override;

    [[nodiscard]] WakeOn wakes_on() const override { return WakeOn::store; }

private:
    struct Reader {
        CallId call;
        EventQuery query;
        BootTime until{};
        std::uint64_t next = 0;              // event
        std::optional<std::uint64_t> end{};  // of what it reads from the disk now
        bool waits = false;                  // for what is new
        bool has_read = false;
        EventPage page{};
        std::size_t bytes = 0;                 // of the page
        std::optional<std::uint64_t> began{};  // I4; nothing: it asks for what is retained
    };

    [[nodiscard]] std::uint64_t beginning_of(const EventQuery& query) const;
    // Moves a reader on as far as it goes without the disk.  False: it was answered.
    [[nodiscard]] bool look(std::uint64_t number, Reader& reader, const Turn& turn);
    void feed(std::span<const FetchedRecord> records, const Turn& turn);
    void take(Reader& reader, std::span<const FetchedRecord> records, std::uint64_t end,
              const Turn& turn) const;

    crdt::Store& store_;
    const StandingRules& rules_;
    EventTimes times_;
    NewestEvents newest_;
    std::map<std::uint64_t, Reader> readers_;  // in the order in which they asked
    std::size_t waiting_ = 0;                  // readers
    bool has_news_ = false;                    // I5: a reader may have to move on
    std::optional<BootTime> first_until_;      // of the readers that wait
    std::uint64_t last_number_ = 0;
    std::size_t reading_ = 0;
    std::uint64_t fed_ = 0;               // who waits has passed all before this event
    std::optional<std::uint64_t> feeds_;  // up to here, from the disk
};

}  // namespace starling::node
