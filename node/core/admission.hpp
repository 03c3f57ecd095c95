// A node checks and counts each request of a client before a service sees it. The rules
// come from the request's Call and Footprint.
//
// Errors: invalid, not_ready, disk_low, journal_missing, memory_low.
//
// Included in node/core only. Not thread safe.
#pragma once

#include "node/core/serving.hpp"

#include <optional>

namespace starling::node {

// `size` is that of the encoded request.
[[nodiscard]] std::optional<Error> refusal_at_entry(const Serving& request, const Call& call,
                                                    const Footprint& footprint, std::size_t size);

// A write that names no agent gets the name in its call's context, such as that of its handler.
void adopt_agent(const Serving& request, WriteOptions& options);

void count_action(const Serving& request, const Call& call, const Actor& actor);

}  // namespace starling::node
