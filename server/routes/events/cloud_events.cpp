#include "server/routes/events/cloud_events.hpp"

#include "base/base64.hpp"
#include "base/bytes.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/http/headers.hpp"

#include <fmt/format.h>
#include <iconv.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

namespace starling::cli {
namespace {

constexpr std::string_view header_prefix = "ce-";
constexpr std::size_t batch_max = 256;

// Subtypes and suffixes outside text/* whose data is a string.
constexpr auto text_formats = std::to_array<std::string_view>(
    {"xml", "yaml", "x-yaml", "toml", "csv", "javascript", "sql", "graphql", "jwt", "jsonl",
     "ndjson", "x-ndjson", "json-seq", "x-www-form-urlencoded"});

tl::unexpected<Error> malformed_event(std::string message) {
    return tl::unexpected(Error{ErrorCode::invalid, "event_malformed", std::move(message),
                                "a CloudEvent has specversion 1.0 and the strings type, source "
                                "and id",
                                Changed::no});
}

// Removes a string attribute from the map; empty if it is not set.
Result<std::string> take_text(Value::Map& map, const std::string& name) {
    const auto found = map.extract(name);
    if (!found) return std::string();
    if (const auto* text = found.mapped().as<std::string>()) return *text;
    return malformed_event(
        fmt::format("{} is {}, expected a string", name, shortened(json_text(found.mapped()), 60)));
}

// An explicit `data: null` stays among the attributes: it differs from having no data.
Result<void> take_data(Value::Map& map, Publication& event) {
    const bool has_data = map.contains("data") && !map.at("data").is_null();
    if (has_data) event.data = std::move(map.extract("data").mapped());
    if (!map.contains("data_base64")) return {};
    if (has_data)
        return malformed_event("the event has both data and data_base64, expected one of them");
    const auto text = take_text(map, "data_base64");
    if (!text) return tl::unexpected(text.error());
    auto bytes = base64_bytes(*text);
    if (!bytes) return malformed_event("data_base64 is not valid base64 with padding (RFC 4648)");
    event.data = std::move(*bytes);
    map.erase("data");
    return {};
}

Result<Publication> publication_of(Value::Map map) {
    std::erase_if(map, [](const auto& each) {  // a null attribute is not set
        return each.second.is_null() && each.first != "data";
    });
    Publication event;
    std::string version;
    for (const auto& [name, field] :
         {std::pair{"specversion", &version}, std::pair{"type", &event.type},
          std::pair{"subject", &event.subject}, std::pair{"id", &event.id}}) {
        auto text = take_text(map, name);
        if (!text) return tl::unexpected(text.error());
        *field = std::move(*text);
    }
    if (version.empty()) return malformed_event("the attribute specversion is missing");
    if (version != "1.0")
        return malformed_event("specversion is " + printable(version) + ", not 1.0");
    if (event.type.empty()) return malformed_event("the attribute type is missing");
    if (auto taken = take_data(map, event); !taken) return tl::unexpected(taken.error());
    event.attributes = std::move(map);
    return event;
}

Result<Publication> structured_event(const Value& body) {
    const auto* map = body.as<Value::Map>();
    if (map == nullptr) return malformed_event("the event is not a JSON object");
    return publication_of(*map);
}

Result<std::vector<Publication>> batched_events(const Value& body) {
    const auto* list = body.as<Value::List>();
    if (list == nullptr) return malformed_event("the batch is not a JSON array");
    if (list->size() > batch_max) {
        return failure(
            ErrorCode::invalid, "too_many_operations",
            fmt::format("the batch has {} events, the limit is {}", list->size(), batch_max),
            "split it");
    }
    std::vector<Publication> events;
    for (const Value& each : *list) {
        auto event = structured_event(each);
        // Without an id, resending a partly published batch would duplicate the event.
        if (event && event->id.empty()) event = malformed_event("the attribute id is missing");
        if (!event) {
            return malformed_event(
                fmt::format("event {} of the batch: {}", events.size() + 1, event.error().message));
        }
        events.push_back(std::move(*event));
    }
    return events;
}

// Nothing if the body is not valid in its charset, or if iconv does not know the charset.
std::optional<std::string> decoded_text(std::string body, const std::string& charset) {
    if (charset.empty() || charset == "utf-8" || charset == "us-ascii") {
        return first_broken(body) == std::string::npos ? std::optional(body) : std::nullopt;
    }
    const iconv_t decoder = ::iconv_open("UTF-8", charset.c_str());
    if (reinterpret_cast<std::intptr_t>(decoder) == -1) return std::nullopt;
    std::string text(4 * body.size(), '\0');
    char* from = body.data();
    char* to = text.data();
    std::size_t left = body.size();
    std::size_t room = text.size();
    // The second call writes a last letter that was held back for an accent.
    const bool is_decoded = ::iconv(decoder, &from, &left, &to, &room) == 0 &&
                            ::iconv(decoder, nullptr, nullptr, &to, &room) == 0;
    ::iconv_close(decoder);
    text.resize(text.size() - room);
    return is_decoded && first_broken(text) == std::string::npos ? std::optional(text)
                                                                 : std::nullopt;
}

// The media type decides between JSON, a string and bytes. Without one the contents decide, because
// SDKs send JSON and strings that way.
Result<Value> data_in(const std::string& body, const MediaType& type) {
    if (type.has_format("json")) return json_value(decoded_text(body, type.charset).value_or(body));
    if (type.name.empty()) {
        if (auto document = json_value(body)) return document;
    }
    const bool is_text =
        type.name.empty() || type.name.starts_with("text/") || !type.charset.empty() ||
        std::ranges::any_of(text_formats, [&](auto format) { return type.has_format(format); });
    if (auto text = is_text ? decoded_text(body, type.charset) : std::nullopt) {
        return Value(std::move(*text));
    }
    return Value(Value::Bytes(body.begin(), body.end()));
}

Result<Publication> binary_event(const HttpRequest& request) {
    Value::Map map;
    for (const auto& [header, value] : request.headers) {
        if (!header.starts_with(header_prefix)) continue;
        const std::string name = header.substr(header_prefix.size());
        if (name == "data" || name == "data_base64") {
            return malformed_event("the header " + header +
                                   " is not an attribute: data is the body");
        }
        // Some SDKs do not encode header values, so a % may stand for itself.
        std::string text = percent_decoded(unquoted(value));
        if (first_broken(text) != std::string::npos) {
            return malformed_event(fmt::format("the header {} is not percent-encoded UTF-8: {}",
                                               header, printable(value)));
        }
        map[name] = std::move(text);
    }
    const std::string declared = text_at(Value(map), "datacontenttype");
    std::string type = header_in(request, "content-type").value_or("");
    if (type.empty()) type = declared;
    if (!declared.empty() && MediaType::of(declared).name != MediaType::of(type).name) {
        return malformed_event(fmt::format("ce-datacontenttype is {}, but Content-Type is {}",
                                           printable(declared), printable(type)));
    }
    if (!type.empty()) map["datacontenttype"] = type;
    if (!request.body.empty()) {
        auto data = data_in(request.body, MediaType::of(type));
        if (!data) return tl::unexpected(data.error());
        map["data"] = std::move(*data);
    }
    return publication_of(std::move(map));
}

MediaType media_type_of(const HttpRequest& request) {
    return MediaType::of(header_in(request, "content-type").value_or(""));
}

}  // namespace

ContentMode content_mode(const HttpRequest& request) {
    const std::string type = media_type_of(request).name;
    if (type.starts_with("application/cloudevents-batch")) return ContentMode::batched;
    if (type.starts_with("application/cloudevents")) return ContentMode::structured;
    const bool has_attributes = std::ranges::any_of(request.headers, [](const auto& header) {
        return header.first.starts_with(header_prefix);
    });
    return has_attributes ? ContentMode::binary : ContentMode::none;
}

Result<std::vector<Publication>> publications_in(const HttpRequest& request) {
    const auto alone = [](Publication event) { return std::vector<Publication>{std::move(event)}; };
    const ContentMode mode = content_mode(request);
    if (mode == ContentMode::binary) return binary_event(request).map(alone);
    const MediaType type = media_type_of(request);
    if (type.name != cloud_event_type && type.name != cloud_event_batch_type) {
        return failure(ErrorCode::invalid, "media_type_unsupported",
                       "the event format " + printable(type.name) + " is not supported",
                       fmt::format("send {}, or use ce- headers", cloud_event_type));
    }
    const auto body = data_in(request.body, type);
    if (!body) return tl::unexpected(body.error());
    return mode == ContentMode::batched ? batched_events(*body)
                                        : structured_event(*body).map(alone);
}

}  // namespace starling::cli
