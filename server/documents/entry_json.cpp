#include "server/documents/entry_json.hpp"

#include "base/json_text.hpp"
#include "server/documents/documents.hpp"

#include <string_view>

namespace starling::cli {
namespace {

constexpr std::size_t usual_entry_json_bytes = 640;

void append_member(std::string& json, std::string_view name, const Value& value) {
    json += name;
    append_json(json, value);
}

void append_text_member(std::string& json, std::string_view name, std::string_view text) {
    json += name;
    append_json_string(json, text);
}

// The members are in the order of their names, as in a map.
void append_entry(std::string& json, const Entry& entry, bool keys_only) {
    const bool is_strict = entry.type == KeyType::strict;
    const bool has_siblings = entry.type == KeyType::multi_value ||
                              (entry.type == KeyType::last_writer && entry.values.size() > 1);
    if (is_strict) append_member(json, R"({"acts":)", shown("acts", entry.acts));
    append_member(json, is_strict ? R"(,"age_ms":)" : R"({"age_ms":)", ms_value(entry.age));
    append_text_member(json, R"(,"agent":)", entry.agent);
    if (is_strict) append_member(json, R"(,"behind":)", entry.behind);
    append_text_member(json, R"(,"cause":)", entry.cause);
    json += entry.conflicted ? R"(,"conflicted":true)" : R"(,"conflicted":false)";
    append_member(json, R"(,"expires_at":)", time_value(entry.expires_ms));
    append_text_member(json, R"(,"key":)", entry.key);
    if (entry.node.empty()) json += R"(,"node":null)";
    if (!entry.node.empty()) append_text_member(json, R"(,"node":)", entry.node);
    append_text_member(json, R"(,"reason":)", entry.reason);
    if (has_siblings && !keys_only) append_member(json, R"(,"siblings":)", entry.values);
    append_text_member(json, R"(,"trace":)", entry.trace);
    append_text_member(json, R"(,"traceparent":)", entry.traceparent);
    append_text_member(json, R"(,"type":)", name_of(entry.type));
    if (entry.unavailable) json += R"(,"unavailable":true)";
    if (!keys_only) {
        const Value value = entry.value();
        if (!entry.unavailable || !value.is_null()) append_member(json, R"(,"value":)", value);
    }
    append_text_member(json, R"(,"version":)", entry.version);
    append_member(json, R"(,"written_at":)", time_value(entry.written_ms));
    json += '}';
}

}  // namespace

std::string page_json(const EntryPage& page, bool keys_only) {
    std::string json;
    json.reserve(page.entries.size() * usual_entry_json_bytes);
    append_member(json, R"({"as_of_ms":)", ms_value(page.as_of));
    json += R"(,"items":[)";
    for (const Entry& entry : page.entries) {
        if (&entry != page.entries.data()) json += ',';
        append_entry(json, entry, keys_only);
    }
    append_member(json, R"(],"last":)", text_or_null(page.last));
    append_member(json, R"(,"more":)", page.more);
    json += '}';
    return json;
}

}  // namespace starling::cli
