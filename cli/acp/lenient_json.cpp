#include "cli/acp/lenient_json.hpp"

#include "base/characters.hpp"

#include <algorithm>
#include <charconv>
#include <string>

namespace starling::cli {
namespace {

constexpr int levels_needed = 4;  // message, params, update, content
constexpr std::string_view replacement_character = "\\ufffd";
constexpr std::size_t unit_escape_size = 6;

// Whether `text` begins with the escape of a surrogate in the 1024 code units from `first`.
bool begins_with_surrogate(std::string_view text, unsigned first) {
    if (text.size() < unit_escape_size || !text.starts_with("\\u")) return false;
    unsigned unit = 0;
    std::from_chars(text.data() + 2, text.data() + unit_escape_size, unit, 16);
    return unit >= first && unit < first + 0x400;
}

// Removes one character of a JSON string from `rest`, and returns it or its replacement.
std::string_view take_character(std::string_view& rest) {
    constexpr unsigned high = 0xd800;
    constexpr unsigned low = 0xdc00;
    const auto take = [&](std::size_t size) {
        const std::string_view taken = rest.substr(0, size);
        rest.remove_prefix(taken.size());
        return taken;
    };
    const auto first = static_cast<unsigned char>(rest.front());
    std::size_t invalid = 1;
    if (begins_with_surrogate(rest, high) || begins_with_surrogate(rest, low)) {
        const bool is_pair = begins_with_surrogate(rest, high) &&
                             begins_with_surrogate(rest.substr(unit_escape_size), low);
        if (is_pair) return take(2 * unit_escape_size);
        invalid = unit_escape_size;
    } else if (first == '\\') {
        return take(2);
    } else if (first >= 0x80) {
        const std::size_t size = first >= 0xf0 ? 4 : (first >= 0xe0 ? 3 : 2);
        if (first_broken(rest.substr(0, size)) == std::string_view::npos) return take(size);
    } else if (first >= ' ') {
        return take(1);
    }
    take(invalid);
    return replacement_character;
}

// Removes a string, a bare word or one other character from `rest`, and returns it repaired.
std::string take_json_token(std::string_view& rest) {
    if (rest.front() == '"') {
        std::string quoted(take_character(rest));
        while (!rest.empty() && rest.front() != '"') quoted += take_character(rest);
        if (!rest.empty()) quoted += take_character(rest);
        return quoted;
    }
    const std::size_t size = rest.find_first_of("\"{}[],: \t\r\n");
    std::string word(rest.substr(0, std::max<std::size_t>(size, 1)));
    rest.remove_prefix(word.size());
    return size == 0 || Value::from_json(word) ? word : '"' + word + '"';
}

}  // namespace

Result<Value> lenient_json(std::string_view text) {
    if (auto exact = Value::from_json(text)) return exact;
    std::string repaired;
    int level = 0;
    while (!text.empty()) {
        const std::string token = take_json_token(text);
        const bool opens = token == "{" || token == "[";
        if (opens) ++level;
        if (level <= levels_needed) repaired += token;
        if (opens && level == levels_needed + 1) repaired += "null";
        if (token == "}" || token == "]") --level;
    }
    return Value::from_json(repaired);
}

}  // namespace starling::cli
