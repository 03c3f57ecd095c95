// Value::from_json(): JSON text as the canonical bytes of its value, without a tree in between.
//
// It reads only ordinary JSON. tree_from_json() gets each unusual number and each form, and the
// whole text after any fault, so that one reader decides what is refused, and with which error.
#include "base/characters.hpp"
#include "base/encoded_value.hpp"
#include "base/limits.hpp"
#include "base/value_codec.hpp"
#include "runtime/json/decimal.hpp"
#include "runtime/json/json_forms.hpp"

#include <boost/nowide/utf/utf.hpp>

#include <algorithm>
#include <charconv>
#include <iterator>
#include <utility>
#include <vector>

namespace starling::io {
namespace {

// A text with a longer string is mostly that string, and a tree copies it less often.
constexpr std::size_t packed_string_max = 256 * 1024;

// An integer as JSON writes it, other than -0.
std::optional<std::int64_t> plain_integer(std::string_view text) {
    std::int64_t number = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
    if (error != std::errc{} || end != text.data() + text.size()) return std::nullopt;
    if (text != "0" && text[text.front() == '-' ? 1 : 0] == '0') return std::nullopt;
    return number;
}

// A method returns false for anything that the packer leaves to the other reader.
// NOLINTBEGIN(misc-no-recursion): `level` bounds the depth
class JsonPacker {
public:
    JsonPacker(std::string_view text, Bytes& bytes) : rest_(text), bytes_(bytes), out_(bytes) {}

    bool pack() {
        const bool is_packed = item(1);
        skip_blanks();
        return is_packed && rest_.empty();
    }

private:
    // Offsets in the bytes.
    struct Member {
        std::size_t begin = 0;
        std::size_t key = 0;
        std::size_t value = 0;
        std::size_t end = 0;
    };

    void skip_blanks() {
        while (!rest_.empty() &&
               (rest_[0] == ' ' || rest_[0] == '\n' || rest_[0] == '\r' || rest_[0] == '\t')) {
            rest_.remove_prefix(1);
        }
    }

    bool take(std::string_view word) {
        if (!rest_.starts_with(word)) return false;
        rest_.remove_prefix(word.size());
        return true;
    }

    bool take_mark(char mark) {
        skip_blanks();
        if (rest_.empty() || rest_[0] != mark) return false;
        rest_.remove_prefix(1);
        return true;
    }

    bool item(std::size_t level) {
        if (take_mark('"')) return string().has_value();
        if (take_mark('{')) return level < limits::codec_depth && object(level);
        if (take_mark('[')) return level < limits::codec_depth && array(level);
        if (take("null")) {
            out_.nil();
        } else if (const bool is_true = take("true"); is_true || take("false")) {
            out_.boolean(is_true);
        } else {
            return number();
        }
        return true;
    }

    bool pack_through_tree(std::string_view text) {
        const auto value = tree_from_json(text);
        if (value) encode_value(out_, *value);
        return value.has_value();
    }

    bool number() {
        const auto is_part = [](char each) {
            return (each >= '0' && each <= '9') || each == '.' || each == '-' || each == '+' ||
                   each == 'e' || each == 'E';
        };
        const std::string_view text(rest_.begin(), std::ranges::find_if_not(rest_, is_part));
        rest_.remove_prefix(text.size());
        constexpr std::size_t exact_digits = 15;
        const bool is_whole_double = text.ends_with(".0") && text.size() <= exact_digits + 2;
        const std::string_view digits = text.substr(0, text.size() - (is_whole_double ? 2 : 0));
        if (const auto whole = plain_integer(digits)) {
            is_whole_double ? out_.real(static_cast<double>(*whole)) : out_.sint(*whole);
            return true;
        }
        const auto fraction = leading_shortest_double(text);
        if (!fraction || fraction->length != text.size()) return pack_through_tree(text);
        out_.real(fraction->value);
        return true;
    }

    // Takes the rest of a string, and returns the size of its contents.
    std::optional<std::size_t> string() {
        std::string_view contents =
            rest_.substr(0, plain_ascii_length(rest_.substr(0, packed_string_max)));
        if (contents.size() < rest_.size() && rest_[contents.size()] == '"') {
            rest_.remove_prefix(contents.size() + 1);
        } else if (unescape()) {
            contents = unescaped_;
        } else {
            return std::nullopt;
        }
        out_.text(contents);
        return contents.size();
    }

    bool unescape() {
        unescaped_.clear();
        while (unescaped_.size() <= packed_string_max) {
            const std::string_view plain =
                rest_.substr(0, unescaped_length(rest_.substr(0, packed_string_max)));
            if (first_broken(plain) != std::string_view::npos) return false;
            unescaped_ += plain;
            rest_.remove_prefix(plain.size());
            if (take("\"")) return true;
            if (!escape()) return false;
        }
        return false;
    }

