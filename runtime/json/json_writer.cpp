// Value::json(): a value as JSON text (json_forms.hpp).
#include "base/base64.hpp"
#include "base/bytes.hpp"
#include "base/characters.hpp"
#include "base/encoded_value.hpp"
#include "base/json_text.hpp"
#include "base/value_codec.hpp"
#include "runtime/json/json_forms.hpp"

#include <nlohmann/json.hpp>

#include <algorithm>
#include <array>
#include <bit>
#include <charconv>
#include <cmath>
#include <cstring>
#include <utility>

namespace starling::io {
namespace {

// NOLINTBEGIN(misc-no-recursion): as deep as the value

// Prints a canonical list or map on one line. It gathers brackets, numbers and short plain strings
// in a buffer, because appending each to the text takes longer than making it. JsonWriter gets all
// other scalars.
class EncodedPrinter {
public:
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-member-init): the buffer is written before use
    EncodedPrinter(std::string& text, ByteView bytes) : text_(text), rest_(bytes) {}

    // Returns false, and leaves the text as it was, if a map may need the form $map.
    [[nodiscard]] bool print() {
        const std::size_t start = text_.size();
        text_.reserve(start + rest_.size() / 2 * 3);
        const char* end = container(take_encoded_item(rest_), buffer_.data());
        end == nullptr ? text_.resize(start) : static_cast<void>(flush(end));
        return end != nullptr;
    }

private:
    static constexpr std::size_t flushed_bytes = 2048;
    static constexpr std::size_t buffered_string_max = 1024;

    // Each method writes at `out`, and returns the new end in the buffer.
    char* flush(const char* out) {
        text_.append(buffer_.data(), static_cast<std::size_t>(out - buffer_.data()));
        return buffer_.data();
    }

    char* container(EncodedItem outer, char* out) {
        const bool is_map = outer.shape == Shape::map;
        *out++ = is_map ? '{' : '[';
        for (std::uint64_t index = 0; index < outer.number; ++index) {
            if (index > 0) *out++ = ',';
            if (out > buffer_.data() + flushed_bytes) out = flush(out);
            if (is_map)
                out = key(starling::text_of(take_encoded_item(rest_).contents), outer.number, out);
            if (out != nullptr) out = value(take_encoded_item(rest_), out);
            if (out == nullptr) return nullptr;
        }
        *out++ = is_map ? '}' : ']';
        return out;
    }

    char* key(std::string_view name, std::uint64_t entries, char* out) {
        if (entries == 1 && is_form_name(name)) return nullptr;
        char* end = plain_string(name, out);
        if (end == nullptr) {
            if (first_broken(name) != std::string_view::npos) return nullptr;
            end = flush(out);
            append_json_string(text_, name);
        }
        *end++ = ':';
        return end;
    }

    char* value(EncodedItem item, char* out) {
        constexpr std::size_t digits_max = 20;
        if (item.shape == Shape::list || item.shape == Shape::map) return container(item, out);
        if (item.shape == Shape::uint || item.shape == Shape::sint)
            return std::to_chars(out, out + digits_max, static_cast<std::int64_t>(item.number)).ptr;
        if (item.shape == Shape::nil) return literal("null", out);
        if (item.shape == Shape::boolean) return literal(item.number != 0 ? "true" : "false", out);
        const auto real = std::bit_cast<double>(item.number);
        if (item.shape == Shape::real && std::isfinite(real))
            return nlohmann::detail::to_chars(out, out + buffered_string_max, real);
        const bool is_text = item.shape == Shape::text;
        if (char* end = is_text ? plain_string(starling::text_of(item.contents), out) : nullptr)
            return end;
        out = flush(out);
        is_text ? append_json_string(text_, starling::text_of(item.contents))
                : append_json(text_, scalar_value(item));
        return out;
    }

    static char* literal(std::string_view name, char* out) {
        return std::ranges::copy(name, out).out;
    }

