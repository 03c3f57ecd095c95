// Keeps the map: beats on all direct links, signs this node's report, and floods those of others.
//
//   off ──need(), or a beat──> in use ──a minute without need──> fading ──10 s──> off
//
// Beats carry the time that is left, so all members start and end together. A fading node still
// beats, because its neighbours may use the map for a moment longer.
//
// Invariants:
//   I1  A node's report names the peers to which it has a direct link, and whose beats it hears.
//   I2  It signs a report at most every `report_pause`.
//   I3  The time that is left shrinks on each hop, so beats alone cannot keep the map alive.
//
// Not thread safe.
#pragma once

#include "node/routes/hop_map.hpp"
#include "node/routes/router.hpp"
#include "node/routes/seals.hpp"
#include "node/routes/stalls.hpp"

#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

namespace starling::node::routes {

class Hops {
public:
    static constexpr Duration beat_period = std::chrono::seconds{1};
    static constexpr Duration map_kept = std::chrono::minutes{1};
    static constexpr Duration report_pause = std::chrono::milliseconds{100};

    // All references outlive it.
    Hops(const RouterSetup& setup, const RouterHost& host, const Links& links, Seals& seals,
         const Stalls& stalls);

    // This node needs the map now.
    void need(BootTime now, Effects& out);

    void on_news(const NodeId& from, const HopNews& news, BootTime now, Effects& out);
    // Any other frame of its direct link, behind which a beat may be waiting.
    void on_heard(const NodeId& from, BootTime now);
    void on_refused(const NodeId& peer, BootTime now);
    void forget(const NodeId& peer);

    // Returns whether the map has changed, begun or ended.
    [[nodiscard]] bool on_tick(bool has_backlog, BootTime now, Effects& out);

    [[nodiscard]] std::optional<BootTime> next_deadline() const { return due_; }

    // Null unless it is in use.
    [[nodiscard]] const HopMap* map() const { return is_used_ ? &map_ : nullptr; }

    [[nodiscard]] bool is_running() const { return until_.has_value(); }

    [[nodiscard]] BootTime began() const { return began_; }

    // From then on, the direct link to this peer has failed unless the map has it.
    [[nodiscard]] std::optional<BootTime> expected_by(const NodeId& peer) const;

    // It was a hop within the last minute, and is none now.
    [[nodiscard]] bool is_lost(const NodeId& peer) const { return lost_.contains(peer); }

    // Whether the other one's report leaves out this peer, which so needs its floods from here.
    [[nodiscard]] bool is_beyond(const NodeId& peer, const NodeId& other) const;

private:
    struct Hop {
        LinkId link;
        BootTime expected_by{};
        Duration round_trip{};
        std::optional<Duration> last_sample{};
        Duration reported{};  // as its round trip
        Boot boot{};
        bool answers = false;
        BootTime next_beat{};  // of the peer; it is silent if nothing has come soon after this
        std::optional<BootTime> sent{};
        std::uint32_t their_us = 0;  // its last `sent_us`, and when that came
        BootTime their_at{};
        std::optional<std::uint32_t> their_hash{};  // until it is compared
        std::optional<BootTime> compare_at{};       // if the hashes still differ then
        bool must_send = false;
        bool must_ask = false;
        std::set<Prefix> owed{};  // reports
    };

    struct Lost {
        Boot boot;
        BootTime at{};
        std::optional<BootTime> refused{};
    };

    [[nodiscard]] bool may_run() const;
    [[nodiscard]] Duration patience(const NodeId& peer) const;
    void extend(BootTime until, const NodeId& by, BootTime now, Effects& out);
    void take(const NodeId& from, const SignedReport& whole);
    void pass_on(Prefix node, const NodeId& from);
    void on_beat(const NodeId& from, Hop& hop, const HopNews& news, BootTime now);
    void follow_links(BootTime now);
    void lose(const NodeId& peer, Hop& hop, BootTime now);
    void expire(bool has_backlog, BootTime now, Effects& out);
    void report(BootTime now);
    void compare(Hop& hop, BootTime now) const;
    void send(const NodeId& peer, Hop& hop, BootTime now, Effects& out) const;

    void report_soon(BootTime now);

    void look_by(BootTime time) { due_ = earlier(due_, time); }

    const SigningKey& key_;
    Boot boot_;
    const Verifier& verifier_;
    const RouterHost& host_;
    const Links& links_;
    Seals& seals_;
    const Stalls& stalls_;
    Decoder decoder_;
    HopMap map_;
    std::map<NodeId, Hop> hops_;
    std::map<NodeId, Lost> lost_;
    std::optional<BootTime> until_;  // of its use; nothing: it is off
    bool is_used_ = false;
    BootTime began_{};
    std::uint64_t links_version_ = 0;
    std::uint64_t number_ = 0;  // of the last report
    BootTime reported_{};
    std::optional<BootTime> report_at_;
    std::optional<BootTime> due_;
};

}  // namespace starling::node::routes
