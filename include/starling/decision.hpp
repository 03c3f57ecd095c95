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
// Values, not thread safe; const ones are.
#pragma once

#include <starling/export.hpp>
#include <starling/register.hpp>

#include <chrono>
#include <cstdint>
#include <string>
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
};

}  // namespace starling
