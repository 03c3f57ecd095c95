#include "base/text_table.hpp"

#include <algorithm>

namespace starling {
namespace {

std::size_t find_outside_quotes(std::string_view line, char wanted) {
    bool is_quoted = false;
    for (std::size_t at = 0; at < line.size(); ++at) {
        if (line[at] == wanted && !is_quoted) return at;
        if (line[at] == '"') is_quoted = !is_quoted;
    }
    return line.size();
}

std::string_view without_outer(std::string_view text, char letter) {
    while (text.starts_with(letter)) text.remove_prefix(1);
    while (text.ends_with(letter)) text.remove_suffix(1);
    return text;
}

}  // namespace

std::vector<TableLine> table_lines(std::string_view text) {
    std::vector<TableLine> lines;
    for (std::size_t number = 1; !text.empty(); ++number) {
        std::string_view line = text.substr(0, text.find('\n'));
        text.remove_prefix(std::min(line.size() + 1, text.size()));
        if (line.ends_with('\r')) line.remove_suffix(1);
        if (!without_outer(line, ' ').empty() && !line.starts_with('#'))
            lines.push_back({number, line});
    }
    return lines;
}

char table_separator(std::string_view line) {
    for (const char separator : {'\t', ';', ','}) {
        if (find_outside_quotes(line, separator) < line.size()) return separator;
    }
    return ' ';
}

std::vector<std::string_view> table_cells(std::string_view line, char separator) {
    std::vector<std::string_view> cells;
    while (true) {
        const std::string_view cell = line.substr(0, find_outside_quotes(line, separator));
        if (separator != ' ' || !cell.empty())
            cells.push_back(without_outer(without_outer(without_outer(cell, ' '), '"'), ' '));
        if (cell.size() == line.size()) return cells;
        line.remove_prefix(cell.size() + 1);
    }
}

}  // namespace starling
