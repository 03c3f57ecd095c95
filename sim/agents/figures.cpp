#include "sim/agents/figures.hpp"

#include <numeric>
#include <utility>

namespace starling::sim {
namespace {

agents::Times public_times(const Percentiles& times) {
    return {times.count, times.p50, times.p95, times.p99, times.max};
}

agents::Times public_times(std::vector<Duration> samples) {
    return public_times(percentiles_of(std::move(samples)));
}

}  // namespace

agents::PeriodTimes period_times_of(const PeriodSamples& samples) {
    std::vector<Duration> all = samples.healthy;
    all.insert(all.end(), samples.faulty.begin(), samples.faulty.end());
    return {public_times(std::move(all)), public_times(samples.healthy),
            public_times(samples.faulty)};
}

agents::Figures figures_of(const Story& story, const RunTimes& times) {
    agents::Figures figures;
    figures.convergence = public_times(story.spread.times.back());
    figures.unconverged = story.spread.unfinished;
    figures.staleness = period_times_of(story.staleness_by_period);
    figures.award = period_times_of(story.awards_by_period);
    figures.crash_detection = public_times(times.kill_to_dead);
    figures.pause_detection = public_times(times.stop_to_dead);
    for (const auto& seconds : story.wrong) {
        figures.membership_errors += std::reduce(seconds.begin(), seconds.end(), std::uint64_t{0});
    }
    figures.frames = story.frames;
    figures.bytes = std::reduce(story.bytes_sent.begin(), story.bytes_sent.end());
    figures.bytes_by_node = story.bytes_sent;
    return figures;
}

}  // namespace starling::sim
