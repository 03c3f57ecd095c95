// Remembers which volumes of a full event log have been thinned, and which groups need the events
// that had to stay. Reading a backlog again after each commit would cost too much, so a few sample
// events stand for each group's events in a volume.
//
//   thinned ──> remembered ──a group no longer needs a sample──> forgotten, and thinned again
//
// Invariants:
//   I1  A group that is named here had, at the last review, a claim on an event in the log.
//   I2  Memory grows with the volumes and the groups, not with the events.
//
// Not thread safe.
#pragma once

#include "crdt/event_log.hpp"
#include "node/services/groups/management/group_survey.hpp"

#include <compare>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

namespace starling::node {

struct KeptVolume {
    struct Holder {
        std::string group;
        std::string pattern;  // of the group
        bool is_dead_letter = false;
        bool is_protected = false;  // these events are not dropped when the log is twice full

        // NOLINTNEXTLINE(readability-implicit-bool-conversion): clang 14 reports the generated code
        friend auto operator<=>(const Holder&, const Holder&) = default;
    };

    struct Events {
        std::uint64_t bytes = 0;
        std::map<std::uint64_t, EventFacts> samples{};  // those with the lowest hashes
    };

    crdt::EventLog::Types types{};  // that were thinned
    bool has_all_types = false;     // also the untyped events were
    std::map<Holder, Events> holders{};

    void add(const Holder& holder, const EventFacts& event, std::uint64_t bytes);
};

class KeptVolumes {
public:
    static constexpr Duration review_rest = std::chrono::milliseconds{100};
    // A group that has had no consumer for a week loses its claims without any write.
    static constexpr Duration review_period = std::chrono::seconds{30};

    // `first` is the number of the volume's first event. Null: it has to be thinned.
    [[nodiscard]] const KeptVolume* find(std::uint64_t first) const;
    void remember(std::uint64_t first, KeptVolume volume);
    void forget_before(std::uint64_t first);
    void clear();

    // The bytes that each holder needs in all volumes.
    [[nodiscard]] const std::map<KeptVolume::Holder, std::uint64_t>& holders() const {
        return holders_;
    }

    void on_changed(const std::string& group);
    // Nothing: no group needs anything. An urgent review follows a change without a rest.
    [[nodiscard]] std::optional<BootTime> next_review(bool is_urgent) const;
    // Returns whether it has forgotten a volume.
    bool review(const GroupSurvey& groups, Moment now);

private:
    void add_up();

    std::map<std::uint64_t, KeptVolume> volumes_;
    std::map<KeptVolume::Holder, std::uint64_t> holders_;
    bool has_news_ = false;
    BootTime reviewed_{};
};

}  // namespace starling::node
