// Value::from_json(): the reading half of json_forms.hpp.
#include "base/characters.hpp"
#include "runtime/json/decimal.hpp"
#include "runtime/json/json_forms.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <iterator>
#include <utility>
#include <vector>

namespace starling::io {
namespace {

constexpr std::size_t levels_max = 64;  // a value has 15, each takes up to 3 in a $map

// How far the library has read, and the part of the text that it will pass over.
struct TextPosition {
    const char* next = nullptr;
    std::string_view passed{};
};

// An iterator whose position the Builder shares: the library places only its own errors, and the
// Builder reads some parts of the text itself.
class Tracked {
public:
    using iterator_category = std::input_iterator_tag;
    using value_type = char;
    using difference_type = std::ptrdiff_t;
    using pointer = const char*;
    using reference = const char&;

    explicit Tracked(TextPosition* position) : position_(position) {}

    reference operator*() const { return *position_->next; }

    Tracked& operator++() {
        if (++position_->next == position_->passed.data())
            position_->next += position_->passed.size();
        return *this;
    }

    friend bool operator==(const Tracked& a, const Tracked& b) {
        return a.position_->next == b.position_->next;
    }

private:
    TextPosition* position_;
};

// The reason without what the library puts around it: "invalid literal; expected string literal".
std::string reason_in(std::string what) {
    constexpr std::string_view last_read = "; last read: ";
    const std::size_t start = what.find(" - ");
    what.erase(0, start == std::string::npos ? what.find("] ") + 2 : start + 3);
    const std::size_t quoted = what.find(last_read);
    if (quoted == std::string::npos) return what;
    const std::size_t rest = what.rfind("; expected ");
    const bool goes_on = rest != std::string::npos && rest > quoted;
    return what.substr(0, quoted) + (goes_on ? what.substr(rest) : "");
}

// Builds the Value while the text is read, so that depth is bounded before anything is nested.
class Builder : public nlohmann::json_sax<nlohmann::json> {
public:
    explicit Builder(std::string_view text) : text_(text), reached_{text.data()} {}

    [[nodiscard]] Result<Value> build() {
        TextPosition end{text_.data() + text_.size()};
        // The library takes a zero byte for the end, and would read 12 in UTF-16 as 1.
        if (nlohmann::json::sax_parse(Tracked(&reached_), Tracked(&end), this) &&
            text_[offset() - 1] != '\0') {
            return std::move(root_);
        }
        if (const auto text = utf8_text(text_); !text) {
            return failure(ErrorCode::invalid, "json_malformed",
                           "invalid JSON: " + text.error().message, text.error().hint);
        }
        return tl::unexpected(std::move(error_));
    }

    bool null() override { return add({}); }

    bool boolean(bool value) override { return add(value); }

    bool number_integer(number_integer_t value) override { return add(std::int64_t{value}); }

    bool number_unsigned(number_unsigned_t value) override {
        if (value > static_cast<std::uint64_t>(INT64_MAX)) {
            return add_wide(static_cast<double>(value), std::to_string(value));
        }
        return add(static_cast<std::int64_t>(value));
    }

    bool number_float(number_float_t value, const string_t& written) override {
        if (written.find_first_of(".eE") == std::string::npos) return add_wide(value, written);
        // Most writers print the shortest form, and it is the quickest to check.
        const bool is_exact = is_shortest(value, written) || is_held(value, written) ||
                              nlohmann::json(value).dump() == written;
        if (!is_exact) return refuse(written);
        add(value);
        add_following_doubles();
        return true;
    }

    bool string(string_t& value) override {
        if (begun_.empty()) return add(std::move(value));
        return add(std::exchange(begun_, {}) + value);
    }

    bool binary(binary_t& /*value*/) override { return malformed("binary", offset()); }

    bool start_object(std::size_t /*size*/) override { return open(Value::Map{}); }

    bool key(string_t& value) override {
        Frame& frame = frames_.back();
        if (std::get<Value::Map>(frame.open).contains(value)) {
            return malformed(fmt::format("duplicate key \"{}\"", printable(value)), offset() - 1);
        }
        frame.key = std::move(value);
        begin_following_string();
        return true;
    }

    bool end_object() override {
        auto& map = std::get<Value::Map>(frames_.back().open);
        auto meant = meant_by(map);
        if (!meant && is_broken_form(map)) {
            return malformed("the value of $base64 is not valid base64", offset() - 1);
        }
        return close(meant ? std::move(*meant) : Value(std::move(map)));
    }

    bool start_array(std::size_t /*size*/) override { return open(Value::List{}); }

    bool end_array() override {
        return close(std::get<Value::List>(std::move(frames_.back().open)));
    }

