// Takes the conflicts that a merge rule leaves open up the ladder (starling/conflict.hpp).
//
// Every node compares its rows of a key with the key's records, and derives the next step from the
// two. So it does not matter which node took the last step, or whether that node is still there.
//
//   key or record changed ──> plan ──timer, by rank──> lane ──free slot──> step ──> plan again
//
// Invariants:
//   I1  A resolution is written only at a node whose rows are exactly those of the record.
//   I2  A resolved record is closed by a node that has seen its rows replaced. Until then any node
//       writes the resolution, so the loss of a node or a disk does not lose it.
//   I3  At most 16 steps of one lane run at this node. Each arbiter has a lane of its own.
//   I4  A conflict that waits for a person costs no timer and no message.
//
// Not thread safe.
#pragma once

#include "features/ladder/service/conflict_counts.hpp"
#include "features/ladder/service/escalation.hpp"
#include "features/ladder/service/rung_runner.hpp"
#include "node/kit/position.hpp"
#include "node/kit/service.hpp"
#include "node/kit/step_timers.hpp"
#include "node/kit/strict_records.hpp"

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>

namespace starling::node {

class LadderService final : public Service {
public:
    using Asks = std::tuple<EscalationsAsk, ConflictResolveAsk>;

    explicit LadderService(const Cores& cores);

    // ladder_calls.cpp
    void on(CallId call, const EscalationsAsk& ask, const Turn& turn);
    void on(CallId call, const ConflictResolveAsk& ask, const Turn& turn);

    void on_call_ended(CallId call) override { resolving_.erase(call); }

    void on_member(const gossip::MemberChange& change, const Turn& turn) override;
    void on_tick(const Turn& turn) override;
    [[nodiscard]] std::optional<BootTime> next_deadline() const override;
    void measure(Metrics& metrics) const override;

    [[nodiscard]] WakeOn wakes_on() const override { return WakeOn::own_input; }

private:
    enum class Step : std::uint8_t { none, open, take_over, run, decide, supersede, write, close };

    // How this node's rows relate to those of a record.
    enum class Rows : std::uint8_t { unseen, same, replaced };

    struct Plan {
        Step step{};
        Duration delay{};
        StepRank rank = StepRank::equal;
    };

    // A conflict that is about to be escalated, or a record that is not closed.
    struct Item {
        std::string key;
        std::optional<LadderRecord> record{};
        std::uint64_t version = 0;  // of the record
        Step planned{};
        BootTime since{};  // when that step was planned
        BootTime retry_at{};
        std::string queued_in{};               // a lane
        std::string running_in{};              // a lane
        std::optional<RungVerdict> verdict{};  // that is not in the record yet
        bool has_written = false;
    };

    struct Lane {
        std::deque<std::string> waiting;
        std::size_t running = 0;
        BootTime paused_until{};
    };

    // The newest record of a conflict, or the name that a new one gets.
    struct Current {
        std::string name;
        std::optional<LadderRecord> record{};
    };

    using Edit = std::function<bool(LadderRecord& record)>;
    using Edited = std::function<void(const Result<LadderRecord>& record, const Turn& turn)>;

    // ladder_service.cpp: what to do, and when
    void on_record(const StrictRecord& stored, const Turn& turn);
    void review(const std::string& key, const Turn& turn);
    void forget(const std::string& name);
    [[nodiscard]] Plan plan_for(const Item& item, const Turn& turn);
    [[nodiscard]] Plan plan_for_open(const Item& item, const LadderRecord& record,
                                     const Turn& turn);
    void schedule(const std::string& name, Item& item, const Turn& turn);
    [[nodiscard]] std::string lane_of(const Item& item) const;
    void run_lane(const std::string& name, Lane& lane, const Turn& turn);
    void release(Item& item);
    void end_step(const std::string& name, bool has_failed, const Turn& turn);

    // ladder_steps.cpp
    [[nodiscard]] std::optional<LocalConflict> conflict_at(const std::string& key,
                                                           const Turn& turn);
    [[nodiscard]] Current current_of(const LocalConflict& conflict, const Turn& turn);
    [[nodiscard]] Rows rows_of(const LadderRecord& record, const Turn& turn);
    void take_step(const std::string& name, Item& item, const Turn& turn);
    void take_record_step(Item& item, const LadderRecord& record, const Turn& turn);
    void open(const std::string& name, const LocalConflict& conflict, const Turn& turn);
    void edit(const std::string& name, Edit edit, Edited then, const Turn& turn);
    void edit_in_step(const std::string& name, Edit edit, const Turn& turn);
    [[nodiscard]] Edit deciding(const std::string& key, RungVerdict verdict,
                                const Turn& turn) const;
    void close(const LadderRecord& record, const Turn& turn);
    // Returns the version of the write; nothing if it was not made (I1).
    std::optional<std::string> write_resolution(const LadderRecord& record, const Turn& turn,
                                                const Cause& caller = {});

    // ladder_calls.cpp
    void describe(Contest& contest, const Turn& turn);
    void resolve_concurrent(CallId call, const ConflictResolveAsk& ask, const crdt::View& view,
                            const Rival& chosen, const Turn& turn);
    void resolve_by_write(CallId call, const ConflictResolveAsk& ask, std::vector<WriteStep> steps,
                          const Cause& conflict, const Turn& turn);
    void resolve_by_record(CallId call, const LadderRecord& record, const RungVerdict& verdict,
                           const Turn& turn);

    const gossip::Gossip& gossip_;
    crdt::Store& store_;
    StandingRules& rules_;
    ServiceCalls& calls_;
    CauseLog& causes_;
    LadderDriver self_;
    Position position_;
    StrictRecords records_;
    RungRunner runner_;
    StepTimers timers_;
    StepTimers expiries_;  // of closed records
    ConflictCounts counts_;
    std::map<std::string, Item> items_;              // by the name of the record
    std::multimap<std::string, std::string> names_;  // of the items, by key
    std::set<std::string> changed_;                  // keys to review
    std::map<std::string, Lane> lanes_;
    std::set<CallId> resolving_;
    std::uint64_t policy_ = 0;  // the version under which all conflicts were reviewed
};

}  // namespace starling::node
