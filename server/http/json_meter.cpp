#include "server/http/json_meter.hpp"

#include "base/limits.hpp"

#include <algorithm>
#include <utility>

namespace starling::cli {
namespace {

// A part has other fields beside its value, and base64 takes four characters for three bytes. The
// node checks the exact limits later.
constexpr auto json_part_items_max = static_cast<std::int64_t>(limits::codec_items + 65'536);
constexpr auto json_part_bytes_max = static_cast<std::int64_t>(limits::call_bytes / 3 * 4);

}  // namespace

Error json_value_too_long() {
    return {ErrorCode::invalid, "value_too_long",
            "the request has a value of more than 16777216 bytes or 2097151 items",
            "store long lists of numbers as bytes, or save a reference to the data", Changed::no};
}

void JsonMeter::feed(std::string_view text) {
    while (!text.empty()) {
        if (is_in_string_) {
            text = pass_string(text);
        } else {
            take(text.front());
            text.remove_prefix(1);
        }
    }
    judge_part();
}

std::string_view JsonMeter::pass_string(std::string_view text) {
    if (std::exchange(may_name_form_, false) && text.front() == '$') {  // {"$base64": ""} is one
        part_items_ -= 2;
        part_bytes_ -= 7;
    }
    for (std::size_t quote = text.find('"'), at = 0; at < text.size();) {
        if (std::exchange(is_escaped_, false)) {
            part_bytes_ += text[at] == 'u' ? -3 : 1;  // four digits follow
            if (at++ == quote) quote = text.find('"', at);
            continue;
        }
        const std::size_t end = std::min(quote, text.size());
        const std::size_t stop = std::min(text.substr(0, end).find('\\', at), end);
        part_bytes_ += static_cast<std::int64_t>(stop - at);
        at = stop + 1;
        is_escaped_ = stop < end;
        is_in_string_ = stop != quote;
        if (!is_in_string_) return text.substr(at);
    }
    return {};
}

void JsonMeter::take(char letter) {
    if (letter == ' ' || letter == '\n' || letter == '\t' || letter == '\r') return;
    const char before = std::exchange(previous_, letter);
    if (letter == ']' || letter == '}') {
        --depth_;
    } else if (before == ',' || before == ':' || before == '[' || before == '{') {
        ++items_;
        ++part_items_;
    }
    if (letter == '[' || letter == '{') ++depth_;
    is_in_string_ = letter == '"';
    may_name_form_ = is_in_string_ && before == '{';
    if (letter != ',' || depth_ > part_depth_) return;
    judge_part();
    part_items_ = part_bytes_ = 0;
}

void JsonMeter::judge_part() {
    is_too_long_ =
        is_too_long_ || part_items_ > json_part_items_max || part_bytes_ > json_part_bytes_max;
}

}  // namespace starling::cli