    bool parse_error(std::size_t position, const std::string& token,
                     const nlohmann::detail::exception& error) override {
        constexpr int number_overflow = 406;
        if (error.id == number_overflow) return refuse(token);
        return malformed(reason_in(error.what()),
                         std::max<std::size_t>(position, 1) - 1 + skipped_);
    }

private:
    struct Frame {
        Value::Alternatives open;
        std::string key{};
    };

    [[nodiscard]] std::size_t offset() const {
        return static_cast<std::size_t>(reached_.next - text_.data());
    }

    bool malformed(const std::string& why, std::size_t offset) {
        error_ = {ErrorCode::invalid, "json_malformed",
                  fmt::format("invalid JSON: {}: {}",
                              place_text(text_, std::min(offset, text_.size())), why),
                  "check quotes, commas and brackets", Changed::no};
        return false;
    }

    // The library is four times slower at the long lists of an embedding. It has read one character
    // past its number. If that is a comma, it stands for the one after the last double added here.
    void add_following_doubles() {
        auto* list = frames_.empty() ? nullptr : std::get_if<Value::List>(&frames_.back().open);
        if (list == nullptr || text_[offset() - 1] != ',') return;
        for (;;) {
            const std::string_view rest = text_.substr(offset());
            const std::size_t start = std::min(rest.find_first_not_of(" \n"), rest.size());
            const auto number = leading_shortest_double(rest.substr(start));
            if (!number || !rest.substr(start + number->length).starts_with(',')) return;
            list->emplace_back(number->value);
            reached_.next += start + number->length + 1;
            skipped_ += start + number->length + 1;
        }
    }

    // The library reads a string a byte at a time, and copies it twice. So a member's string is
    // read here, up to its end or to anything unusual, and the library continues from there.
    void begin_following_string() {
        std::string_view rest = text_.substr(offset());
        if (!rest.starts_with(":\"") && !rest.starts_with(": \"")) return;
        rest.remove_prefix(rest.find('"') + 1);
        const char* first = rest.data();
        for (;;) {
            std::string_view plain = rest.substr(0, unescaped_length(rest));
            plain = plain.substr(0, first_broken(plain));
            begun_ += plain;
            rest.remove_prefix(plain.size());
            if (rest.size() < 2 || rest[0] != '\\') break;
            const std::size_t escape = json_escapes.find(rest[1]);
            if (escape == std::string_view::npos) break;
            begun_ += json_escaped[escape];
            rest.remove_prefix(2);
        }
        reached_.passed = {first, rest.data()};
        skipped_ += reached_.passed.size();
    }

    // An integer beyond 64 bits, which is how JavaScript writes doubles below 1e21. It becomes a
    // double only if neither its value nor its digits change, because it may be an unsigned id.
    bool add_wide(double value, const std::string& written) {
        if (fmt::format("{:.0f}", value) != written) return refuse(written);
        if (is_shortest(value, written)) return add(value);
        return refuse(written, fmt::format("{} does not fit a signed 64-bit integer, and as a "
                                           "double it would be returned as {}",
                                           written, nlohmann::json(value).dump()));
    }

    bool refuse(const std::string& number) {
        return refuse(
            number, fmt::format("neither a 64-bit integer nor a double holds {} exactly", number));
    }

    // A number that would come back as another one.
    bool refuse(const std::string& number, const std::string& why) {
        const std::size_t end = text_.find_last_of("0123456789", offset() - 1) + 1;
        error_ = {ErrorCode::invalid, "number_inexact",
                  fmt::format("{}: {}", place_text(text_, end - std::min(end, number.size())), why),
                  fmt::format("write it as a string: \"{}\"", number), Changed::no};
        return false;
    }

    bool open(Value::Alternatives container) {
        if (frames_.size() == levels_max) {
            return malformed(fmt::format("nested deeper than {}", levels_max), offset() - 1);
        }
        frames_.push_back({std::move(container)});
        return true;
    }

    bool close(Value value) {
        frames_.pop_back();
        return add(std::move(value));
    }

    bool add(Value value) {
        if (frames_.empty()) {
            root_ = std::move(value);
            return true;
        }
        Frame& frame = frames_.back();
        if (auto* list = std::get_if<Value::List>(&frame.open)) list->push_back(std::move(value));
        if (auto* map = std::get_if<Value::Map>(&frame.open)) {
            map->emplace(std::move(frame.key), std::move(value));
        }
        return true;
    }

    std::string_view text_;
    TextPosition reached_;
    std::string begun_;        // the start of the string that the library reads next
    std::size_t skipped_ = 0;  // characters that the library did not see
    Value root_;
    std::vector<Frame> frames_;
    Error error_;
};

}  // namespace

Result<Value> tree_from_json(std::string_view text) {
    return Builder(text).build();
}

}  // namespace starling::io
