// The protocol level of the mesh as this node knows it, and the level that its journal requires.
//
// The node learns LevelRecords from its journal, its mesh file, the headers of frames and the
// UpgradeService. They may arrive in any order, because merging them is monotonic.
//
// Invariants:
//   I1  current() never falls, and is within the range of the release unless there is a fault().
//   I2  Every change is stored in the turn in which the node learns it.
//   I3  required() includes a pending `next` that the release supports. A release whose maximum is
//       lower does not start, so a node that has confirmed `next` cannot be rolled back.
//
// Errors: upgrade_needed, level_unsupported. Not thread safe.
#pragma once

#include "base/effects.hpp"
#include "base/fields.hpp"
#include "base/protocol.hpp"
#include "base/records.hpp"
#include "gossip/member_view.hpp"
#include <starling/error.hpp>

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace starling::gossip {
class Gossip;
}

namespace starling::node {

struct LevelRecord {
    std::uint8_t level = first_level;
    std::uint8_t next = 0;      // the level that the latest attempt is raising it to; 0: it ended
    std::uint64_t attempt = 0;  // counts the finishes that have begun

    STARLING_FIELDS(level, next, attempt)

    friend bool operator==(const LevelRecord&, const LevelRecord&) = default;
};

// The higher level, with the later state of the later attempt.
[[nodiscard]] LevelRecord merged_levels(const LevelRecord& one, const LevelRecord& other);

// The names or short ids of the first few members, for a message.
[[nodiscard]] std::string member_labels(const std::vector<gossip::MemberView>& members);

class MeshLevel {
public:
    // `of_mesh_file` is the level that the mesh had when that file was written. A level below the
    // range of the release is raised to its lowest.
    MeshLevel(const Levels& release, std::uint8_t of_mesh_file, const RecordSource& records);

    [[nodiscard]] std::uint8_t current() const { return record_.level; }

    [[nodiscard]] std::uint8_t required() const { return stored_.required; }

    [[nodiscard]] const LevelRecord& record() const { return record_; }

    [[nodiscard]] const Levels& release() const { return release_; }

    // Ignores a record whose level is above the range of the release.
    void learn(const LevelRecord& record, Effects& out);

    // A member's HELLO or REJECT had a level above the range. One faulty member must not stop a
    // mesh, so this becomes a fault() only with a second member, or with the only voter.
    void on_level_above(const NodeId& from, std::uint8_t level, bool is_sole_voter);

    // A recovery needs the data of every running member, so one with a higher level prevents it.
    // With `stops`, that is also a fault().
    [[nodiscard]] std::optional<Error> recovery_refusal(bool stops);

    // Why this release must not run the node.
    [[nodiscard]] const std::optional<Error>& fault() const { return fault_; }

    // The error for a request that needs `level`; nothing if the mesh has reached it. A service
    // calls this for a new field or value of a request, and Levels::calls lists new requests.
    [[nodiscard]] std::optional<Error> refusal(std::uint8_t level,
                                               const gossip::Gossip& gossip) const;

private:
    struct StoredLevel {
        LevelRecord record{};
        std::uint8_t required = first_level;

        STARLING_FIELDS(record, required)
    };

    void refuse_release(const std::string& cause, std::uint8_t level, std::string hint);

    Levels release_;
    StoredLevel stored_;
    LevelRecord record_;
    std::map<NodeId, std::uint8_t> above_;  // members with a level above the range
    std::optional<Error> fault_;
};

}  // namespace starling::node
