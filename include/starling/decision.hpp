// Decisions: named electors vote.  An option wins with a majority of them; otherwise the status quo
// stands.
//
//   proposed ──votes──> closed: an option with a majority | the status quo, with the reason
//
// A decision is kept in one register.  To propose it, vote on it or read it, a majority of the
// mesh's voters must be reachable.
//
// A closed decision stays readable for 400 days.  Its name may be proposed again 24 h after it
// closed; the earlier decision is then readable as NAME@TIME, with the UTC time of its closing.
//
// A vote whose electors are asked (starling/vote.hpp) is read and listed as a Decision, too.
//
// Values, not thread safe; const ones are.
#pragma once

#include <starling/export.hpp>
#include <starling/register.hpp>
#include <starling/value.hpp>

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace starling {

struct Proposal {
    std::string name;                    // 1 to 256 bytes
    std::string question{};              // at most 4096 bytes
    std::vector<std::string> options{};  // 1 to 16
    std::string status_quo{};            // one of the options
    // Each has one vote: a node, by its id, whoever votes there; or an agent, by its name, wherever
    // it votes.  Empty: the mesh's voters.
    std::vector<std::string> electors{};
    std::chrono::nanoseconds within = std::chrono::hours(1);  // at most 24 h
};

// The vote of this node, or of `agent` if it is an elector by name.
struct Ballot {
    std::string option;
    std::string agent{};
    std::string reason{};
};

enum class Until : std::uint8_t { read, closed };

// Which decisions a listing has: those that are open or closed within 24 h, or all that are stored.
enum class DecisionScope : std::uint8_t { recent, all };

struct Vote {
    std::string elector;  // the node: 64 hexadecimal digits; or the agent's name
    std::string option;
    std::string agent;
    std::string reason;
    std::optional<double> confidence{};  // 0 to 1, if the elector gave one
    std::uint32_t round = 1;
};

struct MissingVote {
    std::string elector;
    std::string reason{};
};

enum class VoteWeight : std::uint8_t { equal, confidence };

// The weight of one elector: 0 to 1000. An elector without one has the weight 1.
struct RoleWeight {
    std::string elector;
    double weight = 1;
};

// The question for a person when the electors do not decide (starling/question.hpp).
struct HumanFallback {
    std::string default_option{};  // the outcome if the question expires; empty: none
    std::chrono::nanoseconds within = std::chrono::hours(24);  // at most 400 days
    std::string to{};                                          // who alone may answer; empty: all
};

// How the electors of a Motion decide. Numbers are rounded to millionths. A share is a part of the
// total weight, in which a missing elector counts in full.
struct VoteRules {
    std::string rule = "majority";  // or "unanimous", or the least share as a fraction: "2/3"
    VoteWeight weight{};
    std::vector<RoleWeight> roles{};  // multiplied by the confidence if `weight` says so
    double margin = 0;                // the least share by which the winner leads: 0 to 1
    double min_confidence = 0;        // the least mean confidence of the winner's electors
    bool sealed = false;              // readers see no votes until the electors have finished
    std::uint32_t rounds = 1;         // up to 5; later rounds show the votes of the round before
    std::chrono::nanoseconds within = std::chrono::minutes(5);  // of each round, at most 24 h
    std::optional<HumanFallback> human{};
};

struct STARLING_EXPORT Decision {
    RegisterOutcome outcome{};  // of the proposal or vote that was asked for
    std::string name;
    std::string question;
    std::vector<std::string> options;
    std::string status_quo;
    std::vector<std::string> electors;
    std::vector<Vote> votes;
    bool closed = false;
    std::string decided;  // once closed
    std::string why;      // majority, or why the status quo holds
    std::chrono::nanoseconds remaining{};

    // The rest is set only for a Motion. Its `decided` stays empty if it closed undecided.
    std::optional<VoteRules> rules{};
    std::string by{};                    // "vote", "human:NAME" or "expired"; empty: undecided
    std::vector<MissingVote> missing{};  // the electors without a vote in this round, and why
    std::uint32_t round = 1;             // to which `votes` and `missing` belong
    std::vector<Vote> earlier_votes{};   // of the rounds before
    std::string question_id{};           // in the human inbox, once it has been escalated
    std::string human_reason{};
    std::string asker{};
    Value data{};
    std::uint64_t opened_ms = 0;  // milliseconds since 1970
    std::uint64_t closed_ms = 0;
};

[[nodiscard]] STARLING_EXPORT std::string_view name_of(VoteWeight weight);

}  // namespace starling
