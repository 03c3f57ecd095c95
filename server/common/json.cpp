#include "server/common/json.hpp"

namespace starling::cli {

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
