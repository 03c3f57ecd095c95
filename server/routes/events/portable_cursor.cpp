#include "server/routes/events/portable_cursor.hpp"

#include "server/common/words.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>

namespace starling::cli {
namespace {

constexpr std::uint64_t replay_margin_ms = 30'000;

std::uint64_t cursor_clock_ms() {
    const auto now = std::chrono::system_clock::now().time_since_epoch();
    return static_cast<std::uint64_t>(std::chrono::floor<std::chrono::milliseconds>(now).count());
}

}  // namespace

PortableCursor::PortableCursor(const std::string& node_id, const EventQuery& query)
    : node_(node_id.substr(0, 16)),
      since_ms_(query.since_ms),
      offset_(query.after),
      time_ms_(since_ms_.value_or(offset_.empty() ? cursor_clock_ms() : 0)),
      floor_ms_(time_ms_) {
    const auto parts = split(query.after, '~');
    if (parts.size() < 4) return;
    const bool is_own = parts[0] == node_ && parts.size() == 5;
    time_ms_ = parse_number(parts[1]).value_or(0);
    floor_ms_ = parse_number(parts[2]).value_or(0);
    is_replaying_ = !is_own || parts[3] == "1";
    offset_ = is_own ? parts[4] : "";
}

void PortableCursor::apply_to(EventQuery& query) const {
    query.after = offset_;
    query.since_ms = since_ms_;
    if (!is_replaying_) return;
    query.since_ms = std::max(floor_ms_, time_ms_ - std::min(time_ms_, replay_margin_ms));
}

// The margin covers events on their way here. The time of a writer whose clock is ahead is not
// believed, because the events after it would be skipped.
void PortableCursor::advance(const EventPage& page) {
    offset_ = page.last;
    is_replaying_ = is_replaying_ && page.more;
    if (!page.more) {
        time_ms_ = cursor_clock_ms();
    } else if (!is_replaying_ && !page.events.empty()) {
        time_ms_ = std::min(page.events.back().published_ms, cursor_clock_ms());
    }
}

std::string PortableCursor::text() const {
    return fmt::format("{}~{}~{}~{}~{}", node_, time_ms_, floor_ms_, is_replaying_ ? 1 : 0,
                       offset_);
}

}  // namespace starling::cli
