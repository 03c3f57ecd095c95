// The question of a guest to its inviter, and the answer; sealed_exchange.hpp carries them.
//
//   join   [1, token, address*]  ──> mesh file, or an error     may be asked again
//   done   [2, token, address*]  ──> nothing                    the guest has its mesh file
//
// Values and pure functions, thread safe.
#pragma once

#include "base/bytes.hpp"
#include <starling/error.hpp>

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace starling::io {

enum class Errand : std::uint8_t { join = 1, done = 2 };

struct GuestMessage {
    Errand errand{};
    std::string token;
    std::vector<std::string> addresses;  // host:port, at most four
};

inline constexpr std::size_t guest_message_bytes_max = 2048;

[[nodiscard]] Bytes message_bytes(const GuestMessage& message);
[[nodiscard]] std::optional<GuestMessage> guest_message_in(ByteView bytes);

// The answer: a text, or why there is none.
[[nodiscard]] Bytes answer_bytes(const Result<std::string>& answer);
[[nodiscard]] std::optional<Result<std::string>> answer_in(ByteView bytes);

}  // namespace starling::io
