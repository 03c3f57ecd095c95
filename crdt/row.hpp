// A live value with who wrote it and why, and the slot it stands in (values.hpp).
//
// Values: thread safe to read.
#pragma once

#include "base/bytes.hpp"
#include "base/hlc.hpp"
#include "crdt/dot.hpp"
#include "crdt/operation.hpp"

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

namespace starling::crdt {

// The writer of a row, and the reason.
struct Author {
    std::string agent;
    std::string reason;
    std::string trace;

    friend bool operator==(const Author&, const Author&) = default;
};

struct SlotKey {
    std::string key;
    Type type{};
    Bytes element;  // sets only

    friend auto operator<=>(const SlotKey&, const SlotKey&) = default;
};

// The least key that sorts behind this one.
[[nodiscard]] inline SlotKey behind(SlotKey key) {
    key.element.push_back(0);
    return key;
}

// Deadlines are milliseconds since 1970, and 0 means never. Nothing has expired at time 0.
[[nodiscard]] constexpr bool has_expired(std::uint64_t expires_ms, std::uint64_t now_ms) {
    return expires_ms != 0 && expires_ms <= now_ms;
}

// Deletes have taken from a counter's row the total that it had at its origin's dot `through`.
struct Deducted {
    std::uint64_t through = 0;
    std::uint64_t total = 0;

    friend bool operator==(const Deducted&, const Deducted&) = default;
};

struct Row {
    Dot dot;
    HybridTime time;          // agreed: its version
    Bytes value;              // lww, mv, agreed
    std::uint64_t added = 0;  // counter: what this origin added and took, modulo 2^64
                              // agreed: when it was written, in milliseconds
    std::uint64_t taken = 0;
    Author author;
    std::uint64_t expires_ms = 0;  // lww, mv, agreed, deadline
    Deducted deducted{};           // counter

    friend bool operator==(const Row&, const Row&) = default;
};

// Ordered by origin.
using Slot = std::vector<Row>;

// A dot names a row's contents, except for what was deducted.
[[nodiscard]] inline bool has_same_rows(const Slot& one, const Slot& other) {
    return std::ranges::equal(one, other, [](const Row& a, const Row& b) {
        return a.dot == b.dot && a.deducted == b.deducted;
    });
}

}  // namespace starling::crdt
