#include "base/assert.hpp"
#include "base/encoded_value.hpp"
#include <starling/value.hpp>

#include <stdexcept>
#include <string>

namespace starling {
namespace detail {

// The shared contents of an unopened value: an empty list or map, followed by the encoding. hold()
// shares no empty container, so these contents can be told from all others.
struct Unopened : Value::Alternatives {
    ValueEncoding encoding;
};

struct SharedUnopened {
    std::shared_ptr<const Unopened> contents;
};

// This declaration only admits the type to the constructor template of Value.
Value typed_to_value(IncludeTypedHpp tag, const SharedUnopened& shared);

}  // namespace detail

// These two specializations keep unopened values out of the public header.
template <>
Value::Value(const detail::SharedUnopened& typed) : shared_(typed.contents) {}

template <>
const ValueEncoding* Value::as<ValueEncoding>() const {
    const auto* list = std::get_if<List>(shared_.get());
    const auto* map = std::get_if<Map>(shared_.get());
    const bool is_unopened = (list != nullptr && list->empty()) || (map != nullptr && map->empty());
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-static-cast-downcast): see Unopened
    return is_unopened ? &static_cast<const detail::Unopened&>(*shared_).encoding : nullptr;
}

const ValueEncoding* encoding_of(const Value& value) {
    return value.as<ValueEncoding>();
}

Value unopened_value(ValueEncoding encoding) {
    ByteView bytes = encoding.bytes();
    const Shape shape = take_encoded_item(bytes).shape;
    STARLING_ASSERT(shape == Shape::list || shape == Shape::map);
    auto contents = std::make_shared<detail::Unopened>();
    if (shape == Shape::list) contents->emplace<Value::List>();
    if (shape == Shape::map) contents->emplace<Value::Map>();
    contents->encoding = std::move(encoding);
    return detail::SharedUnopened{std::move(contents)};
}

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
    if (encoding_of(left) != nullptr || encoding_of(right) != nullptr)
        return opened_value(left).alternatives() == opened_value(right).alternatives();
    return left.alternatives() == right.alternatives();
}

const Value& Value::operator[](std::string_view key) const {
    STARLING_ASSERT(encoding_of(*this) == nullptr);
    const auto* map = as<Map>();
    if (map == nullptr) return nothing;
    const auto found = map->find(key);
    return found == map->end() ? nothing : found->second;
}

const Value& Value::operator[](std::size_t place) const {
    STARLING_ASSERT(encoding_of(*this) == nullptr);
    const auto* list = as<List>();
    return list == nullptr || place >= list->size() ? nothing : (*list)[place];
}

void Value::refuse(std::uint64_t number) {
    throw std::out_of_range("starling::Value: a signed 64-bit integer cannot hold " +
                            std::to_string(number) + "; store it as a string");
}

}  // namespace starling
