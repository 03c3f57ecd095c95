#include "cli/client/values.hpp"

#include "base/limits.hpp"
#include "cli/typed.hpp"
#include "server/common/json.hpp"
#include "server/documents/documents.hpp"

#include <fmt/format.h>

#include <array>
#include <iostream>
#include <utility>

namespace starling::cli {
namespace {

// Standard input up to what JSON may need for the longest value, escapes included.
Result<std::string> read_input() {
    constexpr std::size_t most = 6 * limits::large_value_bytes + limits::value_bytes;
    std::string text;
    std::array<char, 4096> buffer{};
    while (text.size() <= most && std::cin.read(buffer.data(), buffer.size()).gcount() > 0) {
        text.append(buffer.data(), static_cast<std::size_t>(std::cin.gcount()));
    }
    if (text.size() <= most) return text;
    return failure(ErrorCode::invalid, "value_too_long",
                   fmt::format("standard input has more than {} bytes; the limit for a value is {}",
                               most, limits::large_value_bytes),
                   "store the data elsewhere and save a reference to it");
}

std::string raw_text(const Value& value) {
    if (const auto* text = value.as<std::string>()) return *text;
    if (const auto* bytes = value.as<Value::Bytes>()) return {bytes->begin(), bytes->end()};
    return json_text(value);
}

}  // namespace

std::vector<Option> options_and(std::vector<Option> own, std::span<const Option> more) {
    own.insert(own.end(), more.begin(), more.end());
    return own;
}

Result<Value> value_of_word(const Invocation& call, const std::string& word,
                            std::span<const Option> options) {
    std::string_view told;
    for (const Option& option : options) {
        if (!call.has(option.name)) continue;
        if (!told.empty()) {
            return failure(ErrorCode::invalid, "bad_option",
                           fmt::format("--{} and --{} cannot be combined", told, option.name),
                           fmt::format("starling help {}", call.command->name));
        }
        told = option.name;
    }
    auto given = word == "-" ? read_input() : Result<std::string>(word);
    if (!given) return tl::unexpected(given.error());
    if (told == "bytes") return typed_value(*given, WordType::bytes);
    if (told == "raw") return typed_value(*given, WordType::text);
    if (word == "-") given = without_newline(std::move(*given));
    if (told == "text") return typed_value(*given, WordType::text);
    return typed_value(*given, told.empty() ? WordType::as_it_looks : WordType::json);
}

ValueForm value_form(const Invocation& call) {
    if (call.has("raw")) return ValueForm::raw;
    return call.has("json-value") ? ValueForm::json : ValueForm::line;
}

Result<void> print_entries(const Value& page, ValueForm form, Terminal& terminal) {
    Value::List values;
    for (const Value& entry : list_at(page, "items")) {
        const auto& siblings = list_at(entry, "siblings");
        const bool has_winner = text_at(entry, "type") == "lww" && form == ValueForm::raw;
        if (siblings.size() < 2 || has_winner)
            values.push_back(at(entry, "value"));
        else
            values.insert(values.end(), siblings.begin(), siblings.end());
    }
    if (values.size() == 1) {
        print_value({}, values.front(), form, terminal);
        return {};
    }
    if (form == ValueForm::raw) {
        return failure(
            ErrorCode::invalid, "bad_option",
            fmt::format("--raw prints one value, but there are {}", values.size()),
            "read one key; --type selects one of its types, and --json shows all values");
    }
    for (const Value& value : values) {
        terminal.value(form == ValueForm::json ? json_text(value) : value_line(value));
    }
    return {};
}

void print_value(Value::Map document, const Value& value, ValueForm form, Terminal& terminal) {
    if (terminal.format() != Format::text) return terminal.result(std::move(document), {});
    if (form == ValueForm::raw) return terminal.verbatim(raw_text(value));
    const auto* text = form == ValueForm::json ? nullptr : value.as<std::string>();
    terminal.value(text == nullptr ? json_text(value) : *text);
}

}  // namespace starling::cli
