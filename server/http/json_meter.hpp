// Measures the JSON body of a request while it arrives, without parsing it. A parsed list of small
// numbers takes a hundred times the memory of its text, so the server must know that in advance.
//
// A *part* is a member of the outermost object, or in a batch an element of such a member. No value
// spans two parts, so a part that exceeds the limits of a value is certain to be refused.
//
// Malformed text gives numbers without meaning. Not thread safe.
#pragma once

#include <starling/error.hpp>

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace starling::cli {

// The error for a text that JsonMeter finds too long.
[[nodiscard]] Error json_value_too_long();

class JsonMeter {
public:
    explicit JsonMeter(bool is_batch) : part_depth_(is_batch ? 2 : 1) {}

    // The text may be cut anywhere.
    void feed(std::string_view text);

    // Values and keys, at any depth.
    [[nodiscard]] std::uint64_t items() const { return items_; }

    // Some part has more items or more bytes than a value may have.
    [[nodiscard]] bool is_too_long() const { return is_too_long_; }

private:
    // Returns the rest of the text.
    [[nodiscard]] std::string_view pass_string(std::string_view text);
    void take(char letter);
    void judge_part();

    std::int64_t part_depth_;
    std::int64_t depth_ = 0;
    std::uint64_t items_ = 0;
    std::int64_t part_items_ = 0;  // at least so many, once decoded
    std::int64_t part_bytes_ = 0;  // of its strings, likewise
    char previous_ = ',';          // outside strings, and not a blank
    bool is_in_string_ = false;
    bool is_escaped_ = false;
    bool may_name_form_ = false;  // the first key of an object has just begun
    bool is_too_long_ = false;
};

}  // namespace starling::cli
