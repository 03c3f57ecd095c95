// The newest report of each member, and the shortest paths from this node that they allow.
//
// Invariants:
//   I1  A hop counts only if both of its ends name it. A report therefore needs no expiry: a node
//       that has stopped loses its paths when its neighbours leave it out.
//   I2  A path has the fewest hops, and among those the shortest round trip.
//
// Not thread safe.
#pragma once

#include "base/moment.hpp"
#include "node/routes/route_frames.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

namespace starling::node::routes {

class HopMap {
public:
    struct Entry {
        Report report;
        SignedReport whole;
    };

    struct Reach {
        Prefix before = 0;
        std::uint32_t hops = 0;
        Duration round_trip{};
    };

    explicit HopMap(Prefix self) : self_(self) {}

    [[nodiscard]] bool is_news(const ReportStamp& stamp) const;
    // REQUIRES: is_news(), and the signature holds.
    void put(Entry entry);
    void erase(Prefix node);

    // Computes the paths. Returns whether a report has changed since the last call.
    bool refresh();

    [[nodiscard]] const std::map<Prefix, Entry>& entries() const { return entries_; }

    // The members with a path, this node included.
    [[nodiscard]] const std::map<Prefix, Reach>& reached() const { return reached_; }

    // Of their reports. Those of the others may differ between neighbours for ever.
    [[nodiscard]] std::uint32_t hash() const { return hash_; }

    // Zero without a path.
    [[nodiscard]] std::uint32_t distance(Prefix node) const;
    [[nodiscard]] Path path_to(Prefix node) const;
    [[nodiscard]] bool has(const Path& path) const;
    // Whether a report omits one of its hops. A report that has not come yet denies nothing.
    [[nodiscard]] bool denies(const Path& path) const;

    // The round trip of the hop between these two (I1).
    [[nodiscard]] std::optional<Duration> hop(Prefix one, Prefix other) const;
    [[nodiscard]] const ReportedHop* named(Prefix reporter, Prefix peer) const;

    // The reports that are newer than these, or not among them.
    [[nodiscard]] std::vector<Prefix> beyond(const std::vector<ReportStamp>& known) const;

private:
    Prefix self_;
    std::map<Prefix, Entry> entries_;
    std::map<Prefix, Reach> reached_;
    std::uint32_t hash_ = 0;
    bool is_stale_ = false;
};

}  // namespace starling::node::routes
