// The step log of a task between the auctions and the public API.
//
// Pure functions, thread safe, except stored_value(), which uses the node's blobs.
#pragma once

#include "auction/news.hpp"
#include "node/blobs/blobs.hpp"
#include "node/calls/work.hpp"

#include <cstdint>
#include <string>
#include <vector>

namespace starling::node {

// The encoded value, or the reference to a new blob if it has more than `inline_max` bytes.
// Errors: value_too_long, value_too_deep, and those of Blobs::put().
[[nodiscard]] Result<Bytes> stored_value(Blobs& blobs, const Value& value, std::size_t inline_max,
                                         const Turn& turn);

// Whether the entry is a handler's step or wait, and counts in this life of its task.
[[nodiscard]] bool is_handler_entry(const auction::LogEntry& entry);
[[nodiscard]] bool counts_in_life(const auction::LogEntry& entry, std::uint32_t life);

[[nodiscard]] TaskStep public_step(const auction::LogEntry& entry);

// Fills in the steps, the saved value, the inputs and the feedback.
void add_log(Assignment& assignment, const auction::Assignment& awarded);

// The state that the run must see: that of the offer, or of the last writer of the log.
[[nodiscard]] const Bytes& position_for(const auction::Record& task, const auction::HeadPtr& head);

[[nodiscard]] std::vector<TaskStepInfo> shown_steps(const auction::LogEntries& entries);

[[nodiscard]] Error needs_key(const std::string& what);

}  // namespace starling::node
