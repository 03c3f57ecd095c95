// Tables of numbers as spreadsheets, editors and numpy save them.
//
// Every view points into the text that was passed. Pure functions, thread safe.
#pragma once

#include <cstddef>
#include <string_view>
#include <vector>

namespace starling {

struct TableLine {
    std::size_t number = 0;  // from 1
    std::string_view text;
};

// The lines that have more than spaces, and do not begin with #.
[[nodiscard]] std::vector<TableLine> table_lines(std::string_view text);

// The first of a tab, a semicolon and a comma that the line has outside quotes, or else a space.
[[nodiscard]] char table_separator(std::string_view line);

// The cells without their quotes and the spaces around them. Several spaces separate only once.
[[nodiscard]] std::vector<std::string_view> table_cells(std::string_view line, char separator);

}  // namespace starling
