// The operator and the clients of a scenario with an upgrade. World restarts the hosts.
//
// The operator sends one request for each `finish-upgrade`, `finish-without` and `cancel-upgrade`
// line. If the scenario has a finish, the operator repeats it after the faults have ended, until it
// succeeds. Meanwhile clients try the feature of the second level at hosts with the new release.
//
// As the manual requires, the operator keeps the new release on a host that it leaves out, and on
// one that joins after a finish was requested. World does the same for a host that loses its disk.
//
// Invariants:
//   feature_follows_level  a host accepts the feature only at the second level, and returns
//                          upgrade_needed only at the first
//   nodes_agree_on_level   in the end all running hosts have one level, which is the second if a
//                          finish has reported that
//   upgrade_finishes       the repeated finish succeeds if all running hosts have the new release,
//                          and all other hosts can be left out
//
// Not thread safe.
#pragma once

#include "base/codec.hpp"
#include "sim/checks/upgrade_check.hpp"
#include "sim/clients/workload.hpp"
#include "sim/world/world.hpp"

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <utility>

namespace starling::sim {

class UpgradeLoad final : public Workload {
public:
    UpgradeLoad(World& world, UpgradeCheck& check, Findings& findings);

    [[nodiscard]] std::optional<Duration> next_time() const override;
    void act(Duration now, Clients& clients) override;
    void on_answer(std::uint32_t host, CallId call, ByteView body, bool last,
                   Duration now) override;

    void on_crash(std::uint32_t /*host*/) override {}

    void conclude(Duration now) override;

    [[nodiscard]] LoadCounts counts() const override { return {}; }

private:
    struct Request {
        bool is_finish = false;  // otherwise it uses the feature
        std::uint8_t level = 0;  // of its host when it was sent
    };

    void operate(const Fault& line, Clients& clients);
    void finish(std::uint32_t host, bool leaves_out, Clients& clients);
    void use_feature(std::uint32_t host, Clients& clients);
    void on_finish_response(std::uint32_t host, ByteView body, Duration now);
    void on_feature_response(std::uint32_t host, const Request& request, ByteView body,
                             Duration now);
    [[nodiscard]] bool can_leave_out(std::uint32_t host) const;
    [[nodiscard]] bool must_finish() const;

    World& world_;
    UpgradeCheck& check_;
    Findings& findings_;
    Decoder decoder_;
    std::deque<Fault> lines_;  // of the operator's requests that are still to be sent
    Duration last_request_at_;
    Duration feature_due_;
    Duration finish_due_ = Duration::max();  // of the repeated finish
    std::uint32_t feature_turns_ = 0;
    std::uint32_t finish_turns_ = 0;
    std::map<std::pair<std::uint32_t, CallId>, Request> requests_;
    bool is_finished_ = false;
};

struct UpgradeScene {
    UpgradeScene(World& world, Findings& findings)
        : check(world, findings), load(world, check, findings) {
        world.watch(check);
        world.engage(load);
    }

    UpgradeCheck check;
    UpgradeLoad load;
};

}  // namespace starling::sim
