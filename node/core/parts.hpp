// What a NodeCore is made of, and how its parts learn of each other.
//
//   frame ─ frames.cpp ─> one handler of one core         call ─ requests.cpp ─> one service
//                              └── settle(): news of each core to the others, once per step
//
// Included only in node/core, and by tests that corrupt a part.  Not thread safe.
#pragma once

#include "auction/auctions.hpp"
#include "base/codec.hpp"
#include "base/hash_index.hpp"
#include "crdt/store.hpp"
#include "gossip/gossip.hpp"
#include "node/blobs/blobs.hpp"
#include "node/core/call_steps.hpp"
#include "node/core/core.hpp"
#include "node/core/part_ticks.hpp"
#include "node/core/routing.hpp"
#include "node/core/services.hpp"
#include "node/core/wakeups.hpp"
#include "node/kit/mesh_level.hpp"
#include "node/kit/step_ids.hpp"
#include "node/kit/turn.hpp"
#include "node/kit/voter_clock.hpp"
#include "node/kit/write_hook.hpp"
#include "node/links/direct_writes.hpp"
#include "node/links/links.hpp"
#include "node/links/quota.hpp"
#include "node/links/removal_notices.hpp"
#include "node/links/rival_notices.hpp"
#include "node/links/rollback_marks.hpp"
#include "node/policy/standing_rules.hpp"
#include "node/services/gates/permits.hpp"
#include "node/services/groups/records/departed_floors.hpp"
#include "quorum/quorum.hpp"

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

namespace starling::node {

class MemberService;
struct NodeFacts;

struct NodeCore::Parts final : AddressBook {
    Parts(Setup setup_in, const Verifier& verifier_in, const RecordSource& records, Moment now,
          Effects& out);

    [[nodiscard]] std::optional<Route> route_to(const NodeId& peer) const override;
    [[nodiscard]] bool has_path_to(const NodeId& peer, BootTime now) const override;

    [[nodiscard, gnu::always_inline]] Turn turn(Moment now, Effects& out) const {
        return {links.linked(), flooded, clock.corrected(now), out};
    }

    [[nodiscard]] const NodeId& self() const { return gossip.id(); }

    // One of `services`. The caller includes the header of that service, and may give it work.
    template <class S>
    [[nodiscard]] S& the() {
        constexpr std::size_t index = Services::index_of<S>();
        wakeups.wake_service(index);
        return services.the<S>();
    }

    template <class S>
    [[nodiscard]] const S& the() const {
        return services.the<S>();
    }

    // Something reached this node that may concern any service: all get a tick at the end of the
    // turn.  Whoever knows better leaves it out, and settle() makes up for it.
    void touch() {
        touch(WakeOn::own_input);
        wakeups.wake_all();
    }

    // The same for an input that concerns only these cores, and the service that it is given to.
    void touch(WakeOn cores) {
        deadline.reset();
        services_touched = true;
        wakeups.announce(cores);
    }

    [[nodiscard]] NodeFacts facts(BootTime now) const;

    // Readiness for operators and probes: a mesh that needs a recovery is not ready.
    [[nodiscard]] bool seems_ready() const;

    // A voter that has just started does not vote until its peers have ruled out a disk rollback.
    [[nodiscard]] bool withholds_vote() const;

    // Whether this node has lost or restored its journal, and no peer has accepted its boot yet.
    [[nodiscard]] bool may_reuse_boot(const Turn& turn) const;

