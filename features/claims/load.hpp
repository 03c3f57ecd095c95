// Agents that claim a few overlapping paths (starling/claim.hpp). Two agents, usually on different
// hosts, ask at the same moment. Each works for a while, then ends its claim or just disconnects.
//
// Invariants:
//   claims_do_not_overlap  no two agents can be certain of claims on one file at the same time
//
// Not thread safe.
#pragma once

#include "features/claims/calls.hpp"
#include "sim/clients/lock_reliance.hpp"
#include "sim/clients/paced_load.hpp"

#include <cstdint>
#include <map>
#include <optional>

namespace starling::sim {

class ClaimLoad final : public PacedLoad {
public:
    ClaimLoad(const LoadSetup& setup, Findings& findings);

    void on_answer(std::uint32_t host, CallId call, ByteView body, bool last,
                   Duration now) override;
    void on_crash(std::uint32_t host) override;

    void conclude(Duration /*now*/) override {}

private:
    struct Claimer {
        std::uint64_t number = 0;
        unsigned files = 0;  // a bit for each file that its patterns cover
        LockReliance reliance;
    };

    void work(Duration now, Clients& clients) override;

    [[nodiscard]] std::optional<Duration> next_timer() const override { return first_of(ends_); }

    void claim(std::uint64_t number, Duration now, Clients& clients);

    std::map<CallKey, Claimer> claimers_;
    std::multimap<Duration, CallKey> ends_;  // when an agent has done its work
};

}  // namespace starling::sim
