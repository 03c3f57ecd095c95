#include <starling/value.hpp>

#include <stdexcept>
#include <string>

namespace starling {
namespace {

const Value nothing;

}  // namespace

Value::Value(const Value& other) = default;
Value::Value(Value&& other) noexcept = default;
Value& Value::operator=(const Value& other) = default;
Value& Value::operator=(Value&& other) noexcept = default;
Value::~Value() = default;

bool operator==(const Value& left, const Value& right) {
    return left.alternatives_ == right.alternatives_;
}

const Value& Value::operator[](std::string_view key) const {
    const auto* map = as<Map>();
    if (map == nullptr) return nothing;
    const auto found = map->find(key);
    return found == map->end() ? nothing : found->second;
}

const Value& Value::operator[](std::size_t place) const {
    const auto* list = as<List>();
    return list == nullptr || place >= list->size() ? nothing : (*list)[place];
}

void Value::refuse(std::uint64_t number) {
    throw std::out_of_range("starling::Value: a signed 64-bit integer cannot hold " +
                            std::to_string(number) + "; store it as a string");
}

}  // namespace starling
