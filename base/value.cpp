#include <starling/value.hpp>

#include <stdexcept>
#include <string>

namespace starling {
namespace {

const Value nothing;

// Smaller contents are cheaper to copy than to share.
constexpr std::size_t shared_bytes_min = 1024;

}  // namespace

template <class T>
void Value::hold(T& contents) {
    if (contents.size() * sizeof(typename T::value_type) < shared_bytes_min) {
        alternatives_.emplace<T>(std::move(contents));
    } else {
        shared_ = std::make_shared<const Alternatives>(std::move(contents));
    }
}

Value::Value(std::string value) {
    hold(value);
}

Value::Value(Bytes value) {
    hold(value);
}

Value::Value(List value) {
    hold(value);
}

Value::Value(Map value) {
    hold(value);
}

Value::Value(const Value& other) = default;
Value::Value(Value&& other) noexcept = default;
Value& Value::operator=(Value&& other) noexcept = default;
Value::~Value() = default;

// `other` may be a part of this value.
Value& Value::operator=(const Value& other) {
    *this = Value(other);
    return *this;
}

bool operator==(const Value& left, const Value& right) {
    return left.alternatives() == right.alternatives();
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
