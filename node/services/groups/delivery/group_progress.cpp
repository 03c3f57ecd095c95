// The lag of a group as its consumers' node has it in memory. Every share queues the unfinished
// events of all slots, also of those that other nodes own.
#include "node/services/groups/delivery/group_share.hpp"
#include "node/services/groups/mail/mail.hpp"

#include <algorithm>

namespace starling::node {

std::optional<GroupProgress> GroupShare::progress() const {
    constexpr std::uint64_t unread_max = 4096;
    if (!record_ || is_mail(record_->type) || feed_.is_sorting()) return std::nullopt;
    GroupProgress progress{name_};
    for (const GroupPartition& slot : slots_) {
        const auto oldest = slot.queue.oldest();
        if (!oldest) continue;
        if (progress.waiting == 0) progress.oldest_ms = oldest->ms();
        progress.oldest_ms = std::min(progress.oldest_ms, oldest->ms());
        progress.waiting += slot.queue.size();
    }
    const bool is_reading = feed_.unread() > unread_max;
    if (progress.waiting == 0 && is_reading) return std::nullopt;
    return progress;
}

}  // namespace starling::node
