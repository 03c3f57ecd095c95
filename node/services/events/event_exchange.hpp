// Events that a node missed as it caught up by a snapshot (crdt/event_gaps.hpp): others may still
// have them.
//
//   taker ── events_wanted(gaps, place) ──> giver ──reads on in its log──> events_given ──> taker
//                 ^─────────────── until the end of the log: the gaps are closed ─────────────┘
//
// Invariants:
//   I1  The giver keeps nothing between two questions.
//   I2  One node is asked at a time.  Its answer closes the gaps that it has whole.  The others are
//       given up once every member has answered some times, or after `given_up_after`.  A last
//       round first takes from every peer the part that it has. Groups get a gap event then.
//   I3  An event is taken once, though a giver that moves unread messages gives it twice, and a
//       node that restarts in the middle asks for all again.
//   I4  All pages of an answer come from one boot of the giver. After a restart the giver may have
//       another disk, on which the offsets differ, so the taker starts again from the first page.
//
// Not thread safe.
#pragma once

#include "base/fields.hpp"
#include "base/kinds.hpp"
#include "base/limits.hpp"
#include "crdt/store.hpp"
#include "node/kit/service.hpp"
#include "node/kit/turn.hpp"
#include "node/kit/write_hook.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string_view>
#include <tuple>
#include <vector>

namespace starling::node {

// Events of these gaps, from this place in your log on.
struct EventsWanted {
    static constexpr Kind kind = Kind::events_wanted;
    static constexpr std::string_view name = "events_wanted";
    static constexpr std::size_t body_bytes = limits::body_bytes;

    std::uint64_t question = 0;
    std::uint64_t from = 0;
    std::vector<crdt::EventGap> gaps;

    void encode(Writer& out) const;
    static bool decode(Reader& in, EventsWanted& out);
};

struct EventsGiven {
    static constexpr Kind kind = Kind::events_given;
    static constexpr std::string_view name = "events_given";
    static constexpr std::size_t body_bytes = limits::body_bytes;

    std::uint64_t question = 0;
    std::uint64_t next = 0;     // ask on from there
    bool is_last = false;       // there is nothing behind it
    bool has_gaps = false;      // the giver did not get all of them itself
    std::vector<Bytes> events;  // each a StoredEvent
    Bytes whole{};              // with has_gaps: a byte for each gap, 1 if the giver got all of it
    Boot boot{};                // of the giver

    void encode(Writer& out) const;
    static bool decode(Reader& in, EventsGiven& out);
};

class EventExchange final : public Service {
public:
    using Frames = std::tuple<EventsWanted, EventsGiven>;

    static constexpr std::size_t given_at_once = 4;  // others ask again
    static constexpr std::size_t given_bytes = limits::fetch_bytes;
    static constexpr Duration answer_awaited = std::chrono::seconds{5};
    static constexpr Duration round_rest = std::chrono::milliseconds{500};
    static constexpr int rounds = 3;  // of asking everybody, before the last one
    static constexpr Duration given_up_after = std::chrono::minutes{1};

    explicit EventExchange(const Cores& cores);

    void on(const NodeId& from, const EventsWanted& wanted, const Turn& turn);
    void on(const NodeId& from, const EventsGiven& given, const Turn& turn);
    bool on_fetched(std::uint64_t tag, std::span<const FetchedRecord> records,
                    const Turn& turn) override;
    void on_tick(const Turn& turn) override;
    [[nodiscard]] std::optional<BootTime> next_deadline() const override;

    [[nodiscard]] WakeOn wakes_on() const override {
        return WakeOn::store | WakeOn::any_input_before_deadline;
    }

private:
    struct Asking {
        NodeId giver;
        std::vector<crdt::EventGap> gaps;
        std::uint64_t from = 0;
        std::uint64_t events = 0;  // that came
        BootTime until{};
        std::vector<crdt::EventGap> whole{};  // those of `gaps` that the giver has all of
        Boot boot{};                          // of the giver, when it sent the first page
    };

    struct Giving {
        NodeId taker;
        EventsWanted wanted;
        std::uint64_t end = 0;
    };

    // The gaps that were open at one moment, and how they were asked for since.
    struct Search {
        std::set<crdt::Dot> ends{};  // of the gaps
        BootTime since{};
        int rounds = 0;               // in which every member answered
        std::set<NodeId> answered{};  // in this round
        bool is_last_round = false;
    };

    [[nodiscard]] EventsGiven answer_to(const EventsWanted& wanted, std::uint64_t next) const;
    void narrow(const EventsGiven& given);
    void close(std::span<const crdt::EventGap> gaps, const Turn& turn);
    void end_round(const Turn& turn);
    void begin(const Turn& turn);
    void ask(const Turn& turn);

    crdt::Store& store_;
    const gossip::Gossip& gossip_;
    const WriteHooks& hooks_;
    Boot boot_;
    std::optional<Asking> asking_;
    std::set<crdt::Dot> came_;  // for the gaps that are open
    std::set<NodeId> tried_;    // in this round
    Search search_;
    BootTime rests_{};
    std::uint64_t question_;  // beyond those of earlier boots, whose answers may still come
    std::map<std::uint64_t, Giving> giving_;
    std::uint64_t last_given_ = 0;
};

}  // namespace starling::node
