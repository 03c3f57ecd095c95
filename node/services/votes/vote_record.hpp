// The stored form of a vote: the value of the strict key starling/vote/ID.
//
// Weights, confidences and margins are integers in millionths, so that every node counts alike.
// The limits keep a record within a value's 64 KiB, and its evidence within a question's 48 KiB.
//
// Values, thread safe to read.
#pragma once

#include "base/fields.hpp"
#include "node/calls/votes.hpp"
#include "node/kit/vote_numbers.hpp"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace starling::node {

inline constexpr std::string_view vote_prefix = "starling/vote/";

inline constexpr std::uint32_t vote_rounds_max = 5;
inline constexpr std::size_t vote_id_bytes = 200;
inline constexpr std::size_t vote_name_bytes = 128;  // of an option or an elector
inline constexpr std::size_t vote_data_bytes = 8 * 1024;

enum class VoteRule : std::uint8_t { majority, fraction, unanimous };

constexpr VoteRule last_of(VoteRule) {
    return VoteRule::unanimous;
}

// A validated Motion. A repeated request must have the same terms.
struct VoteTerms {
    std::string question{};
    std::vector<std::string> options{};
    std::vector<std::string> electors{};
    std::vector<std::uint32_t> roles{};  // the weight of each elector
    Value data{};
    VoteRule rule{};
    std::uint32_t numerator = 1;  // of a fraction
    std::uint32_t denominator = 1;
    VoteWeight weight{};
    std::uint32_t margin = 0;
    std::uint32_t min_confidence = 0;
    bool sealed = false;
    std::uint32_t rounds = 1;
    Duration within{};
    bool has_human = false;
    std::string human_default{};
    Duration human_within{};
    std::string human_to{};

    STARLING_FIELDS(question, options, electors, roles, data, rule, numerator, denominator, weight,
                    margin, min_confidence, sealed, rounds, within, has_human, human_default,
                    human_within, human_to)
};

// How one elector ended one round: with a vote, or missing.
struct VoteAnswer {
    std::uint32_t round = 1;
    std::uint32_t elector = 0;              // an index of VoteTerms::electors
    std::optional<std::uint32_t> option{};  // an index of VoteTerms::options; nothing: missing
    std::optional<std::uint32_t> confidence{};
    std::string reason{};

    STARLING_FIELDS(round, elector, option, confidence, reason)
};

enum class VotePhase : std::uint8_t { voting, human, closed };

constexpr VotePhase last_of(VotePhase) {
    return VotePhase::closed;
}

struct VoteRecord {
    VoteTerms terms{};
    std::string asker{};
    std::string trace{};
    Bytes position{};           // of the asker's node; empty once the electors have finished
    std::string question_id{};  // reserved for the human inbox; empty if the vote closed without it
    std::uint64_t opened_ms = 0;

    NodeId coordinator{};
    std::uint64_t epoch = 1;  // rises with each round, phase and coordinator
    std::uint64_t epoch_ms = 0;
    std::uint32_t takeovers = 0;

    VotePhase phase{};
    std::uint32_t round = 1;
    std::vector<VoteAnswer> answers{};  // of all rounds
    std::string decided{};
    std::string by{};
    std::string why{};
    std::string human_reason{};
    std::uint64_t closed_ms = 0;

    // How long the present phase may take.
    [[nodiscard]] Duration step_time() const {
        return phase == VotePhase::human ? terms.human_within : terms.within;
    }

    STARLING_FIELDS(terms, asker, trace, position, question_id, opened_ms, coordinator, epoch,
                    epoch_ms, takeovers, phase, round, answers, decided, by, why, human_reason,
                    closed_ms)
};

}  // namespace starling::node
