#include "base/schema/references.hpp"

#include "base/bytes.hpp"
#include "base/json_schema.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <utility>
#include <vector>

namespace starling::schemas {
namespace {

constexpr std::string_view default_base = "contract://local/";
constexpr std::size_t identifier_bytes_max = 2048;  // bounds the memory of the index
constexpr std::size_t absent = std::string_view::npos;

// Keywords that hold a schema or a list of schemas, and those that hold schemas by name.
constexpr auto schema_holders = std::to_array<std::string_view>(
    {"additionalItems", "additionalProperties", "allOf", "anyOf", "contains", "else", "if", "items",
     "not", "oneOf", "prefixItems", "propertyNames", "then", "unevaluatedItems",
     "unevaluatedProperties"});
constexpr auto named_schema_holders =
    std::to_array<std::string_view>({"$defs", "definitions", "dependencies", "dependentSchemas",
                                     "patternProperties", "properties"});

std::vector<std::string_view> segments_of(std::string_view path) {
    std::vector<std::string_view> segments;
    while (!path.empty()) {
        const std::size_t end = std::min(path.find('/', 1), path.size());
        segments.push_back(path.substr(1, end - 1));
        path.remove_prefix(end);
    }
    return segments;
}

std::string without_dot_segments(std::string_view path) {
    std::string result;
    for (const std::string_view segment : segments_of(path)) {
        if (segment == "..") {
            result.resize(result.empty() ? 0 : result.rfind('/'));
        } else if (segment != ".") {
            result.append("/").append(segment);
        }
    }
    return result;
}

// RFC 3986, section 5.2, for a reference without a fragment.
std::string absolute_uri(std::string_view base, std::string_view reference) {
    if (reference.empty()) return std::string(base);
    const std::size_t mark = reference.find_first_of(":/?");
    if (mark != absent && reference[mark] == ':') return std::string(reference);
    base = base.substr(0, base.find('?'));
    if (reference.starts_with('?')) return std::string(base).append(reference);
    std::size_t path_begin = base.find(':') + 1;
    if (reference.starts_with("//")) return std::string(base, 0, path_begin).append(reference);
    if (base.substr(path_begin).starts_with("//")) {
        path_begin = std::min(base.find('/', path_begin + 2), base.size());
    }
    const std::string_view path = base.substr(path_begin);
    std::string merged;
    if (!reference.starts_with('/')) {
        merged = path.starts_with('/') ? path.substr(0, path.rfind('/') + 1) : "/";
    }
    return std::string(base, 0, path_begin) + without_dot_segments(merged.append(reference));
}

const Value* member_at(const Value& parent, std::string_view segment) {
    std::string name;
    for (std::size_t at = 0; at < segment.size(); ++at) {
        const bool is_escape = segment[at] == '~' && at + 1 < segment.size();
        name += !is_escape ? segment[at] : segment[++at] == '1' ? '/' : '~';
    }
    if (pointer_to({}, name).substr(1) != segment) return nullptr;
    if (const auto* map = parent.as<Value::Map>()) {
        const auto found = map->find(name);
        return found == map->end() ? nullptr : &found->second;
    }
    const auto* list = parent.as<Value::List>();
    std::size_t index = 0;
    std::from_chars(name.data(), name.data() + name.size(), index);
    const bool exists = list != nullptr && index < list->size() && std::to_string(index) == name;
    return exists ? &(*list)[index] : nullptr;
}

std::optional<Located> follow_pointer(Located from, std::string_view pointer) {
    for (const std::string_view segment : segments_of(pointer)) {
        from.value = member_at(*from.value, segment);
        if (from.value == nullptr) return std::nullopt;
    }
    from.place += pointer;
    return from;
}

// The subschemas directly under one keyword.
std::vector<Located> held_by(std::string_view keyword, const Value& value,
                             const std::string& place) {
    std::vector<Located> all;
    const auto* map = value.as<Value::Map>();
    if (map != nullptr && std::ranges::count(named_schema_holders, keyword) > 0) {
        for (const auto& [name, each] : *map) all.push_back({&each, pointer_to(place, name)});
    }
    if (std::ranges::count(schema_holders, keyword) == 0) return all;
    const auto* list = value.as<Value::List>();
    if (list == nullptr) return {{&value, place}};
    for (const Value& each : *list) {
        all.push_back({&each, pointer_to(place, std::to_string(all.size()))});
    }
    return all;
}

}  // namespace

References::References(const Value& root) : root_(root) {
    resources_[""] = {std::string(default_base), &root};
    scan(root, {}, std::string(default_base));
}

void References::declare(const std::string& uri, const Value& schema, const std::string& place) {
    // Generators repeat a subschema, with its $id, wherever it is used.
    Located& known = declared_.try_emplace(uri, Located{&schema, place}).first->second;
    if (known.value != nullptr && known.value != &schema && *known.value != schema) {
        known.value = nullptr;
    }
}

void References::scan(const Value& schema, const std::string& place, std::string base) {
    const auto* keywords = schema.as<Value::Map>();
    if (keywords == nullptr || place.size() > identifier_bytes_max) return;
    const auto* id = schema["$id"].as<std::string>();
    if (id != nullptr && id->starts_with('#')) {
        declare(base + *id, schema, place);  // an anchor of draft 7
    } else if (id != nullptr && base.size() + id->size() <= identifier_bytes_max) {
        base = absolute_uri(base, id->substr(0, id->find('#')));
        resources_[place] = {base, &schema};
        declare(base, schema, place);
    }
    if (const auto* anchor = schema["$anchor"].as<std::string>()) {
        declare(base + '#' + *anchor, schema, place);
    }
    if (const auto* anchor = schema["$dynamicAnchor"].as<std::string>()) {
        declare(base + '#' + *anchor, schema, place);
        ++dynamic_anchors_[*anchor];
    }
    for (const auto& [keyword, value] : *keywords) {
        for (const Located& each : held_by(keyword, value, pointer_to(place, keyword))) {
            scan(*each.value, each.place, base);
        }
    }
}

std::optional<Located> References::resolve(const std::string& place,
                                           std::string_view reference) const {
    std::string_view home = place;
    while (!resources_.contains(home)) home = home.substr(0, home.rfind('/'));
    const Resource& resource = resources_.find(home)->second;
    const std::size_t hash = std::min(reference.find('#'), reference.size());
    const std::string uri = absolute_uri(resource.uri, reference.substr(0, hash));
    const std::string fragment =
        percent_decoded(reference.substr(std::min(hash + 1, reference.size())));
    const bool is_anchor = !fragment.empty() && !fragment.starts_with('/');
    if (!is_anchor && uri == resource.uri) {
        return follow_pointer({resource.value, std::string(home)}, fragment);
    }
    const auto found = declared_.find(is_anchor ? uri + '#' + fragment : uri);
    if (found == declared_.end() || found->second.value == nullptr) return std::nullopt;
    return is_anchor ? found->second : follow_pointer(found->second, fragment);
}

std::optional<Located> References::resolve_literally(std::string_view reference) const {
    if (!reference.starts_with("#/")) return std::nullopt;
    return follow_pointer({&root_, {}}, reference.substr(1));
}

bool References::is_dynamic(std::string_view reference, const Value& target) const {
    const auto* anchor = target["$dynamicAnchor"].as<std::string>();
    if (anchor == nullptr || !reference.ends_with('#' + *anchor)) return false;
    const auto found = dynamic_anchors_.find(*anchor);
    return found != dynamic_anchors_.end() && found->second > 1;
}

}  // namespace starling::schemas
