// Writes of strict keys (node/policy/policy.hpp): a majority of the voters agrees on them, then
// every node gets a copy.
//
//   write ──> register ──agreed──> copy in the store ──durable──> program told
//                ├─ refused ──> told as soon as the copy that stands is here, too
//                └─ agreed at another node (quorum/homes.hpp) ──> its copy comes from there
//
//   voter accepted a version ──0.5 s without a copy──> it reads the register, spreads one
//                              (longer for a long value on a slow link)
//   removed ──ten minutes──> its empty copies go, too
//
// Invariants:
//   I1  A program hears of a version when its copy is in this node's store: what it reads then is
//       not older than what it was told.
//   I2  A copy shows only what a majority agreed on, and copies never go back.
//   I3  Every write is answered once, at the latest at its deadline.  Its copy is spread also if
//       its program is gone.
//   I4  A copy follows all that its writer's node had seen, or keeps that position, by which
//       readers tell that they are behind.  A home waits for it, a second at most
//       (node/kit/position.hpp).
//   I5  A write is answered with the version that it made, also when it is repeated.  A copy
//       carries the id of the write that made it, or none.
//   I6  A copy follows the batch of its key's last transaction, so no node shows half of that.
//
// Not thread safe.
#pragma once

#include "base/timers.hpp"
#include "crdt/store.hpp"
#include "node/calls/state.hpp"
#include "node/kit/position.hpp"
#include "node/kit/service.hpp"
#include "node/kit/service_calls.hpp"
#include "node/kit/turn.hpp"
#include "node/policy/standing_rules.hpp"
#include "node/services/state/state_steps.hpp"
#include "quorum/quorum.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace starling::node {

// What is to be spread, and for whom.
struct AgreedCopy {
    std::string key;
    std::uint64_t version = 0;
    Bytes record;                   // empty: removed
    bool is_last = false;           // nothing is agreed under this key: all copies go
    std::optional<CallId> program;  // who is told
    WriteOptions options;           // of the copy
    std::uint64_t made = 0;     // the version that the program's write made: this or an older one
    bool is_recovered = false;  // a forced recovery made it, so earlier copies may never come
    bool is_expiry = false;     // this version removed an expired value
};

class StrictKeys {
public:
    // All outlive it.
    StrictKeys(const Cores& cores, StateSteps& steps);

    static constexpr std::size_t reclaims_max = 64;  // in flight

    void write(CallId program, const WriteAsk& ask, const Turn& turn);

    // Answers a transaction whose lock has failed, once the store has what the voters showed.
    // REQUIRES: this node has the batch that the snapshot names.
    void refuse(CallId program, const quorum::Edit& edit, quorum::CallEnded ended,
                const Turn& turn);

    // Asks the voters to remove the expired value if the key still has this version. False: that
    // request is in flight, or too many others are.
    bool reclaim(const std::string& key, std::uint64_t version, const Turn& turn);
    [[nodiscard]] bool can_reclaim(BootTime now);

    void on_call_ended(CallId program);

    // Asks a majority.  The program comes to take_readers() once the store has their version.
    void read(CallId program, const LatestAsk& ask, const Turn& turn);

    [[nodiscard]] std::vector<std::pair<CallId, std::string>> take_readers() {
        return std::exchange(readers_, {});
    }

    // Whether this node lacks state that the writer of this copy had seen.
    [[nodiscard]] bool is_behind(ByteView record);

    // A copy changed here.
    void on_copy(const std::string& key, BootTime now);

    // Copies that are to be written now. `round_trip` is the longest one to a member.
    [[nodiscard]] std::vector<AgreedCopy> on_tick(Duration round_trip, const Turn& turn);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

private:
    struct Asked {
        std::string key;
        std::optional<CallId> program;  // nothing: it is gone, or a voter looks
        WriteOptions options;
        std::uint64_t here = 0;  // version of the copy when it was asked
        bool removes = false;
        std::optional<quorum::Edit> edit{};  // of a program
        std::uint64_t made = 0;              // the version that the write made, once it is agreed
        bool reclaims = false;
        BootTime deadline{};
    };

    // Who is told how it ended once the store has this version.
    struct Told {
        CallId program;
        std::string key;
        std::string agent;
        std::uint64_t version = 0;
        BootTime until{};
        quorum::CallEnded ended;
        std::optional<quorum::Edit> edit{};
        bool is_spread = false;
    };

    // A copy that waits for the position of its writer, or behind one of its key that does.
    struct Held {
        quorum::Snapshot snapshot;
        Asked asked;
        Bytes position;
        NodeId asker;
        BootTime since{};
    };

    [[nodiscard]] quorum::Caller caller(Asked asked, Duration within, BootTime now);
    void take_in_order(const Turn& turn);
    void take(const quorum::CallEnded& ended, const Turn& turn);
    void take_applied(const quorum::CallEnded& ended, Asked asked, const Turn& turn);
    [[nodiscard]] static bool is_of_another(const quorum::CallEnded& ended, const Asked& asked);
    void take_looked(const quorum::CallEnded& ended, Asked asked, const Turn& turn);
    void tell(const Turn& turn);
    void spread_for_others(const Turn& turn);
    void look_after_copies(Duration round_trip, const Turn& turn);
    void end_removed(const Turn& turn);
    void release_held(const Turn& turn);
    void spread(const quorum::Snapshot& snapshot, Asked asked, const Turn& turn);
    void drop_spent_id(AgreedCopy& copy, const Turn& turn);
    [[nodiscard]] bool is_live(const std::string& key, Effects& out);
    [[nodiscard]] Error error_of(const Told& told, const Turn& turn);
    [[nodiscard]] Error refusal_by_rules(const Told& told) const;

    quorum::Quorum& quorum_;
    ServiceCalls& calls_;
    crdt::Store& store_;
    const StandingRules& rules_;
    StateSteps& steps_;
    Position position_{store_};
    std::vector<Held> held_;
    std::optional<BootTime> held_due_;
    std::vector<std::pair<quorum::CallEnded, BootTime>> early_;  // I6, and since when
    std::optional<BootTime> early_due_;
    std::vector<std::pair<CallId, std::string>> readers_;
    std::map<CallId, Asked> asked_;
    std::vector<Told> told_;
    std::vector<AgreedCopy> copies_;
    Timers<std::string> accepted_;  // names whose copies a voter looks at
    Timers<std::string> removed_;   // empty copies that may go
    Timers<std::string> reclaims_;  // until the copy changes, or the request is repeated
};

// Shows whoever expected something else the value that stands under a key.
[[nodiscard]] Error conflict_about(const std::string& key, const std::vector<crdt::View>& views,
                                   WallTime now);
// The same for a condition that does not hold.
[[nodiscard]] Error condition_false(const std::string& key, const std::vector<crdt::View>& views,
                                    WallTime now);

}  // namespace starling::node