    bool escape() {
        namespace utf = boost::nowide::utf;
        if (rest_.size() < 2 || rest_[0] != '\\') return false;
        if (const std::size_t at = json_escapes.find(rest_[1]); at != std::string_view::npos) {
            unescaped_ += json_escaped[at];
            rest_.remove_prefix(2);
            return true;
        }
        using Utf16 = utf::utf_traits<char16_t>;
        std::uint16_t first = 0;
        std::uint16_t second = 0;
        if (!code_unit(first) || Utf16::is_second_surrogate(first)) return false;
        const bool is_pair = Utf16::is_first_surrogate(first);
        if (is_pair && !(code_unit(second) && Utf16::is_second_surrogate(second))) return false;
        utf::utf_traits<char>::encode(is_pair ? Utf16::combine_surrogate(first, second) : first,
                                      std::back_inserter(unescaped_));
        return true;
    }

    bool code_unit(std::uint16_t& unit) {
        constexpr std::size_t digits = 4;
        if (!take("\\u") || rest_.size() < digits) return false;
        const char* end = std::from_chars(rest_.data(), rest_.data() + digits, unit, 16).ptr;
        rest_.remove_prefix(digits);
        return end == rest_.data();
    }

    bool array(std::size_t level) {
        const std::size_t header = bytes_.size();
        out_.list(0);
        if (take_mark(']')) return true;
        std::size_t count = 0;
        for (bool goes_on = true; goes_on; goes_on = take_mark(',')) {
            if (!item(level + 1)) return false;
            ++count;
        }
        set_count(header, &Writer::list, count);
        return take_mark(']');
    }

    bool object(std::size_t level) {
        const char* const start = rest_.data() - 1;
        const std::size_t header = bytes_.size();
        out_.map(0);
        if (take_mark('}')) return true;
        const std::size_t first = members_.size();
        for (bool goes_on = true; goes_on; goes_on = take_mark(',')) {
            const std::size_t begin = bytes_.size();
            const auto key_size = take_mark('"') ? string() : std::nullopt;
            const std::size_t value = bytes_.size();
            if (!key_size || !take_mark(':') || !item(level + 1)) return false;
            members_.push_back({begin, value - *key_size, value, bytes_.size()});
        }
        if (!take_mark('}')) return false;
        const std::span<Member> members = std::span(members_).subspan(first);
        const bool may_be_form = members.size() == 1 && is_form_name(key_of(members[0]));
        sort_members(members, header + 1);
        set_count(header, &Writer::map, members.size());
        members_.resize(first);
        if (!may_be_form) return true;
        bytes_.resize(header);
        return pack_through_tree({start, rest_.data()});
    }

    [[nodiscard]] std::string_view key_of(const Member& member) const {
        return starling::text_of(ByteView(bytes_).subspan(member.key, member.value - member.key));
    }

    // A key that appears twice stays, and canonical_extent() refuses it.
    void sort_members(std::span<Member> members, std::size_t start) {
        const auto key = [this](const Member& member) { return key_of(member); };
        if (std::ranges::is_sorted(members, {}, key)) return;
        std::ranges::sort(members, {}, key);
        scratch_.clear();
        append(scratch_, ByteView(bytes_).subspan(start));
        std::span<std::uint8_t> to = std::span(bytes_).subspan(start);
        for (const Member& member : members) {
            const std::size_t size = member.end - member.begin;
            copy_into(to, ByteView(scratch_).subspan(member.begin - start, size));
            to = to.subspan(size);
        }
    }

    // Replaces the one byte at `header`, which says that a container is empty.
    void set_count(std::size_t header, void (Writer::*write)(std::size_t), std::size_t count) {
        scratch_.clear();
        (Writer(scratch_).*write)(count);
        bytes_[header] = scratch_.front();
        bytes_.insert(bytes_.begin() + static_cast<std::ptrdiff_t>(header + 1),
                      scratch_.begin() + 1, scratch_.end());
    }

    std::string_view rest_;
    Bytes& bytes_;
    Writer out_;
    std::vector<Member> members_;  // of the objects that have not ended
    std::string unescaped_;
    Bytes scratch_;
};

// NOLINTEND(misc-no-recursion)

std::optional<ValueEncoding> packed_json(std::string_view text) {
    Bytes bytes;
    bytes.reserve(std::min(text.size(), packed_string_max));
    bytes.push_back(lone_value_tag);
    if (!JsonPacker(text, bytes).pack()) return std::nullopt;
    const auto extent = canonical_extent(ByteView(bytes).subspan(1));
    if (!extent || extent->levels == 0) return std::nullopt;
    return ValueEncoding{std::move(bytes), *extent};
}

}  // namespace

}  // namespace starling::io

namespace starling {

Result<Value> Value::from_json(std::string_view text) {
    auto encoding = io::packed_json(text);
    if (!encoding) return io::tree_from_json(text);
    return unopened_value(std::move(*encoding));
}

}  // namespace starling
