// What people change about a group: where it begins anew, dead letters that are tried again, and
// events that count as handled.
//
//   ask ──> its records, one after the other: read, changed, written ──all agreed──> answer
//                        ^───── somebody else was first ─────┘
//
// Invariants:
//   I1  Every ask is answered once; an error says that some records may have been changed.
//
// Not thread safe.
#pragma once

#include "crdt/store.hpp"
#include "node/calls/groups.hpp"
#include "node/calls/state.hpp"
#include "node/kit/turn.hpp"
#include "node/services/groups/group_records.hpp"
#include "node/services/groups/group_share.hpp"

#include <cstdint>
#include <deque>
#include <list>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace starling::node {

class GroupChanges {
public:
    static constexpr int attempts = 16;  // at one record that others change, too

    explicit GroupChanges(crdt::Store& store) : store_(store) {}

    void begin(CallId program, const GroupResetAsk& ask);
    void begin(CallId program, const GroupRequeueAsk& ask);
    void begin(CallId program, const GroupFinishAsk& ask, const crdt::StoredEvent& event);

    // The next record of each change; answers those that have ended.  `last_call` gives each write
    // a number.
    [[nodiscard]] std::vector<std::pair<CallId, GroupWrite>> act(std::uint64_t& last_call,
                                                                 const Turn& turn);
    // False: no write of a change.
    bool on_written(CallId write, const Result<Written>& written);

    // Whether act() has something to do.
    [[nodiscard]] bool is_due() const;

private:
    struct Change {
        CallId program;
        std::string group;
        std::optional<std::uint64_t> reset_to;          // nothing: dead letters are tried again
        std::deque<std::optional<std::uint32_t>> left;  // records
        std::optional<CallId> write{};                  // under way
        std::uint32_t events = 0;                       // that are tried again
        std::uint32_t in_write = 0;                     // of them
        int tries = 0;
        std::optional<Error> error{};
        std::string type{};               // of a group that is made
        std::optional<Floor> finished{};  // an event that counts as handled
    };

    [[nodiscard]] std::optional<GroupWrite> next_finish(Change& change, Effects& out);

    [[nodiscard]] std::optional<GroupWrite> next_write(Change& change, Effects& out);

    crdt::Store& store_;
    std::list<Change> changes_;
};

}  // namespace starling::node
