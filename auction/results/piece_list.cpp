#include "auction/results/piece_list.hpp"

#include "base/hash.hpp"
#include "base/limits.hpp"

#include <algorithm>
#include <array>
#include <iterator>
#include <span>

namespace starling::auction {
namespace {

// The first byte is that of a position, the second one no length of any.
constexpr std::array<std::uint8_t, 2> list_mark{0xc1, 0xff};
constexpr std::size_t list_head_bytes = list_mark.size() + 8;

}  // namespace

bool is_piece_list(ByteView result) {
    return result.size() >= list_mark.size() &&
           std::ranges::equal(result.first(list_mark.size()), list_mark);
}

Bytes PieceList::encoded() const {
    Bytes list(list_head_bytes);
    std::ranges::copy(list_mark, list.begin());
    store_u64(std::span(list).last<8>(), bytes);
    for (const Hash256& piece : pieces) std::ranges::copy(piece.bytes, std::back_inserter(list));
    return list;
}

std::optional<PieceList> PieceList::from(ByteView result) {
    if (!is_piece_list(result) || result.size() <= list_head_bytes) return std::nullopt;
    PieceList list;
    list.bytes = load_u64(result.subspan(list_mark.size()).first<8>());
    ByteView hashes = result.subspan(list_head_bytes);
    const std::size_t count = hashes.size() / Hash256::size;
    const bool whole = hashes.size() % Hash256::size == 0 && count <= limits::result_pieces;
    if (!whole || list.bytes > limits::long_result_bytes) return std::nullopt;
    for (; !hashes.empty(); hashes = hashes.subspan(Hash256::size)) {
        list.pieces.push_back(*Hash256::from_bytes(hashes.first(Hash256::size)));
    }
    return list;
}

Hash256 hash_of_piece(ByteView piece) {
    return Hasher("starling/v1/result-piece").add(piece).finish();
}

std::uint64_t whole_bytes(ByteView result) {
    const auto list = PieceList::from(result);
    return list ? list->bytes : result.size();
}

}  // namespace starling::auction
