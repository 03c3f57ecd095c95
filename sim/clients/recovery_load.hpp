// The operator and the clients of a scenario with `recover` faults. A forced recovery may lose
// acknowledged changes, so such a scenario has no other load on agreed data.
//
// Every running host in turn takes a lease, writes a register or writes a strict key. A host's
// *lineage* is the recovery that it has adopted last.
//
// Invariants:
//   fences_never_go_back        a fence or version is above all that were acknowledged before its
//                               request, in the host's lineage or an earlier one
//   recovery_needs_lost_quorum  no recovery succeeds while a quorum of the voters runs undisturbed
//   survivors_keep_their_data   a register that was written once, and that a surviving voter had
//                               accepted, is still there at the end
//   one_electorate_is_accepted  at the end all running hosts have one lineage, and can write
//   strict_replicas_agree       at the end every host's replica has the version of the register
//
// Not thread safe.
#pragma once

#include "base/codec.hpp"
#include "sim/checks/check.hpp"
#include "sim/clients/workload.hpp"
#include "sim/world/world.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace starling::sim {

// Records the actions of the hosts for RecoveryLoad.
class RecoveryCheck final : public Check {
public:
    RecoveryCheck(const World& world, Findings& findings);

    void on_traced(std::uint32_t host, const TraceRecord& record, Duration now) override;
    void on_started(std::uint32_t host, Boot boot, Duration now) override;

    void on_fault(const Fault& /*fault*/, Phase /*phase*/, Duration /*now*/) override {}

    [[nodiscard]] bool wants_words() const override { return true; }

    [[nodiscard]] bool wants_heartbeats() const override { return false; }

    void on_said(const Told& frame) override;

    [[nodiscard]] std::optional<Duration> next_time() const override { return std::nullopt; }

    void on_time(Duration /*now*/) override {}

    // Recoveries are numbered from 1 in the order in which they happened; 0: none.
    [[nodiscard]] std::size_t lineage_of(std::uint32_t host) const { return lineages_.at(host); }

    // That of a token which the host has issued. A host that restarts before it has announced its
    // recovery shows only by its tokens that its disk has stored it.
    [[nodiscard]] std::size_t lineage_of(std::uint32_t host, std::uint64_t token) const;

    // Whether every recovery had a surviving voter that had accepted this register.
    [[nodiscard]] bool must_survive(const std::string& name) const;

private:
    void on_recovered(std::uint32_t host, std::uint64_t floor, Duration now);
    void on_electorate(const Told& frame);

    const World& world_;
    Findings& findings_;
    Decoder decoder_;
    bool is_undisturbed_ = true;  // the plan only crashes hosts and recovers
    std::vector<std::size_t> lineages_;
    std::vector<Duration> started_;
    // By host: the floor of its last recovery, and the lineage before it.
    std::map<std::uint32_t, std::pair<std::uint64_t, std::size_t>> founded_;
    std::map<std::uint64_t, std::size_t> floors_;
    std::map<std::string, std::set<std::uint32_t>> holders_;  // by register: hosts that store it
};

class RecoveryLoad final : public Workload {
public:
    RecoveryLoad(const World& world, const RecoveryCheck& check, Findings& findings);

    [[nodiscard]] std::optional<Duration> next_time() const override;
    void act(Duration now, Clients& clients) override;
    void on_answer(std::uint32_t host, CallId call, ByteView body, bool last,
                   Duration now) override;

    void on_crash(std::uint32_t /*host*/) override {}

    void conclude(Duration now) override;

    [[nodiscard]] LoadCounts counts() const override { return {}; }

private:
    enum class Purpose : std::uint8_t { lease, swap, strict, once, last_write, reread, replica };

    struct Asked {
        Purpose purpose{};
        std::string name;
        std::uint64_t above = 0;  // its fence or version must be
    };

    void work(Clients& clients);
    void survey(Clients& clients);
    void ask(Clients& clients, std::uint32_t host, Asked asked, Bytes request);
    // The fence or version in a successful response.
    [[nodiscard]] std::optional<std::uint64_t> token_in(Purpose purpose, ByteView body);

    const World& world_;
    const RecoveryCheck& check_;
    Findings& findings_;
    Decoder decoder_;
    std::vector<Fault> recoveries_;  // still to be asked for, the last one first
    std::optional<Duration> next_;   // operation, or else the survey
    std::uint64_t operations_ = 0;
    std::map<std::pair<std::uint32_t, CallId>, Asked> asked_;
    std::map<std::string, std::map<std::size_t, std::uint64_t>> highest_;  // by name and lineage
    std::set<std::string> written_once_;
    std::set<std::uint32_t> writers_;                  // hosts whose last write succeeded
    std::map<std::uint32_t, std::uint64_t> replicas_;  // the version of the strict key
    std::optional<std::uint64_t> agreed_;              // in its register
};

struct RecoveryScene {
    RecoveryScene(World& world, Findings& findings)
        : check(world, findings), load(world, check, findings) {
        world.watch(check);
        world.engage(load);
    }

    RecoveryCheck check;
    RecoveryLoad load;
};

}  // namespace starling::sim
