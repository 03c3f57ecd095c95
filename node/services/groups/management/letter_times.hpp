// Looks up in the event log when a group's dead letters were published. Those stored before
// release 0.2.0 lack that time, and a reset needs it to know which of them it replays.
//
// Invariants:
//   I1  The log is read only while a time is missing, and at most once.
//
// Not thread safe.
#pragma once

#include "crdt/store.hpp"
#include "node/kit/inputs.hpp"
#include "node/services/groups/records/group_records.hpp"

#include <cstdint>
#include <map>
#include <set>
#include <span>
#include <string>

namespace starling::node {

class LetterTimes {
public:
    LetterTimes(crdt::Store& store, const std::string& name, const GroupRecord& group,
                Effects& out);

    // Requests the next part of the log. False: the search is over.
    [[nodiscard]] bool read_on(std::uint64_t tag, Effects& out) const;
    void on_fetched(std::span<const FetchedRecord> records, Effects& out);

    // In milliseconds. Events that this node does not have are left out.
    [[nodiscard]] const std::map<Floor, std::uint64_t>& found() const { return found_; }

private:
    std::set<Floor> missing_;
    std::map<Floor, std::uint64_t> found_;
    std::uint64_t next_;
    std::uint64_t end_;
};

}  // namespace starling::node
