// Questions as text for people. Nothing that a user wrote reaches the terminal as a control
// character, or at the start of a line.
//
// Pure functions, thread safe.
#pragma once

#include <starling/value.hpp>

#include <cstdint>
#include <string>

namespace starling::cli {

enum class EvidenceDetail : std::uint8_t { brief, full };

// A string as it is, and any other value as JSON, on one line.
[[nodiscard]] std::string answer_line(const Value& answer);

// Such as "answered by eva: yes (good customer)" or "expired; the default no applies".
[[nodiscard]] std::string question_end_text(const Value& question);

// The text, who asks, the deadline and the evidence.
[[nodiscard]] std::string question_card(const Value& question, std::uint64_t now_ms,
                                        EvidenceDetail detail);

[[nodiscard]] std::string questions_table(const Value::List& questions, std::uint64_t now_ms);

}  // namespace starling::cli
