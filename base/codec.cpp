#include "base/codec.hpp"

#include "base/assert.hpp"

#include <msgpack.hpp>

#include <algorithm>
#include <array>
#include <bit>
#include <vector>

namespace starling {

// An element as it was parsed.  Those of a list or a map follow it, each with its own behind it.
struct ParsedItem {
    Shape shape = Shape::other;
    std::uint32_t size = 0;  // of a text or bytes; elements of a list, keys and values of a map

    union {
        std::uint64_t uint = 0;
        std::int64_t sint;
        double real;
        const char* data;
        std::size_t items;  // of a list or a map: itself and all that follows of it
    };
};

namespace {

struct Sink {
    Bytes& out;

    // Most writes have one byte, which the packer knows when it is compiled.
    [[gnu::always_inline]] void write(const char* data, std::size_t size) {
        if (size == 1 && out.size() != out.capacity()) {
            const auto byte = static_cast<std::uint8_t>(*data);
            out.push_back(byte);
        } else if (size > 0) {
            write_many({reinterpret_cast<const std::uint8_t*>(data), size});
        }
    }

    [[gnu::noinline]] void write_many(ByteView bytes) const {
        if (bytes.size() > out.capacity() - out.size()) grow(bytes.size());
        append(out, bytes);
    }

    // With some spare room, a short message needs one allocation, and the fields that follow a
    // large value do not move it.
    void grow(std::size_t size) const {
        constexpr std::size_t spare_min = 39;
        out.reserve(std::max(out.size() + size + spare_min + size / 64, 2 * out.size()));
    }
};

template <class Pack>
void with_packer(Bytes& out, Pack pack) {
    Sink sink{out};
    msgpack::packer<Sink> packer(sink);
    pack(packer);
}

// Writes down what msgpack finds; false ends the parse: it is over a limit.
class Tape : public msgpack::null_visitor {
public:
    explicit Tape(std::vector<ParsedItem>& items) : items_(items) {}

    bool visit_nil() {
        add(Shape::nil);
        return fits();
    }

    bool visit_boolean(bool value) {
        add(Shape::boolean).uint = value ? 1 : 0;
        return fits();
    }

    bool visit_positive_integer(std::uint64_t value) {
        add(Shape::uint).uint = value;
        return fits();
    }

    bool visit_negative_integer(std::int64_t value) {
        if (value >= 0) return visit_positive_integer(static_cast<std::uint64_t>(value));
        add(Shape::sint).sint = value;
        return fits();
    }

    bool visit_float32(float value) { return visit_float64(value); }

    bool visit_float64(double value) {
        add(Shape::real).real = value;
        return fits();
    }

    bool visit_str(const char* data, std::uint32_t size) { return add(Shape::text, data, size); }

    bool visit_bin(const char* data, std::uint32_t size) { return add(Shape::bytes, data, size); }

    bool visit_ext(const char* /*data*/, std::uint32_t /*size*/) { return false; }

    bool start_array(std::uint32_t count) {
        return count <= limits::codec_items && open(Shape::list, count);
    }

    bool end_array() { return close(); }

    bool start_map(std::uint32_t pairs) {
        return pairs <= limits::codec_items / 2 && open(Shape::map, 2 * pairs);
    }

    bool end_map() { return close(); }

private:
    ParsedItem& add(Shape shape) {
        ParsedItem& item = items_.emplace_back();
        item.shape = shape;
        return item;
    }

    bool add(Shape shape, const char* data, std::uint32_t size) {
        ParsedItem& item = add(shape);
        item.size = size;
        item.data = data;
        return fits() && size <= limits::codec_text;
    }

    // Reader::list and Reader::map bound those of a message.
    [[nodiscard]] bool fits() const { return items_.size() <= limits::codec_items; }

    bool open(Shape shape, std::uint32_t count) {
        if (depth_ == open_.size()) return false;
        open_.at(depth_++) = items_.size();
        add(shape).size = count;
        return fits();
    }

    bool close() {
        const std::size_t first = open_.at(--depth_);
        items_[first].items = items_.size() - first;
        return true;
    }

    std::vector<ParsedItem>& items_;
    std::array<std::size_t, limits::codec_depth> open_{};  // lists and maps that have not ended
    std::size_t depth_ = 0;
};

struct ItemCounter : msgpack::null_visitor {
    bool start_array_item() { return ++items > 0; }

    bool start_map_key() { return ++items > 0; }

    bool start_map_value() { return ++items > 0; }

