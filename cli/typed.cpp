#include "cli/typed.hpp"

#include "server/common/json.hpp"
#include "server/common/places.hpp"
#include "server/common/words.hpp"
#include "server/http/json_meter.hpp"

#include <boost/algorithm/string/replace.hpp>

#include <algorithm>
#include <iostream>
#include <iterator>
#include <utility>

namespace starling::cli {
namespace {

constexpr std::size_t number_max = 32;  // no number is printed longer

// Without what JSON lets stand around a value: blanks, line ends, a byte order mark.
std::string_view core_of(std::string_view word) {
    constexpr std::string_view blanks = " \t\r\n";
    word = without_order_mark(word);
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

}  // namespace

Result<Value> measured_json(std::string_view text, JsonParts parts) {
    JsonMeter meter(false);
    if (parts == JsonParts::one) meter.feed("[");
    meter.feed(text);
    return meter.is_too_long() ? tl::unexpected(json_value_too_long()) : json_value(text);
}

Result<Value> typed_value(std::string_view word, WordType type) {
    if (type == WordType::bytes) return Value::Bytes(word.begin(), word.end());
    if (first_broken(word) != std::string_view::npos) {
        Error error = utf8_text(word).error();
        error.hint = "--bytes stores it as bytes; or " + error.hint;
        return tl::unexpected(std::move(error));
    }
    if (type == WordType::text) return Value(std::string(word));
    if (type == WordType::json) return measured_json(word);
    const std::string_view core = core_of(word);
    if (!begins_like_json(core)) return simple_value(core, word);
    auto value = measured_json(word);
    if (!value && value.error().name != "value_too_long")
        value.error().hint += "; --text stores it as a string";
    return value;
}

Result<std::string> written_text(std::string_view bytes, const std::string& source) {
    auto text = utf8_text(bytes);
    if (!text) {
        text.error().message.insert(0, printable(source) + ": ");
        return tl::unexpected(std::move(text.error()));
    }
    std::string lines = boost::algorithm::replace_all_copy(std::string(*text), "\r\n", "\n");
    std::ranges::replace(lines, '\r', '\n');
    return lines;
}

Result<std::string> written_text(const std::string& path) {
    if (path == "-") {
        return written_text(std::string(std::istreambuf_iterator<char>(std::cin), {}),
                            "standard input");
    }
    return read_text(path).and_then(
        [&](const std::string& bytes) { return written_text(bytes, path); });
}

Result<Value> written_json(const std::string& path) {
    const auto text = written_text(path);
    if (!text) return tl::unexpected(text.error());
    auto document = measured_json(*text, JsonParts::members);
    if (document) return document;
    Error& error = document.error();
    if (error.name == "json_malformed") error.hint += "; comments, YAML and Markdown are not JSON";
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
