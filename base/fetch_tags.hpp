// The tags of disk reads (Effects::fetch). A node offers each finished read to all of its parts, so
// the top byte of a tag names the part that asked. That part chooses the other 56 bits.
//
// Tags are never stored. The enumerators have no explicit values, which keeps them unique.
#pragma once

#include <cstdint>

namespace starling {

enum class Fetcher : std::uint8_t {
    none,
    bid_archive,
    blob_commits,
    blob_pieces,
    causes,
    dormant_tasks,
    event_exchange,
    event_keeper,
    event_summaries,
    event_sweeper,
    event_times,
    event_topics,
    events,
    group_deliveries,
    group_finishes,
    group_logs,
    group_shares,
    group_status,
    history,
    idle_values,
    late_answers,
    letter_times,
    long_results,
    mail_index,
    mail_keeper,
    newest_events,
    pickups,
    recovery,
    state_batches,
    step_logs,
};

[[nodiscard]] constexpr std::uint64_t first_tag(Fetcher fetcher) {
    return static_cast<std::uint64_t>(fetcher) << 56U;
}

[[nodiscard]] constexpr Fetcher fetcher_of(std::uint64_t tag) {
    return static_cast<Fetcher>(tag >> 56U);
}

}  // namespace starling
