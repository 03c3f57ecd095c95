#include "journal/row.hpp"

#include <algorithm>
#include <cstddef>

namespace starling::journal {
namespace {

constexpr std::size_t record_head_bytes = 10;

std::uint8_t* put_length(std::uint8_t* out, std::size_t length) {
    for (const unsigned shift : {24U, 16U, 8U, 0U}) {
        *out++ = static_cast<std::uint8_t>(length >> shift);
    }
    return out;
}

std::size_t length_at(ByteView bytes) {
    std::size_t length = 0;
    for (const std::uint8_t byte : bytes.first(4)) length = length << 8U | byte;
    return length;
}

RowRecord::Kind kind_of(const Stored& stored) {
    if (stored.trim) return RowRecord::Kind::trim;
    return stored.erase ? RowRecord::Kind::erase : RowRecord::Kind::put;
}

}  // namespace

Bytes row_of(std::span<const Effects* const> turns) {
    std::size_t size = 0;
    for (const Effects* turn : turns) {
        for (const Stored& stored : turn->stored()) {
            size += record_head_bytes + stored.key.size + stored.value.size;
        }
    }
    Bytes row(size);
    std::uint8_t* out = row.data();
    for (const Effects* turn : turns) {
        for (const Stored& stored : turn->stored()) {
            *out++ = static_cast<std::uint8_t>(stored.table);
            *out++ = static_cast<std::uint8_t>(kind_of(stored));
            out = put_length(put_length(out, stored.key.size), stored.value.size);
            for (const ByteView part : {turn->view(stored.key), turn->view(stored.value)}) {
                out = std::copy_n(part.data(), part.size(), out);
            }
        }
    }
    return row;
}

RowRecord take_record(ByteView& rest) {
    const std::size_t key_size = length_at(rest.subspan(2));
    const std::size_t value_size = length_at(rest.subspan(6));
    const RowRecord record{Table{rest[0]}, RowRecord::Kind{rest[1]},
                           rest.subspan(record_head_bytes, key_size),
                           rest.subspan(record_head_bytes + key_size, value_size)};
    rest = rest.subspan(record_head_bytes + key_size + value_size);
    return record;
}

}  // namespace starling::journal
