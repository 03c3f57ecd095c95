// The character sets of ECMA-262: class escapes and Unicode properties.
#include "base/schema/pattern_syntax.hpp"

#include <algorithm>
#include <array>
#include <charconv>

namespace starling::schemas {
namespace {

constexpr char32_t last_code_point = 0x10FFFF;

struct Spelling {
    std::string_view name;
    std::string_view meaning;
};

// RE2 knows only the short names. Its C leaves out unassigned characters, so C is not offered.
constexpr std::string_view general_categories =
    " L=Letter Lu=Uppercase_Letter Ll=Lowercase_Letter Lt=Titlecase_Letter Lm=Modifier_Letter"
    " Lo=Other_Letter M=Mark M=Combining_Mark Mn=Nonspacing_Mark Mc=Spacing_Mark Me=Enclosing_Mark"
    " N=Number Nd=Decimal_Number Nd=digit Nl=Letter_Number No=Other_Number P=Punctuation P=punct"
    " Pc=Connector_Punctuation Pd=Dash_Punctuation Ps=Open_Punctuation Pe=Close_Punctuation"
    " Pi=Initial_Punctuation Pf=Final_Punctuation Po=Other_Punctuation S=Symbol Sm=Math_Symbol"
    " Sc=Currency_Symbol Sk=Modifier_Symbol So=Other_Symbol Z=Separator Zs=Space_Separator"
    " Zl=Line_Separator Zp=Paragraph_Separator Cc=Control Cc=cntrl Cf=Format Co=Private_Use ";

// Binary properties that RE2 lacks, from Unicode 17.0. Changing one changes stored contracts.
constexpr auto binary_properties = std::to_array<Spelling>({
    {"Any", "0-10ffff"},
    {"ASCII", "0-7f"},
    {"ASCII_Hex_Digit", "30-39 41-46 61-66"},
    {"White_Space", "9-d 20 85 a0 1680 2000-200a 2028-2029 202f 205f 3000"},
    {"Regional_Indicator", "1f1e6-1f1ff"},
    {"Emoji_Component",
     "23 2a 30-39 200d 20e3 fe0f 1f1e6-1f1ff 1f3fb-1f3ff 1f9b0-1f9b3 e0020-e007f"},
    {"Extended_Pictographic",
     "a9 ae 203c 2049 2122 2139 2194-2199 21a9-21aa 231a-231b 2328 23cf 23e9-23f3 23f8-23fa "
     "24c2 25aa-25ab 25b6 25c0 25fb-25fe 2600-2604 260e 2611 2614-2615 2618 261d 2620 "
     "2622-2623 2626 262a 262e-262f 2638-263a 2640 2642 2648-2653 265f-2660 2663 2665-2666 "
     "2668 267b 267e-267f 2692-2697 2699 269b-269c 26a0-26a1 26a7 26aa-26ab 26b0-26b1 "
     "26bd-26be 26c4-26c5 26c8 26ce-26cf 26d1 26d3-26d4 26e9-26ea 26f0-26f5 26f7-26fa 26fd "
     "2702 2705 2708-270d 270f 2712 2714 2716 271d 2721 2728 2733-2734 2744 2747 274c 274e "
     "2753-2755 2757 2763-2764 2795-2797 27a1 27b0 27bf 2934-2935 2b05-2b07 2b1b-2b1c 2b50 "
     "2b55 3030 303d 3297 3299 1f004 1f02c-1f02f 1f094-1f09f 1f0af-1f0b0 1f0c0 1f0cf-1f0d0 "
     "1f0f6-1f0ff 1f170-1f171 1f17e-1f17f 1f18e 1f191-1f19a 1f1ae-1f1e5 1f201-1f20f 1f21a "
     "1f22f 1f232-1f23a 1f23c-1f23f 1f249-1f25f 1f266-1f321 1f324-1f393 1f396-1f397 "
     "1f399-1f39b 1f39e-1f3f0 1f3f3-1f3f5 1f3f7-1f3fa 1f400-1f4fd 1f4ff-1f53d 1f549-1f54e "
     "1f550-1f567 1f56f-1f570 1f573-1f57a 1f587 1f58a-1f58d 1f590 1f595-1f596 1f5a4-1f5a5 "
     "1f5a8 1f5b1-1f5b2 1f5bc 1f5c2-1f5c4 1f5d1-1f5d3 1f5dc-1f5de 1f5e1 1f5e3 1f5e8 1f5ef "
     "1f5f3 1f5fa-1f64f 1f680-1f6c5 1f6cb-1f6d2 1f6d5-1f6e5 1f6e9 1f6eb-1f6f0 1f6f3-1f6ff "
     "1f7da-1f7ff 1f80c-1f80f 1f848-1f84f 1f85a-1f85f 1f888-1f88f 1f8ae-1f8af 1f8bc-1f8bf "
     "1f8c2-1f8cf 1f8d9-1f8ff 1f90c-1f93a 1f93c-1f945 1f947-1f9ff 1fa58-1fa5f 1fa6e-1faff "
     "1fc00-1fffd"},
});

// Reads hexadecimal code points and ranges such as "9-d 20".
CharSet set_of_ranges(std::string_view text, bool is_negated) {
    CharSet set{.is_negated = is_negated};
    const char* end = text.data() + text.size();
    for (const char* at = text.data(); at != end;) {
        std::uint32_t first = 0;
        at = std::from_chars(at, end, first, 16).ptr;
        std::uint32_t last = first;
        if (at != end && *at == '-') at = std::from_chars(at + 1, end, last, 16).ptr;
        if (at != end) ++at;
        set.ranges.emplace_back(first, last);
    }
    set.normalize();
    return set;
}

std::optional<std::string_view> short_category(std::string_view name) {
    const std::string text(name);
    if (general_categories.find(' ' + text + '=') != std::string_view::npos) return name;
    const std::size_t end = general_categories.find('=' + text + ' ');
    if (end == std::string_view::npos) return std::nullopt;
    const std::size_t begin = general_categories.rfind(' ', end) + 1;
    return general_categories.substr(begin, end - begin);
}

bool is_property_word(std::string_view name) {
    return !name.empty() && std::ranges::all_of(name, [](char c) {
        return c == '_' || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
    });
}

}  // namespace

void CharSet::normalize() {
    std::ranges::sort(ranges);
    CodeRanges merged;
    for (const CodeRange& range : ranges) {
        if (merged.empty() || range.first > merged.back().second + 1) merged.push_back(range);
        merged.back().second = std::max(merged.back().second, range.second);
    }
    ranges = merged;
    if (!is_negated || !properties.empty()) return;
    is_negated = false;
    ranges.clear();
    char32_t next = 0;
    for (const auto& [first, last] : merged) {
        if (first > next) ranges.emplace_back(next, first - 1);
        next = last + 1;
    }
    if (next <= last_code_point) ranges.emplace_back(next, last_code_point);
}

void CharSet::add(const CharSet& other) {
    ranges.insert(ranges.end(), other.ranges.begin(), other.ranges.end());
    properties.insert(properties.end(), other.properties.begin(), other.properties.end());
}

std::optional<CharSet> class_escape(char32_t letter) {
    if (letter == 'd' || letter == 'D') return set_of_ranges("30-39", letter == 'D');
    if (letter == 'w' || letter == 'W') return set_of_ranges("30-39 41-5a 5f 61-7a", letter == 'W');
    if (letter != 's' && letter != 'S') return std::nullopt;
    return set_of_ranges("9-d 20 a0 1680 2000-200a 2028-2029 202f 205f 3000 feff", letter == 'S');
}

std::optional<CharSet> property_set(std::string_view name, bool is_negated) {
    const auto* binary = std::ranges::find(binary_properties, name, &Spelling::name);
    if (binary != binary_properties.end()) return set_of_ranges(binary->meaning, is_negated);
    const std::size_t sign = name.find('=');
    const std::string_view key = sign == std::string_view::npos ? "" : name.substr(0, sign);
    if (sign != std::string_view::npos) name.remove_prefix(sign + 1);
    if (!is_property_word(name)) return std::nullopt;
    const auto category = short_category(name);
    const bool is_known = category ? key.empty() || key == "gc" || key == "General_Category"
                                   : name != "C" && (key.empty() || key == "sc" || key == "Script");
    if (!is_known) return std::nullopt;
    const std::string opening = is_negated ? "\\P{" : "\\p{";
    return CharSet{.properties = {opening + std::string(category.value_or(name)) + '}'}};
}

}  // namespace starling::schemas
