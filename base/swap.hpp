// Memory that the system may page out, for many bytes that are written once and read later.
//
// It is an allocator, not storage: its contents end with the process, and a core behaves the same
// with it and without it. Not thread safe.
#pragma once

#include "base/bytes.hpp"

namespace starling {

class Swap {
public:
    Swap() = default;
    Swap(const Swap&) = delete;
    Swap& operator=(const Swap&) = delete;
    virtual ~Swap() = default;

    // Returns a copy that is valid until clear(), or an empty view if there is no room.
    [[nodiscard]] virtual ByteView keep(ByteView bytes) = 0;

    virtual void clear() = 0;
};

}  // namespace starling
