#include "base/bloom_filter.hpp"

#include <cstddef>
#include <span>

namespace starling {
namespace {

constexpr int filter_bits_per_key = 5;

// A key sets a few bits of one word, so that it costs one cache miss.
struct FilterPlace {
    std::size_t offset = 0;
    std::uint64_t mask = 0;

    FilterPlace(std::uint64_t key, std::size_t filter_bytes) {
        key = (key ^ key >> 32U) * 0x9e3779b97f4a7c15ULL;
        key = (key ^ key >> 29U) * 0xbf58476d1ce4e5b9ULL;
        offset = 8 * static_cast<std::size_t>((key >> 32U) * (filter_bytes / 8) >> 32U);
        for (int bit = 0; bit < filter_bits_per_key; ++bit, key >>= 6U) mask |= 1ULL << (key & 63U);
    }
};

}  // namespace

void add_to_filter(Bytes& filter, std::uint64_t key) {
    const FilterPlace place(key, filter.size());
    const auto word = std::span(filter).subspan(place.offset);
    store_u64(word, load_u64(word) | place.mask);
}

bool filter_may_have(ByteView filter, std::uint64_t key) {
    if (filter.size() < 8) return true;
    const FilterPlace place(key, filter.size());
    return (load_u64(filter.subspan(place.offset)) & place.mask) == place.mask;
}

}  // namespace starling
