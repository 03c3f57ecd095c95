// Which old events go. The log deletes none that this has not looked at.
//
//   too old ──> the oldest volume goes, and its unread messages move to the end of the log
//   too full ──> the oldest events of the types above their fair share go, and the others stay
//
// A live group needs the events that it has not acknowledged, and its dead letters. They stay until
// the log is twice full.
//
// Invariants:
//   I1  A message that was not read goes only when its time is over (but see mail/mail_keeper.hpp).
//   I2  The log never has more than twice its budget for long, messages and types that refuse
//       publishers left out.
//   I3  A log of messages that nobody read is gone through once, and again when it has grown.
//   I4  An event that a group has not handled is deleted together with the record of its loss
//       (event_losses.hpp). For dead letters, one node publishes a gap event afterwards.
//
// Not thread safe.
#pragma once

#include "crdt/store.hpp"
#include "node/calls/state.hpp"
#include "node/kit/pools.hpp"
#include "node/kit/service.hpp"
#include "node/services/groups/management/group_survey.hpp"
#include "node/services/groups/retention/event_losses.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

namespace starling::node {

class EventKeeper {
public:
    static constexpr Duration look_rest = std::chrono::seconds{30};

    // `losses` outlives it.
    EventKeeper(const Cores& cores, EventLosses& losses);

    void on_tick(const Turn& turn);

    // False when the tag is not of this.
    bool on_fetched(std::uint64_t tag, std::span<const FetchedRecord> records, const Turn& turn);

    // I4. Belongs into the commit that deletes the events.
    void record_losses(std::span<const EventFacts> events, const GroupSurvey& survey,
                       const Turn& turn);

    // The same for events that this node has given up fetching from its peers.
    void record_unfound(std::span<const crdt::EventGap> gaps, const Turn& turn);

    // Without the mailboxes.
    [[nodiscard]] GroupSurvey groups(Effects& out) const {
        return {store_, gossip_, &departed_, out, GroupSurvey::Mailboxes::skipped};
    }

    // I4. Gap events, now and then: these take room, too.
    [[nodiscard]] std::vector<WriteAsk> take_gaps(BootTime now);

    // events_full: the type has `when_full: refuse`, and more than its share of a full log.
    [[nodiscard]] std::optional<Error> refusal(std::string_view type) const;

    [[nodiscard]] PoolUse use() const;
    void measure(Metrics& metrics) const;

private:
    enum class Reason : std::uint8_t { age, size };

    struct Look {
        Reason reason{};
        crdt::EventLog::Stretch volume;
        std::uint64_t next = 0;
        bool is_forced = false;         // also the events that live groups need go
        crdt::EventLog::Types thins{};  // only these types go; none: the whole volume
        std::optional<GroupSurvey> survey{};
        std::vector<crdt::StoredEvent> mail{};  // that nobody read
        std::vector<EventFacts> claimed{};
        crdt::TypeNumbers last{};
        std::uint64_t drops = 0;  // of the log, when the last page was asked for
    };

    // A look waits until then, or until the log has so many bytes.
    struct Rest {
        BootTime until{};
        std::uint64_t bytes = 0;
    };

    void follow_budget();
    [[nodiscard]] std::uint64_t fair_share() const;
    [[nodiscard]] bool is_thrice_full() const;
    [[nodiscard]] std::optional<Look> look_for_room(const Turn& turn);
    [[nodiscard]] std::optional<Look> look_at_oldest(Reason reason, const Turn& turn);
    void read_on(const Turn& turn);
    // These return false if a live group keeps the events.
    [[nodiscard]] bool thin(std::span<const crdt::NumberedEvent> events, const Turn& turn);
    [[nodiscard]] bool gather(std::span<const crdt::NumberedEvent> events, const Turn& turn);
    void conclude(const Turn& turn);
    void rest(Reason reason, BootTime until, std::uint64_t volumes);
    [[nodiscard]] bool is_resting(Reason reason, BootTime now) const;

    crdt::Store& store_;
    const gossip::Gossip& gossip_;
    const StandingRules& rules_;
    const DriverHealth& health_;
    DepartedFloors& departed_;
    EventLosses& losses_;
    bool follows_policy_;  // the node has no size of its own
    std::optional<Look> look_;
    std::map<Reason, Rest> rests_;
    std::uint64_t untyped_from_ = 0;            // the untyped bytes before it have been thinned
    std::optional<std::uint64_t> round_;        // the log's end when it became due
    std::map<std::string, LostEvents> missed_;  // not told yet
    std::optional<BootTime> told_;
    std::uint64_t evicted_ = 0;  // events that went for lack of room
    std::uint64_t now_ms_ = 0;   // at the last tick
};

}  // namespace starling::node
