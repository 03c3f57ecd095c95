// Finds keys, tasks, agents, nodes, groups, questions, limits and traces by a part of their name.
//
// Keys, limits and groups come from this node's replica. The other kinds come from their services.
// The stored steps have no index of partial names, so they are searched for the whole text.
//
// Invariants:
//   I1  A search is answered once, after answer_within at the latest.
//   I2  It is partial if a service failed or was late, or a bound on the work ended a scan.
//   I3  It never returns a reserved key.
//
// Errors: invalid, overloaded.
// Not thread safe.
#pragma once

#include "node/calls/listings.hpp"
#include "node/kit/service.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

namespace starling::node {

// The matches of one search so far.
struct MatchCollector {
    std::string text{};
    std::size_t max = 0;  // of each kind
    MatchList list{};

    // Ignores a repeated match. Returns false if its kind is full.
    bool add(Match match);
    [[nodiscard]] bool is_in(std::string_view name) const;
};

class FindService final : public Service {
public:
    using Asks = std::tuple<FindAsk>;

    static constexpr std::size_t finds_max = 64;
    static constexpr Duration answer_within = std::chrono::seconds{3};

    explicit FindService(const Cores& cores)
        : store_(cores.store), gossip_(cores.gossip), rules_(cores.rules), calls_(cores.calls) {}

    void on(CallId call, const FindAsk& ask, const Turn& turn);
    void on_call_ended(CallId call) override;
    void on_tick(const Turn& turn) override;
    [[nodiscard]] std::optional<BootTime> next_deadline() const override;

    [[nodiscard]] WakeOn wakes_on() const override { return WakeOn::own_input; }

private:
    struct Find {
        MatchCollector found{};
        BootTime until{};
        Rights rights{};
        std::vector<CallId> asked{};
        std::size_t answered = 0;
    };

    // `take` receives the collector and the answer, unless the search has ended.
    template <class Ask, class Take>
    void consult(CallId call, Ask ask, Take take);

    void find_agents(CallId call, const std::string& after, std::size_t pages_left);
    void find_questions(CallId call, const std::string& after, std::size_t pages_left);
    void answer(CallId call, const Turn& turn);

    crdt::Store& store_;
    const gossip::Gossip& gossip_;
    StandingRules& rules_;
    ServiceCalls& calls_;
    std::map<CallId, Find> finds_;
};

}  // namespace starling::node
