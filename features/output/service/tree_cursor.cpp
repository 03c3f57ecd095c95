#include "features/output/service/tree_cursor.hpp"

#include "base/base64.hpp"
#include <starling/task_output.hpp>

#include <algorithm>

namespace starling::node {
namespace {

constexpr char tree_cursor_letter = 't';

// A task is a number with its count of chunks and two flags, and then what those call for. Its
// waits are a series of numbers, each with a length and one of these.
enum class CursorRun : std::uint8_t { end, unread, closed, partly_read };

constexpr unsigned cursor_tag_bits = 2;
constexpr std::uint64_t cursor_has_told = 1;
constexpr std::uint64_t cursor_has_waits = 2;

void put_cursor_number(Bytes& out, std::uint64_t number) {
    for (; number >= 128; number >>= 7U) out.push_back(static_cast<std::uint8_t>(number | 128U));
    out.push_back(static_cast<std::uint8_t>(number));
}

CursorRun cursor_run_of(const TreeCursor& wait) {
    if (wait.is_closed) return CursorRun::closed;
    return wait.is_unread() ? CursorRun::unread : CursorRun::partly_read;
}

// NOLINTNEXTLINE(misc-no-recursion): the size of a tree bounds its depth
void put_cursor(Bytes& out, const TreeCursor& cursor) {
    std::span waits(cursor.waits);
    while (!waits.empty() && waits.back().is_unread()) waits = waits.first(waits.size() - 1);
    put_cursor_number(out, cursor.mark.count << cursor_tag_bits |
                               (cursor.told != 0 ? cursor_has_told : 0) |
                               (waits.empty() ? 0 : cursor_has_waits));
    if (cursor.mark.count != 0) {
        out.resize(out.size() + 8);
        store_u64(std::span(out).last(8), cursor.mark.hash);
    }
    if (cursor.told != 0) put_cursor_number(out, cursor.told);
    if (waits.empty()) return;
    put_cursor_number(out, waits.back().chain);
    while (!waits.empty()) {
        const CursorRun run = cursor_run_of(waits.front());
        std::size_t length = 1;
        while (length < waits.size() && cursor_run_of(waits[length]) == run) ++length;
        put_cursor_number(out, length << cursor_tag_bits | static_cast<std::uint8_t>(run));
        for (const TreeCursor& wait : waits.first(length)) {
            if (run == CursorRun::partly_read) put_cursor(out, wait);
        }
        waits = waits.subspan(length);
    }
    put_cursor_number(out, 0);
}

struct CursorParser {
    ByteView rest;
    std::uint64_t waits_left = output_tree_max;
    bool is_valid = true;

    std::uint64_t number() {
        std::uint64_t value = 0;
        for (unsigned shift = 0; shift < 35 && !rest.empty(); shift += 7) {
            const std::uint64_t byte = rest.front();
            rest = rest.subspan(1);
            value |= (byte & 127U) << shift;
            if (byte < 128) return value;
        }
        is_valid = false;
        return 0;
    }

    // NOLINTNEXTLINE(misc-no-recursion): `waits_left` bounds the depth
    void read(TreeCursor& cursor) {
        const std::uint64_t head = number();
        cursor.mark.count = head >> cursor_tag_bits;
        if (cursor.mark.count != 0) {
            is_valid = is_valid && rest.size() >= 8;
            if (!is_valid) return;
            cursor.mark.hash = load_u64(rest.first(8));
            rest = rest.subspan(8);
        }
        if ((head & cursor_has_told) != 0) cursor.told = static_cast<std::uint32_t>(number());
        if ((head & cursor_has_waits) == 0) return;
        const auto chain = static_cast<std::uint32_t>(number());
        for (std::uint64_t each = number(); each != 0 && is_valid; each = number()) {
            const auto run = static_cast<CursorRun>(each & 3U);
            const std::uint64_t length = each >> cursor_tag_bits;
            is_valid = run != CursorRun::end && length <= waits_left;
            if (!is_valid) return;
            waits_left -= length;
            for (std::uint64_t count = 0; count < length; ++count) {
                TreeCursor& wait = cursor.waits.emplace_back();
                wait.is_closed = run == CursorRun::closed;
                if (run == CursorRun::partly_read) read(wait);
            }
        }
        if (!cursor.waits.empty()) cursor.waits.back().chain = chain;
    }
};

}  // namespace

// NOLINTNEXTLINE(misc-no-recursion): the size of a tree bounds its depth
bool TreeCursor::is_unread() const {
    if (is_closed || mark.count != 0 || told != 0) return false;
    return std::ranges::all_of(waits, &TreeCursor::is_unread);
}

std::string TreeCursor::text() const {
    Bytes bytes;
    put_cursor(bytes, *this);
    std::string digits = base64_text(bytes);
    std::erase(digits, '=');
    std::ranges::replace(digits, '+', '-');
    std::ranges::replace(digits, '/', '_');
    return tree_cursor_letter + digits;
}

std::optional<TreeCursor> TreeCursor::from(std::string text) {
    if (text.empty()) return TreeCursor{};
    if (text.front() != tree_cursor_letter || text.size() > output_cursor_max) return std::nullopt;
    text.erase(0, 1);
    std::ranges::replace(text, '-', '+');
    std::ranges::replace(text, '_', '/');
    text.append((4 - text.size() % 4) % 4, '=');
    const Bytes bytes = base64_bytes(text).value_or(Bytes());
    CursorParser parser{bytes};
    TreeCursor cursor;
    parser.read(cursor);
    if (!parser.is_valid || !parser.rest.empty()) return std::nullopt;
    return cursor;
}

}  // namespace starling::node
