// What all proposers of one node share: the electorate, the source of rounds, how long things take,
// and the tray of finished work.
//
// Invariants:
//   I1  next_round() never gives a round twice: no ballot of this boot is used twice.
//   I2  Rounds are limits::register_window apart, so that one ballot has room for that many
//       versions.
//
// Not thread safe.
#pragma once

#include "base/ids.hpp"
#include "base/limits.hpp"
#include "base/moment.hpp"
#include "base/rng.hpp"
#include "quorum/ballot.hpp"
#include "quorum/electorate.hpp"
#include "quorum/operation.hpp"
#include "quorum/state.hpp"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace starling::quorum {

using Ticket = std::uint64_t;

// Both texts are names of registers, with their letter.
struct NamesWanted {
    std::string prefix;      // they begin with it
    std::string after;       // and come behind it; empty: from the first one on
    std::uint64_t most = 0;  // so many at once
    bool all = false;        // also decisions that closed more than a day ago
};

// Names as programs call them, ascending.
struct NamePage {
    std::vector<std::string> names;
    std::string last;  // the next page begins behind it
    bool more = false;
};

// How an operation or a read ended.
struct Finished {
    Ticket ticket = 0;
    Outcome outcome = Outcome::not_applied;
    Reason reason = Reason::none;
    std::uint64_t version = 0;  // applied: the one it made, or showed
    Snapshot snapshot;          // as it was right after, or when it was refused
    Receipt receipt;            // names the operation to settle() when the outcome is unknown
    Duration unchanged{};       // the least time for which a lease or decision has been as shown
    bool is_elsewhere = false;  // another node proposed it, and sees to what follows
    NamePage page{};            // of a listing
};

// A smoothed duration: seven parts of what was known, one part of the newest.
class Pace {
public:
    void note(Duration sample) { mean_ = (mean_ * 7 + std::max(sample, Duration{})) / 8; }

    [[nodiscard]] Duration mean() const { return mean_; }

private:
    Duration mean_ = std::chrono::milliseconds{5};
};

struct Desk {
    Electorate electorate;
    NodeId self;
    Boot boot;
    std::string stream;  // of this node's own operations
    Rng rng;
    std::uint64_t round = 0;
    Pace reads;   // until a majority answered a read
    Pace writes;  // until a majority answered a prepare or an accept, whatever it said
    std::size_t answering = 0;  // how many voters are thought to be there to answer
    std::vector<Finished> finished;
    // Names whose end all voters accepted, in which round of ours; by when they may come free.
    std::map<std::pair<BootTime, std::string>, std::uint64_t> ended;

    // Registers of which another node's ballots passed this one's, and until when that counts.
    std::map<std::string, BootTime, std::less<>> contended{};
    // Operations of this node's own stream that another one proposes, by register.
    std::map<std::string, std::set<std::uint64_t>, std::less<>> away{};
    // A closed decision is dropped only when a quorum has held it for this long.
    Duration decision_retention = limits::decision_kept;
    IsRemoved is_removed{};

    void note_contended(const std::string& name, BootTime now) {
        using namespace std::chrono_literals;
        constexpr std::size_t contended_max = 1024;
        if (contended.size() >= contended_max) {
            std::erase_if(contended, [&](const auto& each) { return each.second <= now; });
        }
        if (contended.size() < contended_max) contended[name] = now + 5s;
    }

    [[nodiscard]] std::uint64_t first_away(const std::string& name) const {
        const auto found = away.find(name);
        return found == away.end() ? ~0ULL : *found->second.begin();
    }

    [[nodiscard]] std::uint64_t next_round() {
        round += limits::register_window;
        return round;
    }

    void learn(std::uint64_t seen) { round = std::max(round, seen); }

    // Whether nobody is left who could answer besides so many.
    [[nodiscard]] bool nobody_left(std::size_t heard) const {
        return heard >= std::min(answering, electorate.seated().size());
    }

    // How long to wait for the others once a majority answered and that decides nothing.
    [[nodiscard]] static Duration patience_for_stragglers(const Pace& pace) {
        using namespace std::chrono_literals;
        return std::max(pace.mean(), std::clamp<Duration>(2 * pace.mean(), 1ms, 50ms));
    }

    // How long to wait for a majority before trying again.
    [[nodiscard]] static Duration patience(const Pace& pace, unsigned failures) {
        using namespace std::chrono_literals;
        const Duration first = std::clamp<Duration>(8 * pace.mean(), 100ms, 1s);
        return doubled(first, std::min(failures, 6U), 10s);
    }
};

}  // namespace starling::quorum
