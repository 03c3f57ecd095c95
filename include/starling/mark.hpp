// Marks: amounts that agents leave under a key, which add up and fade.
//
//   mark(key, amount) at any node ──replication──> marks(prefix): the present strengths
//
// Each amount halves with every half-life, and the strength of a key is the sum of what remains of
// all amounts. Marks never conflict, and both calls work during a partition. A mark disappears
// once the size of its strength is below 0.000001. Marks have a key space of their own.
#pragma once

#include <starling/export.hpp>
#include <starling/request.hpp>

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

namespace starling {

struct MarkOptions {
    // From 1 ms to 30 days. It applies to this amount only, and not to earlier ones.
    std::chrono::nanoseconds half_life = std::chrono::seconds(60);

    // An idempotency key of at most 256 bytes. Repeating the mark within an hour adds nothing, at
    // every node that has received the first one.
    std::string id{};
};

struct MarkStrength {
    std::string key;
    double strength = 0;  // now, by the clock of the node that responds
};

struct MarkList {
    std::vector<MarkStrength> items;  // the strongest first, and equal ones in key order
    bool more = false;                // weaker marks were left out
};

inline constexpr std::uint32_t marks_top_default = 100;
inline constexpr std::uint32_t marks_top_max = 1000;

namespace calls {

// Adds an amount between -1e9 and 1e9 to a key of at most 200 bytes. Returns the key's strength
// once the mark is durable on this node.
// Errors: invalid, key_invalid, text_too_long, duration_out_of_range, id_differs.
[[nodiscard]] STARLING_EXPORT Request<MarkStrength> mark(const std::string& key, double amount = 1,
                                                         const MarkOptions& options = {});

// Lists the `top` strongest marks whose keys have this prefix, from this node's replica.
// Error invalid: `top` is not from 1 to 1,000, or the prefix has over 100,000 deposits. A
// deposit is what one run of one node has added to one key with one half-life.
[[nodiscard]] STARLING_EXPORT Request<MarkList> marks(const std::string& prefix,
                                                      std::uint32_t top = marks_top_default);

}  // namespace calls
}  // namespace starling
