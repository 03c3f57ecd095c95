// Operators who create and revoke access tokens, and servers that present them at any host.
//
// Two of three tokens are revoked, at their issuer or elsewhere. That replicas converge is checked
// with all other state, so these invariants concern what a node does with its own replica.
//
// Invariants:
//   revocations_last     a host that has reported a token as revoked never accepts it again, also
//                        after a restart, unless the plan loses or restores a disk
//   revocations_end_use  such a host ends the streams of the token
//   tokens_stay_valid    a token that nobody tried to revoke is never reported as revoked
//
// Not thread safe.
#pragma once

#include "node/calls/tokens.hpp"
#include "sim/clients/paced_load.hpp"
#include "sim/plan/plan.hpp"

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace starling::sim {

class TokenLoad final : public PacedLoad {
public:
    TokenLoad(const LoadSetup& setup, const Plan& plan, Findings& findings);

    void on_answer(std::uint32_t host, CallId call, ByteView body, bool last,
                   Duration now) override;
    void on_crash(std::uint32_t host) override;
    void conclude(Duration now) override;

private:
    enum class Step : std::uint8_t { create, use, revoke };

    struct Token {
        CreatedToken created;
        bool may_be_revoked = false;
        std::map<std::uint32_t, Duration> revoked_at{};  // when each host first reported that
    };

    struct Asked {
        Step step{};
        std::size_t token = 0;
        std::uint32_t host = 0;
        bool was_revoked = false;  // its host had reported that before the call
        bool is_accepted = false;
    };

    void work(Duration now, Clients& clients) override;

    [[nodiscard]] std::optional<Duration> next_timer() const override { return first_of(steps_); }

    void begin(Asked asked);
    void on_created(std::uint32_t issuer, const CreatedToken& created, Duration now);
    void on_revoked(const Asked& asked, Duration now);

    bool loses_disks_ = false;
    std::vector<Token> tokens_;
    std::multimap<Duration, Asked> steps_;
    std::map<CallKey, Asked> asked_;
};

}  // namespace starling::sim
