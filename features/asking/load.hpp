// Clients that ask one agent or several (starling/ask.hpp), and workers that answer.
//
// Each host has one worker, and several hosts share an agent name. A worker answers with its name,
// fails, is too slow, or first asks another agent with a much larger budget than it has itself.
//
// Invariants:
//   answers_are_distinct   the answers of an ask come from different agents, and from those named
//   partial_is_flagged     a result is partial exactly if it lacks an answer, and then says why
//   asks_end_in_time       an ask is answered by the end of its budget, unless a fault delays it
//   budgets_shrink         an ask inside a handler has less time than the outermost ask had
//   sources_are_true       a live or cached value is an agent's, and as young as the caller wants
//   asks_leave_no_letters  no task of an ask is a dead letter
//
// Not thread safe.
#pragma once

#include "features/asking/calls.hpp"
#include "node/calls/work.hpp"
#include "sim/clients/paced_load.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

namespace starling::sim {

class AskLoad final : public PacedLoad {
public:
    AskLoad(const LoadSetup& setup, Findings& findings);

    void on_answer(std::uint32_t host, CallId call, ByteView body, bool last,
                   Duration now) override;
    void on_crash(std::uint32_t host) override;
    void conclude(Duration now) override;

private:
    // A worker's delayed request. An ask among them is followed by `then`.
    struct Action {
        CallKey worker;
        Bytes request;
        Bytes then{};
    };

    struct Asked {
        Duration due{};
        std::uint32_t wanted = 0;  // zero for a single ask
        std::optional<Action> afterwards{};
    };

    void work(Duration now, Clients& clients) override;
    void survey(Duration now, Clients& clients) override;

    [[nodiscard]] std::optional<Duration> next_timer() const override {
        return soonest({next_round_, first_of(actions_)});
    }

    void serve_everywhere(Clients& clients);
    void ask(Duration now, Clients& clients);
    void on_assignment(const CallKey& worker, const Assignment& assignment, Duration now);
    void check(const char* invariant, bool holds, const Violation& violation);
    void check_one(const AskResult& result, const Violation& violation);
    void check_all(const AskAllResult& result, std::uint32_t wanted, const Violation& violation);
    void check_time(const Asked& asked, const Violation& violation);

    Rng conduct_;
    std::set<CallKey> workers_;
    std::map<CallKey, Asked> asks_;
    std::set<CallKey> listings_;
    std::multimap<Duration, Action> actions_;
    Duration next_round_;  // of starting workers
};

}  // namespace starling::sim
