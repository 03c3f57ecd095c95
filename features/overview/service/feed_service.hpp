// Tells clients what changed in the mesh, by topic.
//
//   replicated state, events, members ──────────────────────┬──every 500 ms──> one item per topic
//   tasks, agents and reservations of others ──feed_pulse───┘
//
// Invariants:
//   I1  A viewer gets at most one item per topic in each `period`, with at most `names_max` names.
//   I2  The first beat waits up to `patience` for the first pulse of each member. Every change
//       after that beat is followed by an item of its topic.
//   I3  Without a viewer here or at another node, the service sends nothing and has no timer.
//
// Not thread safe.
#pragma once

#include "crdt/values.hpp"
#include "features/overview/calls.hpp"
#include "features/overview/service/overview_frames.hpp"
#include "node/kit/service.hpp"

#include <bitset>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string_view>
#include <tuple>

namespace starling::node {

class FeedService final : public Service {
public:
    using Asks = std::tuple<FeedAsk>;
    using Frames = std::tuple<FeedPulse>;

    static constexpr Duration period = std::chrono::milliseconds{500};
    static constexpr Duration beat = std::chrono::seconds{5};  // also renews the request for pulses
    static constexpr Duration pulses_last = std::chrono::seconds{12};
    static constexpr Duration patience = std::chrono::seconds{1};
    static constexpr std::size_t names_max = 10;

    explicit FeedService(const Cores& cores);

    void on(CallId call, const FeedAsk& ask, const Turn& turn);
    void on(const NodeId& from, const FeedPulse& pulse, const Turn& turn);
    void on_member(const gossip::MemberChange& change, const Turn& turn) override;
    void on_call_ended(CallId call) override;
    void on_tick(const Turn& turn) override;
    [[nodiscard]] std::optional<BootTime> next_deadline() const override;

    [[nodiscard]] WakeOn wakes_on() const override { return WakeOn::any_input_before_deadline; }

private:
    using Topics = std::bitset<feed_topic_names.size()>;

    struct Viewer {
        Topics topics{};
        BootTime beat_at{};
        bool has_begun = false;  // it has had its first beat
    };

    // Another node that has viewers.
    struct Subscriber {
        BootTime until{};
        FeedPulse sent{};
    };

    // Without a name, the change is of something that the item cannot name.
    void note(FeedTopic topic, std::string_view name = {}, std::uint64_t count = 1);
    void note_change(const crdt::Change& change);
    void note_reserved(std::string_view key);
    void note_pulse(const NodeId& from, const FeedPulse& pulse);
    [[nodiscard]] FeedPulse own_pulse() const;
    [[nodiscard]] bool needs_pulses() const;
    void ask_for_pulses(const Turn& turn);
    void send_pulses(const Turn& turn);
    void send_changes(const Turn& turn);
    void send_beats(const Turn& turn);

    const gossip::Gossip& gossip_;
    const crdt::Store& store_;
    const auction::Auctions& auctions_;
    const Activity& activity_;
    std::map<CallId, Viewer> viewers_;
    std::map<NodeId, Subscriber> subscribers_;
    std::map<FeedTopic, FeedItem> pending_;
    std::map<NodeId, FeedPulse> pulses_;  // the last one of each member, this node included
    std::set<NodeId> awaited_;            // I2
    std::uint64_t events_end_ = 0;
    std::size_t contested_ = 0;
    BootTime send_at_{};
    std::optional<BootTime> renew_at_;  // nothing: no viewer needs pulses
};

}  // namespace starling::node
