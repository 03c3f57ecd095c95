#include "features/derived/service/feature_ages.hpp"

#include "base/mutant.hpp"

#include <algorithm>
#include <chrono>

namespace starling::node {
namespace {

constexpr std::size_t feature_clocks_max = 4096;
constexpr std::size_t feature_clock_witnesses = 8;
constexpr Duration feature_offset_lasts = std::chrono::seconds{10};
constexpr Duration feature_clock_repeat = std::chrono::milliseconds{100};
constexpr Duration feature_clock_retry = std::chrono::seconds{2};

}  // namespace

FeatureStamp FeatureAges::stamp(Moment now) const {
    return {gossip_.id(), boot_, now.boot_time.time_since_epoch(), now.wall.time_since_epoch()};
}

Duration FeatureAges::patience() const {
    return std::chrono::milliseconds{500} + 2 * gossip_.farthest();
}

bool FeatureAges::is_running(const ClockName& name) const {
    const auto member = gossip_.member(name.first);
    return member && member->boot() <= name.second && name.first != gossip_.id() &&
           gossip_.may_answer(name.first);
}

FeatureAges::Clock& FeatureAges::clock_of(const ClockName& name, BootTime now) {
    if (const auto found = clocks_.find(name); found != clocks_.end()) return found->second;
    if (clocks_.size() >= feature_clocks_max) {
        const auto last_used = [](const auto& each) { return each.second.awaited_until; };
        clocks_.erase(std::ranges::min_element(clocks_, {}, last_used));
    }
    return clocks_.emplace(name, Clock{.awaited_until = now + patience()}).first->second;
}

void FeatureAges::ask(const ClockName& name, Clock& clock, const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    const FeatureClock question{name.first, name.second, boot_, now.time_since_epoch()};
    const bool is_there = is_running(name);
    if (is_there) turn.out.send(name.first, question);
    // The node itself gets the first chance, because its response is the most precise.
    const bool is_first = clock.next_question == BootTime{};
    if (!clock.offset && !(is_there && is_first)) {
        const std::size_t count = std::min(turn.neighbours.size(), feature_clock_witnesses);
        turn.out.send_all(turn.neighbours.first(count), question);
    }
    // Clocks drift, so an old offset is renewed before it is used.
    const bool is_old = clock.offset && now >= clock.measured + feature_offset_lasts;
    if (is_old && is_there && now >= clock.awaited_until + feature_offset_lasts) {
        clock.awaited_until = now + patience();
    }
    const bool is_awaited = now < clock.awaited_until;
    clock.next_question = now + (is_awaited ? feature_clock_repeat : feature_clock_retry);
}

FeatureAge FeatureAges::age_of(const FeatureStamp& stamp, const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    const Duration elapsed = now.time_since_epoch() - bounded(stamp.at);
    if (stamp.node == gossip_.id() && stamp.boot == boot_) return {elapsed};
    const ClockName name{stamp.node, stamp.boot};
    Clock& clock = clock_of(name, now);
    if (clock.offset && elapsed + *clock.offset < Duration{}) {  // this node's clock fell behind
        clock.offset = -elapsed;
        clock.measured = now - feature_offset_lasts;
        clock.next_question = now;
    }
    if (now >= clock.next_question) ask(name, clock, turn);
    const bool is_pending = now < clock.awaited_until;
    const Duration by_walls =
        std::chrono::abs(bounded(turn.now.wall.time_since_epoch() - bounded(stamp.wall)));
    if (!clock.offset) return {by_walls, true, is_pending};
    return {STARLING_MUTANT(335, elapsed + *clock.offset, by_walls), false, is_pending};
}

void FeatureAges::on(const NodeId& from, const FeatureClock& frame, const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    const auto found = clocks_.find({frame.node, frame.boot});
    if (!frame.shows) {
        const bool is_own = frame.node == gossip_.id() && frame.boot == boot_;
        std::optional<Duration> offset;
        if (found != clocks_.end()) offset = found->second.offset;
        if (is_own) offset = Duration{};
        if (!offset) return;
        FeatureClock response = frame;
        response.shows = now.time_since_epoch() + *offset;
        return turn.out.send(from, response);
    }
    const BootTime asked(bounded(frame.asked));
    if (found == clocks_.end() || frame.asker_boot != boot_ || asked > now) return;
    Clock& clock = found->second;
    const Duration offset = bounded(bounded(*frame.shows) - asked.time_since_epoch());
    const bool is_renewal = from == frame.node && asked >= clock.measured + feature_offset_lasts;
    if (clock.offset && (asked < clock.measured || (offset > *clock.offset && !is_renewal))) return;
    const bool was_slow = now - asked > feature_clock_repeat + 2 * gossip_.farthest();
    clock = {offset, asked, asked, asked + (was_slow ? feature_clock_retry : feature_offset_lasts)};
}

}  // namespace starling::node
