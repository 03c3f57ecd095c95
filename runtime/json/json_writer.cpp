// Value::json(): a value as JSON text (json_forms.hpp).
#include "base/base64.hpp"
#include "base/characters.hpp"
#include "runtime/json/json_forms.hpp"

#include <nlohmann/json.hpp>

#include <algorithm>
#include <cmath>
#include <utility>

namespace starling::io {
namespace {

using Tree = nlohmann::json;

Tree json_of(const Value& value);

Tree map_of_one(std::string_view name, Tree inner) {
    Tree map = Tree::object();
    map[std::string(name)] = std::move(inner);
    return map;
}

Tree text_json(const std::string& text) {
    if (first_broken(text) == std::string::npos) return text;
    return map_of_one(json_text_form, base64_text(Value::Bytes(text.begin(), text.end())));
}

struct ToTree {
    Tree operator()(std::monostate) const { return nullptr; }

    Tree operator()(bool value) const { return value; }

    Tree operator()(std::int64_t value) const { return value; }

    Tree operator()(double value) const {
        if (std::isfinite(value)) return value;
        const char* name = std::isnan(value) ? "NaN" : value > 0 ? "Infinity" : "-Infinity";
        return map_of_one(json_double_form, name);
    }

    Tree operator()(const std::string& value) const { return text_json(value); }

    Tree operator()(const Value::Bytes& value) const {
        return map_of_one(json_bytes_form, base64_text(value));
    }

    Tree operator()(const Value::List& items) const {
        Tree list = Tree::array();
        for (const Value& item : items) list.push_back(json_of(item));
        return list;
    }

    Tree operator()(const Value::Map& entries) const {
        const bool is_odd = std::ranges::any_of(entries, [](const auto& entry) {
            return first_broken(entry.first) != std::string::npos;
        });
        if (is_odd || is_broken_form(entries) || meant_by(entries))
            return map_of_one(json_map_form, pairs(entries));
        Tree map = Tree::object();
        for (const auto& [key, value] : entries) map[key] = json_of(value);
        return map;
    }

    static Tree pairs(const Value::Map& entries) {
        Tree list = Tree::array();
        for (const auto& [key, value] : entries) {
            Tree pair = Tree::array();
            pair.push_back(text_json(key));
            pair.push_back(json_of(value));
            list.push_back(std::move(pair));
        }
        return list;
    }
};

Tree json_of(const Value& value) {
    return std::visit(ToTree{}, value.alternatives());
}

}  // namespace

}  // namespace starling::io

namespace starling {

std::string Value::json(int indent) const {
    return io::json_of(*this).dump(indent);
}

}  // namespace starling
