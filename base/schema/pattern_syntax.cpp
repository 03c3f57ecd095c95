#include "base/schema/pattern_syntax.hpp"

#include <boost/nowide/utf/utf.hpp>

#include <algorithm>
#include <charconv>

namespace starling::schemas {
namespace {

constexpr std::size_t group_depth_max = 32;
constexpr std::uint32_t repeat_count_cap = 1'000'000;  // far beyond the size limit of a pattern

CharSet only(char32_t code) {
    return {.ranges = {{code, code}}};
}

bool is_single(const CharSet& set) {
    return set.properties.empty() && set.ranges.size() == 1 &&
           set.ranges[0].first == set.ranges[0].second;
}

bool is_ascii_letter(char32_t code) {
    return (code >= 'a' && code <= 'z') || (code >= 'A' && code <= 'Z');
}

Term term_of(CharSet set) {
    set.normalize();
    return {.kind = Term::Kind::set, .set = std::move(set)};
}

// A recursive descent parser. After the first error it skips to the end.
class PatternParser {
public:
    explicit PatternParser(std::string_view source) : rest_(source) {}

    tl::expected<Term, std::string> parse() {
        Term term = choice(0);
        if (!rest_.empty()) fail("it has a ) without a (");
        if (!error_.empty()) return tl::unexpected(error_);
        return term;
    }

private:
    void fail(std::string why) {
        if (error_.empty()) error_ = std::move(why);
        rest_ = {};
    }

    bool eat(std::string_view prefix) {
        if (!rest_.starts_with(prefix)) return false;
        rest_.remove_prefix(prefix.size());
        return true;
    }

    char32_t next() {
        std::size_t length = 0;
        const char32_t code = rest_.empty() ? 0 : next_code_point(rest_, length);
        rest_.remove_prefix(length);
        return code;
    }

    std::string_view until(char closing) {
        const std::size_t end = rest_.find(closing);
        const std::string_view text = rest_.substr(0, end);
        if (end == std::string_view::npos) {
            fail(std::string("it lacks a closing ") + closing);
        } else {
            rest_.remove_prefix(end + 1);
        }
        return text;
    }

    Term choice(std::size_t depth) {
        if (depth > group_depth_max) fail("its groups are nested more than 32 levels deep");
        Term all{.kind = Term::Kind::choice};
        do {
            Term sequence;
            while (!rest_.empty() && rest_[0] != '|' && rest_[0] != ')') {
                sequence.parts.push_back(repeated(atom(depth)));
            }
            all.parts.push_back(std::move(sequence));
        } while (eat("|"));
        if (all.parts.size() == 1) return std::move(all.parts[0]);
        return all;
    }

    Term repeated(Term part) {
        Term repeat{.kind = Term::Kind::repeat, .max = Term::unbounded};
        if (eat("+")) {
            repeat.min = 1;
        } else if (eat("?")) {
            repeat.max = 1;
        } else if (!eat("*") && !counted(repeat)) {
            return part;
        }
        if (eat("+")) fail("possessive quantifiers such as *+ are not supported");
        eat("?");  // a lazy quantifier matches the same strings
        repeat.parts.push_back(std::move(part));
        return repeat;
    }

    std::optional<std::uint32_t> count() {
        std::optional<std::uint32_t> number;
        while (!rest_.empty() && rest_[0] >= '0' && rest_[0] <= '9') {
            number = std::min(number.value_or(0) * 10 + (next() - U'0'), repeat_count_cap);
        }
        return number;
    }

    // Reads {2}, {2,} or {2,5}. Any other brace is a literal.
    bool counted(Term& repeat) {
        const std::string_view before = rest_;
        if (!eat("{")) return false;
        const auto min = count();
        const auto max = eat(",") ? count() : min;
        if ((!min && !max) || !eat("}")) {
            rest_ = before;
            return false;
        }
        repeat.min = min.value_or(0);
        repeat.max = max.value_or(Term::unbounded);
        if (!min) fail("{,n} differs between languages, so write {0,n}");
        if (repeat.min > repeat.max) fail("the counts of a quantifier are out of order");
        return true;
    }

    Term atom(std::size_t depth) {
        if (eat("^") || eat("\\A")) return {.kind = Term::Kind::begin};
        if (eat("$") || eat("\\Z") || eat("\\z")) return {.kind = Term::Kind::end};
        if (eat("\\b")) return {.kind = Term::Kind::boundary};
        if (eat("\\B")) return {.kind = Term::Kind::boundary, .is_negated = true};
        if (eat("(")) return group(depth);
        if (eat("[")) return term_of(bracket());
        if (eat("\\")) return term_of(escape());
        if (eat(".")) {
            return term_of({{{'\n', '\n'}, {'\r', '\r'}, {0x2028, 0x2029}}, {}, true});
        }
        if (Term unused; eat("*") || eat("+") || eat("?") || counted(unused)) {
            fail("a quantifier has nothing to repeat");
        }
        return term_of(only(next()));
    }

