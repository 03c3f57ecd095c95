#include "server/routes/key_record_json.hpp"

#include "server/common/words.hpp"
#include "server/routes/fields.hpp"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

namespace starling::cli {
namespace {

// The minutes that a zone such as Z, +02:00 or -0530 is ahead of UTC.
std::optional<std::int64_t> zone_minutes(std::string zone) {
    if (zone == "Z" || zone == "z") return 0;
    if (zone.size() == 6 && zone[3] == ':') zone.erase(3, 1);
    if (zone.size() != 5 || (zone[0] != '+' && zone[0] != '-')) return std::nullopt;
    const auto digits = parse_number(zone.substr(1));
    if (!digits || *digits >= 2400 || *digits % 100 >= 60) return std::nullopt;
    const auto minutes = static_cast<std::int64_t>(*digits / 100 * 60 + *digits % 100);
    return zone[0] == '+' ? minutes : -minutes;
}

// RFC 3339, with any number of decimals. A time without a zone is ambiguous.
std::optional<std::uint64_t> rfc3339_ms(std::string text) {
    constexpr std::size_t date_size = 10;
    constexpr std::size_t seconds_end = 19;
    if (text.size() <= seconds_end) return std::nullopt;
    if (text[date_size] == ' ' || text[date_size] == 't') text[date_size] = 'T';
    std::size_t zone = seconds_end;
    std::string fraction;
    if (text[zone] == '.') {
        zone = std::min(text.find_first_not_of("0123456789", zone + 1), text.size());
        fraction = text.substr(seconds_end + 1, zone - seconds_end - 1);
    }
    fraction.resize(3, '0');
    const std::string plain = text.substr(0, seconds_end) + '.' + fraction + 'Z';
    const auto ms = ms_since_1970(plain);
    const auto minutes = zone_minutes(text.substr(zone));
    if (!ms || !minutes || time_text(*ms) != plain) return std::nullopt;
    const std::int64_t utc = static_cast<std::int64_t>(*ms) - *minutes * 60'000;
    return utc > 0 ? std::optional(static_cast<std::uint64_t>(utc)) : std::nullopt;
}

// Zero if the record has no such field.
std::uint64_t record_time_in(Fields& in, const std::string& name) {
    const std::string time = in.text(name);
    const std::uint64_t ms = rfc3339_ms(time).value_or(0);
    if (ms == 0 && !time.empty()) {
        in.fault(name + " is " + printable(shortened(time, 64)) +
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
    in.fault("type is " + printable(name) + ", expected lww, mv, counter, set or strict");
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
        in.fault("a set has one record for each element, with the field element instead of value");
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
