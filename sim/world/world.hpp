// A mesh in one process on virtual time: hosts, network, disks, the plan's faults, clients, checks.
//
//      Plan ──> World ── earliest appointment ──> network | host | fault | workload | check
//                              ^                                    |
//                              └──────── new appointments ──────────┘
//
// Invariants:
//   I1  Equal plans and equal workloads give equal trace hashes, on every machine and build.
//   I2  The production NodeCore runs unchanged: hosts are its only driver here.
//   I3  What hampers a host is a function of the faults in force: of several that slow it the
//       worst counts, and one that ends leaves the others.
//   I4  A fault that ended a process starts the next one, and no other fault does.
//
// Not thread safe.
#pragma once

#include "base/buggify.hpp"
#include "sim/checks/check.hpp"
#include "sim/clients/workload.hpp"
#include "sim/network/adversary.hpp"
#include "sim/network/bodies.hpp"
#include "sim/network/network.hpp"
#include "sim/plan/fault.hpp"
#include "sim/plan/plan.hpp"
#include "sim/world/electorates.hpp"
#include "sim/world/host.hpp"
#include "sim/world/identities.hpp"
#include "sim/world/machine.hpp"
#include "sim/world/memo_verifier.hpp"
#include "sim/world/newcomers.hpp"
#include "sim/world/releases.hpp"
#include "sim/world/timetable.hpp"
#include "sim/world/trace_hash.hpp"
#include "sim/world/voter_policy.hpp"

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace starling::sim {

// Whether each host's boot-time clock begins at another time, as on separate machines.
enum class BootClocks : std::uint8_t { separate, shared };

class World final : private Ends, private Watcher, private Clients {
public:
    explicit World(Plan plan, BootClocks clocks = BootClocks::separate);
    ~World() override;

    // Before the first run_until().  Checks and workloads outlive the world.
    void watch(Check& check) {
        checks_.push_back(&check);
        if (check.wants_frames()) frame_checks_.push_back(&check);
        if (check.wants_words()) word_checks_.push_back(&check);
        if (check.wants_heartbeats()) heartbeat_checks_.push_back(&check);
    }

    void engage(Workload& workload) { workloads_.push_back(&workload); }

    // From this time on, the radios of a graph stay where they are.
    void stop_radios_at(Duration time) { radios_stop_at_ = time; }

    void choose_release(std::uint32_t host, ReleaseChoice choice) {
        hosts_.at(host)->choose_release(std::move(choice), plan_.upgrade_from);
    }

    // Carries out everything that is due up to and including this time.
    void run_until(Duration until);

    // At the end of a run, checks the state of every live node, whether that is due or not.
    void check_states();

    // What the nodes' checks of their own state have found so far.
    [[nodiscard]] const InvariantResult& states() const { return states_.result(); }

    // ---- For a workload's act(), if an operator outside the world decides what happens.

    // Adds the fault to the plan, and begins it. It lasts until lift() gets the returned number.
    std::uint32_t inject(Fault fault);
    void lift(std::uint32_t number);

    void keep_disk(std::uint32_t host) { hosts_.at(host)->keep_disk(); }

    // Ends all other hosts for ever. This one restarts on its kept disk, as on a backup that was
    // restored with --recover. REQUIRES: keep_disk().
    void recover_from_kept_disk(std::uint32_t host);

    // ----

    [[nodiscard]] Duration now() const { return now_; }

    [[nodiscard]] const Plan& plan() const { return plan_; }

    [[nodiscard]] const Identities& identities() const { return identities_; }

    [[nodiscard]] const Host& host(std::uint32_t number) const { return *hosts_.at(number); }

    [[nodiscard]] const Electorates& electorates() const { return electorates_; }

    [[nodiscard]] const VoterPolicy& voter_policy() const { return voter_policy_; }

    [[nodiscard]] const Releases& releases() const { return releases_; }

    [[nodiscard]] Releases& releases() { return releases_; }

    [[nodiscard]] const Network& network() const { return network_; }

    [[nodiscard]] const MemoVerifier& verifier() const { return verifier_; }

    [[nodiscard]] const FaultCounts& faults() const { return faults_; }

    [[nodiscard]] std::uint64_t appointments() const { return timetable_.pushed(); }

    // Of everything up to now, draw counts included.
    [[nodiscard]] std::string trace_hash() const;

private:
    void on_arrival(std::uint32_t host, const Arrival& arrival) override;
    void on_link(std::uint32_t host, const node::LinkEvent& event) override;
    void on_dropped(std::uint32_t host, const NodeId& to, Kind kind, DropReason reason) override;
    void on_started(std::uint32_t host, Boot boot, Duration now) override;
    void on_traced(std::uint32_t host, const TraceRecord& record, Duration now) override;
    void on_answer(std::uint32_t host, CallId call, ByteView body, bool last) override;
    [[nodiscard]] std::span<Check* const> listeners_to(Kind kind) const;
    void on_said(const Told& frame) override;
    void on_heard(const Told& frame) override;
    void on_failed(std::uint32_t host) override;
    std::optional<CallId> call(std::uint32_t host, Bytes request) override;
    void end_call(std::uint32_t host, CallId call) override;
    void kill(std::uint32_t host) override;
    [[nodiscard]] ProcessState state_of(std::uint32_t host) const override;
    [[nodiscard]] std::uint32_t hosts() const override;
    [[nodiscard]] BootTime clock_of(std::uint32_t host) const override;
    [[nodiscard]] WallTime wall_of(std::uint32_t host) const override;

    [[nodiscard]] Duration voters_changed_at() const override { return electorates_.changed_at(); }

    [[nodiscard]] node::ValueDeadlines sibling_deadlines(std::uint32_t host,
                                                         const std::string& key) const override {
        return hosts_.at(host)->sibling_deadlines(key);
    }

    void make_hosts(BootClocks clocks);
    void start_founders();
    void begin();
    void carry_out(const Appointment& due);
    void start(std::uint32_t host);
    void crash(std::uint32_t host);
    void end_process(std::uint32_t host, std::uint32_t line);
    [[nodiscard]] Duration end_of(const Fault& fault) const;

    // faults.cpp
    void follow_graph();
    void carry_out(const Fault& fault, Phase phase);
    bool begin(const Fault& fault);
    bool end(const Fault& fault);
    bool strike(const Fault& fault);
    void notify_operator(const Fault& fault);
    bool strike_process(const Fault& fault);
    bool repair(const Fault& fault);
    bool repair_process(const Fault& fault);
    void end_for_ever(std::uint32_t host);
    void freeze(const Fault& fault);
    bool ask_to_leave(const Fault& fault);
    void depart(std::uint32_t line);
    void apply(const Fault& fault);
    [[nodiscard]] DiskErrors disk_errors(std::uint32_t host) const;
    [[nodiscard]] std::uint32_t disk_error(std::uint32_t host) const;
    void start_after(const Fault& fault);
    [[nodiscard]] std::vector<std::int64_t> in_force(FaultKind kind, std::uint32_t host) const;
    void act(std::uint32_t workload);
    void look(std::uint32_t check);
    void schedule_acts();
    void schedule_looks();

    Plan plan_;
    std::optional<Buggify> buggify_;
    Identities identities_;
    Timetable timetable_;
    Bodies bodies_;
    Effects effects_;  // of the turn under way
    TraceHash hash_;
    MemoVerifier verifier_;
    Adversary adversary_;
    Newcomers newcomers_;
    VoterPolicy voter_policy_;
    Electorates electorates_;
    Releases releases_;
    std::optional<Graph> graph_;  // while it is in force
    Network network_;
    StateCheck states_{plan_.nodes};
    std::optional<Machine> machine_;
    std::unique_ptr<const Surroundings> surroundings_;
    std::vector<std::unique_ptr<Host>> hosts_;
    std::vector<Check*> checks_;
    std::vector<Check*> frame_checks_;
    std::vector<Check*> word_checks_;
    std::vector<Check*> heartbeat_checks_;
    std::vector<Duration> looks_due_;  // of each check
    std::vector<Workload*> workloads_;
    std::vector<Duration> acts_due_;       // of each workload
    std::vector<bool> in_force_;           // of each fault that has an end
    std::vector<std::uint32_t> ended_by_;  // of each host: the line whose end starts it again

    struct Leaving {
        CallId call;
        std::uint32_t line = 0;
        bool drains = false;  // the call to leave is still to come
    };

    std::map<std::uint32_t, Leaving> leaving_;  // by host
    std::set<std::uint32_t> gone_;              // hosts that never start again
    FaultCounts faults_;
    Duration now_{};
    bool begun_ = false;
    Duration radios_stop_at_ = Duration::max();
};

}  // namespace starling::sim
