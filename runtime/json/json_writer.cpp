// Value::json(): a value as JSON text (json_forms.hpp).
#include "base/base64.hpp"
#include "base/bytes.hpp"
#include "base/characters.hpp"
#include "runtime/json/json_forms.hpp"

#include <nlohmann/json.hpp>

#include <algorithm>
#include <array>
#include <cmath>
#include <utility>

namespace starling::io {
namespace {

// Writes straight into the text, because a tree of the library would be a second copy of the value.
// NOLINTBEGIN(misc-no-recursion): as deep as the value
class JsonWriter {
public:
    JsonWriter(std::string& text, int indent) : text_(text), indent_(indent) {}

    void write(const Value& value) { std::visit(*this, value.alternatives()); }

    void operator()(std::monostate /*null*/) { text_ += "null"; }

    void operator()(bool value) { text_ += value ? "true" : "false"; }

    void operator()(std::int64_t value) { text_ += std::to_string(value); }

    void operator()(double value) {
        if (std::isnan(value)) return write_form(json_double_form, "NaN");
        if (std::isinf(value))
            return write_form(json_double_form, value > 0 ? "Infinity" : "-Infinity");
        std::array<char, 64> digits{};
        text_.append(digits.data(),
                     nlohmann::detail::to_chars(digits.data(), &digits.back(), value));
    }

    void operator()(const std::string& value) {
        if (first_broken(value) == std::string::npos) return write_string(value);
        write_form(json_text_form, base64_text(view_of(value)));
    }

    void operator()(const Value::Bytes& value) { write_form(json_bytes_form, base64_text(value)); }

    void operator()(const Value::List& items) {
        write_each("[]", items, [this](const Value& item) { write(item); });
    }

    void operator()(const Value::Map& entries) {
        const bool is_odd = std::ranges::any_of(entries, [](const auto& entry) {
            return first_broken(entry.first) != std::string::npos;
        });
        if (!is_odd && !meant_by(entries) && !is_broken_form(entries)) return write_object(entries);
        Value::List pairs;
        for (const auto& [key, value] : entries) pairs.emplace_back(Value::List{key, value});
        write_form(json_map_form, std::move(pairs));
    }

private:
    void write_form(std::string_view name, const Value& inner) {
        write_object({{std::string(name), inner}});
    }

    void write_object(const Value::Map& entries) {
        write_each("{}", entries, [this](const Value::Map::value_type& entry) {
            write_string(entry.first);
            text_ += indent_ < 0 ? ":" : ": ";
            write(entry.second);
        });
    }

    template <class Items, class Write>
    void write_each(std::string_view brackets, const Items& items, const Write& write_item) {
        text_ += brackets.front();
        ++depth_;
        for (const auto& item : items) {
            if (&item != &*items.begin()) text_ += ',';
            break_line();
            write_item(item);
        }
        --depth_;
        if (!items.empty()) break_line();
        text_ += brackets.back();
    }

    void break_line() {
        if (indent_ >= 0)
            text_.append("\n").append(depth_ * static_cast<std::size_t>(indent_), ' ');
    }

    void write_string(std::string_view rest) {
        // The spare room is for escapes and what follows, so that a long string is not moved again.
        if (rest.size() > text_.capacity()) text_.reserve(text_.size() + rest.size() / 8 * 9);
        text_ += '"';
        for (;; rest.remove_prefix(1)) {
            const std::size_t plain = unescaped_length(rest);
            text_ += rest.substr(0, plain);
            rest.remove_prefix(plain);
            if (rest.empty()) break;
            text_ += '\\';
            if (const std::size_t at = json_escaped.find(rest[0]); at != std::string_view::npos) {
                text_ += json_escapes[at];
            } else {
                text_.append("u00").append(to_hex(view_of(rest).first(1)));
            }
        }
        text_ += '"';
    }

    std::string& text_;
    int indent_;
    std::size_t depth_ = 0;
};

// NOLINTEND(misc-no-recursion)

}  // namespace

}  // namespace starling::io

namespace starling {

std::string Value::json(int indent) const {
    std::string text;
    io::JsonWriter(text, indent).write(*this);
    return text;
}

}  // namespace starling
