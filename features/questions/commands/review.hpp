// `starling inbox` on a terminal: one open question after another, and one key for each answer.
//
//   queue ──> on the screen ──key──> held for the undo delay ──> sent
//                  ^                        └── u
//
// Invariants:
//   I1  A key answers only the question that was on the screen when it was pressed. Keys that were
//       typed ahead or pasted are dropped, and a question that ends elsewhere stays until a key is
//       pressed.
//   I2  Every answer is reported as sent, as refused, or as not sent.
//
// Not thread safe.
#pragma once

#include "cli/terminal.hpp"
#include "server/http/client.hpp"

#include <chrono>
#include <cstdint>
#include <string>

namespace starling::cli {

struct ReviewOptions {
    std::string person;
    std::chrono::milliseconds undo{};
};

// Returns Exit::no_quorum if an answer remained a draft, and Exit::failed if one was not sent.
[[nodiscard]] Result<Exit> review_inbox(const HttpClient& client, const ReviewOptions& options,
                                        Terminal& terminal);

// The route of a question, or one under it.
[[nodiscard]] std::string question_route(const std::string& id, std::string_view tail = {});

[[nodiscard]] std::uint64_t inbox_clock_ms();

}  // namespace starling::cli
