// Which old events go.  The log gives up its oldest volume only once this has looked through it:
//
//   the oldest volume is to go ──look──> messages that nobody read move to the end of the log
//                                  └──> what a group still needs stays, until the log is twice full
//                                         then it goes, and the group gets a gap event about it
//
// A group needs the events that it has not acknowledged, and its dead letters.
//
// Invariants:
//   I1  A message that was not read goes only when its time is over, or the log three times full.
//   I2  The log never has more than twice its budget for long, messages left out.
//   I3  A log of messages that nobody read is gone through once, and again when it has grown.
//
// Not thread safe.
#pragma once

#include "crdt/store.hpp"
#include "gossip/gossip.hpp"
#include "node/calls/state.hpp"
#include "node/kit/inputs.hpp"
#include "node/kit/turn.hpp"
#include "node/services/groups/group_survey.hpp"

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

    EventKeeper(crdt::Store& store, const gossip::Gossip& gossip) : store_(store), gossip_(gossip) {
        store_.ask_before_events_go();
    }

    void on_tick(const Turn& turn);

    // False when the tag is not of this.
    bool on_fetched(std::uint64_t tag, std::span<const FetchedRecord> records, const Turn& turn);

    // Events that tell groups what they missed, now and then: these take room, too.
    [[nodiscard]] std::vector<WriteAsk> take_gaps(BootTime now);

private:
    struct Look {
        GroupSurvey survey;
        std::uint64_t next = 0;
        std::uint64_t end = 0;
        bool has_caught_up = false;  // otherwise groups may have done more than the survey shows
        std::vector<crdt::StoredEvent> mail{};  // that nobody read
    };

    void read_on(const Turn& turn);
    void conclude(const Turn& turn);
    void rest(BootTime until, std::uint64_t volumes);
    // One node of the mesh tells a group.
    [[nodiscard]] bool tells() const;

    crdt::Store& store_;
    const gossip::Gossip& gossip_;
    std::optional<Look> look_;
    BootTime rests_{};
    std::uint64_t enough_bytes_ = 0;              // a log as long is looked at in spite of that
    std::optional<std::uint64_t> round_;          // the log's end when it became due
    std::map<std::string, MissedEvents> missed_;  // not told yet
    std::optional<BootTime> told_;
};

}  // namespace starling::node
