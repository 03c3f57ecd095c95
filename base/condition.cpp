#include "base/condition.hpp"

#include <boost/nowide/utf/utf.hpp>

#include <algorithm>
#include <charconv>
#include <compare>
#include <iterator>
#include <optional>
#include <utility>

namespace starling {
namespace {

constexpr std::size_t terms_max = 16;
constexpr std::size_t path_max = 16;

bool is_name(char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_' ||
           c == '-' || static_cast<signed char>(c) < 0;
}

const Value* field_of(const Value& value, const std::vector<std::string>& path) {
    const Value* at = &value;
    for (const std::string& name : path) {
        const auto* fields = at->as<Value::Map>();
        if (fields == nullptr) return nullptr;
        const auto found = fields->find(name);
        if (found == fields->end()) return nullptr;
        at = &found->second;
    }
    return at;
}

// An integer beyond 2^53 is rounded, as the other side is.
std::optional<double> number_of(const Value& value) {
    if (const auto* whole = value.as<std::int64_t>()) return static_cast<double>(*whole);
    if (const auto* real = value.as<double>()) return *real;
    return std::nullopt;
}

std::partial_ordering compared(const Value& a, const Value& b) {
    const auto* whole = a.as<std::int64_t>();
    const auto* other = b.as<std::int64_t>();
    if (whole != nullptr && other != nullptr) return *whole <=> *other;
    const auto number = number_of(a);
    const auto beside = number_of(b);
    if (number && beside) return *number <=> *beside;
    const auto* text = a.as<std::string>();
    const auto* words = b.as<std::string>();
    if (text != nullptr && words != nullptr) return text->compare(*words) <=> 0;
    return a == b ? std::partial_ordering::equivalent : std::partial_ordering::unordered;
}

}  // namespace

class Condition::Parser {
public:
    explicit Parser(std::string_view text) : text_(text) {}

    Result<Condition> parse() {
        Condition condition;
        do {
            const std::string_view left = rest();
            auto term = take_term();
            if (!term || condition.terms_.size() == terms_max) return wrong();
            term->text = left.substr(0, left.size() - (text_.size() - at_));
            term->text.erase(term->text.find_last_not_of(' ') + 1);
            condition.terms_.push_back(std::move(*term));
        } while (take_word("and"));
        if (!rest().empty()) return wrong();
        return condition;
    }

private:
    [[nodiscard]] tl::unexpected<Error> wrong() const {
        return failure(ErrorCode::invalid, "condition_malformed",
                       "'" + std::string(text_) + "' is not a valid condition from byte " +
                           std::to_string(at_ + 1) + " on",
                       "write a condition such as .left < 10 and .plan == \"keep\"");
    }

    std::string_view rest() {
        while (at_ < text_.size() && text_[at_] == ' ') ++at_;
        return text_.substr(at_);
    }

    bool take(std::string_view sign) {
        if (!rest().starts_with(sign)) return false;
        at_ += sign.size();
        return true;
    }

    bool take_word(std::string_view word) {
        const std::string_view left = rest();
        const bool is_whole = left.size() <= word.size() || !is_name(left[word.size()]);
        return is_whole && take(word);
    }

    std::optional<Term> take_term() {
        Term term;
        if (!rest().starts_with('.')) return std::nullopt;
        while (at_ < text_.size() && text_[at_] == '.') {
            ++at_;
            const bool is_quoted = text_.substr(at_).starts_with('"');
            auto name = take_name();
            if (!name && is_quoted) return std::nullopt;
            if (!name) break;
            if (term.path.size() == path_max) return std::nullopt;
            term.path.push_back(std::move(*name));
        }
        if (text_[at_ - 1] == '.' && !term.path.empty()) return std::nullopt;  // "a." and ".."
        if (take_word("in")) return take_choices(std::move(term));
        constexpr std::pair<std::string_view, Test> signs[] = {
            {"==", Test::equal},    {"!=", Test::unequal}, {"<=", Test::at_most},
            {">=", Test::at_least}, {"<", Test::less},     {">", Test::more}};
        const auto* sign =
            std::ranges::find_if(signs, [&](const auto& each) { return take(each.first); });
        if (sign == std::end(signs)) return term;
        term.test = sign->second;
        auto wanted = take_scalar();
        if (!wanted) return std::nullopt;
        term.wanted = std::move(*wanted);
        return term;
    }

    std::optional<Term> take_choices(Term term) {
        if (!take("[")) return std::nullopt;
        Value::List choices;
        do {
            auto choice = take_scalar();
            if (!choice) return std::nullopt;
            choices.push_back(std::move(*choice));
        } while (take(","));
        if (!take("]")) return std::nullopt;
        term.test = Test::in;
        term.wanted = std::move(choices);
        return term;
    }

