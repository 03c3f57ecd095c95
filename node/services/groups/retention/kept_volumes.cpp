#include "node/services/groups/retention/kept_volumes.hpp"

#include "base/hash.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

namespace starling::node {
namespace {

// A volume is thinned again once its group has handled about this part of what stayed.
constexpr std::size_t kept_samples_max = 8;

bool is_still_kept(const KeptVolume& volume, const GroupSurvey& groups, WallTime now) {
    for (const auto& each : volume.holders) {
        const auto is_same = [&holder = each.first](const EventClaim& claim) {
            return claim.is_live && *claim.group == holder.group &&
                   claim.is_dead_letter == holder.is_dead_letter;
        };
        for (const auto& [hash, event] : each.second.samples) {
            if (std::ranges::none_of(groups.claims(event, now), is_same)) return false;
        }
    }
    return true;
}

}  // namespace

// Every eighth event might always be of one subject, so a hash chooses the samples.
void KeptVolume::add(const Holder& holder, const EventFacts& event, std::uint64_t bytes) {
    Events& events = holders[holder];
    events.bytes += bytes;
    events.samples.try_emplace(short_hash(encoded(event.place), 0), event);
    if (events.samples.size() > kept_samples_max)
        events.samples.erase(std::prev(events.samples.end()));
}

const KeptVolume* KeptVolumes::find(std::uint64_t first) const {
    const auto found = volumes_.find(first);
    return found == volumes_.end() ? nullptr : &found->second;
}

void KeptVolumes::remember(std::uint64_t first, KeptVolume volume) {
    has_news_ = has_news_ || !volume.holders.empty();  // they may have moved on during the read
    volumes_[first] = std::move(volume);
    add_up();
}

void KeptVolumes::forget_before(std::uint64_t first) {
    if (volumes_.empty() || volumes_.begin()->first >= first) return;
    volumes_.erase(volumes_.begin(), volumes_.lower_bound(first));
    add_up();
}

void KeptVolumes::clear() {
    volumes_.clear();
    holders_.clear();
}

void KeptVolumes::add_up() {
    holders_.clear();
    for (const auto& [first, volume] : volumes_) {
        for (const auto& [holder, events] : volume.holders) holders_[holder] += events.bytes;
    }
}

void KeptVolumes::on_changed(const std::string& group) {
    const auto found = holders_.lower_bound({group, {}});
    has_news_ = has_news_ || (found != holders_.end() && found->first.group == group);
}

std::optional<BootTime> KeptVolumes::next_review(bool is_urgent) const {
    if (holders_.empty()) return std::nullopt;
    if (has_news_ && is_urgent) return reviewed_;
    return reviewed_ + (has_news_ ? review_rest : review_period);
}

bool KeptVolumes::review(const GroupSurvey& groups, Moment now) {
    has_news_ = false;
    reviewed_ = now.boot_time;
    const std::size_t forgotten = std::erase_if(volumes_, [&](const auto& each) {
        return !is_still_kept(each.second, groups, now.mesh_time());
    });
    if (forgotten > 0) add_up();
    return forgotten > 0;
}

}  // namespace starling::node
