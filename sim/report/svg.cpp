#include "sim/report/svg.hpp"

#include <fmt/format.h>

#include <iterator>

namespace starling::sim {
namespace {

std::string title_of(std::string_view title) {
    return title.empty() ? std::string() : "<title>" + escaped(title) + "</title>";
}

std::string_view name_of(Anchor anchor) {
    switch (anchor) {
        case Anchor::start:
            return "start";
        case Anchor::middle:
            return "middle";
        case Anchor::end:
            return "end";
    }
    return "start";
}

}  // namespace

std::string escaped(std::string_view text) {
    std::string safe;
    for (const char c : text) {
        switch (c) {
            case '&':
                safe += "&amp;";
                break;
            case '<':
                safe += "&lt;";
                break;
            case '>':
                safe += "&gt;";
                break;
            case '"':
                safe += "&quot;";
                break;
            default:
                safe += c;
        }
    }
    return safe;
}

std::string script_string(std::string_view text) {
    std::string safe = "\"";
    for (const char c : text) {
        const auto byte = static_cast<unsigned char>(c);
        if (byte < 0x20 || c == '"' || c == '\\' || c == '<')
            fmt::format_to(std::back_inserter(safe), "\\u{:04x}", unsigned{byte});
        else
            safe += c;
    }
    return safe + '"';
}

Svg::Svg(std::int64_t width, std::int64_t height, std::string_view label)
    : svg_(fmt::format(R"(<svg class="sim-chart" viewBox="0 0 {} {}" role="img" aria-label="{}">)",
                       width, height, escaped(label))),
      json_(fmt::format(R"({{"label":{},"width":{},"height":{},"shapes":[)", script_string(label),
                        width, height)) {}

void Svg::record(std::string_view kind, std::string_view style, std::string_view text,
                 const Points& points) {
    if (json_.back() != '[') json_ += ',';
    fmt::format_to(std::back_inserter(json_), R"(["{}","{}",{})", kind, style, script_string(text));
    for (const auto& [x, y] : points) fmt::format_to(std::back_inserter(json_), ",{},{}", x, y);
    json_ += ']';
}

void Svg::box(const Box& box, std::string_view style, std::string_view title) {
    fmt::format_to(std::back_inserter(svg_),
                   R"(<rect x="{}" y="{}" width="{}" height="{}" class="sim-{}">{}</rect>)", box.x,
                   box.y, box.width, box.height, style, title_of(title));
    record("box", style, title, {{box.x, box.y}, {box.width, box.height}});
}

void Svg::line(std::pair<std::int64_t, std::int64_t> from, std::pair<std::int64_t, std::int64_t> to,
               std::string_view style, std::string_view title) {
    fmt::format_to(std::back_inserter(svg_),
                   R"(<line x1="{}" y1="{}" x2="{}" y2="{}" class="sim-{}">{}</line>)", from.first,
                   from.second, to.first, to.second, style, title_of(title));
    record("line", style, title, {from, to});
}

void Svg::polyline(const Points& points, std::string_view style) {
    fmt::format_to(std::back_inserter(svg_), R"(<polyline class="sim-{}" points=")", style);
    for (const auto& [x, y] : points) fmt::format_to(std::back_inserter(svg_), "{},{} ", x, y);
    svg_ += "\"/>";
    record("line", style, "", points);
}

void Svg::text(std::int64_t x, std::int64_t y, std::string_view text, std::string_view style,
               Anchor anchor) {
    fmt::format_to(std::back_inserter(svg_),
                   R"(<text x="{}" y="{}" class="sim-{}" text-anchor="{}">{}</text>)", x, y, style,
                   name_of(anchor), escaped(text));
    record(name_of(anchor), style, text, {{x, y}});
}

Picture Svg::finish() {
    return {std::move(svg_) + "</svg>\n", std::move(json_) + "]}"};
}

}  // namespace starling::sim
