// How commands take a value and give one back: docs/reference/values.md.
//
//   starling set KEY VALUE  ──value_of_word──> Value ──node──> print_value ──> starling get KEY
//
// Not thread safe.
#pragma once

#include "cli/command.hpp"
#include "cli/terminal.hpp"
#include <starling/error.hpp>
#include <starling/value.hpp>

#include <array>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace starling::cli {

// Of commands that take a value.
inline constexpr std::array value_options{
    Option{"text", "", "treat the value as a string, even if it looks like JSON"},
    Option{"json-value", "", "parse the value as JSON, so that 1.10 is a number"},
    Option{"bytes", "", "treat the value as bytes; standard input is read unchanged"},
    Option{"raw", "", "treat the value as a string; standard input is read unchanged"}};

// Of a command whose --raw is about the result.
inline constexpr std::span payload_options = std::span(value_options).first<3>();

// Of commands that print one.
inline constexpr std::array shown_value_options{
    Option{"raw", "", "print only the raw value, without a trailing newline"},
    Option{"json-value", "", "print only the value, as JSON; strings are quoted"}};

// The options of a command and behind them these.
[[nodiscard]] std::vector<Option> options_and(std::vector<Option> own,
                                              std::span<const Option> more = value_options);

inline constexpr std::string_view value_notes =
    "A value is parsed as JSON if it begins with {, [ or \", or if it is true, false, null or a "
    "number that prints back unchanged. Any other value is a string. - reads standard input, "
    "without its trailing newline.";

// The value that a word of the call gives, as those of `options` say that the call has; "-" reads
// standard input.  bad_option: two of them.  value_too_long: over what any value can take.  Errors
// of typed_value().
[[nodiscard]] Result<Value> value_of_word(const Invocation& call, const std::string& word,
                                          std::span<const Option> options = value_options);

// How a value is printed for people and for their pipes.
enum class ValueForm : std::uint8_t {
    line,  // a text as it is, anything else as JSON; a newline behind it
    raw,   // the same without the newline, and bytes as they are
    json,  // as JSON, with a newline behind it
};

[[nodiscard]] ValueForm value_form(const Invocation& call);  // by shown_value_options

// The document in the formats for programs, the value alone in the one for people.
void print_value(Value::Map document, const Value& value, ValueForm form, Terminal& terminal);

// The values of a key's entries for people: one as above, of several each on a line.
// bad_option: several cannot be told apart when they are raw.
[[nodiscard]] Result<void> print_entries(const Value& page, ValueForm form, Terminal& terminal);

}  // namespace starling::cli
