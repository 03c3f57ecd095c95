// Serves the history of a key out of the stored batches, a page at a time.
//
//   ask ──> waiting ──records of the key──> places ──their batches, all at once──> page
//
//   a journal without the index ──its batches, range after range──> index ──> asks are read
//
// Invariants:
//   I1  Every ask is answered once, in the end.
//   I2  A turn handles what one fetch brings, and at most limits of those below run.
//
// Not thread safe.
#pragma once

#include "base/records.hpp"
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

    static constexpr std::size_t page_max = 32;    // changes, each with a batch to fetch
    static constexpr std::size_t reading_max = 4;  // pages at a time; more wait

    explicit HistoryService(const Cores& cores);

    void on(CallId call, const HistoryAsk& ask, const Turn& turn);
    void on_call_ended(CallId call) override;

    // Makes the index if the journal has none.
    void on_tick(const Turn& turn) override;

    // False when the tag is not of this service.
    bool on_fetched(std::uint64_t tag, std::span<const FetchedRecord> records,
                    const Turn& turn) override;

private:
    enum class Index : std::uint8_t { missing, growing, whole };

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
        std::vector<Slot> slots;
        std::size_t volumes = 0;  // awaited
        std::size_t batches = 0;  // awaited, and pieces
        bool more = false;
        std::uint64_t since_ms = 0;                // older changes are not stored
        std::map<Bytes, crdt::Place> places = {};  // by the tail of the record: newest first

        void take_places(std::span<const FetchedRecord> records);
        void fetch_batches(std::uint64_t number, const Turn& turn);
        void take_batch(Slot& slot, std::uint64_t tag, std::span<const FetchedRecord> records,
                        const Turn& turn);
        void take_piece(Slot& slot, std::span<const FetchedRecord> records,
                        const crdt::Store& store);
        [[nodiscard]] HistoryPage page() const;
    };

    void begin_next(const Turn& turn);
    void grow_index(std::span<const FetchedRecord> batches, const Turn& turn);

    const crdt::Store& store_;
    Index index_;
    std::deque<std::pair<CallId, HistoryAsk>> waiting_;
    std::map<std::uint64_t, Reading> reading_;  // by number
    std::uint64_t last_number_ = 0;
};

}  // namespace starling::node
