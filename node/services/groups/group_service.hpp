// Consumer groups at this node: their programs, and what groups give out.
//
//   serve ──> this node's share of the group ──> work ──report──> commit
//   copy of a slot's record ──> its outputs are events here, each once
//
// Every node takes outputs from the records that were agreed on, whether it has members or not.
//
// Invariants:
//   I1  An output is an event of this node once the record that has it is here, and only then.
//   I2  Nothing is written or read for a group without programs here and without news.
//
// Not thread safe.
#pragma once

#include "node/calls/groups.hpp"
#include "node/calls/state.hpp"
#include "node/kit/reserved.hpp"
#include "node/kit/service.hpp"
#include "node/kit/write_hook.hpp"
#include "node/services/groups/event_keeper.hpp"
#include "node/services/groups/group_changes.hpp"
#include "node/services/groups/group_outputs.hpp"
#include "node/services/groups/group_sets.hpp"
#include "node/services/groups/group_share.hpp"
#include "node/services/groups/mail.hpp"

#include <algorithm>
#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

namespace starling::node {

class GroupService : public Service {
public:
    using Asks = std::tuple<GroupServeAsk, GroupReportAsk, GroupResetAsk, GroupRequeueAsk,
                            GroupFinishAsk, GroupSeenAsk>;

    explicit GroupService(const Cores& cores)
        : store_(cores.store),
          gossip_(cores.gossip),
          around_{cores.store, cores.gossip, cores.rules, cores.gossip.id(), cores.setup.boot},
          outputs_(cores.store),
          changes_(cores.store),
          keeper_(cores.store, cores.gossip) {
        cores.hooks.events.push_back({reserved_prefix, check_own_type});
        cores.hooks.copies.push_back({group_prefix, sets_with});
    }

    void on(CallId call, const GroupServeAsk& ask, const Turn& turn);
    void on(CallId call, const GroupReportAsk& ask, const Turn& turn);

    void on(CallId call, const GroupResetAsk& ask, const Turn& /*turn*/) {
        changes_.begin(call, ask);
    }

    void on(CallId call, const GroupRequeueAsk& ask, const Turn& /*turn*/) {
        changes_.begin(call, ask);
    }

    void on(CallId call, const GroupFinishAsk& ask, const Turn& turn);
    void on(CallId call, const GroupSeenAsk& ask, const Turn& turn);

    // The same for a publisher that the policy makes wait: it is told `written`, or not_seen.
    void await(CallId call, const GroupSeenAsk& ask, std::optional<Written> written,
               const Turn& turn);

    void on_call_ended(CallId call);

    // What its programs have in hand is finished and agreed on; the others get the rest.
    void drain() {
        around_.is_draining = true;
        for (auto& [name, share] : shares_) share.drain();
    }

    [[nodiscard]] bool is_busy() const {
        return std::ranges::any_of(shares_, [](const auto& each) { return each.second.is_busy(); });
    }

    bool on_fetched(std::uint64_t tag, std::span<const FetchedRecord> records, const Turn& turn);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;
    void measure(Metrics& metrics) const;

    // The copy of an agreed record under group_prefix changed.
    void on_copy(const crdt::Change& copy, const Turn& turn);

    // What it wants written.  The answers come to on_answer().
    [[nodiscard]] std::vector<std::pair<CallId, WriteAsk>> act(const Turn& turn);

    // False: the call is none of these.
    bool on_answer(CallId call, ByteView body, BootTime now);

private:
    struct Writing {
        std::string group;
        std::optional<std::uint32_t> slot;
    };

    struct Reading {
        std::uint64_t from = 0;
        std::uint64_t end = 0;
    };

    // Who waits until groups have done an event.
    struct Seeing {
        CallId call;
        Floor place;
        std::uint32_t slot = 0;
        std::vector<std::string> groups;  // that have not
        BootTime until{};
        std::optional<Written> written;
    };

    // False: it was answered.
    [[nodiscard]] bool look(Seeing& seeing, const Turn& turn);
    void read_on(const Turn& turn);
    void take_events(std::span<const FetchedRecord> records, WallTime now);
    void take_finished(std::uint64_t tag, std::span<const FetchedRecord> records, const Turn& turn);
    void take_work(std::uint64_t tag, std::span<const FetchedRecord> records, const Turn& turn);

    crdt::Store& store_;
    const gossip::Gossip& gossip_;
    GroupShare::Around around_;
    GroupOutputs outputs_;
    GroupChanges changes_;
    EventKeeper keeper_;
    std::map<std::string, GroupShare> shares_;
    std::map<CallId, Writing> writing_;
    std::uint64_t last_write_ = 0;
    std::uint64_t last_work_ = 0;
    std::optional<Reading> reading_;
    std::map<std::uint64_t, std::pair<CallId, GroupFinishAsk>> finishing_;  // by tag
    std::list<Seeing> seeing_;
};

}  // namespace starling::node
