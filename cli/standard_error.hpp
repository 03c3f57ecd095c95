// Standard error for commands that handle SIGTERM themselves, and so would never end while they
// wait for a full pipe.
//
// Invariants:
//   I1  Until a shutdown begins, a write waits for its reader, so no text is lost.
//   I2  From then on, a reader that takes nothing for 250 ms loses the text that does not fit.
//
// Thread safe, except for guard_standard_error().
#pragma once

#include <cstddef>
#include <string_view>

namespace starling::cli {

// Makes std::cerr follow these rules if it is a pipe or a socket, and std::cout if it is the same
// one. Call it before other threads start.
void guard_standard_error();

// A blocked signal that asks the process to end, and is still pending, has the same effect.
void begin_shutdown();

void write_standard_error(std::string_view text);

// Never waits. Returns how many bytes are done with: written, or lost because nobody reads.
[[nodiscard]] std::size_t offer_standard_error(std::string_view text);

}  // namespace starling::cli
