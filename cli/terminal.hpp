// Where a command's words go: results to standard output, everything else to standard error.
//
// Not thread safe.
#pragma once

#include "cli/command.hpp"
#include "server/common/catalogue.hpp"
#include <starling/error.hpp>
#include <starling/value.hpp>

#include <cstdint>
#include <functional>
#include <iosfwd>
#include <string>
#include <string_view>
#include <vector>

namespace starling::cli {

// Results go to a person's screen, which no value may steer, or to anything else.
enum class Sink : std::uint8_t { pipe, screen };

class Terminal {
public:
    Terminal(std::ostream& out, std::ostream& err, Sink sink = Sink::pipe)
        : out_(out), err_(err), sink_(sink) {}

    void set_format(Format format, bool quiet);

    [[nodiscard]] Format format() const { return format_; }

    [[nodiscard]] Sink sink() const { return sink_; }

    // A command's result: the document, or the text for people made of it.  The document gets an
    // apiVersion.  `name` prints the names (or ids, or keys) of its items, jsonl one item a line.
    void result(Value::Map document, const std::function<std::string()>& text);

    // Whether what is printed can still be written.
    [[nodiscard]] bool has_reader() const;

    // One item of a result that goes on: a line of JSON, or of text.
    void item(Value::Map document, const std::function<std::string()>& text);

    // The same in every format.
    void text(std::string_view text);

    // A value as it is and one newline.  On a screen control characters are shown as \xNN, but for
    // lines and tabs.
    void value(std::string_view text);
    void fragment(std::string_view text);  // the same without the newline

    // Every byte as it is, and nothing else.
    void verbatim(std::string_view text);

    // For people who wait: dropped when quiet.
    void note(std::string_view text);

    // The error as text with its next step, or as one JSON object.
    void error(const Error& error);

private:
    void line(std::ostream& stream, std::string_view text);

    std::ostream& out_;
    std::ostream& err_;
    Sink sink_;
    Format format_ = Format::text;
    bool quiet_ = false;
};

// Columns padded to their widest cell, two blanks between; the first row is the head.
[[nodiscard]] std::string table_text(const std::vector<std::vector<std::string>>& rows);

}  // namespace starling::cli
