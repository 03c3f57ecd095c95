// Pictures for reports: shapes as SVG and as JSON, in whole pixels, with every text escaped.
//
// Not thread safe.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace starling::sim {

// Text between tags or in a quoted attribute.
[[nodiscard]] std::string escaped(std::string_view text);

// A JSON string with its quotes. It has no "<", so it cannot end a script element.
[[nodiscard]] std::string script_string(std::string_view text);

// The JSON is {label, width, height, shapes}. A shape is [kind, style, text, numbers...].
struct Picture {
    std::string svg;
    std::string json;
};

struct Box {
    std::int64_t x = 0;
    std::int64_t y = 0;
    std::int64_t width = 0;
    std::int64_t height = 0;
};

using Points = std::vector<std::pair<std::int64_t, std::int64_t>>;

enum class Anchor : std::uint8_t { start, middle, end };

class Svg {
public:
    // `label` is read out by those who cannot see the picture.
    Svg(std::int64_t width, std::int64_t height, std::string_view label);

    // `style` names a class of report.css without its prefix "sim-". `title` is a tooltip.
    void box(const Box& box, std::string_view style, std::string_view title = {});
    void line(std::pair<std::int64_t, std::int64_t> from, std::pair<std::int64_t, std::int64_t> to,
              std::string_view style, std::string_view title = {});
    void polyline(const Points& points, std::string_view style);
    void text(std::int64_t x, std::int64_t y, std::string_view text,
              std::string_view style = "tick", Anchor anchor = Anchor::start);

    // The picture; nothing is drawn after it.
    [[nodiscard]] Picture finish();

private:
    void record(std::string_view kind, std::string_view style, std::string_view text,
                const Points& points);

    std::string svg_;
    std::string json_;
};

}  // namespace starling::sim
