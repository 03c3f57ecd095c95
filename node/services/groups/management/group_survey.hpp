// How far every group is, as this node knows it: it has their records, and the events.
//
//   records of all groups ──events of the log, a page at a time──> lag and age of each ──> list
//
// Not thread safe.
#pragma once

#include "crdt/store.hpp"
#include "gossip/gossip.hpp"
#include "node/services/groups/records/group_records.hpp"
#include "node/services/groups/retention/event_losses.hpp"
#include "node/services/groups/retention/event_summaries.hpp"
#include <starling/group.hpp>

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace starling::node {

// A group that needs an event.
struct EventClaim {
    const std::string* group = nullptr;  // it lives as long as the survey
    std::uint64_t reset = 0;
    std::uint32_t slot = 0;
    bool is_dead_letter = false;           // also a requeued one; the checkpoint has passed it
    bool is_live = false;                  // the group had a member within a week
    const std::string* pattern = nullptr;  // of the group's types
};

class GroupSurvey {
public:
    enum class Mailboxes : std::uint8_t { included, skipped };

    // `departed` outlives it. It may be null for a caller that asks about no event.
    GroupSurvey(crdt::Store& store, const gossip::Gossip& gossip, DepartedFloors* departed,
                Effects& out, Mailboxes mailboxes = Mailboxes::included);

    [[nodiscard]] bool empty() const { return groups_.empty(); }

    // The key of a record that does not decode, or an empty string.
    [[nodiscard]] const std::string& undecodable() const { return undecodable_; }

    // Of an event, or of the oldest event of a series.
    struct Wait {
        std::uint64_t since_ms = 0;
        bool is_overdue = false;  // this turns on the alarm of a group that has not done it
    };

    // Whether a group, mailboxes left out, has not done it.
    bool look(const crdt::StoredEvent& event, Wait wait);

    // Whether look() at the series has exactly the effect of look() at each of its events.
    [[nodiscard]] bool can_count(const EventSeries& series, Wait wait, bool is_whole) const;
    bool look(const EventSeries& series, Wait wait);  // REQUIRES: can_count()

    [[nodiscard]] bool may_have_rejected(const EventSummary& summary) const;

    // Events that all groups had done stay done for as long as this stays the same.
    [[nodiscard]] std::uint64_t imprint() const;

    // The groups that have rejected it, or have neither handled it nor been told of its loss.
    [[nodiscard]] std::vector<EventClaim> claims(const EventFacts& event, WallTime now) const;

    // For events that this node could not fetch, so that their types and slots are unknown. Each
    // group that may lack some gets a loss in the slot that is furthest behind.
    void add_unfound(const crdt::EventGap& gap, WallTime now, EventLosses::Groups& lost) const;

    [[nodiscard]] bool has_dead() const;

    // The groups that rejected it, and why.
    [[nodiscard]] std::map<std::string, std::string> rejections(
        const crdt::StoredEvent& event) const;

    // False for a group that is not there.
    [[nodiscard]] bool is_done(const std::string& group, const crdt::StoredEvent& event) const;

    [[nodiscard]] GroupList list(WallTime now) const;

private:
    struct Group {
        GroupRecord record;
        std::array<SlotRecord, group_slots> slots;
        GroupInfo info;
        std::uint64_t changed_ms = 0;  // when its members were last written
        std::uint64_t oldest_ms = 0;   // of the events that are not done
        std::map<Floor, std::string> dead;
        std::set<Floor> requeued;  // dead letters that wait for their slot's owner

        void count(std::uint64_t events, Wait wait);
        // The events that it has not done, unless one of its slots is within the series.
        [[nodiscard]] std::optional<std::uint64_t> open_in(const EventSeries& series) const;
        [[nodiscard]] bool is_live(WallTime now) const;
    };

    [[nodiscard]] static bool is_done(const Group& group, std::uint64_t subject,
                                      const crdt::StoredEvent& event);

    void read_records(crdt::Store& store, Mailboxes mailboxes, Effects& out);

    std::map<std::string, Group> groups_;
    std::string undecodable_;
};

// The groups without their lags. It reads neither events nor mailboxes.
[[nodiscard]] GroupList groups_without_lags(crdt::Store& store, const gossip::Gossip& gossip,
                                            Effects& out);

}  // namespace starling::node
