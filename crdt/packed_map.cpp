#include "crdt/packed_map.hpp"

#include "base/assert.hpp"

#include <algorithm>
#include <cstring>
#include <iterator>
#include <utility>

namespace starling::crdt {

bool is_below(ByteView a, ByteView b) {
    const std::size_t shorter = std::min(a.size(), b.size());
    const int order = shorter == 0 ? 0 : std::memcmp(a.data(), b.data(), shorter);
    return order != 0 ? order < 0 : a.size() < b.size();
}

Block::Block(ByteView key, ByteView value) {
    std::uint8_t sizes[2 * packed_number_bytes];
    const std::uint8_t* end = put_number(put_number(sizes, key.size()), value.size());
    const ByteView head(sizes, end);
    const std::size_t size = head.size() + key.size() + value.size();
    bytes_ = std::make_unique_for_overwrite<std::uint8_t[]>(size);
    const std::span out(bytes_.get(), size);
    copy_into(out, head);
    copy_into(out.subspan(head.size()), key);
    copy_into(out.subspan(head.size() + key.size()), value);
}

// A write looks for its key several times, so the last place is tried first.
PackedMap::Place PackedMap::at_least(ByteView key) const {
    const auto [leaf, entry] = last_found_;
    if (leaf < leaves_.size() && entry > 0 && entry < leaves_[leaf].size() &&
        is_below(leaves_[leaf][entry - 1].key(), key) &&
        !is_below(leaves_[leaf][entry].key(), key)) {
        return {leaves_, leaf, entry};
    }
    const Place place = search(key);
    last_found_ = {place.leaf_, place.entry_};
    return place;
}

PackedMap::Place PackedMap::search(ByteView key) const {
    const Place end(leaves_, leaves_.size(), 0);
    // Keys that come in order find their place at once.
    if (leaves_.empty() || is_below(leaves_.back().back().key(), key)) return end;
    const auto begins_above = [](ByteView wanted, const Leaf& leaf) {
        return is_below(wanted, leaf.front().key());
    };
    const auto above = std::upper_bound(leaves_.begin(), leaves_.end(), key, begins_above);
    if (above == leaves_.begin()) return {leaves_, 0, 0};
    const auto leaf = std::prev(above);
    const auto entry = std::lower_bound(
        leaf->begin(), leaf->end(), key,
        [](const Block& block, ByteView wanted) { return is_below(block.key(), wanted); });
    if (entry == leaf->end())
        return {leaves_, static_cast<std::size_t>(above - leaves_.begin()), 0};
    return {leaves_, static_cast<std::size_t>(leaf - leaves_.begin()),
            static_cast<std::size_t>(entry - leaf->begin())};
}

PackedMap::Place PackedMap::below(ByteView key) const {
    const Place next = at_least(key);
    if (next.entry_ > 0) return {leaves_, next.leaf_, next.entry_ - 1};
    if (next.leaf_ == 0) return {leaves_, leaves_.size(), 0};
    return {leaves_, next.leaf_ - 1, leaves_[next.leaf_ - 1].size() - 1};
}

bool PackedMap::has_room(std::size_t leaf) const {
    return leaf < leaves_.size() && leaves_[leaf].size() < leaf_blocks;
}

void PackedMap::insert(const Place& place, ByteView key, ByteView value) {
    std::size_t leaf = place.leaf_;
    std::size_t entry = place.entry_;
    const auto at = [](auto& items, std::size_t number) {
        return items.begin() + static_cast<std::ptrdiff_t>(number);
    };
    if (entry == 0 && leaf > 0 && has_room(leaf - 1)) {
        --leaf;
        entry = leaves_[leaf].size();
    } else if (entry == 0 && !has_room(leaf)) {
        leaves_.emplace(at(leaves_, leaf));  // I4
    } else if (!has_room(leaf)) {
        Leaf& full = leaves_[leaf];
        const auto middle = at(full, leaf_blocks / 2);
        Leaf upper(std::make_move_iterator(middle), std::make_move_iterator(full.end()));
        full.erase(middle, full.end());
        leaves_.insert(at(leaves_, leaf + 1), std::move(upper));
        if (entry > leaf_blocks / 2) {
            ++leaf;
            entry -= leaf_blocks / 2;
        }
    }
    leaves_[leaf].emplace(at(leaves_[leaf], entry), key, value);
    ++size_;
}

void PackedMap::assign(const Place& place, ByteView value) {
    Block& block = leaves_[place.leaf_][place.entry_];
    block = Block(block.key(), value);
}

void PackedMap::erase(const Place& place) {
    STARLING_ASSERT(place);
    Leaf& leaf = leaves_[place.leaf_];
    leaf.erase(leaf.begin() + static_cast<std::ptrdiff_t>(place.entry_));
    --size_;
    if (leaf.empty()) {
        leaves_.erase(leaves_.begin() + static_cast<std::ptrdiff_t>(place.leaf_));
    } else if (leaf.size() <= leaf_blocks / 4) {
        join(place.leaf_ == 0 ? 0 : place.leaf_ - 1);
    }
}

void PackedMap::erase(const Place& first, std::size_t count) {
    size_ -= count;
    for (std::size_t leaf = first.leaf_, entry = first.entry_; count > 0; ++leaf, entry = 0) {
        Leaf& blocks = leaves_.at(leaf);
        const std::size_t here = std::min(count, blocks.size() - entry);
        const auto begin = blocks.begin() + static_cast<std::ptrdiff_t>(entry);
        blocks.erase(begin, begin + static_cast<std::ptrdiff_t>(here));
        count -= here;
    }
    std::erase_if(leaves_, [](const Leaf& leaf) { return leaf.empty(); });  // I2
}

// Makes one leaf of this one and the next if together they leave room.
void PackedMap::join(std::size_t leaf) {
    if (leaf + 1 >= leaves_.size()) return;
    Leaf& from = leaves_[leaf + 1];
    Leaf& to = leaves_[leaf];
    if (to.size() + from.size() > leaf_blocks / 2) return;
    to.insert(to.end(), std::make_move_iterator(from.begin()), std::make_move_iterator(from.end()));
    leaves_.erase(leaves_.begin() + static_cast<std::ptrdiff_t>(leaf + 1));
}

}  // namespace starling::crdt
