#include "base/assert.hpp"
#include "base/encoded_value.hpp"
#include <starling/value.hpp>

#include <atomic>
#include <memory>
#include <stdexcept>
#include <string>

namespace starling {

struct detail::Unopened : Value::Alternatives {
    ValueEncoding encoding;
    // Threads may share a const value. Each may build a tree, and the first one is kept.
    mutable std::atomic<const Value*> tree{nullptr};
    mutable std::unique_ptr<const Value> tree_owner;

    static const Unopened* in(const Value& value) {
        const Value::Alternatives* shared = value.shared_.get();
        if (shared == nullptr || !std::holds_alternative<std::monostate>(*shared)) return nullptr;
        // NOLINTNEXTLINE(cppcoreguidelines-pro-type-static-cast-downcast): see Value::shared_
        return static_cast<const Unopened*>(shared);
    }

    static Value holding(ValueEncoding encoding) {
        auto contents = std::make_shared<Unopened>();
        contents->encoding = std::move(encoding);
        Value value;
        value.shared_ = std::move(contents);
        return value;
    }
};

const ValueEncoding* encoding_of(const Value& value) {
    const auto* unopened = detail::Unopened::in(value);
    return unopened == nullptr ? nullptr : &unopened->encoding;
}

Value unopened_value(ValueEncoding encoding) {
    STARLING_ASSERT(encoding.extent.levels > 0);
    return detail::Unopened::holding(std::move(encoding));
}

const Value::Alternatives& Value::opened() const {
    const auto* unopened = detail::Unopened::in(*this);
    STARLING_ASSERT(unopened != nullptr);
    const Value* tree = unopened->tree.load();
    if (tree != nullptr) return tree->alternatives();
    auto built = std::make_unique<const Value>(tree_of(unopened->encoding));
    if (!unopened->tree.compare_exchange_strong(tree, built.get())) return tree->alternatives();
    unopened->tree_owner = std::move(built);
    return unopened->tree_owner->alternatives();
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
