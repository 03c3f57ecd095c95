#include "server/routes/state/key_record_json.hpp"

#include "server/common/words.hpp"
#include "server/routes/requests/fields.hpp"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

namespace starling::cli {
namespace {

// Zero if the record has no such field.
std::uint64_t record_time_in(Fields& in, const std::string& name) {
    const std::string time = in.text(name);
    const std::uint64_t ms = ms_since_1970(time).value_or(0);
    if (ms == 0 && !time.empty()) {
        in.fault(name,
                 name + " is " + printable(shortened(time, 64)) +
                     ", expected a time after 1970 with a zone, such as 2025-01-15T10:00:00Z");
    }
    return ms;
}

KeyType record_type_in(Fields& in) {
    const std::string name = in.text("type");
    for (const KeyType type : {KeyType::last_writer, KeyType::multi_value, KeyType::counter,
                               KeyType::set, KeyType::strict}) {
        if (name.empty() || name == name_of(type)) return type;
    }
    in.fault("type", "type is " + printable(name) + ", expected lww, mv, counter, set or strict");
    return {};
}

}  // namespace

Value::Map key_record_document(const KeyRecord& record) {
    Value::Map document{{"key", record.key},
                        {"type", name_of(record.type)},
                        {record.type == KeyType::set ? "element" : "value", record.value},
                        {"written_at", time_text(record.written_ms)}};
    if (!record.agent.empty()) document["agent"] = record.agent;
    if (!record.reason.empty()) document["reason"] = record.reason;
    if (!record.trace.empty()) document["trace"] = record.trace;
    if (record.concurrent) document["concurrent"] = true;
    if (record.expires_ms != 0) document["expires_at"] = time_text(record.expires_ms);
    return document;
}

Result<KeyRecord> key_record_in(const Value& document) {
    const auto* members = document.as<Value::Map>();
    Fields in(members == nullptr ? Value::Map() : *members);
    if (members == nullptr) in.fault("a record must be a JSON object");
    KeyRecord record{in.required("key"), record_type_in(in)};
    if (record.type == KeyType::set && in.contains("value")) {
        in.fault("value",
                 "a set has one record for each element, with the field element instead of value");
    }
    record.value = in.required_value(record.type == KeyType::set ? "element" : "value");
    record.agent = in.text("agent");
    record.reason = in.text("reason");
    record.trace = in.text("trace");
    record.concurrent = in.flag("concurrent");
    record.written_ms = record_time_in(in, "written_at");
    record.expires_ms = record_time_in(in, "expires_at");
    auto error = in.error();
    if (!error) return record;
    error->hint = "starling help import describes the records";
    return tl::unexpected(std::move(*error));
}

}  // namespace starling::cli
