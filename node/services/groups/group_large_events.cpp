// Deliveries of events whose data is a large value. Such an event is delivered only when its data
// is on this node. Until then it holds up its own subject, and uses no attempt.
#include "node/blobs/blobs.hpp"
#include "node/services/groups/group_deliveries.hpp"

#include <algorithm>

namespace starling::node {
namespace {

constexpr Duration coming_data_poll = std::chrono::milliseconds{20};
constexpr Duration missing_data_poll = std::chrono::seconds{1};
constexpr Duration missing_data_awaited = std::chrono::minutes{10};  // since the publication

}  // namespace

bool GroupDeliveries::admit_large_events(Work& work, const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    BlobDownloads& downloads = context_.blobs.downloads;
    std::size_t bytes = 0;
    for (std::size_t place = 0; place < work.events.size(); ++place) {
        const auto& event = work.events[place];
        const auto blob = event ? BlobRef::from_value(event->data) : std::nullopt;
        if (!event || !blob) continue;
        bytes += blob->bytes;
        const bool is_here = downloads.await(*blob, now);
        if (is_here && bytes <= limits::blob_bytes) continue;
        // The batch ends before this event.
        SlotQueue& queue = partitions_[work.slot].queue;
        const bool is_missing = downloads.is_unavailable(*blob, BootTime{}, now);
        const bool is_lost = is_missing && event->age > missing_data_awaited;
        const Duration pause = is_here      ? Duration{}
                               : is_missing ? missing_data_poll
                                            : coming_data_poll;
        if (place == 0 && !is_lost) {
            put_back(work, now + pause);
            return false;
        }
        const std::size_t kept = std::max<std::size_t>(place, 1);
        for (std::size_t later = kept; later < work.keys.size(); ++later) {
            if (work.is_announced) queue.tries_of(work.keys[later]).in_flight = false;
            queue.put_back(work.keys[later], {});
        }
        work.keys.resize(kept);
        work.events.resize(kept);
        if (place > 0) return true;
        dead_letter(work.slot, work.keys, "no reachable node has the data of the event", turn);
        return false;
    }
    return true;
}

}  // namespace starling::node
