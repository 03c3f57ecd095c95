// The last events of removed nodes and of forgotten mailboxes, listed once for all groups.
//
//   starling/departed/NUMBER   a page of floors, which never changes
//
// A checkpoint that has all events of the first pages stores their number in place of those floors.
// Its size therefore depends on the nodes that publish now, and not on all that ever have.
//
// Invariants:
//   I1  A quorum chooses each page, so a number of pages means the same events on every node.
//   I2  A page is exact. An event of a listed node that it does not cover needs a floor as before.
//   I3  A checkpoint has only the events of pages that this node has. lacks_pages_of() tells when
//       that is less than its writer meant.
//
// Not thread safe.
#pragma once

#include "crdt/store.hpp"
#include "node/kit/service_calls.hpp"
#include "node/kit/write_hook.hpp"
#include "node/services/groups/records/agreed_records.hpp"
#include "node/services/groups/records/group_records.hpp"

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace starling::node {

struct DepartedPage {
    std::vector<Floor> floors;  // as those of a checkpoint

    STARLING_FIELDS(floors)
};

class DepartedFloors {
public:
    using Then = std::function<void(bool is_listed, const Turn& turn)>;

    // All four outlive it.
    DepartedFloors(crdt::Store& store, const gossip::Gossip& gossip, ServiceCalls& calls,
                   WriteHooks& hooks);
    DepartedFloors(const DepartedFloors&) = delete;  // a hook and checkpoints refer to it
    DepartedFloors& operator=(const DepartedFloors&) = delete;

    // Reads the pages that have arrived.
    void refresh(Effects& out);

    [[nodiscard]] std::uint64_t pages() const { return pages_.size(); }

    // Whether the first `pages` cover the event.
    [[nodiscard]] bool covers(const Floor& place, std::uint64_t pages) const;

    // The number of pages whose writes have all reached this node.
    [[nodiscard]] std::uint64_t pages_received() const;

    [[nodiscard]] bool lacks_pages_of(const Checkpoint& checkpoint) const {
        return checkpoint.departed > pages();
    }

    // Like agreed_record(), for a caller that asks the checkpoint about events.
    [[nodiscard]] std::pair<std::optional<GroupRecord>, std::string> group(const std::string& key,
                                                                           Effects& out);
    [[nodiscard]] std::pair<std::optional<SlotRecord>, std::string> slot(const std::string& key,
                                                                         Effects& out);

    // Writes the next page. It fails if another writer was first.
    void list(std::vector<Floor> floors, Then then);

    // Lists the removed nodes whose writes have stopped arriving, once they are enough for a page.
    void list_removed_nodes(const Turn& turn);

private:
    [[nodiscard]] std::vector<Floor> unlisted_floors() const;
    [[nodiscard]] bool has_received(const Floor& floor) const;

    crdt::Store& store_;
    const gossip::Gossip& gossip_;
    ServiceCalls& calls_;
    std::vector<DepartedPage> pages_;
    std::multimap<std::uint64_t, std::uint64_t> listed_;  // indexes into `pages_`, by node
    bool is_stale_ = true;
    mutable std::uint64_t received_ = 0;
    std::vector<Floor> unlisted_;  // at the last look
    BootTime looks_{};
};

// One node of the mesh does the chores that concern all groups.
[[nodiscard]] bool is_first_present(const gossip::Gossip& gossip);

}  // namespace starling::node
