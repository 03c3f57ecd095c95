// How far this node has what groups give out (groups/records/group_outputs.hpp).  Such events
// come with a value on which a majority agreed, perhaps more than once, and their numbers have no
// gaps.
//
//   dot of an output   (stream, stream_boot), number
//
// Not thread safe.
#pragma once

#include "base/effects.hpp"
#include "base/records.hpp"
#include "crdt/dot.hpp"

#include <cstdint>
#include <map>

namespace starling::crdt {

// No node's: those are milliseconds since 1970.
inline constexpr Boot stream_boot{1};

class EventStreams {
public:
    explicit EventStreams(const RecordSource& records);

    // The last one that came, or was found missing; 0: none.
    [[nodiscard]] std::uint64_t last_of(const Origin& stream) const;

    void move(const Dot& last, Effects& out);
    void forget(const Origin& stream, Effects& out);  // it has ended

    [[nodiscard]] const std::map<Origin, std::uint64_t>& all() const { return last_; }

private:
    std::map<Origin, std::uint64_t> last_;
};

}  // namespace starling::crdt
