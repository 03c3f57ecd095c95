// The id of a write, followed by a digest of the request. The operations of a patch depend on the
// stored value, so only the digest tells a repetition from another request under the same id.
//
// Pure functions, thread safe.
#pragma once

#include "base/hash.hpp"
#include "base/limits.hpp"

#include <cstddef>
#include <string>
#include <string_view>

namespace starling::crdt {

inline constexpr std::string_view stamp_mark = "\x1f\x1e";
inline constexpr std::size_t stamp_digits = 16;
inline constexpr std::size_t stamp_bytes = stamp_mark.size() + stamp_digits;

[[nodiscard]] inline bool is_stamped(std::string_view id) {
    return id.size() > stamp_bytes && id.substr(id.size() - stamp_bytes).starts_with(stamp_mark);
}

[[nodiscard]] inline std::string_view without_stamp(std::string_view id) {
    return is_stamped(id) ? id.substr(0, id.size() - stamp_bytes) : id;
}

// An id that leaves no room for the stamp is replaced by its hash. An empty id and one that is too
// long are returned unchanged.
[[nodiscard]] inline std::string stamped(std::string_view id, const Hash256& request) {
    if (id.empty() || id.size() > limits::name_bytes) return std::string(id);
    const bool fits = id.size() + stamp_bytes <= limits::name_bytes;
    std::string text = fits ? std::string(id) : Hasher("starling/v1/id").add(id).finish().hex();
    return text.append(stamp_mark).append(request.hex(), 0, stamp_digits);
}

}  // namespace starling::crdt
