// Deliveries of events whose data is a large value. Such an event is delivered only when its data
// is on this node. Until then it holds up its own subject, and uses no attempt.
#include "node/blobs/blobs.hpp"
#include "node/services/groups/delivery/group_deliveries.hpp"
#include "node/services/groups/mail/mail.hpp"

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
        if (downloads.await(*blob, now) && bytes <= limits::blob_bytes) continue;
        const bool is_missing = downloads.is_unavailable(*blob, BootTime{}, now);
        const bool is_lost = is_missing && event->age > missing_data_awaited;
        // The batch ends before this event, or is left with this event alone.
        SlotQueue& queue = partitions_[work.slot].queue;
        const std::size_t kept = std::max<std::size_t>(place, 1);
        for (std::size_t later = kept; later < work.keys.size(); ++later) {
            if (work.is_announced) queue.tries_of(work.keys[later]).in_flight = false;
            queue.put_back(work.keys[later], {});
        }
        work.keys.resize(kept);
        work.events.resize(kept);
        if (place > 0) return true;
        if (is_lost) {
            reject_without_data(work, turn);
        } else {
            put_back(work, now + (is_missing ? missing_data_poll : coming_data_poll));
        }
        return false;
    }
    return true;
}

// A mailbox has no dead letters: the sender gets the receipt `undeliverable`.
void GroupDeliveries::reject_without_data(Work& work, const Turn& turn) {
    WorkReport report;
    report.end = WorkEnd::reject;
    report.reason = "no reachable node has its data";
    if (!is_mail(consumers_.at(work.consumer).options.type)) {
        return dead_letter(work.slot, work.keys, report.reason, turn);
    }
    partitions_[work.slot].settle(settled_by(work, report, turn.now.mesh_time()),
                                  turn.now.boot_time);
}

}  // namespace starling::node
