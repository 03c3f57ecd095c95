// Reads a range of a task's segments from the voters into memory, and serves such reads.
//
//   in turn ──> a voter is asked ──a page that continues the chain──> asked for more ... complete
//                   └── silent, or it lacks them: the next voter ... failed
//
// Invariants:
//   I1  A complete read is a chain that ends in the wanted hash, whoever gave its pages.
//   I2  The pages that are requested at a time fit into a link's queue.
//   I3  Every read ends, unless it is cancelled.
//
// Not thread safe.
#pragma once

#include "auction/messages/log_messages.hpp"
#include "auction/messages/verdict.hpp"
#include "auction/task/members.hpp"
#include "auction/task/timing.hpp"
#include "base/effects.hpp"
#include "base/timers.hpp"

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <span>
#include <utility>
#include <vector>

namespace starling::auction {

enum class LogReader : std::uint8_t { custodian, worker, program };

class LogReads {
public:
    struct Wish {
        LogReader reader{};
        TaskId task;
        std::uint32_t first = 1;
        std::uint32_t last = 0;
        std::uint64_t hash = 0;   // of the last
        std::uint64_t bytes = 0;  // at most
        // The hash that should precede the first. If another one does, the read starts at 1.
        std::optional<std::uint64_t> follows{};
    };

    struct Ended {
        std::uint64_t read = 0;
        Wish wish;
        std::optional<std::vector<Bytes>> segments;  // nothing: the read has failed
    };

    LogReads(const Members& members, const Timing& timing, std::uint64_t seed);

    // Returns the number of the read, which starts at the next tick. REQUIRES: first <= last.
    [[nodiscard]] std::uint64_t begin(const Wish& wish);
    void cancel(std::uint64_t read);

    [[nodiscard]] std::vector<Ended> take_ended() { return std::exchange(ended_, {}); }

    Verdict on_wanted(const NodeId& from, const LogWanted& message, Effects& out);
    Verdict on_given(const LogGiven& message, BootTime now, Effects& out);
    // False: the tag is not of this class.
    bool on_fetched(std::uint64_t tag, std::span<const ByteView> stored, Effects& out);

    void on_tick(BootTime now, Effects& out);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

private:
    struct Read {
        Wish wish;
        std::vector<Bytes> segments{};
        std::uint64_t hash = 0;  // of the last of them
        std::size_t source = 0;
        std::size_t refusals = 0;
        std::optional<BootTime> since{};  // its start or its last page; nothing: it waits its turn

        [[nodiscard]] std::uint32_t next() const;
        [[nodiscard]] std::size_t page_bytes() const;
    };

    [[nodiscard]] std::vector<NodeId> sources_of(const Wish& wish) const;
    [[nodiscard]] bool extends(Read& read, const Bytes& segment);
    void ask(std::uint64_t number, BootTime now, Effects& out);
    void on_refusal(std::uint64_t number, BootTime now);
    void end(std::uint64_t number, bool is_complete);

    const Members& members_;
    const Timing& timing_;
    Decoder decoder_;
    std::uint64_t last_read_;
    std::map<std::uint64_t, Read> reads_;
    std::deque<std::uint64_t> in_turn_;
    std::size_t asked_bytes_ = 0;  // I2
    Timers<std::uint64_t> timers_;
    std::vector<Ended> ended_;
    std::uint64_t last_tag_ = 0;
    std::map<std::uint64_t, std::pair<NodeId, LogWanted>> giving_;  // by tag
};

}  // namespace starling::auction
