// The records in the input of `starling import`.
//
// An input that is one JSON object, with no member named key, value or element, is a plain object:
// each member is a key with its value. Every line of an export has `key`, so it is never taken for
// one. Any other input has a record on each line, or is a single record.
//
// Not thread safe.
#pragma once

#include "cli/transfer/text_lines.hpp"
#include <starling/error.hpp>
#include <starling/value.hpp>

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace starling::cli {

struct ImportRecord {
    std::string place;  // the number of its line, or its key in a plain object
    Value document;
};

class ImportInput {
public:
    // Reads and checks the whole input; an error names the source and the place. With
    // `checks_repeats`, two lines that give one key different values are the error `conflict`.
    [[nodiscard]] static Result<ImportInput> checked(const std::string& path, bool checks_repeats);

    // Nothing at the end. It fails only if the file has changed or become unreadable.
    [[nodiscard]] Result<std::optional<ImportRecord>> next();

    // The path, or "standard input".
    [[nodiscard]] const std::string& source() const { return source_; }

    // A place counts in this unit: "line" or "key".
    [[nodiscard]] std::string_view unit() const { return unit_; }

    // The place at which next() last returned or failed.
    [[nodiscard]] const std::string& place() const { return place_; }

private:
    ImportInput(TextLines lines, std::string source)
        : lines_(std::move(lines)), source_(std::move(source)) {}

    [[nodiscard]] Result<std::optional<std::string>> next_line();
    [[nodiscard]] Result<std::optional<Value>> only_document();
    [[nodiscard]] Result<void> take_document(Value document);
    [[nodiscard]] Result<void> check_records(bool checks_repeats);

    TextLines lines_;
    std::string source_;
    std::string_view unit_ = "line";
    std::string place_;                              // empty if an error has its own
    std::optional<std::vector<ImportRecord>> held_;  // of an input that is one JSON document
    std::size_t next_held_ = 0;
};

}  // namespace starling::cli