    // Carries the news of every core to the others, after each step.
    void settle(Moment now, Effects& out);
    void settle_voters(Moment now, Effects& out);
    void settle_links(Moment now, Effects& out);
    void settle_floods(std::span<const LinkChanged> changes, Moment now, Effects& out);
    void settle_relays();
    void on_link_changed(const LinkChanged& changed, Moment now, Effects& out);
    void on_member_changes(Moment now, Effects& out);
    void on_member_change(const gossip::MemberChange& change, Moment now, Effects& out);
    void tell_reachable();
    void look_who_answers();
    // HELLO, and what this node remembers of the peer.
    void greet(const NodeId& peer, Effects& out);
    void on_recalled(const NodeId& peer, const Recalled& recalled, Moment now, Effects& out);
    void salvage_votes(Moment now, Effects& out);
    void discard_votes(Effects& out);  // and grants: the disk counts as a lost one
    [[nodiscard]] bool owes_mark(const NodeId& peer) const;
    void look_for_vouchers(Moment now, Effects& out);
    void want_vouchers(Moment now, Effects& out);
    // Dials whoever this turn's frames are for.
    void want_receivers(Moment now, Effects& out);
    // core_levels.cpp
    void follow_level(const NodeId& from, const FrameHeader& header, Effects& out);
    // Whether the sender's release does not support the level of the mesh.
    [[nodiscard]] bool is_outdated(const NodeId& from, const FrameHeader& header) const;
    FrameVerdict refuse_protocol(const NodeId& from, const FrameHeader& header, Moment now,
                                 Effects& out);
    // core_removals.cpp
    void admit_former_members(Effects& out) const;
    void close_links_to(const NodeId& removed, Moment now, Effects& out);
    bool refuses_removed(const NodeId& from, Moment now, Effects& out);
    void withhold_from_removed(Effects& out) const;
    // core_routes.cpp
    [[nodiscard]] bool tick_router(Moment now, gossip::Input input, Effects& out);
    void settle_paths();
    [[nodiscard]] std::span<const NodeId> relays_from(const NodeId& peer);
    // core_tick.cpp
    void catch_up(Moment now, Effects& out);
    void check_ready(Moment now, Effects& out);
    [[nodiscard]] bool is_quiet(BootTime now, const Effects& out) const;
    void tick_all(Moment now, gossip::Input input, Effects& out);
    void tick_store(Moment now, Effects& out);
    void tick_services(Moment now, Effects& out);
    // Serves the calls between services and delivers their answers. Returns whether there were any.
    bool settle_calls(Moment now, Effects& out);
    void end_call(CallId call);
    [[nodiscard]] bool is_busy() const;
    [[nodiscard]] bool is_stopping() const;
    void settle_refusals();
    // Counts the frame. If there is no room, it must be treated as lost.
    [[nodiscard]] bool has_disk_for(Kind kind, std::size_t bytes);
    void tell_even(BootTime now, Effects& out);
    void collect_garbage(Moment now, Effects& out);
    [[nodiscard]] bool are_services_due(BootTime now) const;
    [[nodiscard]] std::optional<BootTime> next_deadline() const;
    void trace_health(const DriverHealth& now, Effects& out) const;  // what changed
    void fill_metrics(Metrics& answer) const;

    Setup setup;
    BootTime began;
    const Verifier& verifier;
    MeshLevel level;
    gossip::Gossip gossip;
    Decoder& decoder = gossip.commons().decoder;
    Links links;
    GossipHost router_host{gossip, level};
    Router router{{setup.key, setup.boot, setup.random_seed, verifier}, router_host, links};
    RemovalNotices notices{gossip, links};
    std::vector<NodeId> flooded;        // gossip's flood targets that are linked, ids ascending
    std::vector<NodeId> relays;         // of these, whom others' batches are passed on to
    std::vector<NodeId> kept;           // by the links, of late
    std::uint64_t overlay = 0;          // gossip's number of what `kept` and `relays` come from
    std::vector<NodeId> relays_beyond;  // the result of the last relays_from()
    std::vector<NodeId> reachable_voters;
    Marks marks;
    std::optional<NodeId> awaited;    // one who did not tell yet what it remembers of this node
    std::optional<Boot> used_before;  // this boot or a higher one, by what the disk has forgotten
    bool is_put_back = false;         // its votes are void, and are read before they are salvaged
    crdt::Store store;
    DirectWrites direct_writes{gossip, links, store};
    RivalNotices rivals{gossip, links, store};
    StandingRules rules;  // of the mesh
    quorum::Quorum quorum;
    auction::Auctions auctions;
    std::unique_ptr<MemberService> members;
    WriteHooks hooks;
    ServiceCalls calls;
    DecisionMetrics decisions;
    CauseLog causes{{setup.key.id(), setup.boot}, setup.causes_bytes != 0};
    CallSteps call_steps{causes};
    StepIds step_ids;
    Blobs blobs;
    Permits permits;
    VoterClock clock;
    DepartedFloors departed{store, gossip, calls, hooks};
    DriverHealth health;
    bool is_memory_low = false;
    std::uint64_t replicated_on_full_disk = 0;  // bytes
    Wakeups wakeups;
    PartTicks ticks{*this, wakeups, hooks.changes.size()};
    Services services;
    Quota quota;
    std::pair<bool, bool> refused;         // by the auctions: custody, and work
    std::map<NodeId, BootTime> rejected;   // when a REJECT last went to this sender
    std::map<NodeId, BootTime> differing;  // when another protocol of this sender was last named
    bool ready = false;
    std::vector<std::pair<CallId, TaskOfferAsk>> early_offers;  // kept until this node is ready
    std::uint64_t frames_refused = 0;
    std::uint64_t frames_from_removed = 0;
    // As it stood at the end of the last turn; nothing when more than gossip came in since.
    std::optional<std::optional<BootTime>> deadline;
    std::optional<BootTime> others_due;  // the same without heartbeats
    // Most turns are heartbeats.  Whatever is not gossip's or the links' is looked at when
    // something reached it, when it is due, and else once in `services_rest`.
    bool services_touched = true;
    std::optional<BootTime> services_due;  // as it stood when they were looked at last
    std::optional<BootTime> store_due;     // the same
    BootTime services_looked{};
};

}  // namespace starling::node
