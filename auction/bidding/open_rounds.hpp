// The rounds of quotes that a coordinator has open: which nodes each asks, and until when.
//
// Invariants:
//   I1  A round in which scores can differ asks every node with the skill, up to `nodes_asked_max`.
//   I2  A round begins only while the open ones, and their requests, are below their bounds.
//
// Not thread safe.
#pragma once

#include "auction/bidding/quote_round.hpp"
#include "auction/shared.hpp"
#include "base/effects.hpp"
#include "base/invariants.hpp"
#include "base/rng.hpp"
#include "base/timers.hpp"

#include <map>
#include <optional>
#include <vector>

namespace starling::auction {

inline constexpr std::size_t nodes_asked_max = 1024;
inline constexpr std::size_t joint_tasks_max = 64;

enum class RoundUse : std::uint8_t {
    single,
    joint,  // it is decided together with others
    scout,  // in a joint auction, it only looks for free slots or an earlier run
};

struct OpenRound {
    QuoteRound round;
    TaskId task{};  // zero: for `call`
    CallId call{};
    RoundUse use{};
    std::uint64_t version = 0;  // of the skill's workers
    bool asks_everybody = true;
    bool has_ended = false;                      // it waits only for the rest of its joint round
    std::size_t weight = 0;                      // its requests; a large one counts several times
    std::map<WorkerKey, std::uint32_t> freed{};  // notices since it began
};

class OpenRounds {
public:
    using Request = std::uint64_t;

    OpenRounds(const Shared& shared, std::uint64_t seed);

    [[nodiscard]] bool has_room() const;

    // Returns nothing if no node can be asked. Unless `needs_bids` is set or a worker bids, the
    // round only looks for a healthy worker, so it sends no payload and does not wait long.
    std::optional<Request> ask(QuoteWanted wanted, bool needs_bids, BootTime now, Effects& out);

    [[nodiscard]] OpenRound* find(Request request);

    [[nodiscard]] OpenRound& at(Request request) { return rounds_.at(request); }

    [[nodiscard]] const std::map<Request, OpenRound>& all() const { return rounds_; }

    // The round loses its deadline, and stays until it is taken.
    void end(Request request);
    OpenRound take(Request request);

    void on_freed(const WorkerKey& worker, std::uint32_t slots);
    void on_awarded(const WorkerKey& worker);
    void on_gone(const NodeId& node);

    // A round that has reached its deadline. End it or take it.
    [[nodiscard]] std::optional<Request> next_overdue(BootTime now);

    [[nodiscard]] std::optional<BootTime> next_deadline() const { return ends_.next(); }

    void check(Invariants& invariants) const;

private:
    [[nodiscard]] std::vector<NodeId> nodes_for(const std::string& skill, std::size_t most);

    Shared shared_;
    Rng rng_;
    Request last_request_;
    std::map<Request, OpenRound> rounds_;
    Timers<Request> ends_;
    std::size_t weight_ = 0;
};

}  // namespace starling::auction
