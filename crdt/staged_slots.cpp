#include "crdt/staged_slots.hpp"

#include "crdt/packing.hpp"

#include <algorithm>
#include <iterator>

namespace starling::crdt {
namespace {

constexpr std::size_t staged_page_bytes = 1024 * 1024;  // and one slot more
constexpr std::size_t staged_pages_on_heap = 2;

}  // namespace

void StagedSlots::begin_page() {
    if (swap_ != nullptr && pages_.size() > staged_pages_on_heap) {
        Page& full = pages_.back();
        full.swapped = swap_->keep(full.heap);
        if (!full.swapped.empty()) full.heap = Bytes();
    }
    pages_.emplace_back();
}

void StagedSlots::add(ByteView key, ByteView record, bool frees_memory) {
    if (pages_.empty() || pages_.back().heap.size() >= staged_page_bytes) begin_page();
    Page& page = pages_.back();
    if (frees_memory) freeing_.push_back(static_cast<std::uint32_t>(entries_.size()));
    entries_.push_back({static_cast<std::uint32_t>(pages_.size() - 1),
                        static_cast<std::uint32_t>(page.heap.size())});
    pack_text(page.heap, key);
    pack_text(page.heap, record);
    ++page.slots;
    runs_ = {{++size_, 0}};
}

void StagedSlots::sort() {
    std::ranges::sort(entries_, {}, [&](Entry entry) { return text_of(key_at(entry)); });
}

ByteView StagedSlots::bytes_at(Entry entry) const {
    const Page& page = pages_[entry.page];
    return (page.swapped.empty() ? ByteView(page.heap) : page.swapped).subspan(entry.offset);
}

ByteView StagedSlots::key_at(Entry entry) const {
    return Unpacker(bytes_at(entry)).text();
}

ByteView StagedSlots::record(Index index) const {
    Unpacker in(bytes_at(entries_[index]));
    in.text();
    return in.text();
}

std::optional<StagedSlots::Index> StagedSlots::first_from(Index index) const {
    const auto run = runs_.upper_bound(index);
    return run == runs_.end() ? std::nullopt : std::optional(std::max(index, run->second));
}

// All remaining keys before this index are below `key`, and no others. The search reads no erased
// entry, because its page may be gone.
StagedSlots::Index StagedSlots::border(ByteView key) const {
    Index low = 0;
    for (Index high = entries_.size(); low < high;) {
        const Index middle = low + (high - low) / 2;
        const auto index = first_from(middle);
        if (index && text_of(this->key(*index)) < text_of(key)) {
            low = *index + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

std::optional<StagedSlots::Index> StagedSlots::at_least(ByteView key) const {
    return first_from(border(key));
}

// The border follows a remaining entry, unless there is none below the key.
std::optional<StagedSlots::Index> StagedSlots::below(ByteView key) const {
    const Index end = border(key);
    return end == 0 ? std::nullopt : std::optional(end - 1);
}

std::optional<StagedSlots::Index> StagedSlots::next() {
    for (; pages_.size() > staged_pages_on_heap && !freeing_.empty(); freeing_.pop_front()) {
        const Index index = freeing_.front();
        if (first_from(index) == index) return index;
    }
    return first_from(0);
}

void StagedSlots::erase(Index index) {
    const auto run = runs_.upper_bound(index);
    if (run->second < index) runs_.emplace(index, run->second);
    run->second = index + 1;
    if (run->second == run->first) runs_.erase(run);
    --size_;
    Page& page = pages_[entries_[index].page];
    if (--page.slots == 0) page.heap = Bytes();  // I2
}

void StagedSlots::clear() {
    if (swap_ != nullptr) swap_->clear();
    *this = StagedSlots(swap_);
}

}  // namespace starling::crdt
