#include "runtime/driver/event_tail.hpp"

#include "base/limits.hpp"

#include <algorithm>

namespace starling::io {

void EventTail::follow(const Effects& committed) {
    if (!is_wanted_) return;
    for (const Stored& stored : committed.stored()) {
        if (stored.table != Table::events) continue;
        if (stored.trim || stored.erase) {
            const auto last =
                starling::text_of(committed.view(stored.trim ? stored.value : stored.key));
            while (!records_.empty() && starling::text_of(records_.front().key) <= last)
                drop_first();
            continue;
        }
        records_.push_back(
            {copy_of(committed.view(stored.key)), copy_of(committed.view(stored.value))});
        bytes_ += stored.key.size + stored.value.size;
        while (bytes_ > bytes_max) drop_first();
    }
}

std::optional<Fetched> EventTail::fetch(const FetchOrder& order) {
    if (order.table != Table::events) return std::nullopt;
    is_wanted_ = true;
    if (records_.empty() || order.first < records_.front().key) return std::nullopt;
    Fetched fetched{order.tag, {}};
    std::size_t bytes = 0;
    auto record = std::ranges::lower_bound(records_, order.first, {}, &node::FetchedRecord::key);
    for (; record != records_.end() && record->key <= order.last; ++record) {
        bytes += record->key.size() + record->value.size();
        if (bytes > limits::fetch_bytes && !fetched.records.empty()) break;
        fetched.records.push_back(*record);
    }
    return fetched;
}

void EventTail::drop_first() {
    bytes_ -= records_.front().key.size() + records_.front().value.size();
    records_.pop_front();
}

}  // namespace starling::io
