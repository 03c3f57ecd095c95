// Agents that serve one feature on three hosts, and agents that ask for it in pairs
// (starling/feature.hpp). Servers fail computations, disconnect, raise the version, and try to
// register an older version or a second definition.
//
// Invariants:
//   feature_has_one_value       requests without max_age get one value per version and subject
//   feature_has_one_definition  a version has one fingerprint, whose servers computed its values
//   feature_versions_rise       no server is accepted after a higher version, and no node returns
//                               a lower version than before
//   feature_ages_hold           a measured age is plausible, not too low, and within max_age
//   features_are_answered       a healed mesh leaves no request waiting
//
// Not thread safe.
#pragma once

#include "features/derived/calls.hpp"
#include "sim/clients/paced_load.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace starling::sim {

class FeatureLoad final : public PacedLoad {
public:
    FeatureLoad(const LoadSetup& setup, Findings& findings);

    void on_answer(std::uint32_t host, CallId call, ByteView body, bool last,
                   Duration now) override;
    void on_crash(std::uint32_t host) override;

    void conclude(Duration /*now*/) override {}

private:
    struct Server {
        std::uint32_t version = 0;
        std::string fingerprint;
        std::uint32_t highest_before = 0;  // the highest accepted version when it registered
    };

    // Its number is the value that it computes.
    struct Computation {
        CallKey server;
        std::string id;
        std::string subject;
        std::uint32_t version = 0;
        Duration began{};
        bool is_reported = false;
        std::optional<Duration> acknowledged{};
    };

    struct Request {
        FeatureQuery query;
        Duration since{};
    };

    void work(Duration now, Clients& clients) override;
    void survey(Duration now, Clients& clients) override;

    [[nodiscard]] std::optional<Duration> next_timer() const override { return first_of(ends_); }

    void tend_servers(Rng& choice, Clients& clients);
    void serve(std::uint32_t host, std::uint32_t version, std::string fingerprint,
               Clients& clients);
    void finish(std::size_t number, Clients& clients);
    void on_work(const CallKey& server, const FeatureWork& item, Duration now);
    void on_value(std::uint32_t host, const Request& request, const FeatureValue& value,
                  Duration now);
    [[nodiscard]] bool is_age_right(const Request& request, const FeatureValue& value,
                                    const Computation& computation, Duration now) const;
    void observe_clocks(Duration now);
    void check(const char* invariant, bool holds, const Violation& violation);

    std::uint32_t version_ = 1;                          // that new servers register
    std::map<std::uint32_t, std::string> fingerprints_;  // of the accepted versions
    std::map<CallKey, Server> servers_;
    std::vector<Computation> computations_;
    std::multimap<Duration, std::size_t> ends_;
    std::map<CallKey, std::size_t> reports_;
    std::map<CallKey, Request> requests_;
    std::map<std::pair<std::uint32_t, std::string>, std::size_t> first_values_;
    std::map<std::uint32_t, std::uint32_t> returned_versions_;  // by host, since its last crash
    std::vector<Duration> clock_leads_;                         // of each host, on the world's time
    Duration clock_errors_{};  // how far all clocks have drifted or stood still together
};

}  // namespace starling::sim
