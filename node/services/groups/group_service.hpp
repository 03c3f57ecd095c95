// Consumer groups on this node: their consumers, and the events that groups emit.
//
//   serve ──> this node's share of the group ──> delivery ──report──> commit
//   replica of a slot's record ──> its outputs become events here, each once
//
// Every node takes outputs from the committed records, whether it has consumers or not.
//
// Invariants:
//   I1  An output is an event of this node once the record that has it is here, and only then.
//   I2  Nothing is written or read for a group without consumers here and without news.
//
// Not thread safe.
#pragma once

#include "node/calls/groups.hpp"
#include "node/kit/service.hpp"
#include "node/services/groups/delivery/consumer_liveness.hpp"
#include "node/services/groups/delivery/group_shares.hpp"
#include "node/services/groups/mail/mail_keeper.hpp"
#include "node/services/groups/management/group_changes.hpp"
#include "node/services/groups/records/group_outputs.hpp"
#include "node/services/groups/records/group_sets.hpp"
#include "node/services/groups/records/held_ids.hpp"
#include "node/services/groups/retention/event_keeper.hpp"
#include "node/services/groups/retention/event_sweeper.hpp"

#include <algorithm>
#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <tuple>
#include <vector>

namespace starling::node {

class GroupService final : public Service {
public:
    using Asks =
        std::tuple<GroupServeAsk, GroupReportAsk, GroupDrainAsk, GroupResetAsk, GroupRemoveAsk,
                   GroupRequeueAsk, DeadEventAsk, GroupFinishAsk, GroupSeenAsk>;
    using Frames = std::tuple<ConsumersCutOff, GroupLogWanted, GroupLogGiven>;

    explicit GroupService(const Cores& cores);

    void on(CallId call, const GroupServeAsk& ask, const Turn& turn);
    void on(CallId call, const GroupReportAsk& ask, const Turn& turn);
    void on(CallId call, const GroupDrainAsk& ask, const Turn& turn);
    void on(CallId call, const GroupResetAsk& ask, const Turn& turn);
    void on(CallId call, const GroupRemoveAsk& ask, const Turn& turn);
    void on(CallId call, const GroupRequeueAsk& ask, const Turn& turn);
    void on(CallId call, const DeadEventAsk& ask, const Turn& turn);
    void on(CallId call, const GroupFinishAsk& ask, const Turn& turn);
    void on(CallId call, const GroupSeenAsk& ask, const Turn& turn);
    void on_call_ended(CallId call) override;

    // Null if this node has no such delivery or consumer.
    [[nodiscard]] const std::string* agent_of_delivery(const std::string& id) const;
    [[nodiscard]] const std::string* agent_of_consumer(const std::string& id) const;

    void on(const NodeId& from, const ConsumersCutOff& frame, const Turn& turn) {
        liveness_.on_cut_off(from, frame, turn.now.boot_time);
    }

    void on(const NodeId& from, const GroupLogWanted& wanted, const Turn& turn) {
        lender_.on(from, wanted, turn);
    }

    void on(const NodeId& from, const GroupLogGiven& given, const Turn& turn);

    void on_member(const gossip::MemberChange& change, const Turn& turn) override {
        liveness_.on_member(change, turn.now.boot_time);
        shares_.wake_all();
    }

    // Deliveries in flight are finished and committed; other nodes get the rest.
    void drain() override { context_.is_draining = true; }

    [[nodiscard]] bool is_busy() const override {
        return std::ranges::any_of(shares_.awake(),
                                   [](const auto& each) { return each.second->is_busy(); });
    }

    bool on_fetched(std::uint64_t tag, std::span<const FetchedRecord> records,
                    const Turn& turn) override;
    void on_tick(const Turn& turn) override;
    [[nodiscard]] std::optional<BootTime> next_deadline() const override;
    void measure(Metrics& metrics) const override;

    void check(Invariants& found) const override {
        for (const auto& [name, share] : shares_.all()) share.check(found);
    }

    [[nodiscard]] WakeOn wakes_on() const override { return WakeOn::any_input; }

private:
    // A call that waits until groups have acknowledged an event.
    struct Seeing {
        CallId call;
        SubjectPlace event;               // with its subject in an ordered group
        std::vector<std::string> groups;  // that have not
        BootTime until{};
        std::uint32_t spread = 0;
        // Of each group's partition when it lacked the event, so these pages cannot list it.
        std::map<std::string, std::uint64_t> pages_epochs{};
        std::string type{};  // empty: the caller has not named it

        // The event's time is read from the log, and only if a group has left out events by time.
        struct Search {
            std::uint64_t tag;   // 0: it has not begun
            std::uint64_t from;  // the window of event numbers that is being read
            std::uint64_t next;
            std::uint64_t end;
            bool is_over = false;
        };

        Search search{0, 0, 0, 0, false};
        std::optional<std::uint64_t> published_ms{};
    };

    void on_copy(const crdt::Change& copy, const Turn& turn);
    void hold_id(const crdt::IdentifiedWrite& write, const Turn& turn);
    void list_presence(std::vector<AgentPresence>& all) const;
    [[nodiscard]] std::vector<GroupProgress> progress() const;
    // False: it was answered.
    [[nodiscard]] bool look(Seeing& seeing, const Turn& turn);
    // False: not yet. Errors: event_rejected, and not_seen if the group will never show it.
    [[nodiscard]] Result<bool> has_handled(const std::string& name, Seeing& seeing, Effects& out);
    void seek(Seeing& seeing, Effects& out);
    void take_sought(std::uint64_t tag, std::span<const FetchedRecord> records, const Turn& turn);
    void find_event(GroupChange change, const std::string& place, const Turn& turn);
    void take_found(std::uint64_t tag, std::span<const FetchedRecord> records, const Turn& turn);
    void settle_losses(const std::string& group, Effects& out);
    void take_work(std::uint64_t tag, std::span<const FetchedRecord> records, const Turn& turn);

    crdt::Store& store_;
    EventLosses losses_;
    LogLender lender_;
    LossInheritance inheritance_;
    GroupContext context_;
    ConsumerLiveness liveness_;
    GroupOutputs outputs_;
    GroupSets sets_;
    HeldIds held_ids_;
    GroupChanges changes_;
    EventKeeper keeper_;
    MailKeeper mail_keeper_;
    EventSweeper sweeper_;
    GroupShares shares_;
    std::uint64_t last_find_ = 0;
    std::map<std::uint64_t, GroupChange> finding_;  // by tag: changes that wait for their event
    std::list<Seeing> seeing_;
};

}  // namespace starling::node
