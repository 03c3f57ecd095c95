// After a seat is vacated, a voter makes sure that a quorum of the seated voters knows everything
// that it knows itself.  The vacated voter may have been the only other one to know it.
//
//   a page of names and ballots ──compare──> seated voters ──compared──> a quorum has the ballot
//                                                              └──> or not: an empty round
//
// Every page also carries this voter's promise ceiling and a part of its stored results.
//
// Invariants:
//   I1  When the walk is done, a quorum of seated voters has, for each name that this voter had at
//       the vacancy, its latest chosen state.  A quorum has also promised all that this voter had
//       promised, and has each result that it kept.
//   I2  Rounds are limited in number, bytes and rate, so that clients' requests are not delayed.
//
// Not thread safe.
#pragma once

#include "base/effects.hpp"
#include "base/moment.hpp"
#include "quorum/desk.hpp"
#include "quorum/proposer.hpp"
#include "quorum/seat_messages.hpp"

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace starling::quorum {

class Registers;

class Walk {
public:
    // The registers outlive it.  Its tickets count up from `tickets`.
    Walk(Registers& registers, Boot boot, Ticket tickets)
        : registers_(&registers), boot_(boot), tickets_(tickets) {}

    // Whether this voter has nothing to settle since the latest vacancy (I1).
    [[nodiscard]] bool is_done() const;

    // Replies to the open page no longer count.
    void on_electorate() { page_.reset(); }

    VoteCounted on_compared(const NodeId& from, const Compared& message, BootTime now);
    void on_finished(const Finished& finished, BootTime now);

    void on_tick(Moment now, Effects& out);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

private:
    // Each voter starts at another name and wraps around, so that their rounds do not collide.
    struct Cursor {
        std::string after;
        bool has_wrapped = false;
        bool names_done = false;
        std::uint64_t result = 0;
    };

    struct Page {
        Compare message;
        Cursor next;
        Votes heard{};
        std::vector<Votes> same{};  // by name
        BootTime until{};
    };

    struct Round {
        std::string name;
        std::uint64_t bytes = 0;
    };

    // Of the walk for one vacancy.
    struct Progress {
        std::uint64_t vacated = 0;
        std::uint64_t ceiling = 0;
        std::uint64_t results_end = 0;
        std::string start{};
        Cursor cursor{};
        bool pages_done = false;
        std::deque<std::string> unsettled{};
        std::map<Ticket, Round> rounds{};
        std::uint64_t round_bytes = 0;
    };

    [[nodiscard]] bool is_wanted() const;
    [[nodiscard]] bool may_open_page() const;
    [[nodiscard]] bool may_start_round() const;
    void begin();
    void open_page(BootTime now, Effects& out);
    void add_names(Page& page) const;
    void close_page(Page& page);
    void start_rounds(Moment now, Effects& out);

    Registers* registers_;
    Boot boot_;
    Ticket tickets_;
    std::uint64_t sequence_ = 0;
    std::uint64_t walked_ = 0;  // the vacancy of the last complete walk
    Progress progress_;
    std::optional<Page> page_;
    unsigned timeouts_ = 0;  // in a row
    BootTime next_rounds_{};
};

}  // namespace starling::quorum