    std::optional<std::string> take_name() {
        if (at_ < text_.size() && text_[at_] == '"') return take_text();
        const std::size_t start = at_;
        while (at_ < text_.size() && is_name(text_[at_])) ++at_;
        if (at_ == start) return std::nullopt;
        return std::string(text_.substr(start, at_ - start));
    }

    std::optional<Value> take_scalar() {
        if (take_word("null")) return Value();
        if (take_word("true")) return Value(true);
        if (take_word("false")) return Value(false);
        const std::string_view left = rest();
        if (left.starts_with('"')) {
            auto text = take_text();
            return text ? std::optional<Value>(std::move(*text)) : std::nullopt;
        }
        return take_number(left.substr(0, left.find_first_not_of("+-.0123456789eE")));
    }

    std::optional<Value> take_number(std::string_view digits) {
        const char* end = digits.data() + digits.size();
        std::int64_t whole = 0;
        double real = 0;
        at_ += digits.size();
        const auto as_whole = std::from_chars(digits.data(), end, whole);
        if (as_whole.ec == std::errc() && as_whole.ptr == end) return Value(whole);
        const auto as_real = std::from_chars(digits.data(), end, real);
        if (as_real.ec == std::errc() && as_real.ptr == end) return Value(real);
        at_ -= digits.size();
        return std::nullopt;
    }

    std::optional<std::string> take_text() {
        std::string text;
        for (++at_; at_ < text_.size(); ++at_) {
            const char c = text_[at_];
            if (c == '"') {
                ++at_;
                return text;
            }
            if (c != '\\') {
                text.push_back(c);
            } else if (!take_escape(text)) {
                return std::nullopt;
            }
        }
        return std::nullopt;
    }

    bool take_escape(std::string& text) {
        constexpr std::string_view names = "\"\\/bfnrt";
        constexpr std::string_view signs = "\"\\/\b\f\n\r\t";
        if (++at_ >= text_.size()) return false;
        if (const auto place = names.find(text_[at_]); place != std::string_view::npos) {
            text.push_back(signs[place]);
            return true;
        }
        const auto unit = take_unit();
        if (!unit) return false;
        using Utf16 = boost::nowide::utf::utf_traits<char16_t>;
        std::u16string units(1, *unit);
        if (Utf16::trail_length(*unit) == 1 && text_.substr(at_ + 1).starts_with("\\u")) {
            at_ += 2;
            units += take_unit().value_or(u'\0');
        }
        auto next = units.begin();
        const auto code = Utf16::decode(next, units.end());
        if (!boost::nowide::utf::is_valid_codepoint(code)) return false;
        boost::nowide::utf::utf_traits<char>::encode(code, std::back_inserter(text));
        return true;
    }

    // From the `u` of an escape to its last digit.
    std::optional<char16_t> take_unit() {
        constexpr std::size_t digits = 4;
        if (text_[at_] != 'u' || at_ + digits >= text_.size()) return std::nullopt;
        const char* first = text_.data() + at_ + 1;
        std::uint16_t code = 0;
        const auto [end, error] = std::from_chars(first, first + digits, code, 16);
        if (error != std::errc() || end != first + digits) return std::nullopt;
        at_ += digits;
        return code;
    }

    std::string_view text_;
    std::size_t at_ = 0;
};

Result<Condition> Condition::parse(std::string_view text) {
    return Parser(text).parse();
}

bool Condition::holds(const Value& value) const {
    return std::ranges::all_of(terms_, [&](const Term& term) { return term.holds(value); });
}

std::optional<std::string> Condition::unmet_term(const Value& value,
                                                 std::optional<std::string_view> skipped) const {
    for (const Term& term : terms_) {
        if (skipped && !term.path.empty() && term.path.front() == *skipped) continue;
        if (field_of(value, term.path) == nullptr || !term.holds(value)) return term.text;
    }
    return std::nullopt;
}

bool Condition::is_path() const {
    return terms_.size() == 1 && terms_.front().test == Test::is_true;
}

Value Condition::field_in(const Value& value) const {
    const Value* found = field_of(value, terms_.front().path);
    return found == nullptr ? Value() : *found;
}

bool Condition::Term::holds(const Value& value) const {
    const Value* found = field_of(value, path);
    const Value here = found == nullptr ? Value() : *found;
    if (test == Test::is_true) return !here.is_null() && here != Value(false);
    const std::partial_ordering order = compared(here, wanted);
    switch (test) {
        case Test::equal:
            return order == 0;
        case Test::unequal:
            return order != 0;
        case Test::less:
            return order < 0;
        case Test::at_most:
            return order <= 0;
        case Test::more:
            return order > 0;
        case Test::at_least:
            return order >= 0;
        case Test::in:
            return std::ranges::any_of(*wanted.as<Value::List>(), [&](const Value& choice) {
                return compared(here, choice) == 0;
            });
        case Test::is_true:
            break;
    }
    return false;
}

}  // namespace starling
