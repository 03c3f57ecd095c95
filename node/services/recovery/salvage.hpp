// Salvage: agreed data that this node stores without voting on it. It is the newest replica of each
// register and keyed task that was found in other nodes' tables, or in a disk that was rolled back.
// A backup carries it, and a forced recovery starts from it.
//
//   Table::salvage   the number of the original table, the original key -> the original value
//
// Invariants:
//   I1  Nothing is served from it. Only a forced recovery makes it agreed data again.
//   I2  It has nothing that this node's own votes had as new when it arrived, unless they are void.
//   I3  The blobs and the pieces of results that it refers to stay on this disk as long as it does.
//
// Not thread safe.
#pragma once

#include "auction/custodian/recovery.hpp"
#include "base/effects.hpp"
#include "base/records.hpp"
#include "node/kit/service.hpp"
#include "quorum/recovery.hpp"

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>

namespace starling::node {

// The tables of a voter, in the order in which they must be read.
inline constexpr std::array voter_tables{Table::registers, Table::tombstones, Table::tasks,
                                         Table::contents, Table::task_steps};

class Salvage {
public:
    // A recovery holds all long results and steps in memory, and stores them in one commit.
    static constexpr std::uint64_t contents_bytes_max = 256ULL * 1024 * 1024;

    // One pass through the tables of one disk.
    struct Pass {
        bool is_own = false;  // these are this node's votes, which are about to be erased
        Bytes task_key{};     // a task has two records, and these are of the first
        Bytes task_record{};
    };

    explicit Salvage(const Cores& cores);

    // Malformed records, and those of other tables, are ignored.
    void add(Pass& pass, Table table, ByteView key, ByteView value, Effects& out);

    // The first key of the table, at or after `from`, that is worth reading. Of contents and steps,
    // that is only what a salvaged task still lacks.
    [[nodiscard]] std::optional<Bytes> next_wanted(Table table, const Bytes& from) const;

    [[nodiscard]] bool is_empty() const { return keys_.empty(); }

    [[nodiscard]] std::size_t size() const { return keys_.size(); }

    // Whether it has left out results or steps because of contents_bytes_max.
    [[nodiscard]] bool has_overflowed() const {
        return contents_bytes_ >= contents_bytes_max &&
               !(lacking_.empty() && lacking_steps_.empty());
    }

    // The results that are stored in pieces, as their lists.
    [[nodiscard]] const std::map<TaskId, Bytes>& piece_lists() const { return piece_lists_; }

    // Erases everything, and returns it. Call release_pieces() once the tasks have been used.
    std::pair<quorum::StoredRegisters, auction::SalvagedTasks> take(Effects& out);
    void release_pieces(Effects& out);

private:
    // These return whether the record is new.
    bool merge(Pass& pass, Table table, ByteView key, ByteView value);
    bool merge_register(const Pass& pass, ByteView key, ByteView value);
    bool merge_task(Pass& pass, ByteView key, ByteView value);
    bool merge_contents(ByteView key, ByteView value);
    bool merge_segment(ByteView key, ByteView value);
    void keep_pieces(const auction::TaskCopy& task);
    void store(Table table, ByteView key, ByteView value, Effects& out);

    const quorum::Quorum& quorum_;
    auction::Auctions& auctions_;
    quorum::StoredRegisters registers_;
    auction::SalvagedTasks tasks_;
    std::set<Bytes> lacking_;        // keys of Table::contents
    std::set<Bytes> lacking_steps_;  // ids of tasks
    std::map<TaskId, Bytes> piece_lists_;
    std::uint64_t contents_bytes_ = 0;
    std::set<Bytes> keys_;  // in Table::salvage
    Decoder decoder_;
};

}  // namespace starling::node