    Term group(std::size_t depth) {
        Term look{.kind = Term::Kind::look};
        look.is_behind = rest_.starts_with("?<");
        look.is_negated = eat("?!") || eat("?<!");
        const bool is_look = look.is_negated || eat("?=") || eat("?<=");
        if (!is_look) skip_group_prefix();
        Term inner = choice(depth + 1);
        if (!eat(")")) fail("it lacks a closing )");
        if (!is_look) return inner;
        look.parts.push_back(std::move(inner));
        return look;
    }

    void skip_group_prefix() {
        if (eat("?<") || eat("?P<")) {
            until('>');
        } else if (eat("?P=")) {
            fail("a backreference cannot be matched in linear time");
        } else if (!eat("?:") && eat("?")) {
            fail("inline flags such as (?i), atomic groups and conditionals are not supported");
        }
    }

    CharSet bracket() {
        CharSet set{.is_negated = eat("^")};
        while (!rest_.empty() && rest_[0] != ']') {
            const CharSet first = bracket_atom();
            set.add(first);
            if (rest_.starts_with("-]") || !eat("-")) continue;
            const CharSet last = bracket_atom();
            set.add(last);
            if (!is_single(first) || !is_single(last)) {
                set.add(only('-'));  // as in [\w-.]
            } else if (first.ranges[0] > last.ranges[0]) {
                fail("a character range is out of order");
            } else {
                set.ranges.emplace_back(first.ranges[0].first, last.ranges[0].first);
            }
        }
        if (!eat("]")) fail("it lacks a closing ]");
        return set;
    }

    CharSet bracket_atom() {
        if (rest_.starts_with("[:")) {
            const std::size_t end = rest_.find_first_not_of("^abcdefghijklmnopqrstuvwxyz", 2);
            if (end > 2 && end < rest_.size() && rest_.substr(end).starts_with(":]")) {
                fail("POSIX classes such as [:alpha:] are not supported");
            }
        }
        if (eat("\\b")) return only('\b');
        return eat("\\") ? escape() : only(next());
    }

    CharSet escape() {
        if (rest_.empty()) fail("it ends with a backslash");
        const char32_t code = next();
        if (auto set = class_escape(code)) return *set;
        if (code == 'p' || code == 'P') return property(code == 'P');
        if (code == 'x') return only(eat("{") ? hexadecimal(until('}')) : digits(2));
        if (code == 'u') return only(unicode_escape());
        if (code == 'c' && !rest_.empty() && is_ascii_letter(static_cast<char32_t>(rest_[0]))) {
            return only(next() % 32);
        }
        if (const std::size_t at = std::u32string_view(U"tnvfr").find(code); at < 5) {
            return only(static_cast<char32_t>('\t' + at));
        }
        if (code == '0' && count()) fail("octal escapes are not supported");
        if (code == 'k' || (code >= '1' && code <= '9')) {
            fail("a backreference cannot be matched in linear time");
        } else if (is_ascii_letter(code)) {
            fail(std::string("the escape \\") + static_cast<char>(code) + " is not supported");
        }
        return only(code == '0' ? 0 : code);
    }

    CharSet property(bool is_negated) {
        const std::string name = eat("{") ? std::string(until('}')) : std::string();
        auto set = property_set(name, is_negated);
        if (!set) fail("the Unicode property \\p{" + name + "} is not supported");
        return set.value_or(CharSet());
    }

    char32_t unicode_escape() {
        if (eat("{")) return hexadecimal(until('}'));
        const char32_t high = digits(4);
        const std::string_view before = rest_;
        if (high < 0xD800 || high > 0xDFFF) return high;
        const char32_t low = high < 0xDC00 && eat("\\u") ? digits(4) : 0;
        if (low >= 0xDC00 && low <= 0xDFFF) {
            return 0x10000 + ((high - 0xD800) << 10U) + (low - 0xDC00);
        }
        if (error_.empty()) rest_ = before;
        return high;
    }

    char32_t digits(std::size_t length) {
        const std::string_view text = rest_.substr(0, length);
        rest_.remove_prefix(text.size());
        return hexadecimal(text.size() == length ? text : "-");
    }

    char32_t hexadecimal(std::string_view text) {
        std::uint32_t code = 0;
        const char* last = text.data() + text.size();
        const auto [end, error] = std::from_chars(text.data(), last, code, 16);
        if (error == std::errc() && end == last && code <= 0x10FFFF) return code;
        fail("a \\x or \\u escape is not a valid code point");
        return 0;
    }

    std::string_view rest_;
    std::string error_;
};

}  // namespace

char32_t next_code_point(std::string_view text, std::size_t& at) {
    const char* next = text.data() + at;
    const auto code = boost::nowide::utf::utf_traits<char>::decode(next, text.data() + text.size());
    if (!boost::nowide::utf::is_valid_codepoint(code))
        return static_cast<unsigned char>(text[at++]);
    at = static_cast<std::size_t>(next - text.data());
    return code;
}

tl::expected<Term, std::string> parse_pattern(std::string_view source) {
    return PatternParser(source).parse();
}

}  // namespace starling::schemas
