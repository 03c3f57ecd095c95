#include "features/scan/service/strict_past.hpp"

#include "node/kit/reserved.hpp"
#include "node/services/state/state_values.hpp"

namespace starling::node {

// Queries share a moment while no strict key changes.
std::uint64_t StrictPast::begin_moment(BootTime now) {
    if (periods_.empty() || !periods_.back().changed.empty()) periods_.push_back({++last_moment_});
    periods_.back().ends = now + kept_for;
    return last_moment_;
}

void StrictPast::before_change(const std::string& key, const crdt::Values& values) {
    if (periods_.empty() || key.starts_with(reserved_prefix)) return;
    const auto place = keys_.try_emplace(key).first;
    const auto [version, is_first] = place->second.try_emplace(last_moment_);
    if (!is_first) return;
    version->second = values.read(key);
    constexpr std::size_t overhead_bytes = 256;  // of the nodes of two maps
    std::size_t bytes = overhead_bytes + key.size();
    for (const crdt::View& view : version->second) bytes += sizeof view + size_of(view);
    periods_.back().changed.push_back(place);
    periods_.back().bytes += bytes;
    bytes_ += bytes;
    while (bytes_ > bytes_max) drop_oldest();  // I2
}

void StrictPast::on_tick(BootTime now) {
    while (!periods_.empty() && periods_.front().ends <= now) drop_oldest();
}

std::optional<BootTime> StrictPast::next_deadline() const {
    return periods_.empty() ? std::nullopt : std::optional(periods_.front().ends);
}

bool StrictPast::has(std::uint64_t moment) const {
    return !periods_.empty() && moment >= periods_.front().moment && moment <= last_moment_;
}

const std::vector<crdt::View>* StrictPast::at(const Versions& versions, std::uint64_t moment) {
    const auto first = versions.lower_bound(moment);
    return first == versions.end() ? nullptr : &first->second;
}

void StrictPast::drop_oldest() {
    const Period& oldest = periods_.front();
    for (const auto place : oldest.changed) {
        place->second.erase(oldest.moment);
        if (place->second.empty()) keys_.erase(place);
    }
    bytes_ -= oldest.bytes;
    periods_.pop_front();
}

}  // namespace starling::node
