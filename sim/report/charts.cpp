#include "sim/report/charts.hpp"

#include "node/core/frames.hpp"
#include "sim/report/lanes.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <bit>
#include <set>
#include <utility>

namespace starling::sim {
namespace {

using namespace std::chrono_literals;

constexpr std::int64_t page_width = 1120;
constexpr std::int64_t half_page_width = page_width / 2 - 24;
constexpr std::int64_t left_margin = 64;
constexpr std::int64_t plot_width = page_width - left_margin - 24;
constexpr std::int64_t lane = 20;
constexpr std::size_t task_lanes_max = 40;

// Virtual time along the whole width.
class TimeAxis {
public:
    explicit TimeAxis(Duration ends) : ends_(std::max(ends, Duration{1ms})) {}

    [[nodiscard]] std::int64_t at(Duration time) const {
        const Duration within = std::clamp(time, Duration{0}, ends_);
        return left_margin +
               count_ms(within) * plot_width / std::max<std::int64_t>(1, count_ms(ends_));
    }

    void draw(Svg& svg, std::int64_t bottom) const {
        const Duration step = step_of();
        for (Duration time{}; time <= ends_; time += step) {
            svg.line({at(time), 0}, {at(time), bottom}, "grid");
            svg.text(at(time), bottom + 14, brief(time), "tick", Anchor::middle);
        }
        svg.text(left_margin + plot_width / 2, bottom + 30, "Simulated time", "axis",
                 Anchor::middle);
    }

private:
    [[nodiscard]] Duration step_of() const {
        for (const Duration step : {1s, 2s, 5s, 10s, 20s, 60s, 120s, 300s, 600s, 1800s}) {
            if (ends_ / step <= 15) return step;
        }
        return std::max(ends_ / 12, Duration{1s});
    }

    Duration ends_;
};

// Time on a logarithmic axis from 10 us to 100 s, in whole pixels: linear within each octave.
class LogAxis {
public:
    explicit LogAxis(std::int64_t width) : width_(width) {}

    [[nodiscard]] std::int64_t at(Duration time) const {
        const std::int64_t low = octaves(10us);
        const std::int64_t high = octaves(100s);
        const std::int64_t here = std::clamp(octaves(time), low, high);
        return left_margin + (here - low) * width_ / (high - low);
    }

private:
    // The logarithm to the base of two, times 65,536.
    static std::int64_t octaves(Duration time) {
        const auto value = static_cast<std::uint64_t>(std::max<std::int64_t>(1, time.count()));
        const auto whole = static_cast<std::uint64_t>(std::bit_width(value)) - 1;
        const std::uint64_t rest = (value << 16U >> whole) & 0xFFFFU;
        return static_cast<std::int64_t>(whole << 16U | rest);
    }

    std::int64_t width_;
};

std::string node_name(std::uint32_t host) {
    return fmt::format("node {}", host + 1);
}

// A row of keys below the axis of a chart.
class Legend {
public:
    Legend(Svg& svg, std::int64_t bottom) : svg_(svg), y_(bottom + 48) {}

    void box(std::string_view style, std::string_view name) {
        svg_.box({x_, y_ - 5, 18, 10}, style);
        label(name);
    }

    void tick(std::string_view style, std::string_view name) {
        svg_.line({x_ + 14, y_ - 4}, {x_ + 14, y_ + 4}, style);
        label(name);
    }

    void line(std::string_view style, std::string_view name) {
        svg_.line({x_, y_}, {x_ + 18, y_}, style);
        label(name);
    }

    static constexpr std::int64_t height = 58;  // with the axis

private:
    void label(std::string_view name) {
        svg_.text(x_ + 24, y_ + 4, name);
        x_ += 44 + 6 * static_cast<std::int64_t>(name.size());
    }

