// Finds the oldest stored event that ends a wait, without reading the whole event log each time.
//
//   the first search ──> the log is read once ──> up to 12 bytes for each event, kept up to date
//   a search ──> scans those tags ──> reads each candidate from the disk ──> found, or none
//
// Invariants:
//   I1  A search covers every event that this node had when it began.
//   I2  Every event that a search may have missed is reported by take_news() afterwards.
//   I3  A node at which nothing has waited for an event reads and keeps nothing.
//
// Not thread safe.
#pragma once

#include "auction/steps/step_log.hpp"
#include "crdt/store.hpp"
#include "node/kit/service.hpp"
#include <starling/event.hpp>

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

namespace starling::node {

// Events with one type, source and id are twins: several nodes have published the same event, and a
// task takes only one of them. `entry` ends a wait with an event. For Wait::taken.
[[nodiscard]] std::uint64_t twins_identity(const auction::LogEntry& entry);

class EventTopics {
public:
    struct Found {
        CloudEvent event;
        std::uint64_t identity = 0;  // for Wait::taken; the same at every node
    };

    using Then = std::function<void(std::optional<Found> found, const Turn& turn)>;

    explicit EventTopics(const Cores& cores) : store_(cores.store), rules_(cores.rules) {}

    // Events that were published after `latest_ms` do not count. `then` runs once, and never inside
    // this call.
    void find(auction::Wait wait, std::uint64_t latest_ms, Then then);

    // The topics of new events (auction/steps/step_log.hpp).
    [[nodiscard]] std::vector<std::uint64_t> take_news() { return std::exchange(news_, {}); }

    bool on_fetched(std::uint64_t tag, std::span<const FetchedRecord> records, const Turn& turn);
    void on_tick(const Turn& turn);

    [[nodiscard]] bool is_due() const;

private:
    // From the top: the number of the type, a hash of the subject, and half of the identity.
    using Tag = std::uint64_t;

    struct Chunk {
        std::vector<Tag> tags;
        std::vector<std::uint32_t>
            topics;  // the upper halves of the tags, sorted; empty while it grows

        [[nodiscard]] bool may_have(Tag wanted, Tag mask) const;
    };

    struct Search {
        auction::Wait wait;
        std::uint64_t latest_ms = 0;
        Then then;
        std::uint64_t end = 0;   // I1
        std::uint64_t next = 0;  // the number of the next event to test
    };

    void index(std::span<const FetchedRecord> records, Effects& out);
    void append(std::uint64_t number, Tag tag);
    [[nodiscard]] std::optional<std::uint64_t> next_candidate(const Search& search) const;
    void go_on(Search search, const Turn& turn);
    [[nodiscard]] std::optional<Found> tested(const Search& search, const FetchedRecord& record,
                                              const Turn& turn);

    const crdt::Store& store_;
    const StandingRules& rules_;
    Decoder decoder_;
    bool is_used_ = false;
    std::map<std::string, Tag, std::less<>> types_;
    std::map<std::uint64_t, Chunk> chunks_;  // by the number of the first event
    std::uint64_t indexed_end_ = 0;
    std::optional<std::uint64_t> indexing_;  // up to here
    std::deque<Search> queued_;
    std::map<std::uint64_t, Search> reading_;  // by tag
    std::uint64_t last_read_ = 0;
    std::vector<std::uint64_t> news_;
};

}  // namespace starling::node
