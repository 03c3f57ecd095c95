// The step log of a task between the auctions and the public API.
//
// Pure functions, thread safe, except stored_value(), which uses the node's blobs.
#pragma once

#include "auction/news.hpp"
#include "auction/steps/builds.hpp"
#include "node/blobs/blobs.hpp"
#include "node/calls/work.hpp"
#include "node/services/tasks/call_history.hpp"

#include <cstdint>
#include <string>
#include <vector>

namespace starling::node {

// The encoded value, or the reference to a new blob if it has more than `inline_max` bytes.
// Errors: value_too_long, value_too_deep, and those of Blobs::put().
[[nodiscard]] Result<Bytes> stored_value(Blobs& blobs, const Value& value, std::size_t inline_max,
                                         const Turn& turn);

// `until_ms` is the time limit of the wait that the entry ends, if it had one.
[[nodiscard]] TaskStep public_step(const auction::LogEntry& entry, std::uint64_t until_ms = 0);

[[nodiscard]] CallHistory history_of(const std::shared_ptr<const auction::LogEntries>& log,
                                     const auction::Epoch& epoch);

// The part of an assignment that comes from the offer and the award.
[[nodiscard]] Assignment plain_assignment(const auction::Assignment& awarded);

// The assignment of the next run, without an epoch. `entries` is the log of `shown.head`.
// REQUIRES: `shown` has a view and a record.
[[nodiscard]] Assignment next_assignment(const auction::Shown& shown, auction::LogEntries entries,
                                         const auction::Acceptances& acceptances);

// Fills in the steps, the saved value, the inputs and the feedback. `history` is that of the award.
void add_log(Assignment& assignment, const auction::Assignment& awarded,
             const CallHistory& history);

// The state that the run must see: that of the offer, or of the last writer of the log.
[[nodiscard]] const Bytes& position_for(const auction::Record& task, const auction::HeadPtr& head);

// Fills in the last steps, and where the task has failed. `entries` may be only the end of its log.
void show_log(TaskInfo& info, const auction::LogEntries& entries, const auction::Binding& binding,
              const auction::QuoteTable& bids);

// The last result under this name, unless the task has forgotten it.
[[nodiscard]] std::optional<TaskStep> step_named(const auction::LogEntries& entries,
                                                 const std::string& name);

[[nodiscard]] Error needs_key(const std::string& what);

}  // namespace starling::node
