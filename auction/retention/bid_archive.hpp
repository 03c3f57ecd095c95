// The tables of bids of finished tasks, which a custodian keeps on the disk only.
//
//   the task ends ─> its table is written, and its attempt keeps a marker
//   query ─> the answer waits ─> the table is read, and replaces the marker ─> query_answer
//
// Invariants:
//   I1  A table is erased with its task, and when the task is requeued.
//   I2  An answer is sent without its table if too many answers wait, or the table is missing.
//
// Not thread safe.
#pragma once

#include "auction/messages/messages.hpp"
#include "base/effects.hpp"

#include <map>
#include <span>
#include <utility>

namespace starling::auction {

class BidArchive {
public:
    static void put_away(const TaskId& task, Attempts& attempts, Effects& out);
    static void erase(const TaskId& task, Attempts& attempts, Effects& out);
    // For a task whose attempts are not at hand.
    static void erase(const TaskId& task, Effects& out);

    // Sends the answer about one task, after reading its table if that is on the disk.
    void send(const NodeId& to, QueryAnswer answer, Effects& out);

    // Returns false if the tag is not from this class.
    bool on_fetched(std::uint64_t tag, std::span<const ByteView> stored, Effects& out);

private:
    std::map<std::uint64_t, std::pair<NodeId, QueryAnswer>> waiting_;  // by tag
    std::uint64_t last_read_ = 0;
};

}  // namespace starling::auction
