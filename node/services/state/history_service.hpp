// Serves the history of a key out of the stored batches, a page at a time.
//
//   ask ──> waiting ──records of the key, or runs of batches──> places ──their batches──> page
//
// The places come from one of two sources:
//   - The stored index (crdt/history.hpp) costs a record for each change. A node keeps it for a log
//     above the default size, whose filters would take too long to build. A missing index is grown.
//   - Filters in memory (crdt/batch_filters.hpp) cost a write nothing. Before a page is read, a
//     pass adds the batches that have arrived since the last one.
//
// Invariants:
//   I1  Every ask is answered once, in the end.
//   I2  A turn handles what one fetch brings, and at most limits of those below run.
//   I3  If the journal has the mark of a whole index, every stored batch is in the index.
//
// Not thread safe.
#pragma once

#include "base/limits.hpp"
#include "base/records.hpp"
#include "crdt/batch_filters.hpp"
#include "crdt/history.hpp"
#include "node/calls/state.hpp"
#include "node/kit/inputs.hpp"
#include "node/kit/service.hpp"
#include "node/kit/turn.hpp"

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

namespace starling::node {

class HistoryService final : public Service {
public:
    using Asks = std::tuple<HistoryAsk>;

    static constexpr std::size_t page_max = limits::page_items;
    static constexpr std::size_t page_min = 32;     // changes that are worth any search of the log
    static constexpr std::size_t runs_max = 16;     // that a page searches for further changes
    static constexpr std::size_t changes_max = 32;  // that a page fetches at a time
    static constexpr std::size_t reading_max = 4;   // pages at a time; more wait
    static constexpr std::size_t ranges_max = 8;    // that a pass or a page fetches at a time

    explicit HistoryService(const Cores& cores);

    void on(CallId call, const HistoryAsk& ask, const Turn& turn);
    void on_call_ended(CallId call) override;

    // Grows the stored index if the journal needs and lacks it, or abandons it.
    void on_tick(const Turn& turn) override;

    // False when the tag is not of this service.
    bool on_fetched(std::uint64_t tag, std::span<const FetchedRecord> records,
                    const Turn& turn) override;

    [[nodiscard]] WakeOn wakes_on() const override { return WakeOn::any_input; }

private:
    enum class Index : std::uint8_t { missing, growing, whole, abandoned };

    struct Waiting {
        CallId call;
        HistoryAsk ask;
        std::uint64_t pass = 0;  // the first one that begins after the ask
    };

    struct Slot {
        crdt::Place place;
        std::string cursor;                // for HistoryPage::last
        std::optional<PastChange> change;  // nothing: its batch is gone
        std::size_t bytes = 0;             // about what it takes in an answer
        bool has_piece = false;            // its value is fetched, or is the live one
    };

    struct Reading {
        CallId call;
        HistoryAsk ask;
        Bytes after;        // the tail of the cursor
        std::size_t count;  // of the changes that the page may have
        std::vector<Slot> slots = {};
        std::size_t searches = 0;  // awaited: ranges of the index, and runs
        std::size_t batches = 0;   // awaited, and pieces
        std::size_t runs_fetched = 0;
        std::size_t bytes = 0;                     // of all slots
        std::map<Bytes, crdt::Place> places = {};  // without a slot yet, by tail: newest first
        std::vector<crdt::BatchFilters::Candidate> runs = {};  // not fetched yet, the newest last

        void add_place(const crdt::Place& place);
        void take_places(std::span<const FetchedRecord> records);
        void take_run(std::span<const FetchedRecord> records);
        void fetch_runs(std::uint64_t number, const Turn& turn);
        void fetch_batches(std::uint64_t number, const Turn& turn);
        void take_batch(std::uint64_t number, std::size_t first,
                        std::span<const FetchedRecord> records, const Turn& turn);
        void take_piece(Slot& slot, std::span<const FetchedRecord> records,
                        const crdt::Store& store);
        [[nodiscard]] HistoryPage take_page(std::uint64_t since_ms);
    };

    void begin_next(const Turn& turn);
    void begin_reading(Waiting waiting, const Turn& turn);
    void read_on(std::uint64_t tag, std::span<const FetchedRecord> records, const Turn& turn);
    void grow_index(std::span<const FetchedRecord> batches, const Turn& turn);
    void fetch_gaps(const Turn& turn);
    void take_gap(std::uint64_t number, std::span<const FetchedRecord> batches);

    crdt::Store& store_;
    bool has_large_log_;
    Index index_;
    crdt::BatchFilters filters_;
    std::vector<crdt::BatchRange> gaps_;                 // that the pass has yet to fetch
    std::map<std::uint64_t, crdt::BatchRange> fetched_;  // gaps that it awaits, by number
    std::uint64_t passes_begun_ = 0;
    std::uint64_t passes_done_ = 0;
    std::deque<Waiting> waiting_;
    std::map<std::uint64_t, Reading> reading_;  // by number
    std::uint64_t last_number_ = 0;
};

}  // namespace starling::node
