#include "cli/typed.hpp"

#include "server/common/json.hpp"
#include "server/common/places.hpp"
#include "server/common/words.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <iostream>
#include <iterator>
#include <utility>

namespace starling::cli {
namespace {

constexpr std::size_t number_max = 32;  // no number is printed longer

constexpr std::string_view byte_order_mark = "\xef\xbb\xbf";

// Without what JSON lets stand around a value: blanks, line ends, a byte order mark.
std::string_view core_of(std::string_view word) {
    constexpr std::string_view blanks = " \t\r\n";
    if (word.starts_with(byte_order_mark)) word.remove_prefix(byte_order_mark.size());
    const std::size_t first = word.find_first_not_of(blanks);
    if (first == std::string_view::npos) return {};
    return word.substr(first, word.find_last_not_of(blanks) + 1 - first);
}

bool begins_like_json(std::string_view core) {
    return core.starts_with('{') || core.starts_with('[') || core.starts_with('"');
}

// The number or word that JSON has for this; null when it would be printed in another way.
Value simple_value(std::string_view core, std::string_view word) {
    if (core.size() <= number_max) {
        const auto value = json_value(core);
        if (value && json_text(*value) == core) return *value;
    }
    return std::string(word);
}

Error not_utf8(std::string_view word, std::size_t broken) {
    const bool is_wide = word.starts_with("\xff\xfe") || word.starts_with("\xfe\xff");
    const std::string_view encoding = is_wide ? "UTF-16" : "LATIN1";
    return {ErrorCode::invalid, "text_not_utf8",
            is_wide
                ? std::string("the input is UTF-16, expected UTF-8")
                : fmt::format("{}: the byte 0x{:02x} is not valid UTF-8", place_text(word, broken),
                              static_cast<unsigned char>(word[broken])),
            fmt::format("convert it with iconv -f {} -t UTF-8", encoding), Changed::no};
}

// Lines end with \n, whatever ended them: \r\n, or a single \r.
std::string with_plain_lines(std::string_view text) {
    std::string plain;
    plain.reserve(text.size());
    for (std::size_t i = 0; i < text.size(); ++i) {
        const bool is_end = text[i] == '\r';
        plain += is_end ? '\n' : text[i];
        if (is_end && i + 1 < text.size() && text[i + 1] == '\n') ++i;
    }
    return plain;
}

// Names the likely reason why a text is not valid JSON; empty if none is evident.
std::string_view foreign_syntax(std::string_view text) {
    const std::string_view core = core_of(text);
    if (core.starts_with("```") || core.find("\n```") != std::string_view::npos) {
        return "remove the Markdown fence (```) around the JSON";
    }
    std::string_view cause;
    bool in_string = false;
    for (std::size_t i = 0; i < core.size(); ++i) {
        const std::string_view rest = core.substr(i);
        if (rest.front() == '"') in_string = !in_string;
        if (in_string && rest.front() == '\\') ++i;
        if (in_string) continue;
        if (rest.starts_with("//") || rest.starts_with("/*") || rest.starts_with('#')) {
            cause = "JSON has no comments; remove them";
            i += std::min(rest.find('\n'), rest.size());
        } else if ((rest.starts_with(": ") || rest.starts_with(":\n")) &&
                   core.find_first_of("{[") > i) {
            return "this looks like YAML; convert it to JSON";
        }
    }
    return cause;
}

// Like json_value, with the likely cause of an error as its hint.
Result<Value> typed_json(std::string_view text) {
    auto value = json_value(text);
    if (value) return value;
    if (const auto cause = foreign_syntax(text); !cause.empty()) value.error().hint = cause;
    return value;
}

}  // namespace

Result<Value> typed_value(std::string_view word, WordType type) {
    if (type == WordType::bytes) return Value::Bytes(word.begin(), word.end());
    const std::size_t broken = first_broken(word);
    if (broken != std::string_view::npos) {
        Error error = not_utf8(word, broken);
        error.hint = "--bytes stores it as bytes; or " + error.hint;
        return tl::unexpected(std::move(error));
    }
    if (type == WordType::text) return Value(std::string(word));
    if (type == WordType::json) return typed_json(word);
    const std::string_view core = core_of(word);
    if (!begins_like_json(core)) return simple_value(core, word);
    auto value = typed_json(word);
    if (!value) value.error().hint += "; --text stores it as a string";
    return value;
}

Result<std::string> written_text(std::string bytes, const std::string& source) {
    const std::size_t broken = first_broken(bytes);
    if (broken != std::string::npos) {
        Error error = not_utf8(bytes, broken);
        error.message = printable(source) + ": " + error.message;
        return tl::unexpected(std::move(error));
    }
    if (bytes.starts_with(byte_order_mark)) bytes.erase(0, byte_order_mark.size());
    return with_plain_lines(bytes);
}

Result<std::string> written_text(const std::string& path) {
    if (path == "-") {
        return written_text({std::istreambuf_iterator<char>(std::cin), {}}, "standard input");
    }
    return read_text(path).and_then(
        [&](std::string bytes) { return written_text(std::move(bytes), path); });
}

Result<Value> written_json(const std::string& path) {
    const auto text = written_text(path);
    if (!text) return tl::unexpected(text.error());
    auto document = typed_json(*text);
    if (document) return document;
    Error& error = document.error();
    error.message = (path == "-" ? "standard input" : printable(path)) + ": " + error.message;
    return document;
}

Printed printed_value(std::string output) {
    if (first_broken(output) != std::string::npos) {
        return {Value::Bytes(output.begin(), output.end()), "as bytes: it is not valid UTF-8"};
    }
    std::string text = without_newline(std::move(output));
    if (text.empty()) return {};
    auto value = typed_value(text);
    if (value) return {std::move(*value)};
    return {std::move(text), "as text: " + value.error().message};
}

std::string without_newline(std::string text) {
    if (text.ends_with('\n')) text.pop_back();
    return text;
}

}  // namespace starling::cli
