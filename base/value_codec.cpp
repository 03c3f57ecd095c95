#include "base/value_codec.hpp"

#include "base/blob_ref.hpp"
#include "base/encoded_value.hpp"
#include "base/packed_vectors.hpp"
#include "base/vectors.hpp"

#include <algorithm>
#include <bit>
#include <cstring>

namespace starling {
namespace {

constexpr std::uint64_t packed_vector_key = 32;
constexpr std::uint32_t float_exponent_bits = 0x7f80'0000;
static_assert(std::endian::native == std::endian::little, "packed vectors are copied as they are");

struct Encode {
    Writer& out;

    void operator()(std::monostate) const { out.nil(); }

    void operator()(bool value) const { out.boolean(value); }

    void operator()(std::int64_t value) const { out.sint(value); }

    void operator()(double value) const { out.real(value); }

    void operator()(const std::string& value) const { out.text(value); }

    void operator()(const Value::Bytes& value) const { out.bytes(value); }

    void operator()(const Value::List& items) const {
        out.list(items.size());
        for (const Value& item : items) encode_value(out, item);
    }

    void operator()(const Value::Map& entries) const {
        out.map(entries.size());
        for (const auto& [key, value] : entries) {
            out.text(key);
            encode_value(out, value);
        }
    }
};

void copy_items(Writer& out, ByteView rest) {
    while (!rest.empty()) {
        const EncodedItem item = take_encoded_item(rest);
        if (item.shape == Shape::list) {
            out.list(item.number);
        } else if (item.shape == Shape::map) {
            out.map(item.number);
        } else if (item.shape == Shape::text) {
            out.text(text_of(item.contents));
        } else {
            encode_value(out, scalar_value(item));
        }
    }
}

// Version f58e42e wrote whole doubles as integers; one that no int64 holds was a double.
Value decode_whole(Reader& in) {
    const std::uint64_t number = in.uint();
    if (number > static_cast<std::uint64_t>(INT64_MAX)) return static_cast<double>(number);
    return static_cast<std::int64_t>(number);
}

Value::List decode_list(Reader& in) {
    Reader items = in.list(limits::codec_items);
    Value::List list;
    list.reserve(items.remaining());
    while (items.remaining() > 0) list.push_back(decode_value(items));
    return list;
}

// Reads the one entry of a packed vector. Empty if it is malformed.
std::vector<float> unpack_vector(Reader& entries) {
    const bool is_marked = entries.remaining() == 2 && entries.uint() == packed_vector_key;
    const ByteView bytes = entries.bytes(vector_dimensions_max * sizeof(float));
    if (!is_marked || bytes.empty() || bytes.size() % sizeof(float) != 0) return {};
    std::vector<float> vector(bytes.size() / sizeof(float));
    std::memcpy(vector.data(), bytes.data(), bytes.size());
    const auto is_finite = [](float number) {
        return (std::bit_cast<std::uint32_t>(number) & float_exponent_bits) != float_exponent_bits;
    };
    if (!std::ranges::all_of(vector, is_finite)) return {};
    return vector;
}

Value decode_map(Reader& in) {
    Reader entries = in.map(limits::codec_items);
    if (entries.shape() == Shape::uint) {
        const std::vector<float> vector = unpack_vector(entries);
        if (vector.empty()) in.fail();
        return value_of_vector(vector);
    }
    Value::Map map;
    while (entries.remaining() > 0) {
        std::string key(entries.text());
        map.insert_or_assign(map.end(), std::move(key), decode_value(entries));  // keys ascend
    }
    return map;
}

}  // namespace

void encode_value(Writer& out, const Value& value) {
    if (const ValueEncoding* encoding = encoding_of(value))
        return copy_items(out, encoding->bytes());
    std::visit(Encode{out}, value.alternatives());
}

Value scalar_value(const EncodedItem& item) {
    if (item.shape == Shape::text) return text_of(item.contents);
    if (item.shape == Shape::uint || item.shape == Shape::sint)
        return static_cast<std::int64_t>(item.number);
    if (item.shape == Shape::real) return std::bit_cast<double>(item.number);
    if (item.shape == Shape::boolean) return item.number != 0;
    return item.shape == Shape::bytes ? Value(copy_of(item.contents)) : Value();
}

Value decode_value(Reader& in) {
    switch (in.shape()) {
        case Shape::nil:
            in.nil();
            return {};
        case Shape::boolean:
            return in.boolean();
        case Shape::uint:
            return decode_whole(in);
        case Shape::sint:
            return in.sint();
        case Shape::real:
            return in.real();
        case Shape::text:
            return std::string(in.text());
        case Shape::bytes:
            return copy_of(in.bytes());
        case Shape::list:
            return decode_list(in);
        case Shape::map:
            return decode_map(in);
        case Shape::other:
            in.fail();
            return {};
    }
    in.fail();
    return {};
}

Bytes value_bytes(const Value& value) {
    if (const ValueEncoding* encoding = encoding_of(value)) return encoding->stored;
    Bytes bytes;
    Writer out(bytes);
    out.list(1);
    encode_value(out, value);
    return bytes;
}

std::optional<Value> value_from(ByteView bytes) {
    if (text_of(bytes) == "\x91\xc0") return Value();  // most fields are null
    auto value = canonical_value_from(bytes);
    return value ? std::move(value) : tree_from(bytes);
}

std::optional<Value> tree_from(ByteView bytes) {
    Decoder decoder;
    Reader in = decoder.parse(bytes);
    Value value = decode_value(in);
    if (!in.ok()) return std::nullopt;
    return value;
}

void write_value(Writer& out, const Value& value) {
    if (const ValueEncoding* encoding = encoding_of(value)) return out.bytes(encoding->stored);
    const std::size_t begun = out.begin_bytes();
    out.list(1);
    encode_value(out, value);
    out.end_bytes(begun);
}

void read_value(Reader& in, Value& value) {
    auto read = value_from(in.bytes());
    if (!read) return in.fail();
    value = std::move(*read);
}

std::optional<Bytes> with_packed_vector(ByteView stored, std::string_view field) {
    const Value value = value_from(stored).value_or(Value());
    const auto vector = vector_from(value[field]);
    if (!vector || value_of_vector(*vector) != value[field]) return std::nullopt;
    // The value must fill exactly the bytes that are replaced: those after the list's header.
    const Bytes plain = value_bytes(value);
    const bool is_canonical = plain.size() <= stored.size() &&
                              std::equal(plain.begin() + 1, plain.end(), stored.begin() + 1);
    if (!is_canonical) return std::nullopt;
    const Value::Map& fields = *value.as<Value::Map>();
    Bytes packed{stored.front()};
    Writer out(packed);
    out.map(fields.size());
    for (const auto& [name, each] : fields) {
        out.text(name);
        if (name != field) {
            encode_value(out, each);
            continue;
        }
        out.map(1);
        out.uint(packed_vector_key);
        out.bytes({reinterpret_cast<const std::uint8_t*>(vector->data()),
                   vector->size() * sizeof(float)});
    }
    const ByteView rest = stored.subspan(plain.size());
    packed.insert(packed.end(), rest.begin(), rest.end());
    if (has_blob_marker(packed)) return std::nullopt;  // numbers must not read as a reference
    return packed;
}

std::vector<float> stored_vector(ByteView stored, std::string_view field) {
    Decoder decoder;
    Reader fields = decoder.parse(stored).map(limits::codec_items);
    while (fields.remaining() > 0 && fields.text() != field) fields.skip();
    if (fields.shape() == Shape::list) {
        return vector_from(decode_value(fields)).value_or(std::vector<float>());
    }
    Reader entries = fields.map(1);
    return unpack_vector(entries);
}

}  // namespace starling
