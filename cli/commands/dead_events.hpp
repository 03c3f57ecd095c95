// The part of `starling dead` that is about the dead letters of consumer groups.
//
// Not thread safe.
#pragma once

#include "cli/command.hpp"
#include "server/http/client.hpp"

#include <cstdint>
#include <optional>

namespace starling::cli {

enum class DeadEventAction : std::uint8_t { show, requeue, drop };

[[nodiscard]] Result<Value::List> all_dead_events(const HttpClient& client);

// Acts on the dead letters that the first argument names as GROUP/EVENT_ID. Returns nothing if it
// does not begin with the name of a group, because it then names a task. Error: event_gone.
[[nodiscard]] std::optional<Result<Exit>> run_on_dead_event(DeadEventAction action,
                                                            const Invocation& call,
                                                            Terminal& terminal);

}  // namespace starling::cli
