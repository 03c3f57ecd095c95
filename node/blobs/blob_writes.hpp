// Holds a write back until its blobs are on this node's disk and on other nodes, so that a
// reference never outlives the only copy of its value.
//
//   writer ──BlobKeep, repeated──> a peer downloads and pins the blob ──BlobKept──> the write runs
//
// Invariants:
//   I1  Writes of one key, or of one type of event, run in the order in which they were made.
//   I2  Every write runs. If too few peers take its blobs, it runs with the copies that there are.
//   I3  A write whose value depends on its key is prepared again until it needs nothing new, and
//       runs in that turn. Other writers of the key can delay it by limits::blob_patience at most.
//
// Not thread safe.
#pragma once

#include "node/blobs/blob_downloads.hpp"

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace starling::node {

class BlobWrites {
public:
    struct Needs {
        std::vector<BlobRef> reads{};  // BlobStore::peek() must give their values
        std::vector<BlobRef> blobs{};  // these were stored, and must be copied
    };

    using Prepare = std::function<Needs(bool may_store, const Turn& turn)>;

    struct Write {
        std::vector<std::string> keys;
        std::vector<BlobRef> blobs;
        std::size_t copies = 2;  // wanted, with this node's
        // Gets the number of nodes that have each of the blobs, at least.
        std::function<void(std::size_t copies, const Turn& turn)> run;
        Prepare prepare{};  // I3; it is called once no earlier write of the keys waits
        bool needs_lasting_peers = false;              // ephemeral and departing ones do not count
        std::function<bool(BootTime now)> is_early{};  // it waits while this returns true
    };

    // All three outlive this object.
    BlobWrites(BlobStore& store, BlobDownloads& downloads, const gossip::Gossip& gossip)
        : store_(store), downloads_(downloads), gossip_(gossip) {}

    [[nodiscard]] std::size_t count() const { return writes_.size(); }

    // Whether a write of this key waits, so that a later one must wait too.
    [[nodiscard]] bool holds(const std::string& key) const { return keys_.contains(key); }

    void add(Write write);

    // A node that is about to leave promises no copy.
    void set_keeps_for_peers(bool keeps);

    void on_keep(const NodeId& from, const BlobKeep& keep, const Turn& turn);
    void on_kept(const NodeId& from, const BlobKept& kept, BootTime now);
    void on_tick(const Turn& turn);

    [[nodiscard]] bool is_idle() const { return writes_.empty() && keeping_.empty(); }

private:
    struct Copying {
        std::size_t writes = 0;  // that wait for it
        std::size_t peers = 0;   // wanted
        std::set<NodeId> stored{};
        std::map<NodeId, BootTime> asked{};  // and when each was last heard of
        std::set<NodeId> tried{};
        BootTime repeat_at{};
        bool needs_lasting_peers = false;
    };

    struct Held : Write {
        std::vector<BlobRef> reads{};
        std::optional<BootTime> prepared{};  // for the first time
        unsigned stores = 0;                 // preparations that gave new blobs
    };

    [[nodiscard]] bool is_lasting(const NodeId& node) const;
    Copying& count_write(const BlobRef& ref, std::size_t copies);
    void copy(const BlobRef& ref, Copying& copying, const Turn& turn);
    [[nodiscard]] bool has_read(const Held& write, const Turn& turn);
    // Returns whether the write needs something new.
    [[nodiscard]] bool prepare(Held& write, const Turn& turn);
    // Returns whether the write can run.
    [[nodiscard]] bool advance(Held& write, const Turn& turn);
    [[nodiscard]] bool is_ready(const Write& write) const;
    void run(const Held& write, const Turn& turn);

    BlobStore& store_;
    BlobDownloads& downloads_;
    const gossip::Gossip& gossip_;
    std::list<Held> writes_;
    std::multiset<std::string> keys_;
    std::map<BlobRef, Copying> copying_;
    std::map<std::pair<BlobRef, NodeId>, BootTime> keeping_;  // for a peer, which last asked then
    bool keeps_for_peers_ = true;
};

}  // namespace starling::node
