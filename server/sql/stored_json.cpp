#include "server/sql/stored_json.hpp"

#include "base/characters.hpp"
#include "base/limits.hpp"
#include "base/value_codec.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <bit>
#include <charconv>
#include <cmath>
#include <cstdint>

namespace starling::cli {
namespace {

// The most that one byte of msgpack becomes: "\u0000", or "false" and a comma.
constexpr std::size_t json_per_stored_byte = 6;

// Reads the msgpack that has a plain form in JSON. A method returns false for anything else.
class PlainJsonWriter {
public:
    // A scan spends most of its time here, so there is no check for room at `out`. REQUIRES: it has
    // json_per_stored_byte for each byte of `in`.
    PlainJsonWriter(ByteView in, char* out) : in_(in), out_(out) {}

    [[nodiscard]] const char* end() const { return out_; }

    // NOLINTNEXTLINE(misc-no-recursion): `depth` bounds it
    bool item(std::size_t depth) {
        if (was_cut_short_ || in_.empty() || depth >= limits::codec_depth) return false;
        const auto tag = static_cast<unsigned>(number(1));
        if (tag < 0x80 || tag >= 0xe0) return integer(static_cast<std::int8_t>(tag));
        if (tag < 0x90) return map(tag - 0x80, depth);
        if (tag < 0xa0) return list(tag - 0x90, depth);
        if (tag < 0xc0) return text(tag - 0xa0);
        if (tag == 0xc0) return word("null");
        if (tag == 0xc2) return word("false");
        if (tag == 0xc3) return word("true");
        if (tag == 0xcb) return real(std::bit_cast<double>(number(8)));
        if (tag >= 0xcc && tag <= 0xcf) {
            const auto whole = static_cast<std::int64_t>(number(1U << (tag - 0xcc)));
            return whole >= 0 && integer(whole);
        }
        if (tag >= 0xd0 && tag <= 0xd3) {
            const unsigned size = 1U << (tag - 0xd0);
            const unsigned unused = 64 - 8 * size;
            return integer(static_cast<std::int64_t>(number(size) << unused) >> unused);
        }
        if (tag >= 0xd9 && tag <= 0xdb) return text(number(1U << (tag - 0xd9)));
        if (tag == 0xdc || tag == 0xdd) return list(number(2U << (tag - 0xdc)), depth);
        return tag >= 0xde && map(number(2U << (tag - 0xde)), depth);
    }

    [[nodiscard]] bool was_cut_short() const { return was_cut_short_; }

private:
    std::uint64_t number(std::size_t size) {
        was_cut_short_ = was_cut_short_ || size > in_.size();
        if (was_cut_short_) return 0;
        std::uint64_t value = 0;
        for (const std::uint8_t byte : in_.first(size)) value = value << 8U | byte;
        in_ = in_.subspan(size);
        return value;
    }

    bool word(std::string_view plain) {
        for (const char letter : plain) *out_++ = letter;
        return true;
    }

    template <class... Arguments>
    std::string_view digits(Arguments... arguments) {
        return {digits_.begin(), std::to_chars(digits_.begin(), digits_.end(), arguments...).ptr};
    }

    bool integer(std::int64_t value) { return word(digits(value)); }

    bool real(double value) {
        if (!std::isfinite(value)) return false;
        const double size = std::abs(value);
        if (size >= 1e15 || (size < 1e-4 && size > 0)) {
            return word(digits(value, std::chars_format::scientific));
        }
        word(digits(value, std::chars_format::fixed));
        return value != std::trunc(value) || word(".0");
    }

    bool text(std::uint64_t size) {
        if (size > in_.size()) return false;
        const std::string_view contents = starling::text_of(in_.first(size));
        in_ = in_.subspan(size);
        unsigned all_bits = 0;
        char* out = out_;  // a local variable stays in a register
        *out++ = '"';
        for (const char letter : contents) {
            const auto byte = static_cast<unsigned char>(letter);
            all_bits |= byte;
            if (byte >= 0x20 && byte != '"' && byte != '\\') {
                *out++ = letter;
            } else {
                out = escape(byte, out);
            }
        }
        *out++ = '"';
        out_ = out;
        return all_bits < 0x80 || first_broken(contents) == std::string_view::npos;
    }

    static char* escape(unsigned char byte, char* out) {
        const std::size_t named = std::string_view("\"\\\b\f\n\r\t").find(static_cast<char>(byte));
        *out++ = '\\';
        if (named != std::string_view::npos) {
            *out++ = "\"\\bfnrt"[named];
        } else {
            out = fmt::format_to(out, "u{:04x}", byte);
        }
        return out;
    }

    // NOLINTNEXTLINE(misc-no-recursion)
    bool list(std::uint64_t count, std::size_t depth) {
        *out_++ = '[';
        for (std::uint64_t i = 0; i < count; ++i) {
            if (i > 0) *out_++ = ',';
            if (!item(depth + 1)) return false;
        }
        *out_++ = ']';
        return true;
    }

    // NOLINTNEXTLINE(misc-no-recursion)
    bool map(std::uint64_t count, std::size_t depth) {
        *out_++ = '{';
        for (std::uint64_t i = 0; i < count; ++i) {
            if (i > 0) *out_++ = ',';
            const char* key = out_;
            if (!item(depth + 1) || key[0] != '"') return false;
            if (count == 1 && key[1] == '$') return false;  // it may look like {"$map": ..}
            *out_++ = ':';
            if (!item(depth + 1)) return false;
        }
        *out_++ = '}';
        return true;
    }

    ByteView in_;
    char* out_;
    std::array<char, 32> digits_{};
    bool was_cut_short_ = false;
};

}  // namespace

void write_stored_json(ByteView stored, std::string& json) {
    constexpr std::uint8_t list_of_one = 0x91;
    if (has_trailer(stored) || (!stored.empty() && stored.front() == list_of_one)) {
        json.resize(json_per_stored_byte * stored.size());
        PlainJsonWriter writer(stored.subspan(1), json.data());
        if (writer.item(0) && !writer.was_cut_short()) {
            return json.resize(static_cast<std::size_t>(writer.end() - json.data()));
        }
    }
    const auto value = value_from(stored);
    json = value ? value->json() : Value(copy_of(stored)).json();
}

}  // namespace starling::cli
