// Writes that have an id of their own: repeating one has no second effect.
//
//   write under an id ── new ──> a batch that names it ──> every node that gets it remembers it
//                     ├─ known, with the same contents ──> the version of the first write
//                     └─ known, with others ──> id_differs
//
// An id counts for an hour, and with the keys and verbs of its write: the same id may stand for a
// write of another key.
//
// The id of a message is also remembered after its hour, with the time of its sending. A twin that
// a long partition has held back is then recognized, while a new write may use the id again.
//
// Invariants:
//   I1  What this node was told under an id it knows for `kept_for`, over restarts too; of more
//       than limits::write_ids the oldest go sooner.
//   I2  Two nodes that have not met may both take an id: then both writes count.
//
// Not thread safe.
#pragma once

#include "base/effects.hpp"
#include "base/moment.hpp"
#include "base/records.hpp"
#include "crdt/batch.hpp"

#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string_view>
#include <vector>

namespace starling::crdt {

// A write under an id, told by its contents.
struct IdentifiedWrite {
    std::uint64_t name = 0;     // of the id, with the keys and verbs
    std::uint64_t imprint = 0;  // of the values and amounts

    static IdentifiedWrite of(std::string_view id, const std::vector<Operation>& operations);
};

class GivenIds {
public:
    static constexpr std::chrono::milliseconds kept_for = std::chrono::hours{1};
    static constexpr std::size_t past_messages_max = 65'536;  // whose hour has ended

    struct Given {
        std::uint64_t imprint = 0;
        Dot version;
        std::uint64_t since_ms = 0;  // by this node's wall clock
        std::uint64_t agreed = 0;    // of a strict key: the version that the write made; 0: unknown
        std::uint64_t sent_ms = 0;   // of a message: by its sender's clock
        bool is_past = false;        // its hour has ended, so it only identifies twins
    };

    explicit GivenIds(const RecordSource& records);

    // Nothing: this node heard of no write under it.
    [[nodiscard]] const Given* find(const IdentifiedWrite& write) const;

    // The first write of which this one, made at another node at that time, is a twin; or nothing.
    [[nodiscard]] const Given* first_twin(const IdentifiedWrite& write,
                                          std::uint64_t written_ms) const;

    // A write took effect; `version`: of its last operation.
    void note(const Section& write, const Dot& version, WallTime now, Effects& out,
              std::uint64_t written_ms = 0);

private:
    void expire(std::uint64_t now_ms, Effects& out);
    void forget_if_past(std::uint64_t name, Effects& out);

    std::map<std::uint64_t, Given> given_;               // by name
    std::multimap<std::uint64_t, std::uint64_t> times_;  // since when -> name
    std::deque<std::uint64_t> past_;  // the names of past messages, the oldest first
};

}  // namespace starling::crdt
