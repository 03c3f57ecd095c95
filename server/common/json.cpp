#include "server/common/json.hpp"

#include "base/encoded_value.hpp"

namespace starling::cli {

Result<Value> json_members(std::string_view text) {
    auto value = unopened_from_json(text);
    if (value && encoding_of(*value) != nullptr) return opened_value(*value, 1);
    return value;
}

std::string text_at(const Value& map, std::string_view key) {
    const auto* text = at(map, key).as<std::string>();
    return text == nullptr ? std::string{} : *text;
}

std::int64_t number_at(const Value& map, std::string_view key) {
    const auto* number = at(map, key).as<std::int64_t>();
    return number == nullptr ? 0 : *number;
}

const Value::List& list_at(const Value& map, std::string_view key) {
    static const Value::List empty;
    const auto* list = at(map, key).as<Value::List>();
    return list == nullptr ? empty : *list;
}

}  // namespace starling::cli
