// How origins of past boots leave the version vector (origins.hpp): each start of a node makes a
// new origin, and after years the vector would be made of old ones.
//
//   this node's past origins ──HEADS(compare)──> every member, absent ones as they come back
//     all answered HEADS(same) ──> a batch with `retired`: whoever applies it has all of them, and
//                                  drops their entries
//
// The batch is part of the log: all nodes drop the entries at the same place of history, so that
// equal logs keep equal roots.
//
// Invariants:
//   I1  An origin retires only after every member that this node knows had it exactly as this node
//       does.  A majority is not enough, and the writer alone is not: once its disk was put back,
//       others may have more of a past boot than the writer.
//   I2  A forked origin never retires, nor do those that came after it.
//   I3  Who has nothing to retire asks nobody; who has agreed is not asked again.
//   I4  The newest past origins of a node stay. Another copy of its disk may have writes of these
//       boots, or of boots between them, that no member has: it is not asked, and may come back.
//
// Not thread safe.
#pragma once

#include "base/effects.hpp"
#include "base/moment.hpp"
#include "crdt/messages.hpp"
#include "crdt/origins.hpp"

#include <optional>
#include <set>
#include <span>
#include <vector>

namespace starling::crdt {

// Everybody whose word counts, ids ascending.
struct Membership {
    std::vector<NodeId> members;   // absent ones too, with or without this node
    std::vector<NodeId> present;   // of these, who can answer
    std::size_t origins_kept = 0;  // I4; fewer in a large mesh
};

class Retirement {
public:
    explicit Retirement(const NodeId& self) : self_(self) {}

    // Whether it is time to look, and there is something to retire.
    [[nodiscard]] bool is_due(const Origins& origins, BootTime now) const;

    // Asks some of those who have not agreed yet.  Gives what everybody agreed on: it may retire.
    [[nodiscard]] std::vector<HeadEntry> look(const Origins& origins, const Membership& all,
                                              BootTime now, Effects& out);

    void on_same(const NodeId& from, const Heads& answer);

private:
    void ask(const std::vector<NodeId>& present, Effects& out);

    NodeId self_;
    std::vector<HeadEntry> ends_;  // what was asked about
    std::set<NodeId> agreed_;
    NodeId asked_;  // the last one
    std::optional<BootTime> looked_;
};

// Some of these members, which ascend. They take turns, so a silent one holds up no other. `last`
// is the last that was asked. REQUIRES: there are members.
[[nodiscard]] std::vector<NodeId> next_to_ask(std::vector<NodeId> members, NodeId& last);

// The question about these origins, which are of one node.
[[nodiscard]] Heads comparison_of(std::vector<HeadEntry> ends);

}  // namespace starling::crdt
