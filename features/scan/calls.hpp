// The bulk read of keys behind the SQL table `state` (server/sql).
//
// A key with one small value is packed as it is stored, so the event loop neither decodes nor
// allocates for it. Every other key travels as an Entry.
//
//   row   0                          stands for the next item of ScanPage::entries
//         1 + KeyType, key,          then, if the request asks for them:
//         value                      its encoded bytes (base/value_codec.hpp)
//         agent, reason, trace, written_ms, expires_ms
//         version
//
// Numbers have the machine's byte order, and a text follows its length. The client is always in the
// node's process.
//
// Values, thread safe.
#pragma once

#include "node/calls/state.hpp"

#include <cstring>

namespace starling::node {

struct ScanPage {
    Bytes rows{};  // in the order of their keys; may be empty although `more` is true
    std::vector<Entry> entries{};
    std::string next{};  // pass it as `from`
    bool more = false;
    bool partial = false;  // the node is still applying a snapshot
    std::optional<std::chrono::nanoseconds> as_of{};
    std::uint64_t moment = 0;  // as of which it shows the strict keys

    STARLING_FIELDS(rows, entries, next, more, partial, as_of, moment)
};

// Reads the keys that meet all four conditions, except those under starling/.
struct ScanAsk {
    static constexpr Call call{505, Effect::none};
    using Answer = ScanPage;

    std::string prefix{};
    std::string any_case{};  // a prefix that matches in any ASCII case
    std::string from{};      // inclusive
    std::string until{};     // exclusive; empty: no end
    std::uint32_t max = 0;   // bounds the keys that the node looks at
    bool with_values = false;
    bool with_authors = false;
    bool with_versions = false;
    std::uint64_t moment = 0;  // from a page of the last minute; 0: now

    STARLING_FIELDS_LATER((prefix, any_case, from, until, max, with_values, with_authors,
                           with_versions),
                          moment)
};

template <class Number>
void put_scanned_number(Bytes& rows, Number number) {
    const auto* first = reinterpret_cast<const std::uint8_t*>(&number);
    rows.insert(rows.end(), first, first + sizeof number);
}

inline void put_scanned_text(Bytes& rows, ByteView text) {
    put_scanned_number(rows, static_cast<std::uint32_t>(text.size()));
    rows.insert(rows.end(), text.begin(), text.end());
}

// These two REQUIRE that `rows` begins with what they take.
template <class Number>
[[nodiscard]] Number take_scanned_number(ByteView& rows) {
    Number number = 0;
    std::memcpy(&number, rows.first(sizeof number).data(), sizeof number);
    rows = rows.subspan(sizeof number);
    return number;
}

[[nodiscard]] inline ByteView take_scanned_text(ByteView& rows) {
    const auto size = take_scanned_number<std::uint32_t>(rows);
    const ByteView text = rows.first(size);
    rows = rows.subspan(size);
    return text;
}

}  // namespace starling::node
