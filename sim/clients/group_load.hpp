// Programs that publish events, and members of a consumer group that handle them.
//
//      publish work(n) ──> group ──a member, a little later──> done(n)        every output once
//                            ^── reset, at some time ── all events again, all outputs anew
//
// The group is made with the first event.  Members sit on the first hosts and come back with them.
// With shared subjects, several hosts publish to one subject at the same instant.
//
// Invariants:
//   events_are_kept         in the end every node has each event that was acknowledged, once
//   events_come_out_once    between two resets no event has two outputs, at any node
//   events_come_in_order    outputs of one subject come in the order of each publisher's events
//   events_are_handled      each event that was acknowledged has an output at every node, after a
//                           reset too, if there was time for it after the last fault; or it is a
//                           dead letter because three members in a row were lost
//   replays_are_the_same    each output is made of its event as it is, bit for bit
//   sets_count_once         a count that handlers read and set is that of their outputs
//
// Not thread safe.
#pragma once

#include "node/calls/events.hpp"
#include "node/calls/groups.hpp"
#include "node/calls/state.hpp"
#include "sim/clients/paced_load.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace starling::sim {

class GroupLoad final : public PacedLoad {
public:
    GroupLoad(const LoadSetup& setup, Findings& findings);

    void on_answer(std::uint32_t host, CallId call, ByteView body, bool last,
                   Duration now) override;
    void on_crash(std::uint32_t host) override;
    void conclude(Duration now) override;

private:
    struct Published {
        Duration at{};
        std::uint32_t publisher = 0;
        std::string version;  // empty: nobody knows whether it is there
    };

    // A report that is due.
    struct Handled {
        std::uint32_t host = 0;
        WorkReport report;
    };

    // A handler that reads its count.
    struct Tallying {
        std::string key;
        WorkReport report;
        Duration takes{};
    };

    // What a node shows in the end, in the order in which it came.
    struct Replica {
        bool whole = false;
        std::vector<std::pair<std::uint64_t, CloudEvent>> events;  // by number
        std::vector<CloudEvent> outputs;
        std::vector<std::map<std::string, std::uint64_t>> tallies;  // before them, and after
    };

    // What was handled, and how often the group had begun anew.
    struct Handling {
        std::uint64_t reset = 0;
        const std::pair<std::uint64_t, CloudEvent>* event = nullptr;
    };

    void work(Duration now, Clients& clients) override;
    void survey(Duration now, Clients& clients) override;
    [[nodiscard]] std::optional<Duration> next_timer() const override;

    void publish(std::uint64_t number, Duration now, Clients& clients);
    void join(std::uint32_t host, Clients& clients);
    void reset_group(Clients& clients);
    void read(std::uint32_t host, const std::string& after);
    void on_work(std::uint32_t host, const GroupWork& work, Duration now);
    void on_tally(std::uint32_t host, Tallying tallying, const EntryPage& page, Duration now);
    void list_tallies(std::uint32_t host);
    void check_tallies(std::uint32_t host, const Replica& replica, Duration now);
    void on_page(std::uint32_t host, const EventPage& page);
    void check_events(std::uint32_t host, const Replica& replica, Duration now);
    void check_outputs(std::uint32_t host, const Replica& replica, Duration now);
    [[nodiscard]] std::map<std::string, Handling> expected(const Replica& replica) const;
    void check_handled(std::uint32_t host, const Replica& replica,
                       const std::set<std::uint64_t>& handled, Duration now);

    std::map<std::uint64_t, Published> published_;
    std::map<CallKey, std::uint64_t> waiting_;  // for the answer to the publication of this number
    std::map<std::uint32_t, CallId> members_;
    std::optional<Duration> looks_;  // for members that are missing
    std::multimap<Duration, Handled> handled_;
    std::uint64_t works_ = 0;
    std::optional<Duration> resets_;  // when the group is to begin anew
    std::optional<CallKey> resetting_;
    bool is_reset_ = false;  // it was told that it did
    std::set<CallKey> reading_;
    std::map<CallKey, Tallying> tallying_;
    std::set<CallKey> listing_;
    std::set<CallKey> mourning_;    // these ask for dead letters
    std::set<std::uint64_t> dead_;  // events
    std::map<std::uint32_t, Replica> replicas_;
};

}  // namespace starling::sim