    Svg& svg_;
    std::int64_t x_ = left_margin;
    std::int64_t y_;
};

std::string_view style_of(FaultKind kind) {
    if (is_crash(kind)) return "crash";
    return row_of(kind).target == Target::sides ? "network" : "fault";
}

std::string told_of(const Strike& strike) {
    const FaultRow& row = row_of(strike.fault.kind);
    std::string text = fmt::format("{} at {}", row.word, brief(strike.from));
    if (row.has_end) text += " for " + brief(strike.to - strike.from);
    return text;
}

std::int64_t top_of(const NodeLanes& lanes, std::uint32_t host) {
    return static_cast<std::int64_t>(lanes.lane_of(host)) * lane;
}

void name_lanes(Svg& svg, const NodeLanes& lanes) {
    for (const std::uint32_t host : lanes.hosts()) {
        svg.text(left_margin - 6, top_of(lanes, host) + 14, node_name(host), "tick", Anchor::end);
    }
}

void draw_strikes(Svg& svg, const TimeAxis& axis, const Story& story, const NodeLanes& lanes) {
    for (const Strike& strike : story.strikes) {
        const std::int64_t from = axis.at(strike.from);
        const std::int64_t width = std::max<std::int64_t>(3, axis.at(strike.to) - from);
        for (const std::uint32_t host : struck_hosts(strike.fault, story.nodes)) {
            svg.box({from, top_of(lanes, host) + 2, width, lane - 4}, style_of(strike.fault.kind),
                    told_of(strike));
        }
    }
    // A fault gets its name unless that would overlap the name before it.
    std::vector<std::int64_t> free_from(story.nodes);
    for (const Strike& strike : story.strikes) {
        const std::int64_t x = axis.at(strike.from) + 5;
        const std::string_view word = row_of(strike.fault.kind).word;
        for (const std::uint32_t host : struck_hosts(strike.fault, story.nodes)) {
            if (x < free_from[host]) continue;
            svg.text(x, top_of(lanes, host) + 14, word, "label");
            free_from[host] = x + 7 * static_cast<std::int64_t>(word.size());
        }
    }
}

Points steps_of(const Curve& curve, const LogAxis& axis, std::int64_t height) {
    Points points;
    const std::uint64_t total = std::max<std::uint64_t>(curve.total, curve.samples.size());
    constexpr std::size_t steps = 200;
    for (std::size_t step = 0; step <= steps && !curve.samples.empty(); ++step) {
        const std::size_t index =
            std::min(curve.samples.size() - 1, step * curve.samples.size() / steps);
        const auto share =
            static_cast<std::int64_t>((index + 1) * static_cast<std::size_t>(height) / total);
        points.emplace_back(axis.at(curve.samples[index]), height - share);
    }
    return points;
}

}  // namespace

std::string brief(Duration duration) {
    const std::int64_t ns = duration.count();
    const auto scaled = [&](std::int64_t unit, std::string_view name) {
        const std::int64_t tenths = ns * 10 / unit;
        if (tenths % 10 == 0 || tenths >= 1000) return fmt::format("{} {}", tenths / 10, name);
        return fmt::format("{}.{} {}", tenths / 10, tenths % 10, name);
    };
    if (ns >= 1'000'000'000) return scaled(1'000'000'000, "s");
    if (ns >= 1'000'000) return scaled(1'000'000, "ms");
    if (ns == 0) return "0";
    return scaled(1000, "us");
}

std::string with_commas(std::uint64_t number) {
    std::string text = std::to_string(number);
    for (std::size_t end = text.size(); end > 3; end -= 3) text.insert(end - 3, 1, ',');
    return text;
}

std::optional<Duration> percentile(std::span<const Duration> samples, std::uint32_t percent) {
    if (samples.empty()) return std::nullopt;
    const std::size_t rank = (samples.size() * percent + 99) / 100;
    return samples[std::clamp<std::size_t>(rank, 1, samples.size()) - 1];
}

Picture ribbon_chart(const Story& story) {
    const NodeLanes lanes = NodeLanes::with_all_faults(story);
    const auto bottom = std::ssize(lanes.hosts()) * lane;
    Svg svg(page_width, bottom + Legend::height, "faults over time");
    const TimeAxis axis(story.ends);
    axis.draw(svg, bottom);
    name_lanes(svg, lanes);
    draw_strikes(svg, axis, story, lanes);
    std::set<std::pair<std::uint32_t, std::int64_t>> drawn;  // a partition has many at one pixel
    for (const auto& [time, host] : story.deaths) {
        if (!lanes.has(host) || !drawn.emplace(host, axis.at(time)).second) continue;
        svg.line({axis.at(time), top_of(lanes, host) + lane - 5},
                 {axis.at(time), top_of(lanes, host) + lane}, "death");
    }
    svg.line({axis.at(story.healed_at), 0}, {axis.at(story.healed_at), bottom}, "healed",
             "all faults have ended");
    Legend legend(svg, bottom);
    legend.box("crash", "process killed");
    legend.box("network", "network fault");
    legend.box("fault", "other fault");
    legend.tick("death", "the node declares another dead");
    legend.line("healed", "all faults have ended");
    return svg.finish();
}

Picture distribution_chart(std::string_view x_axis, std::string_view y_axis,
                           const std::vector<Curve>& curves, Duration goal) {
    constexpr std::int64_t width = page_width / 2 - left_margin - 48;
    constexpr std::int64_t top = 24;
    constexpr std::int64_t height = 160;
    constexpr std::int64_t bottom = top + height;
    Svg svg(half_page_width, bottom + Legend::height, fmt::format("{}: {}", x_axis, y_axis));
    const LogAxis axis(width);
    for (const Duration tick : {Duration{10us}, Duration{100us}, Duration{1ms}, Duration{10ms},
                                Duration{100ms}, Duration{1s}, Duration{10s}, Duration{100s}}) {
        svg.line({axis.at(tick), top}, {axis.at(tick), bottom}, "grid");
        svg.text(axis.at(tick), bottom + 14, brief(tick), "tick", Anchor::middle);
    }
    for (const std::int64_t percent : {0, 25, 50, 75, 100}) {
        const std::int64_t y = bottom - height * percent / 100;
        svg.line({left_margin, y}, {left_margin + width, y}, "grid");
        svg.text(left_margin - 6, y + 4, fmt::format("{} %", percent), "tick", Anchor::end);
    }
    svg.text(left_margin, top - 10, fmt::format("{} within this time", y_axis), "axis");
    svg.text(left_margin + width / 2, bottom + 30, fmt::format("{} (logarithmic)", x_axis), "axis",
             Anchor::middle);
    Legend legend(svg, bottom);
    for (std::size_t i = 0; i < curves.size(); ++i) {
        Points points = steps_of(curves[i], axis, height);
        for (auto& point : points) point.second += top;
        const std::string style = fmt::format("curve{}", (curves.size() - 1 - i) % 4);
        svg.polyline(points, style);
        legend.line(style, curves[i].name);
    }
    if (goal > Duration{0}) {
        const std::int64_t p95 = bottom - height * 95 / 100;
        svg.polyline({{left_margin, p95}, {axis.at(goal), p95}, {axis.at(goal), bottom}}, "target");
        svg.text(axis.at(goal) + 5, bottom - 6, "target " + brief(goal), "label");
        legend.line("target", "target: 95 % within " + brief(goal));
    }
    return svg.finish();
}

Picture accuracy_chart(const Story& story) {
    const NodeLanes lanes = NodeLanes::bounded(story);
    const auto bottom = std::ssize(lanes.hosts()) * lane;
    Svg svg(page_width, bottom + Legend::height, "membership errors over time");
    const TimeAxis axis(story.ends);
    axis.draw(svg, bottom);
    name_lanes(svg, lanes);
    for (const std::uint32_t host : lanes.hosts()) {
        for (std::size_t second = 0; second < story.wrong[host].size(); ++second) {
            const std::uint32_t wrong = story.wrong[host][second];
            if (wrong == 0) continue;
            const Duration from = std::chrono::seconds{second + 1};
            const std::int64_t x = axis.at(from);
            svg.box({x, top_of(lanes, host) + 1, std::max<std::int64_t>(1, axis.at(from + 1s) - x),
                     lane - 2},
                    fmt::format("wrong{}", std::min(wrong, 3U)),
                    fmt::format("{} at {}: wrong about {}", node_name(host), brief(from), wrong));
        }
    }
    Legend legend(svg, bottom);
    legend.box("wrong1", "1 member");
    legend.box("wrong2", "2 members");
    legend.box("wrong3", "3 or more");
    return svg.finish();
}

Picture task_chart(const Story& story) {
    const std::size_t lanes = std::min(story.tasks.size(), task_lanes_max);
    const auto bottom = static_cast<std::int64_t>(lanes) * 8;
    Svg svg(page_width, bottom + Legend::height, "tasks over time");
    svg.text(left_margin - 6, 8, "first task", "tick", Anchor::end);
    if (lanes > 2) svg.text(left_margin - 6, bottom, "later tasks", "tick", Anchor::end);
    const TimeAxis axis(story.ends);
    axis.draw(svg, bottom);
    for (std::size_t i = 0; i < lanes; ++i) {
        const TaskLine& task = story.tasks[i * story.tasks.size() / lanes];
        const auto y = static_cast<std::int64_t>(i) * 8 + 1;
        const auto draw = [&](Duration from, Duration to, std::string_view style) {
            const std::int64_t x = axis.at(from);
            svg.box({x, y, std::max<std::int64_t>(2, axis.at(to) - x), 6}, style,
                    fmt::format("task {:016x}, {}: {} to {}, {} awards", task.task, style,
                                brief(from), brief(std::min(to, story.ends)), task.awarded.size()));
        };
        const Duration first = task.awarded.empty() ? story.ends : task.awarded.front();
        const Duration started = std::min(task.started, story.ends);
        const bool is_abandoned = task.accepted > story.ends && task.abandoned <= story.ends;
        const Duration ended = is_abandoned ? task.abandoned : std::min(task.accepted, story.ends);
        draw(task.offered, std::min({first, started, ended}), "waiting");
        if (first < ended) draw(first, ended, task.awarded.size() > 1 ? "reawarded" : "awarded");
        if (is_abandoned) draw(std::min(started, ended), ended, "ended");
        if (!is_abandoned && started < ended) draw(started, ended, "running");
    }
    Legend legend(svg, bottom);
    legend.box("waiting", "waiting");
    legend.box("awarded", "awarded");
    legend.box("reawarded", "awarded more than once");
    legend.box("running", "running");
    legend.box("ended", "cancelled or dead-lettered");
    return svg.finish();
}

Picture message_chart(const Story& story) {
    constexpr std::int64_t gap = 34;
    const auto bottom = static_cast<std::int64_t>(story.nodes - 1) * gap + 20;
    Svg svg(page_width, bottom + Legend::height, "messages over time");
    if (story.messages.empty()) return svg.finish();
    const Duration begin = story.messages.front().sent;
    const Duration width = std::max(story.messages.back().arrived - begin, Duration{1us});
    const auto x_at = [&](Duration time) {
        return left_margin + (time - begin).count() * plot_width / width.count();
    };
    const auto y_at = [&](std::uint32_t host) { return host * gap + 10; };
    for (std::uint32_t host = 0; host < story.nodes; ++host) {
        svg.text(left_margin - 6, y_at(host) + 4, node_name(host), "tick", Anchor::end);
        svg.line({left_margin, y_at(host)}, {left_margin + plot_width, y_at(host)}, "grid");
    }
    for (const Message& message : story.messages) {
        if (message.from == message.to) continue;
        const auto* row = node::row_of(static_cast<Kind>(message.kind));
        const std::string title = fmt::format(
            "{}: {} to {}, {} bytes, {} after {}", row != nullptr ? row->name : "unknown",
            node_name(message.from), node_name(message.to), message.bytes,
            brief(message.arrived - message.sent), brief(message.sent - begin));
        svg.line({x_at(message.sent), y_at(message.from)},
                 {x_at(message.arrived), y_at(message.to)},
                 fmt::format("message{}", std::min(message.kind / 10, 4)), title);
    }
    svg.text(left_margin, bottom + 14, brief(begin), "tick");
    for (const std::int64_t quarter : {1, 2, 3}) {
        const Duration offset = width * quarter / 4;
        svg.text(x_at(begin + offset), bottom + 14, "+ " + brief(offset), "tick", Anchor::middle);
    }
    svg.text(left_margin + plot_width, bottom + 14, "+ " + brief(width), "tick", Anchor::end);
    svg.text(left_margin + plot_width / 2, bottom + 30, "Simulated time", "axis", Anchor::middle);
    Legend legend(svg, bottom);
    constexpr std::array<std::string_view, 5> groups = {"links", "membership", "state", "agreement",
                                                        "tasks, events and other services"};
    for (std::size_t i = 0; i < groups.size(); ++i) {
        legend.line(fmt::format("message{}", i), groups[i]);
    }
    return svg.finish();
}

Picture traffic_chart(const Story& story, bool wide) {
    const std::int64_t page = wide ? page_width : half_page_width;
    const auto longest = static_cast<std::uint64_t>(page - left_margin - 170);
    const NodeLanes lanes = NodeLanes::bounded(story);
    const std::uint64_t most = std::max<std::uint64_t>(1, std::ranges::max(story.bytes_sent));
    Svg svg(page, std::ssize(lanes.hosts()) * lane + 4, "bytes sent by each node");
    name_lanes(svg, lanes);
    for (const std::uint32_t host : lanes.hosts()) {
        const std::uint64_t bytes = story.bytes_sent[host];
        const auto width = static_cast<std::int64_t>(bytes * longest / most);
        svg.box({left_margin, top_of(lanes, host) + 6, std::max<std::int64_t>(1, width), lane - 12},
                "bar");
        const auto seconds = static_cast<std::uint64_t>(std::max<std::int64_t>(1, story.ends / 1s));
        svg.text(left_margin + width + 6, top_of(lanes, host) + 14,
                 fmt::format("{} KiB at {} B/s", with_commas(bytes / 1024),
                             with_commas(bytes / seconds)),
                 "tick");
    }
    return svg.finish();
}

}  // namespace starling::sim
