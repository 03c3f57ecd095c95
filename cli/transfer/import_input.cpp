#include "cli/transfer/import_input.hpp"

#include "base/characters.hpp"
#include "base/hash.hpp"
#include "base/value_codec.hpp"
#include "cli/typed.hpp"
#include "server/common/json.hpp"
#include "server/routes/state/key_record_json.hpp"
#include <starling/transfer.hpp>

#include <fmt/format.h>

#include <chrono>
#include <cstdint>
#include <unordered_map>

namespace starling::cli {
namespace {

constexpr std::string_view import_forms =
    "pass one JSON object of keys and values, or one record on each line; jq -c . FILE puts "
    "records on lines, and jq -c '.[]' FILE those of a list";

Result<Value> import_document(std::string_view text) {
    auto document = measured_json(text, JsonParts::members);
    if (document || document.error().name != "json_malformed") return document;
    const bool is_not_finite = text.find("NaN") != text.npos || text.find("Infinity") != text.npos;
    document.error().hint =
        is_not_finite ? R"(write NaN and Infinity as {"$double": "NaN"})" : import_forms;
    return document;
}

Result<KeyRecord> importable_record(const Value& document) {
    auto record = key_record_in(document);
    if (!record && document.as<Value::Map>() == nullptr) record.error().hint = import_forms;
    if (!record) return record;
    const auto request = calls::import_keys({*record});
    if (!request.call) return tl::unexpected(request.call.error());
    return record;
}

// Finds a line that the node would refuse because an earlier line has written its key.
class RepeatedKeys {
public:
    Result<void> add(const KeyRecord& record, std::uint64_t line) {
        const bool has_expired = record.expires_ms != 0 && record.expires_ms <= now_ms_;
        if (record.concurrent || has_expired) return {};  // it replaces no earlier line
        // Under a strict prefix, a last-writer line is strict too.
        First own{line, record.type == KeyType::strict ? KeyType::last_writer : record.type};
        if (record.type != KeyType::set) {  // its lines are merged
            own.expires_ms = record.expires_ms;
            own.value_hash = short_hash(value_bytes(record.value), 0);
        }
        const First& first = firsts_.try_emplace(record.key, own).first->second;
        const std::string_view difference = first.type != own.type               ? "type"
                                            : first.value_hash != own.value_hash ? "value"
                                            : first.expires_ms != own.expires_ms ? "expiry time"
                                                                                 : "";
        if (difference.empty()) return {};
        return failure(ErrorCode::conflict, "conflict",
                       fmt::format("'{}' is also on line {}, with a different {}",
                                   printable(record.key), first.line, difference),
                       "remove one of the lines, or pass --existing keep for the first or "
                       "--existing overwrite for the last");
    }

private:
    struct First {
        std::uint64_t line = 0;
        KeyType type{};
        std::uint64_t expires_ms = 0;
        std::uint64_t value_hash = 0;
    };

    std::unordered_map<std::string, First> firsts_;
    std::uint64_t now_ms_ = static_cast<std::uint64_t>(
        std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds(1));
};

}  // namespace

Result<ImportInput> ImportInput::checked(const std::string& path, bool checks_repeats) {
    auto lines = TextLines::open(path);
    if (!lines) return tl::unexpected(lines.error());
    ImportInput input(std::move(*lines), path == "-" ? "standard input" : printable(path));
    auto done = input.only_document().and_then([&](std::optional<Value> document) {
        input.lines_.rewind();
        return document ? input.take_document(std::move(*document))
                        : input.check_records(checks_repeats);
    });
    if (done) return input;
    Error& error = done.error();
    const std::string place =
        input.place_.empty() ? "" : fmt::format(", {} {}", input.unit_, input.place_);
    error.message =
        fmt::format("{}{}: {}; nothing was written", input.source_, place, error.message);
    if (error.name == "text_not_utf8") error.hint += "; pipe a compressed file through zcat";
    return tl::unexpected(std::move(error));
}

Result<std::optional<ImportRecord>> ImportInput::next() {
    if (held_) {
        if (next_held_ == held_->size()) return std::nullopt;
        return std::move((*held_)[next_held_++]);
    }
    const auto line = next_line();
    if (!line) return tl::unexpected(line.error());
    if (!*line) return std::nullopt;
    auto document = import_document(**line);
    if (document) return ImportRecord{place_, std::move(*document)};
    place_.clear();  // the error has it
    return tl::unexpected(import_document(lines_.at_its_line(**line)).error());
}

// The next line that is not blank.
Result<std::optional<std::string>> ImportInput::next_line() {
    while (true) {
        auto line = lines_.next();
        place_ = std::to_string(lines_.number());
        if (!line && line.error().name == "text_not_utf8") place_.clear();  // the error has it
        if (!line) return line;
        // DOS's copy ends a file with \x1a.
        if (!*line || (*line)->find_first_not_of(" \t\r\x1a") != std::string::npos) return line;
    }
}

// Nothing if the input is empty, or if its first line is a whole document that others follow.
Result<std::optional<Value>> ImportInput::only_document() {
    std::string text;
    std::uint64_t number = 1;  // of the line at the end of the text
    std::optional<Value> first;
    for (auto line = next_line(); !line || *line; line = next_line()) {
        if (!line) return tl::unexpected(line.error());
        if (first) return std::nullopt;
        if (text.empty()) {
            if (auto alone = import_document(**line)) first = std::move(*alone);
        }
        text.append(lines_.number() - number, '\n').append(**line);
        number = lines_.number();
        if (text.size() > TextLines::line_bytes_max && !first) break;
    }
    place_.clear();
    if (first || text.empty()) return first;
    if (text.size() > TextLines::line_bytes_max) {
        return failure(ErrorCode::invalid, "file_too_large",
                       "the first line is not valid JSON, and the input exceeds the 97 MiB of one "
                       "object",
                       "fix the line, or convert the object with jq -c 'to_entries[]' FILE");
    }
    return import_document(text).map(
        [](Value document) { return std::optional(std::move(document)); });
}

Result<void> ImportInput::take_document(Value document) {
    held_.emplace();
    const auto* members = document.as<Value::Map>();
    if (members == nullptr || members->contains("key") || members->contains("value") ||
        members->contains("element")) {
        auto record =
            next_line().and_then([&](const auto&) { return importable_record(document); });
        if (!record && members != nullptr) {
            record.error().hint +=
                "; an object with a member named key, value or element is a "
                "record, so pass other objects through jq -c 'to_entries[]'";
        }
        held_->push_back({place_, std::move(document)});
        return record.map([](const KeyRecord&) {});
    }
    unit_ = "key";
    for (const auto& [key, value] : *members) {
        place_ = "'" + printable(key) + "'";
        held_->push_back({place_, Value::Map{{"key", key}, {"value", value}}});
        const auto record = importable_record(held_->back().document);
        if (!record) return tl::unexpected(record.error());
    }
    return {};
}

Result<void> ImportInput::check_records(bool checks_repeats) {
    RepeatedKeys repeated;
    for (auto line = next(); !line || *line; line = next()) {
        if (!line) return tl::unexpected(line.error());
        const auto record = importable_record((*line)->document);
        if (!record) return tl::unexpected(record.error());
        if (!checks_repeats) continue;
        if (auto added = repeated.add(*record, lines_.number()); !added) return added;
    }
    lines_.rewind();
    return {};
}

}  // namespace starling::cli
