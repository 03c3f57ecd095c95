#include "node/services/groups/management/letter_times.hpp"

#include "node/kit/undecodable.hpp"
#include "node/services/groups/records/agreed_records.hpp"
#include "node/services/groups/records/dead_letters.hpp"

namespace starling::node {

LetterTimes::LetterTimes(crdt::Store& store, const std::string& name, const GroupRecord& group,
                         Effects& out)
    : next_(store.events().first()), end_(store.events().end()) {
    for (std::uint32_t number = 0; number < group_slots; ++number) {
        const std::string key = slot_key(name, number);
        const auto slot = agreed_record<SlotRecord>(store, key, out).first;
        if (!slot || !group.keeps_letters_of(slot->reset)) continue;
        for (const DeadEvent& each : DeadLetters(store, key, out).all(*slot)) {
            if (each.published_ms == 0) missing_.insert(each.place);
        }
    }
}

bool LetterTimes::read_on(std::uint64_t tag, Effects& out) const {
    if (missing_.empty() || next_ >= end_) return false;
    out.fetch(tag, Table::events, crdt::key_of(next_), crdt::key_of(end_ - 1));
    return true;
}

void LetterTimes::on_fetched(std::span<const FetchedRecord> records, Effects& out) {
    if (records.empty()) next_ = end_;
    Decoder decoder;
    for (const FetchedRecord& record : records) {
        next_ = load_u64(ByteView(record.key).first(crdt::number_bytes)) + 1;
        const auto event = fetched_event(decoder, record, out);
        if (!event || missing_.erase(floor_at(event->dot)) == 0) continue;
        found_[floor_at(event->dot)] = event->time.ms();
    }
}

}  // namespace starling::node