    // Copies whole words, so the last one includes bytes of `rest_`, which follows the string.
    // Returns null unless the string is short, and ASCII without escapes.
    char* plain_string(std::string_view string, char* out) const {
        std::uint64_t word = 0;
        if (string.size() > buffered_string_max || rest_.size() < sizeof word) return nullptr;
        *out++ = '"';
        for (std::size_t at = 0;; at += sizeof word) {
            std::memcpy(&word, string.data() + at, sizeof word);
            std::memcpy(out + at, &word, sizeof word);
            const auto plain = static_cast<std::size_t>(std::countr_zero(unusual_marks(word))) / 8;
            if (at + plain >= string.size()) break;
            if (plain < sizeof word) return nullptr;
        }
        out[string.size()] = '"';
        return out + string.size() + 1;
    }

    std::string& text_;
    ByteView rest_;
    // After the test for a flush come at most a key, a value and the marks of each level.
    std::array<char, flushed_bytes + 3 * buffered_string_max> buffer_;
};

// Writes straight into the text, because a tree of the library would be a second copy of the value.
class JsonWriter {
public:
    JsonWriter(std::string& text, int indent) : text_(text), indent_(indent) {}

    void write(const Value& value) {
        const ValueEncoding* encoding = encoding_of(value);
        const bool is_direct = encoding != nullptr && indent_ < 0;
        if (is_direct && EncodedPrinter(text_, encoding->bytes()).print()) return;
        std::visit(*this, value.alternatives());
    }

    void write_text(std::string_view value) {
        const std::size_t plain = plain_ascii_length(value);
        if (plain == value.size() || first_broken(value.substr(plain)) == std::string::npos)
            return write_string(value, plain);
        write_form(json_text_form, base64_text(view_of(value)));
    }

    void operator()(std::monostate /*null*/) { text_ += "null"; }

    void operator()(bool value) { text_ += value ? "true" : "false"; }

    void operator()(std::int64_t value) {
        std::array<char, 24> digits{};
        const char* end = std::to_chars(digits.data(), &digits.back(), value).ptr;
        text_.append(digits.data(), static_cast<std::size_t>(end - digits.data()));
    }

    void operator()(double value) {
        if (std::isnan(value)) return write_form(json_double_form, "NaN");
        if (std::isinf(value))
            return write_form(json_double_form, value > 0 ? "Infinity" : "-Infinity");
        std::array<char, 64> digits{};
        text_.append(digits.data(),
                     nlohmann::detail::to_chars(digits.data(), &digits.back(), value));
    }

    void operator()(const std::string& value) { write_text(value); }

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

    // The first `known` bytes need no escape.
    void write_string(std::string_view rest, std::size_t known = 0) {
        // The spare room is for escapes and what follows, so that a long string is not moved again.
        if (rest.size() > text_.capacity()) text_.reserve(text_.size() + rest.size() / 8 * 9);
        text_ += '"';
        text_ += rest.substr(0, known);
        for (rest.remove_prefix(known); !rest.empty(); rest.remove_prefix(1)) {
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

void append_json(std::string& json, const Value& value) {
    io::JsonWriter(json, -1).write(value);
}

void append_json_string(std::string& json, std::string_view text) {
    io::JsonWriter(json, -1).write_text(text);
}

// An SQL scan does this for every row, so a list or a map is printed where it lies.
void append_stored_json(std::string& json, ByteView stored) {
    if (has_trailer(stored) || (!stored.empty() && stored.front() == lone_value_tag)) {
        const ByteView bytes = stored.subspan(1);
        const auto extent = canonical_extent(bytes);
        if (extent && extent->levels > 0 && io::EncodedPrinter(json, bytes).print()) return;
    }
    const auto value = value_from(stored);
    value ? append_json(json, *value) : append_json(json, copy_of(stored));
}

std::string Value::json(int indent) const {
    std::string text;
    io::JsonWriter(text, indent).write(*this);
    return text;
}

}  // namespace starling
