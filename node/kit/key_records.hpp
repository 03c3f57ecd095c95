// The rules for imported records, and the place where their original time is stored.
//
// The time of a write orders it among concurrent ones, so an import cannot choose it. The original
// time is instead stamped in front of the trace id, which every replica, snapshot and backup
// already carries. Readers see the original time and the plain trace id.
//
// Pure functions, thread safe.
#pragma once

#include <starling/error.hpp>
#include <starling/transfer.hpp>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace starling::node {

// The reason why no mesh accepts this record, whatever its keys and policy are.
[[nodiscard]] std::optional<Error> fault_in_record(const KeyRecord& record);

// Shortens a trace id of more than 240 bytes to make room for the stamp.
[[nodiscard]] std::string stamped_trace(const KeyRecord& record);

struct ShownTrace {
    std::string trace;
    std::uint64_t written_ms = 0;
    std::string carried{};  // `trace` with its cause: see carried_causes.hpp
};

// `written_ms` is the time of the write in this mesh, which a stamp replaces.
[[nodiscard]] ShownTrace shown_trace(std::string_view stored, std::uint64_t written_ms);

}  // namespace starling::node
