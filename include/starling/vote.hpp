// Votes whose electors are agents that the mesh asks.
//
//   round 1 .. round N ──a winner──> closed by "vote"
//        └──none──> the human inbox ──> closed by "human:NAME" or "expired"; without it: undecided
//
//   auto elector = node.follow(calls::vote_requests("risk"), [&](const Result<VoteRequest>& item) {
//       if (!item || item->phase != ConsultPhase::asked) return;
//       static_cast<void>(node.ask(calls::cast_vote(item->id, {"yes", 0.9, "a good customer"})));
//   });
//   auto asker = node.follow(calls::decide({"refund o-17?", {"yes", "no"}, {"risk", "support"}}),
//                            [](const Result<Decision>& closed) { .. });
//
// Invariants:
//   I1  A vote closes once, whether or not its asker or the asker's node is still running.
//   I2  An elector has one vote in each round.
//   I3  A closed vote stays readable for 400 days: calls::decision takes its id as the name.
//
// Values, not thread safe; const ones are.
#pragma once

#include <starling/consult.hpp>
#include <starling/decision.hpp>
#include <starling/export.hpp>
#include <starling/request.hpp>
#include <starling/value.hpp>

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace starling {

// The question that the electors vote on.
struct Motion {
    std::string question;                 // 1 to 4096 bytes
    std::vector<std::string> options{};   // 2 to 16, of 1 to 128 bytes each
    std::vector<std::string> electors{};  // 1 to 64 agent names, of 1 to 128 bytes each
    VoteRules rules{};
    Value data{};  // for the electors and the human, at most 8 KiB

    // Up to 200 bytes; empty: the node generates one. The same motion under the same id is the same
    // vote, and its electors are not asked again.
    std::string id{};
    std::string agent{};  // who asks
    std::string trace{};
    std::chrono::nanoseconds timeout = std::chrono::seconds(4);  // for a quorum to open the vote
};

// An item of an elector's stream. Unless its phase is `asked`, only `phase` and `id` are set.
struct VoteRequest {
    ConsultPhase phase{};
    std::string id{};        // for cast_vote() or fail_consultation()
    std::string decision{};  // the id of the vote
    std::string question{};
    std::vector<std::string> options{};
    Value data{};
    std::string asker{};
    std::uint32_t round = 1;
    std::uint32_t rounds = 1;
    std::vector<Vote> previous{};       // the votes of the round before
    std::chrono::nanoseconds within{};  // the time that is left
    std::string trace{};
    bool behind = false;  // this node lacks state that the asker had seen
};

// An elector's answer. If it is invalid, the elector is missing, and Decision::missing says why.
struct VoteChoice {
    std::string option;
    std::optional<double> confidence{};  // 0 to 1; required if the rules use it
    std::string reason{};
};

namespace calls {

// Delivers one item, the vote when it has closed. Ending the stream does not end the vote.
// Errors: invalid, no_such_option, id_differs, agent_elsewhere, no_quorum, overloaded.
[[nodiscard]] STARLING_EXPORT Stream<Decision> decide(const Motion& motion);

// Makes the caller an elector of this name until the stream ends. It gets `slots` at a time.
[[nodiscard]] STARLING_EXPORT Stream<VoteRequest> vote_requests(const std::string& agent,
                                                                std::uint32_t slots = 16);

// Errors: consultation_answered (a second vote), consultation_over (the round has ended).
[[nodiscard]] STARLING_EXPORT Request<Unit> cast_vote(const std::string& request,
                                                      const VoteChoice& choice);

}  // namespace calls
}  // namespace starling
