// Which old events go. The log deletes none that this has not looked at.
//
//   too old ──> the oldest volume goes, and its unread messages move to the end of the log
//   too full ──> the oldest events of the types above their fair share go, and the others stay
//       └─ still full of protected events ──> so do the other types' ──> publishers are refused
//
// A live group needs the events that it has not acknowledged, and its dead letters. They are
// protected, unless the policy drops their type or this node is smaller than the policy's pool.
// Unprotected ones stay until the log is twice full, or protected ones need their room.
//
// Invariants:
//   I1  A message that was not read goes only when its time is over (but see mail/mail_keeper.hpp).
//   I2  Protected events stay until the log is overfull, or has too many volumes. Only events that
//       this node cannot refuse make it overfull.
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
#include "node/services/groups/retention/kept_volumes.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

namespace starling::node {

class EventKeeper {
public:
    static constexpr Duration look_rest = std::chrono::seconds{30};

    // `losses` outlives it.
    EventKeeper(const Cores& cores, EventLosses& losses);

    void on_tick(const Turn& turn);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    // A record of the group has changed.
    void on_copy(const std::string& group) { kept_.on_changed(group); }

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

    // events_full: a group of this type needs what fills the log. Or the type has `when_full:
    // refuse`, and more than its share of a full log.
    [[nodiscard]] std::optional<Error> refusal(std::string_view type) const;

    [[nodiscard]] PoolUse use() const;
    void measure(Metrics& metrics) const;

private:
    enum class Reason : std::uint8_t { age, size };

    // Which of the events that live groups need may go.
    enum class Force : std::uint8_t { none, unprotected, all };

    struct Look {
        Reason reason{};
        crdt::EventLog::Stretch volume;
        std::uint64_t next = 0;
        Force force{};
        std::optional<KeptVolume> thins{};  // nothing: the whole volume goes
        crdt::EventLog::Types forced{};     // `force` applies only to these; none: to all types
        crdt::EventLog::Types stayed{};     // of the types that it thins
        bool is_outdated = false;           // `kept_for_` has changed meanwhile
        std::optional<GroupSurvey> survey{};
        std::vector<crdt::StoredEvent> mail{};  // that nobody read
        std::vector<EventFacts> claimed{};
        crdt::TypeNumbers last{};
        std::uint64_t count = 0;  // of the events that go with the whole volume
        std::uint64_t drops = 0;  // of the log, when the last page was asked for
    };

    // A look waits until then, or until the log has so many bytes.
    struct Rest {
        BootTime until{};
        std::uint64_t bytes = 0;
    };

    void follow_budget();
    [[nodiscard]] std::uint64_t fair_share() const;
    [[nodiscard]] std::uint64_t disk_share() const;
    [[nodiscard]] bool is_thrice_full() const;
    [[nodiscard]] Force force_now() const;
    [[nodiscard]] bool is_protected(std::string_view type) const;
    [[nodiscard]] bool is_kept_by_policy(std::string_view type) const;
    [[nodiscard]] bool stays(const Look& look, std::string_view type) const;
    // Whether its events make this node refuse those of its pattern, once nothing else can go.
    [[nodiscard]] bool blocks(const KeptVolume::Holder& holder, std::uint64_t bytes) const;
    [[nodiscard]] bool is_blocked() const;  // by any holder
    void review(const Turn& turn);
    [[nodiscard]] std::optional<Look> look_for_room(const Turn& turn);
    [[nodiscard]] std::optional<Look> look_at_oldest(Reason reason, const Turn& turn);
    [[nodiscard]] std::optional<Look> look_to_thin(const crdt::EventLog::Types& large,
                                                   bool takes_all_types) const;
    void read_on(const Turn& turn);
    [[nodiscard]] bool is_looked_for(const crdt::StoredEvent& event) const;
    void thin(std::vector<crdt::NumberedEvent> events, const Turn& turn);
    // Returns false if a live group keeps the events.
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
    KeptVolumes kept_;
    std::pair<std::uint64_t, bool> kept_for_{};  // the policy's version, and is this node smaller
    bool is_exhausted_ = false;  // since the log became full, a look has found nothing to delete
    std::optional<std::uint64_t> round_;        // the log's end when it became due
    std::map<std::string, LostEvents> missed_;  // not told yet
    std::optional<BootTime> told_;
    std::uint64_t evicted_ = 0;  // events that went for lack of room
    std::uint64_t now_ms_ = 0;   // at the last tick
};

}  // namespace starling::node