    std::size_t items = 0;
};

}  // namespace

std::size_t count_items(ByteView message) {
    ItemCounter counter;
    std::size_t offset = 0;
    try {
        msgpack::parse(reinterpret_cast<const char*>(message.data()), message.size(), offset,
                       counter);
    } catch (const std::exception&) {
        return counter.items;
    }
    return counter.items;
}

Decoder::Decoder(std::size_t items) : kept_(items) {}

Decoder::~Decoder() = default;

// Inlining the library's parser saves several calls for each element.
[[gnu::flatten]] Reader Decoder::parse(ByteView input) {
    std::vector<ParsedItem>& items = items_;
    items.clear();
    if (items.capacity() > 4 * kept_) items.shrink_to_fit();  // a long message frees its memory
    items.reserve(kept_);
    failed_ = true;
    const Reader failure(this, nullptr, 0);
    if (input.empty() || input.size() > limits::codec_bytes) return failure;
    try {
        std::size_t offset = 0;
        Tape tape(items);
        const bool whole =
            msgpack::parse(reinterpret_cast<const char*>(input.data()), input.size(), offset, tape);
        if (!whole || offset != input.size() || items.front().shape != Shape::list) return failure;
        failed_ = false;
        return Reader(this, items.data() + 1, items.front().size);
    } catch (const std::exception&) {  // malformed, too short, or over a limit: one answer
        return failure;
    }
}

void Writer::list(std::size_t count) {
    with_packer(out_, [&](auto& packer) { packer.pack_array(static_cast<std::uint32_t>(count)); });
}

void Writer::map(std::size_t count) {
    with_packer(out_, [&](auto& packer) { packer.pack_map(static_cast<std::uint32_t>(count)); });
}

void Writer::uint(std::uint64_t value) {
    with_packer(out_, [&](auto& packer) { packer.pack_uint64(value); });
}

void Writer::sint(std::int64_t value) {
    with_packer(out_, [&](auto& packer) { packer.pack_int64(value); });
}

void Writer::boolean(bool value) {
    with_packer(out_, [&](auto& packer) { value ? packer.pack_true() : packer.pack_false(); });
}

// msgpack's packer makes integers of whole doubles: they would come back as another type.
void Writer::real(double value) {
    constexpr std::uint8_t float_64 = 0xcb;
    const auto bits = std::bit_cast<std::uint64_t>(value);
    out_.push_back(float_64);
    for (int shift = 56; shift >= 0; shift -= 8) {
        out_.push_back(static_cast<std::uint8_t>(bits >> shift));
    }
}

void Writer::nil() {
    with_packer(out_, [&](auto& packer) { packer.pack_nil(); });
}

void Writer::text(std::string_view value) {
    with_packer(out_, [&](auto& packer) {
        packer.pack_str(static_cast<std::uint32_t>(value.size()));
        packer.pack_str_body(value.data(), static_cast<std::uint32_t>(value.size()));
    });
}

void Writer::bytes(ByteView value) {
    with_packer(out_, [&](auto& packer) {
        packer.pack_bin(static_cast<std::uint32_t>(value.size()));
        packer.pack_bin_body(reinterpret_cast<const char*>(value.data()),
                             static_cast<std::uint32_t>(value.size()));
    });
}

std::size_t Writer::begin_bytes() {
    bytes({});
    return out_.size();
}

void Writer::end_bytes(std::size_t begun) {
    const std::size_t size = out_.size() - begun;
    out_[begun - 1] = static_cast<std::uint8_t>(size);
    if (size <= UINT8_MAX) return;
    Bytes head;  // it is longer than the two bytes that begin_bytes() has written
    with_packer(head, [&](auto& packer) { packer.pack_bin(static_cast<std::uint32_t>(size)); });
    out_.insert(out_.begin() + static_cast<std::ptrdiff_t>(begun), head.size() - 2, 0);
    copy_into(std::span(out_).subspan(begun - 2), head);
}

void Reader::fail() {
    decoder_->failed_ = true;
}

Decoder& Reader::inner() const {
    if (!decoder_->inner_) decoder_->inner_ = std::make_unique<Decoder>();
    return *decoder_->inner_;
}

Shape Reader::shape() const {
    return remaining() == 0 ? Shape::other : next_->shape;
}

// The next element, whatever it is.  REQUIRES: there is one.
const ParsedItem* Reader::pass() {
    const ParsedItem* item = next_;
    const bool has_more = item->shape == Shape::list || item->shape == Shape::map;
    next_ = item + (has_more ? item->items : 1);
    --count_;
    return item;
}

const ParsedItem* Reader::take(Shape wanted) {
    if (shape() == wanted && remaining() > 0) return pass();
    fail();
    return nullptr;
}

std::uint64_t Reader::uint(std::uint64_t max) {
    const ParsedItem* item = take(Shape::uint);
    if (item == nullptr) return 0;
    if (item->uint > max) fail();
    return ok() ? item->uint : 0;
}

std::int64_t Reader::sint() {
    if (shape() == Shape::sint) return pass()->sint;
    return static_cast<std::int64_t>(uint(static_cast<std::uint64_t>(INT64_MAX)));
}

bool Reader::boolean() {
    const ParsedItem* item = take(Shape::boolean);
    return item != nullptr && item->uint != 0;
}

double Reader::real() {
    const ParsedItem* item = take(Shape::real);
    return item == nullptr ? 0 : item->real;
}

void Reader::nil() {
    take(Shape::nil);
}

std::string_view Reader::text(std::size_t max) {
    const ParsedItem* item = take(Shape::text);
    if (item == nullptr) return {};
    if (item->size > max) fail();
    return ok() ? std::string_view(item->data, item->size) : std::string_view{};
}

ByteView Reader::bytes(std::size_t max) {
    const ParsedItem* item = take(Shape::bytes);
    if (item == nullptr) return {};
    if (item->size > max) fail();
    if (!ok()) return {};
    return {reinterpret_cast<const std::uint8_t*>(item->data), item->size};
}

void Reader::skip() {
    if (remaining() == 0) return fail();
    pass();
}

Reader Reader::list(std::size_t max) {
    return nested(Shape::list, max);
}

Reader Reader::map(std::size_t max) {
    return nested(Shape::map, 2 * max);
}

Reader Reader::nested(Shape wanted, std::size_t max) {
    const ParsedItem* item = take(wanted);
    if (item == nullptr) return Reader(decoder_, nullptr, 0);
    if (item->size > max) fail();
    return Reader(decoder_, item + 1, item->size);
}

}  // namespace starling
