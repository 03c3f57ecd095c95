// The frame with which members confirm a higher level (upgrade_service.hpp).
//
// A value, thread safe.
#pragma once

#include "base/fields.hpp"
#include "base/kinds.hpp"
#include "node/kit/mesh_level.hpp"

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace starling::node {

// The request to confirm `record.next`, or the response.
struct LevelCheck {
    static constexpr Kind kind = Kind::level_check;
    static constexpr std::string_view name = "level_check";
    static constexpr std::size_t body_bytes = 256;

    LevelRecord record{};       // as the sender knows it
    std::uint8_t required = 0;  // by the journal of the responder; 0 in a request

    STARLING_FIELDS(record, required)
};

}  // namespace starling::node
