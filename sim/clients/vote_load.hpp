// Agents that ask three electors to vote (starling/vote.hpp), and the electors. An elector's answer
// is drawn from the vote, the round and its name, so it is the same on every host. Some answers are
// late, failures or invalid. Each asker repeats its request at another host.
//
// Invariants:
//   votes_are_final           every response shows the same closed vote
//   votes_follow_rules        it holds at most one true vote of each elector, and their outcome
//   votes_close_early_safely  the electors that were not awaited would not have changed it
//   sealed_votes_stay_hidden  a sealed vote shows no votes while its electors vote
//   votes_close               no vote that a client has seen is open long after the faults end
//
// Not thread safe.
#pragma once

#include "features/consults/calls.hpp"
#include "node/calls/votes.hpp"
#include "sim/clients/paced_load.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace starling::sim {

class VoteLoad final : public PacedLoad {
public:
    VoteLoad(const LoadSetup& setup, Findings& findings);

    void on_answer(std::uint32_t host, CallId call, ByteView body, bool last,
                   Duration now) override;
    void on_crash(std::uint32_t host) override;

    void conclude(Duration /*now*/) override {}

private:
    struct Poll {
        Motion motion;
        std::optional<Duration> first_shown{};
        std::optional<Bytes> closed{};  // as it was first shown
    };

    enum class Deed : std::uint8_t { ask, look, last_look, answer };

    struct Step {
        Deed deed{};
        std::uint32_t host = 0;
        std::size_t poll = 0;
        node::ConsultAnswerAsk answer{};
    };

    void work(Duration now, Clients& clients) override;
    void survey(Duration now, Clients& clients) override;
    [[nodiscard]] std::optional<Duration> next_timer() const override;

    void attach_electors(Duration now, Clients& clients);
    void begin(std::uint64_t number, Duration now, Clients& clients);
    void carry_out(const Step& step, Clients& clients);
    void on_request(std::uint32_t host, std::uint32_t elector, const Consultation& request,
                    Duration now);
    void check(const Step& step, const Decision& shown, Duration now);
    void check_count(const Step& step, const Decision& shown, Duration now);

    std::vector<Poll> polls_;
    std::multimap<Duration, Step> steps_;
    std::map<CallKey, Step> waiting_;
    std::map<CallKey, std::uint32_t> electors_;  // their streams
    std::optional<Duration> attach_at_;
};

}  // namespace starling::sim
