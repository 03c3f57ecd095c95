// Clients that write a fact and at once offer a task about it, and workers that look it up.
//
//      write fact ── offer (both at one node) ──> assignment, anywhere ──> get fact ──> finish
//
// Invariants:
//   facts_can_be_read  a worker that gets a task, and is not told that its node is behind, can read
//                      there what the offering node had when the task was offered
//
// Not thread safe.
#pragma once

#include "node/calls/state.hpp"
#include "node/calls/work.hpp"
#include "sim/clients/paced_load.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace starling::sim {

class FactLoad final : public PacedLoad {
public:
    FactLoad(const LoadSetup& setup, Findings& findings);

    [[nodiscard]] std::optional<Duration> next_time() const override;
    void on_answer(std::uint32_t host, CallId call, ByteView body, bool last,
                   Duration now) override;
    void on_crash(std::uint32_t host) override;

    void conclude(Duration /*now*/) override {}

private:
    // A task that a worker was given.
    struct Given {
        std::uint32_t host = 0;
        Award award;
        std::string fact;
        bool behind = false;
    };

    void work(Duration now, Clients& clients) override;

    void tell(Clients& clients);
    void serve_everywhere(Clients& clients);
    void look(const Given& given, Clients& clients);

    std::uint64_t told_ = 0;
    std::map<CallKey, std::string> writes_;
    std::set<std::string> refused_;            // facts that no node took
    std::map<std::uint32_t, CallId> serving_;  // host -> its worker's call
    std::vector<Given> given_;                 // since when the clients acted last
    std::optional<Duration> given_at_;
    std::map<CallKey, std::string> looks_;
    Duration next_round_;  // of looking after workers
};

}  // namespace starling::sim
