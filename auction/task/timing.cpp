#include "auction/task/timing.hpp"

#include <algorithm>

namespace starling::auction {
namespace {

// The default timeout of a request is ten round trips, and at most a minute.
constexpr Duration round_trip_most = limits::operation_lifetime / 10;

}  // namespace

Timing Timing::stretched(Duration round_trip) const {
    const Duration far = std::min(round_trip, round_trip_most);
    Timing timing = *this;
    timing.hold_beyond = std::max(hold_beyond, 2 * far);
    timing.agree_within = std::max(agree_within, 4 * far);
    timing.joint_within = std::max(joint_within, 4 * far);
    timing.answer_within = std::max(answer_within, 8 * far);
    timing.offer_within = std::max(offer_within, 10 * far);
    return timing;
}

}  // namespace starling::auction
