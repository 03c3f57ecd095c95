#include "cli/sim_serve/story_page.hpp"

#include "server/common/json.hpp"
#include "sim/report/charts.hpp"
#include "sim/report/page.hpp"
#include "sim/report/sheet.hpp"
#include "sim/report/svg.hpp"

#include <algorithm>
#include <array>
#include <string_view>

namespace starling::cli {
namespace {

constexpr std::int64_t story_width = 1120;
constexpr std::int64_t lanes_left = 150;
constexpr std::int64_t lanes_width = story_width - lanes_left - 24;
constexpr std::int64_t lane_height = 26;
constexpr std::int64_t story_ms_max = 1'000'000'000'000;

struct MarkStyle {
    std::string_view kind;
    std::string_view style;  // of console/src/styles/report.css
    std::string_view legend;
    bool has_length = false;
};

// In the order of drawing: later ones lie on top.
constexpr auto mark_styles = std::to_array<MarkStyle>({
    {"crash", "crash", "killed or crashed", true},
    {"pause", "fault", "paused", true},
    {"network", "network", "partitioned or delayed", true},
    {"request", "message1", "request"},
    {"start", "message2", "handler starts"},
    {"call", "curve0", "call of a fake"},
    {"failure", "death", "failure"},
});

std::int64_t lane_x(std::int64_t ms, std::int64_t end_ms) {
    return lanes_left + std::clamp<std::int64_t>(ms, 0, end_ms) * lanes_width / end_ms;
}

void draw_mark(sim::Svg& svg, const MarkStyle& style, const sim::Box& box, std::string_view text) {
    if (style.has_length) return svg.box(box, style.style, text);
    svg.line({box.x, box.y}, {box.x, box.y + box.height}, style.style, text);
}

void draw_lane(sim::Svg& svg, const Value& lane, std::int64_t top, std::int64_t end_ms) {
    svg.text(lanes_left - 10, top + 17, text_at(lane, "name"), "label", sim::Anchor::end);
    svg.line({lanes_left, top + lane_height}, {lanes_left + lanes_width, top + lane_height},
             "grid");
    for (const MarkStyle& style : mark_styles) {
        for (const Value& mark : list_at(lane, "marks")) {
            if (text_at(mark, "kind") != style.kind) continue;
            const std::int64_t from = lane_x(number_at(mark, "from_ms"), end_ms);
            const std::int64_t to = lane_x(number_at(mark, "to_ms"), end_ms);
            const sim::Box box{from, top + 4, std::max<std::int64_t>(3, to - from),
                               lane_height - 8};
            draw_mark(svg, style, box, text_at(mark, "text"));
        }
    }
}

void draw_story_axis(sim::Svg& svg, std::int64_t bottom, std::int64_t end_ms) {
    std::int64_t step = 1;
    for (int i = 0; end_ms / step > 12; ++i) step = i % 3 == 1 ? step * 5 / 2 : step * 2;
    for (std::int64_t ms = 0; ms <= end_ms; ms += step) {
        const std::int64_t x = lane_x(ms, end_ms);
        svg.line({x, 0}, {x, bottom}, "grid");
        svg.text(x, bottom + 14, sim::brief(std::chrono::milliseconds{ms}), "tick",
                 sim::Anchor::middle);
    }
    std::int64_t x = lanes_left;
    for (const MarkStyle& style : mark_styles) {
        draw_mark(svg, style, {style.has_length ? x : x + 14, bottom + 29, 18, 10}, {});
        svg.text(x + 24, bottom + 38, style.legend);
        x += 44 + 6 * static_cast<std::int64_t>(style.legend.size());
    }
}

sim::Picture lanes_picture(const Value& story) {
    const Value::List& lanes = list_at(story, "lanes");
    const auto end_ms = std::clamp<std::int64_t>(number_at(story, "end_ms"), 1, story_ms_max);
    const std::int64_t bottom = static_cast<std::int64_t>(lanes.size()) * lane_height;
    sim::Svg svg(story_width, bottom + 48, "What each agent did, and the faults, over time");
    draw_story_axis(svg, bottom, end_ms);
    std::int64_t top = 0;
    for (const Value& lane : lanes) {
        draw_lane(svg, lane, top, end_ms);
        top += lane_height;
    }
    return svg.finish();
}

// A picture, because the console's screen shows nothing else of this length.
sim::Picture lines_picture(const Value& story) {
    constexpr std::int64_t row = 18;
    const Value::List& lines = list_at(story, "lines");
    sim::Svg svg(story_width, static_cast<std::int64_t>(lines.size()) * row + 8,
                 "The events that led to the failure");
    std::int64_t y = 0;
    for (const Value& line : lines) {
        y += row;
        svg.text(60, y, text_at(line, "time"), "tick", sim::Anchor::end);
        svg.text(76, y, text_at(line, "actor"), "axis");
        svg.text(220, y, text_at(line, "text"), "label");
        svg.text(story_width - 24, y, text_at(line, "place"), "tick", sim::Anchor::end);
    }
    return svg.finish();
}

}  // namespace

std::string story_page(const Value& story) {
    sim::Sheet sheet;
    sheet.title = text_at(story, "title");
    sheet.verdict = text_at(story, "verdict");
    sheet.summary = text_at(story, "summary");
    sheet.command = text_at(story, "command");
    sheet.violations = {text_at(story, "failure")};
    sheet.scenario = text_at(story, "scenario");
    for (const Value& figure : list_at(story, "figures")) {
        sheet.figures.push_back(
            {text_at(figure, "name"), text_at(figure, "value"), text_at(figure, "unit"), "", ""});
    }
    sheet.charts.push_back({"Agents and nodes", "In simulated time. Hover over a mark to read it.",
                            true, lanes_picture(story)});
    sheet.charts.push_back({"Story", "", true, lines_picture(story)});
    sheet.invariants = {{"the test passes", 1, 1}};
    return sim::page_of(sheet);
}

}  // namespace starling::cli
