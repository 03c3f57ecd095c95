// Results that are too long for the record of their task lie in pieces on the disks of who made
// them and of their custodians; in the record stands a list of the pieces (piece_list.hpp).
//
//   worker's node ──cut()──> pieces on its disk, and the list, which goes where results go
//   who lacks them ──collect()──> piece_wanted ──> who has them ── piece ──> on the disk .. whole
//                                      └ gone, silent: the next one is asked ┘          └> lost
//
// Invariants:
//   I1  A piece is kept only if its hash is the one in the list, whoever sent it.
//   I2  Pieces come in order, and `have` counts them on the disk: whoever goes on after a lost link
//       or a restart asks for the next one.
//   I3  limits::pieces_asked pieces of limits::results_collected results are on their way to a node
//       at a time, of more where they are small; the others wait in turn.
//   I4  Pieces stay as long as somebody at this node needs them.
//   I5  A collection ends: whole, or lost once nobody gave a piece for Timing::pieces_within.  It
//       takes nobody's turn while nobody has the next piece.
//   I6  A new result is written a part at a time, so that other promises of this node need not wait
//       for all of it.  Until then the other pieces are given from memory.
//
// Not thread safe.
#pragma once

#include "auction/counters.hpp"
#include "auction/messages/messages.hpp"
#include "auction/messages/verdict.hpp"
#include "auction/results/late_answers.hpp"
#include "auction/results/piece_list.hpp"
#include "auction/task/members.hpp"
#include "auction/task/timing.hpp"
#include "base/effects.hpp"
#include "base/records.hpp"
#include "base/timers.hpp"

#include <array>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <utility>
#include <vector>

namespace starling::auction {

// Who needs the pieces at this node.
enum class Need : std::uint8_t {
    report = 1,   // its worker made them, and nobody settled the result yet
    custody = 2,  // it keeps the task
    program = 4,  // one of its programs asked for the result
    salvage = 8,  // a backup or a forced recovery needs the task
};

class LongResults {
public:
    // A result that is needed here, and the nodes that may have it.
    struct Wish {
        TaskId task;
        ByteView result;  // its list
        Need need{};
        std::vector<NodeId> sources;
    };

    // A collection that ended, and the messages that waited for it.
    struct Collected {
        ContentsKey key;
        bool whole = false;
        std::vector<Waiting> waiting;
    };

    LongResults(const Members& members, const Timing& timing, Counters& counters);

    // What nobody claims with need() until the first tick goes.
    void load(const RecordSource& records);

    // What stands for this result in messages and records: itself, or the list of its pieces, which
    // are kept for Need::report.
    [[nodiscard]] Bytes cut(const TaskId& task, Bytes result, Effects& out);

    // Whether it is a list, and not all of its pieces are here.
    [[nodiscard]] bool lacks(const TaskId& task, ByteView result) const;

    // Whether this node began to store the pieces, and does not have all of them.
    [[nodiscard]] bool is_partial(const ContentsKey& key) const;

    [[nodiscard]] bool awaits(const ContentsKey& key) const { return collections_.contains(key); }

    // These do nothing for results that have no pieces here.
    void need(const ContentsKey& key, Need need);
    void need_all(const TaskId& task, Need need);
    // All results of the task, but the one with this hash.
    void release(const TaskId& task, Need need, Effects& out,
                 std::optional<std::uint64_t> but = std::nullopt);

    // REQUIRES: lacks().  False: too many are awaited, or it is malformed.
    [[nodiscard]] bool collect(const Wish& wish, std::optional<Waiting> asked, BootTime now,
                               Effects& out);

    Verdict on_wanted(const NodeId& from, const PieceWanted& message, Effects& out);
    Verdict on_piece(const NodeId& from, const Piece& message, BootTime now, Effects& out);
    // The pieces that were asked of this node may be waiting for its slow link.
    void on_backlog(const NodeId& from, BootTime now);
    // REQUIRES: the tag is of Fetcher::long_results.
    void on_fetched(std::uint64_t tag, std::span<const ByteView> stored, Effects& out);

    // The size of the new results that are not on the disk yet.
    [[nodiscard]] std::uint64_t writing_bytes() const;

    // There is no room on the disk: nothing more is collected until there is.
    void pause(bool pauses) { pauses_ = pauses; }

    void on_tick(BootTime now, Effects& out);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    [[nodiscard]] std::vector<Collected> take_collected() { return std::exchange(collected_, {}); }

    // Those that custodians were collecting when the node ended.
    [[nodiscard]] std::vector<ContentsKey> partial() const;

    using PieceKey = std::array<std::uint8_t, TaskId::size + 16>;
    [[nodiscard]] static PieceKey key_of(const ContentsKey& key, std::uint64_t number);

private:
    struct Kept {
        std::uint64_t count = 0;
        std::uint64_t have = 0;
        std::uint8_t needs = 0;

        void encode(Writer& out) const;
        static bool decode(Reader& in, Kept& kept);
    };

    struct Collection {
        PieceList list;
        std::vector<NodeId> sources;
        std::size_t asked = 0;          // sources, again and again
        std::size_t refused = 0;        // sources in a row that have nothing to give
        std::optional<BootTime> since;  // the last piece, or the first question
        std::vector<Waiting> waiting;
    };

    struct Writing {
        Bytes result;
        std::size_t piece_bytes = 0;

        [[nodiscard]] ByteView piece(std::uint64_t number) const;
    };

    struct Given {
        NodeId to;
        PieceWanted piece;
    };

    using AllKept = std::map<ContentsKey, Kept>;

    void keep(const ContentsKey& key, Kept& kept, ByteView piece, Effects& out);
    void write_on(const ContentsKey& key, Effects& out);
    AllKept::iterator drop(AllKept::iterator kept, Effects& out);
    void begin_next(BootTime now, Effects& out);
    void ask(const ContentsKey& key, BootTime now, Effects& out);
    void ask_next(const ContentsKey& key, BootTime now, Effects& out);
    void rest(const ContentsKey& key, BootTime now);
    void end(const ContentsKey& key, bool whole, Effects& out);

    const Members& members_;
    const Timing& timing_;
    Counters& counters_;
    AllKept kept_;
    std::map<ContentsKey, Collection> collections_;
    std::set<ContentsKey> under_way_;
    std::deque<ContentsKey> in_turn_;
    Timers<ContentsKey> timers_;
    std::vector<Collected> collected_;
    std::map<ContentsKey, Writing> writing_;
    std::map<std::uint64_t, ContentsKey> written_;  // by tag: a part is on the disk
    std::map<std::uint64_t, Given> given_;          // by tag
    std::uint64_t last_tag_ = 0;
    bool loaded_ = false;  // there may be pieces that nobody needs
    bool pauses_ = false;
};

}  // namespace starling::auction
