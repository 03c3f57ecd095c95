#include "base/json_numbers.hpp"

#include "base/characters.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdint>
#include <numeric>
#include <vector>

namespace starling::json {
namespace {

constexpr double whole_from = 9007199254740992.0;       // 2^53: no double beyond has a fraction
constexpr double integers_end = 9223372036854775808.0;  // 2^63
constexpr std::size_t shown_bytes = 40;

std::partial_ordering order_beside(std::int64_t whole, double real) {
    if (real >= integers_end) return std::partial_ordering::less;
    if (real < -integers_end) return std::partial_ordering::greater;
    if (real != real) return std::partial_ordering::unordered;
    const auto integral = static_cast<std::int64_t>(real);
    if (whole != integral) return whole <=> integral;
    return 0.0 <=> real - static_cast<double>(integral);
}

std::partial_ordering reversed(std::partial_ordering order) {
    return 0 <=> order;
}

// At the end of a character.
std::string beginning_of(const std::string& text) {
    if (text.size() <= shown_bytes) return text;
    return std::string(text_start(text, shown_bytes)) + "..";
}

bool is_none(const Value& number) {
    return order_of(number, number) != 0;
}

int rank_of(bool flag) {
    return flag ? 1 : 0;
}

// An order of all values in which equal ones stand together; not-a-number is the first number.
std::weak_ordering rank(const Value& a, const Value& b) {
    const bool are_numbers = is_number(a) && is_number(b);
    if (are_numbers && (is_none(a) || is_none(b)))
        return rank_of(is_none(b)) <=> rank_of(is_none(a));
    if (are_numbers) {
        const auto order = order_of(a, b);
        return order < 0   ? std::weak_ordering::less
               : order > 0 ? std::weak_ordering::greater
                           : std::weak_ordering::equivalent;
    }
    const auto kind = [](const Value& value) {
        return is_number(value) ? Value(0).alternatives().index() : value.alternatives().index();
    };
    if (kind(a) != kind(b)) return kind(a) <=> kind(b);
    const auto each = [](const auto& one, const auto& other, const auto& compare) {
        return std::lexicographical_compare_three_way(one.begin(), one.end(), other.begin(),
                                                      other.end(), compare);
    };
    if (const auto* list = a.as<Value::List>()) return each(*list, *b.as<Value::List>(), rank);
    if (const auto* map = a.as<Value::Map>()) {
        return each(*map, *b.as<Value::Map>(), [](const auto& one, const auto& other) {
            const std::weak_ordering names = one.first <=> other.first;
            return names != 0 ? names : rank(one.second, other.second);
        });
    }
    if (const auto* text = a.as<std::string>()) return *text <=> *b.as<std::string>();
    if (const auto* bytes = a.as<Value::Bytes>()) return *bytes <=> *b.as<Value::Bytes>();
    if (const auto* flag = a.as<bool>()) return rank_of(*flag) <=> rank_of(*b.as<bool>());
    return std::weak_ordering::equivalent;  // null
}

// The magnitude of a number as digits x 10^exponent, without trailing zeros in the digits.
struct DecimalForm {
    std::uint64_t digits = 0;
    int exponent = 0;
};

DecimalForm shortest_form(double real) {
    std::array<char, 32> text{};
    const char* end =
        std::to_chars(text.data(), text.data() + text.size(), real, std::chars_format::scientific)
            .ptr;
    DecimalForm form;
    int length = 0;
    const char* at = text.data();
    for (; *at != 'e'; ++at) {
        if (*at == '-' || *at == '.') continue;
        form.digits = form.digits * 10 + static_cast<std::uint64_t>(*at - '0');
        ++length;
    }
    std::from_chars(at + (at[1] == '+' ? 2 : 1), end, form.exponent);
    form.exponent -= length - 1;
    return form;
}

std::optional<DecimalForm> decimal_form(const Value& number) {
    DecimalForm form;
    if (const auto whole = whole_in(number)) {
        const auto bits = static_cast<std::uint64_t>(*whole);
        form.digits = *whole < 0 ? 0 - bits : bits;
    } else {
        const auto* real = number.as<double>();
        if (real == nullptr || *real - *real != 0.0) return std::nullopt;
        form = shortest_form(*real);
    }
    for (; form.digits != 0 && form.digits % 10 == 0; form.digits /= 10) ++form.exponent;
    return form;
}

}  // namespace

bool is_multiple(const Value& number, const Value& divisor) {
    const auto top = decimal_form(number);
    const auto bottom = decimal_form(divisor);
    if (!top || !bottom || bottom->digits == 0) return false;
    if (top->digits == 0) return true;
    if (top->exponent < bottom->exponent) return false;
    // The power of ten must cancel what the digits leave of the divisor.
    std::uint64_t rest = bottom->digits / std::gcd(top->digits, bottom->digits);
    for (int power = bottom->exponent; power < top->exponent; ++power) {
        const std::uint64_t common = std::gcd(rest, std::uint64_t{10});
        if (common == 1) break;
        rest /= common;
    }
    return rest == 1;
}

bool is_number(const Value& value) {
    return value.as<std::int64_t>() != nullptr || value.as<double>() != nullptr;
}

bool is_whole(const Value& value) {
    if (value.as<std::int64_t>() != nullptr) return true;
    const auto* real = value.as<double>();
    if (real == nullptr || *real - *real != 0.0) return false;  // no number is infinite in JSON
    const double size = *real < 0.0 ? -*real : *real;
    return size >= whole_from || static_cast<double>(static_cast<std::int64_t>(*real)) == *real;
}

std::optional<std::int64_t> whole_in(const Value& value) {
    if (const auto* whole = value.as<std::int64_t>()) return *whole;
    const auto* real = value.as<double>();
    const bool fits = real != nullptr && *real >= -integers_end && *real < integers_end;
    if (!fits || !is_whole(value)) return std::nullopt;
    return static_cast<std::int64_t>(*real);
}

std::partial_ordering order_of(const Value& a, const Value& b) {
    const auto* whole = a.as<std::int64_t>();
    const auto* other_whole = b.as<std::int64_t>();
    const auto* real = a.as<double>();
    const auto* other_real = b.as<double>();
    if (whole != nullptr && other_whole != nullptr) return *whole <=> *other_whole;
    if (real != nullptr && other_real != nullptr) return *real <=> *other_real;
    if (whole != nullptr && other_real != nullptr) return order_beside(*whole, *other_real);
    if (real != nullptr && other_whole != nullptr) {
        return reversed(order_beside(*other_whole, *real));
    }
    return std::partial_ordering::unordered;
}

bool equal(const Value& a, const Value& b) {
    if (is_number(a)) return order_of(a, b) == 0;
    const auto* list = a.as<Value::List>();
    const auto* other_list = b.as<Value::List>();
    if (list != nullptr && other_list != nullptr) {
        return std::equal(list->begin(), list->end(), other_list->begin(), other_list->end(),
                          equal);
    }
    const auto* map = a.as<Value::Map>();
    const auto* other_map = b.as<Value::Map>();
    if (map != nullptr && other_map != nullptr) {
        return std::equal(map->begin(), map->end(), other_map->begin(), other_map->end(),
                          [](const auto& one, const auto& other) {
                              return one.first == other.first && equal(one.second, other.second);
                          });
    }
    return a == b;
}

std::optional<std::size_t> twin_in(const Value::List& list) {
    std::vector<std::size_t> places(list.size());
    std::iota(places.begin(), places.end(), std::size_t{0});
    std::ranges::sort(places, [&](std::size_t one, std::size_t other) {
        return rank(list[one], list[other]) < 0;
    });
    const auto twin = std::adjacent_find(
        places.begin(), places.end(),
        [&](std::size_t one, std::size_t other) { return equal(list[one], list[other]); });
    return twin == places.end() ? std::nullopt : std::optional(*twin);
}

std::string in_short(const Value& value) {
    if (value.is_null()) return "null";
    if (const auto* flag = value.as<bool>()) return *flag ? "true" : "false";
    if (const auto* text = value.as<std::string>()) return '"' + beginning_of(*text) + '"';
    if (const auto* whole = value.as<std::int64_t>()) return std::to_string(*whole);
    if (const auto* real = value.as<double>()) {
        std::array<char, 32> digits{};
        const auto [end, error] =
            std::to_chars(digits.data(), digits.data() + digits.size(), *real);
        return error == std::errc() ? std::string(digits.data(), end) : "a number";
    }
    if (value.as<Value::List>() != nullptr) return "a list";
    return value.as<Value::Map>() != nullptr ? "an object" : "bytes";
}

}  // namespace starling::json
