// Gathers what `starling doctor` needs from the other members; findings.hpp judges it.
//
//   diagnose ──checkup──> each member ──checkup with its vitals──> findings
//
// Each node sends over the connection that it dialled itself, so a response proves both directions.
//
// Invariants:
//   I1  A call is answered once: when every probed member has responded, or at its deadline. It
//       also waits for the counts of tasks, which have about the same deadline.
//   I2  The service sends and writes nothing while no call is open.
//
// Not thread safe.
#pragma once

#include "base/kinds.hpp"
#include "node/calls/builds.hpp"
#include "node/calls/diagnosis.hpp"
#include "node/kit/member_survey.hpp"
#include "node/kit/mesh_level.hpp"
#include "node/kit/service.hpp"
#include "node/kit/write_hook.hpp"
#include "node/services/members/findings.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

namespace starling::node {

// The first bytes of the ids of a member that the respondent reaches by a detour, and of the
// forwarder.
struct ReportedDetour {
    std::uint64_t peer = 0;
    std::uint64_t forwarder = 0;

    STARLING_FIELDS(peer, forwarder)

    friend bool operator==(const ReportedDetour&, const ReportedDetour&) = default;
};

// A probe, or with `vitals` the response, which repeats the other fields.
struct Checkup {
    static constexpr Kind kind = Kind::checkup;
    static constexpr std::string_view name = "checkup";
    static constexpr std::size_t body_bytes = 384;

    std::uint64_t round = 0;
    std::uint64_t sent_ms = 0;  // on the prober's boot-time clock
    std::optional<Vitals> vitals{};
    // The first bytes of the ids of members that the respondent does not hear.
    std::vector<std::uint64_t> unheard{};
    // It is empty with a map.
    std::vector<ReportedDetour> detours{};

    static constexpr std::size_t unheard_max = 16;
    static constexpr std::size_t detours_max = 4;

    STARLING_FIELDS_LATER((round, sent_ms, vitals), unheard, detours)
};

class DoctorService final : public Service {
public:
    using Asks = std::tuple<ApiCertificateAsk, ClusterOptionsAsk>;
    using Frames = std::tuple<Checkup>;

    // When this node last logged that a member uses another protocol version.
    using ProtocolRefusals = std::map<NodeId, BootTime>;

    static constexpr std::size_t probed_max = 32;
    static constexpr Duration patience = std::chrono::seconds{2};
    static constexpr Duration probe_pause = std::chrono::milliseconds{500};

    explicit DoctorService(const Cores& cores)
        : gossip_(cores.gossip),
          quorum_(cores.quorum),
          calls_(cores.calls),
          level_(cores.level),
          health_(cores.health),
          hooks_(cores.hooks),
          store_(cores.store),
          router_(cores.router) {}

    // `found` is from other services. A finding without a check is one of Examination::ahead.
    void diagnose(CallId call, const ProtocolRefusals& refusals, std::vector<Finding> found,
                  const Turn& turn);
    void on(CallId call, const ApiCertificateAsk& ask, const Turn& turn);
    void on(CallId call, const ClusterOptionsAsk& ask, const Turn& turn);
    void on(const NodeId& from, const Checkup& checkup, const Turn& turn);

    void on_unresolved_names(const std::set<std::string>& names) { unresolved_ = names; }

    void on_call_ended(CallId call) override;
    void on_tick(const Turn& turn) override;
    [[nodiscard]] std::optional<BootTime> next_deadline() const override;

    [[nodiscard]] WakeOn wakes_on() const override { return WakeOn::any_input; }

private:
    struct Round {
        CallId call;
        MemberSurvey survey{};
        std::vector<Finding> found{};
        std::map<NodeId, ProbedPeer> peers{};
        std::map<NodeId, std::vector<ReportedDetour>> detours{};  // by respondent
        std::size_t unprobed = 0;
        std::optional<std::uint64_t> stuck_tasks{};  // nothing: they are being counted
        std::optional<std::uint64_t> diverged_tasks{};
        std::optional<StrandedTasks> stranded{};
        bool is_probed = false;
        bool is_over = false;  // it waits only for this node's status
    };

    [[nodiscard]] std::vector<gossip::MemberView> members_by_priority() const;
    [[nodiscard]] std::vector<std::uint64_t> unheard_members() const;
    [[nodiscard]] std::vector<ReportedDetour> own_detours() const;
    [[nodiscard]] KnownPaths known_paths(const Round& round, const Status& status) const;
    [[nodiscard]] std::vector<PoolUse> pools(BootTime now) const;
    void advance(std::uint64_t number, Round& round, const Turn& turn);
    void conclude(std::uint64_t number, const Status& status, const Turn& turn);

    gossip::Gossip& gossip_;
    const quorum::Quorum& quorum_;
    ServiceCalls& calls_;
    const MeshLevel& level_;
    const DriverHealth& health_;
    const WriteHooks& hooks_;
    const crdt::Store& store_;
    const Router& router_;
    std::optional<ApiCertificateAsk> certificate_;
    ClusterOptionsAsk cluster_;
    std::set<std::string> unresolved_;
    PoolTrends trends_;
    std::map<std::uint64_t, Round> rounds_;
    std::uint64_t last_round_ = 0;
};

}  // namespace starling::node
