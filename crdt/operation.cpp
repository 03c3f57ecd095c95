#include "crdt/operation.hpp"

#include "base/assert.hpp"
#include "base/hash.hpp"
#include "base/limits.hpp"

#include <algorithm>
#include <utility>

namespace starling::crdt {
namespace {

bool has_one_value(Verb verb) {
    return verb == Verb::assign || verb == Verb::tell || verb == Verb::publish;
}

// A list of three, whereas that of a value has at most two: {"deleted": true}, nil and the rest.
constexpr std::string_view tombstone_head =
    "\x93\x81\xa7"
    "deleted\xc3\xc0";

bool has_valid_clear(const Operation& clear) {
    if (clear.type == Type::counter) return clear.value.size() == number_bytes * clear.seen.size();
    return clear.value.empty() || clear.type == Type::set ||
           (is_register(clear.type) && is_tombstone(clear.value));
}

void decode_argument(Reader& fields, Operation& operation) {
    switch (operation.verb) {
        case Verb::assign:
        case Verb::insert:
        case Verb::erase:
        case Verb::tell:
        case Verb::publish:
            if (has_one_value(operation.verb) && fields.shape() == Shape::list) {
                Reader piece = fields.list(1);
                operation.piece = piece.id<Hash256>();
            } else {
                operation.value = copy_of(fields.bytes(limits::encoded_value_bytes));
            }
            break;
        case Verb::increment:
            operation.begins_row = fields.shape() == Shape::list;
            operation.amount = operation.begins_row ? fields.list(1).sint() : fields.sint();
            break;
        case Verb::clear:
        case Verb::forget:
            if (operation.verb == Verb::clear && fields.shape() == Shape::bytes) {
                operation.value = copy_of(fields.bytes(limits::encoded_value_bytes));
            } else {
                fields.nil();
            }
            break;
    }
}

}  // namespace

Operation Operation::assign(std::string key, Bytes value, Type type) {
    return {Verb::assign, type, std::move(key), std::move(value), 0, {}};
}

Operation Operation::increment(std::string key, std::int64_t amount) {
    return {Verb::increment, Type::counter, std::move(key), {}, amount, {}};
}

Operation Operation::insert(std::string key, Bytes element) {
    return {Verb::insert, Type::set, std::move(key), std::move(element), 0, {}};
}

Operation Operation::erase(std::string key, Bytes element) {
    return {Verb::erase, Type::set, std::move(key), std::move(element), 0, {}};
}

Operation Operation::clear(std::string key, Type type) {
    return {Verb::clear, type, std::move(key), {}, 0, {}};
}

Operation Operation::expire(std::string key, Type type, std::vector<Dot> rows) {
    return {Verb::clear, type, std::move(key), {}, 0, std::move(rows), {}, 0, true};
}

Operation Operation::forget(std::string key, Type type, std::vector<Dot> rows) {
    return {Verb::forget, type, std::move(key), {}, 0, std::move(rows)};
}

Operation Operation::agree(std::string key, std::uint64_t version, Bytes value) {
    return {Verb::assign,
            Type::agreed,
            std::move(key),
            std::move(value),
            static_cast<std::int64_t>(version),
            {}};
}

Operation Operation::publish(std::string type, Bytes contents) {
    return {Verb::publish, Type::event, std::move(type), std::move(contents), 0, {}};
}

std::string_view name_of(Type type) {
    switch (type) {
        case Type::any:
            return "any";
        case Type::lww:
            return "lww";
        case Type::mv:
            return "mv";
        case Type::counter:
            return "counter";
        case Type::set:
            return "set";
        case Type::agreed:
            return "strict value";
        case Type::event:
            return "event";
        case Type::deadline:
            return "deadline";
    }
    return "unknown";
}

Bytes tombstone_with(ByteView emptied) {
    Bytes bytes = bytes_of(tombstone_head);
    append(bytes, emptied);
    return bytes;
}

bool is_tombstone(ByteView value) {
    return text_of(value).starts_with(tombstone_head);
}

ByteView emptied_in(ByteView tombstone) {
    return tombstone.subspan(tombstone_head.size());
}

bool goes_with(Verb verb, Type type) {
    switch (verb) {
        case Verb::assign:
            return type == Type::lww || type == Type::mv || type == Type::agreed;
        case Verb::increment:
            return type == Type::counter;
        case Verb::insert:
        case Verb::erase:
            return type == Type::set;
        case Verb::clear:
            return is_register(type) || is_collection(type) || type == Type::agreed;
        case Verb::forget:
            return is_register(type) || type == Type::counter || type == Type::deadline;
        case Verb::tell:
            return type == Type::agreed;
        case Verb::publish:
            return type == Type::event;
    }
    return false;
}

bool is_key(std::string_view key) {
    if (key.empty() || key.size() > limits::key_bytes) return false;
    if (key.front() == '/' || key.back() == '/') return false;
    if (key.find("//") != std::string_view::npos) return false;
    return std::ranges::none_of(key, [](char c) {
        const auto byte = static_cast<unsigned char>(c);
        return byte < 0x20 || byte == 0x7f;
    });
}

Result<void> checked(const Operation& operation) {
    if (operation.key.size() > limits::key_bytes) {
        return failure(ErrorCode::invalid, "key_too_long",
                       "the key has " + std::to_string(operation.key.size()) +
                           " bytes, the limit is " + std::to_string(limits::key_bytes),
                       "shorten the key");
    }
    if (!is_key(operation.key)) {
        return failure(ErrorCode::invalid, "key_invalid",
                       "'" + operation.key + "' is not a valid key",
                       "use non-empty segments between '/', without control characters");
    }
    const bool clears_several = operation.verb == Verb::clear &&
                                (operation.type == Type::any || operation.type == Type::deadline);
    const bool is_timed = operation.expires_ms != 0 || operation.is_expiry;
    if (!(goes_with(operation.verb, operation.type) || clears_several) ||
        (is_timed && (operation.type == Type::event || operation.verb == Verb::erase))) {
        return failure(ErrorCode::invalid, "type_mismatch",
                       "'" + operation.key + "': a " + std::string(name_of(operation.type)) +
                           " does not support this operation");
    }
    if (operation.value.size() > limits::encoded_value_bytes) {
        return failure(ErrorCode::invalid, "value_too_long",
                       "the value of '" + operation.key + "' has " +
                           std::to_string(operation.value.size()) + " bytes, the limit is " +
                           std::to_string(limits::encoded_value_bytes),
                       "store the data elsewhere and save a reference to it");
    }
    return {};
}

bool is_piece(const Operation& operation) {
    const bool is_long = operation.value.size() > limits::value_in_batch;
    return operation.piece || (has_one_value(operation.verb) && is_long);
}

std::optional<Hash256> piece_of(const Operation& operation) {
    if (operation.piece) return operation.piece;
    if (!is_piece(operation)) return std::nullopt;
    return Hasher("starling/v1/piece").add(operation.value).finish();
}

std::uint64_t OriginTable::index_of(const Origin& origin) {
    const auto [found, added] = indices_.emplace(origin, origins_.size());
    if (added) origins_.push_back(origin);
    return found->second;
}

void OriginTable::encode_dots(Writer& out, const std::vector<Dot>& dots) {
    out.list(dots.size() * 2);
    for (const Dot& dot : dots) {
        out.uint(index_of(dot.origin));
        out.uint(dot.counter);
    }
}

std::vector<Dot> OriginTable::decode_dots(Reader& in, std::size_t max) const {
    Reader items = in.list(max * 2);
    std::vector<Dot> dots;
    dots.reserve(items.remaining() / 2);
    while (items.remaining() > 0) {
        const auto index = static_cast<std::size_t>(items.uint(origins_.size() - 1));
        const std::uint64_t counter = items.uint(counter_max);
        if (counter == 0) items.fail();
        dots.push_back({origins_[index], counter});
    }
    return dots;
}

void encode_operation(Writer& out, const Operation& operation, OriginTable& origins) {
    STARLING_ASSERT(goes_with(operation.verb, operation.type));
    const bool is_agreed = operation.type == Type::agreed;
    const bool is_timed = operation.expires_ms != 0 || operation.is_expiry;
    out.list((is_agreed ? 6U : 5U) + (is_timed ? 1U : 0U));
    out.uint(static_cast<std::uint64_t>(operation.verb));
    out.uint(static_cast<std::uint64_t>(operation.type));
    out.text(operation.key);
    switch (operation.verb) {
        case Verb::assign:
        case Verb::insert:
        case Verb::erase:
        case Verb::tell:
        case Verb::publish:
            if (const auto piece = piece_of(operation)) {
                out.list(1);
                out.id(*piece);
            } else {
                out.bytes(operation.value);
            }
            break;
        case Verb::increment:
            if (operation.begins_row) out.list(1);
            out.sint(operation.amount);
            break;
        case Verb::clear:
        case Verb::forget:
            operation.value.empty() ? out.nil() : out.bytes(operation.value);
            break;
    }
    origins.encode_dots(out, operation.seen);
    if (is_agreed) out.uint(static_cast<std::uint64_t>(operation.amount));
    if (is_timed) operation.is_expiry ? out.boolean(true) : out.uint(operation.expires_ms);
}

Operation decode_operation(Reader& in, const OriginTable& origins) {
    Reader fields = in.list();
    Operation operation;
    operation.verb = static_cast<Verb>(fields.uint(static_cast<std::uint64_t>(Verb::forget)));
    operation.type = static_cast<Type>(fields.uint(static_cast<std::uint64_t>(Type::deadline)));
    operation.key = fields.text(limits::key_bytes);
    if (!goes_with(operation.verb, operation.type) || !is_key(operation.key)) fields.fail();
    decode_argument(fields, operation);
    const bool is_event = operation.type == Type::event;
    operation.seen = origins.decode_dots(fields, is_event ? 0 : limits::dots_per_operation);
    if (operation.verb == Verb::clear && !has_valid_clear(operation)) fields.fail();
    if (operation.type == Type::agreed) {
        operation.amount = static_cast<std::int64_t>(fields.uint(limits::round_max));
    }
    if (fields.remaining() == 0 || is_event) return operation;
    if (fields.shape() == Shape::boolean) {
        operation.is_expiry = fields.boolean();
    } else {
        operation.expires_ms = fields.uint();
    }
    return operation;
}

}  // namespace starling::crdt
