#include "crdt/id_holds.hpp"

#include "base/hash.hpp"

#include <string>
#include <string_view>

namespace starling::crdt {
namespace {

constexpr std::string_view hold_operation_key = "starling/id-hold";
constexpr std::size_t hold_bytes = 16;
constexpr std::size_t holder_key_bytes = 9;
constexpr std::uint8_t hold_key_mark = 0xff;  // the key of an id begins with a time

Bytes hold_value(const IdHolds::Hold& hold, ByteView holder) {
    Bytes value(hold_bytes);
    store_u64(std::span(value).first(8), hold.first);
    store_u64(std::span(value).last(8), hold.second);
    append(value, holder);
    return value;
}

IdHolds::Hold hold_in(ByteView value) {
    return {load_u64(value.first(8)), load_u64(value.subspan(8, 8))};
}

Bytes hold_key(const IdHolds::Hold& hold) {
    Bytes key{hold_key_mark};
    append(key, hold_value(hold, {}));
    return key;
}

Bytes holder_key(std::uint64_t holder) {
    return copy_of(ByteView(hold_key({holder, 0})).first(holder_key_bytes));
}

}  // namespace

bool IdHolds::load(ByteView key, ByteView value) {
    if (key.empty() || key.front() != hold_key_mark) return false;
    if (key.size() == holder_key_bytes) {
        holders_[load_u64(key.subspan(1))] = copy_of(value);
        ++added_;
        return true;
    }
    if (key.size() != 1 + hold_bytes) return false;
    const Hold hold = hold_in(key.subspan(1));
    if (!holders_.contains(hold.first)) return false;
    holds_.insert(hold);
    ++counts_[hold.second];
    return true;
}

std::optional<Operation> IdHolds::operation_for(std::uint64_t name, ByteView holder) const {
    const Hold hold{Hasher("starling/v1/id-holder").add(holder).finish64(), name};
    if (holds_.contains(hold)) return std::nullopt;
    auto operation =
        Operation::agree(std::string(hold_operation_key), 0,
                         hold_value(hold, holders_.contains(hold.first) ? ByteView() : holder));
    operation.verb = Verb::tell;
    return operation;
}

bool IdHolds::is_hold(const Operation& operation) {
    return operation.verb == Verb::tell && operation.key == hold_operation_key;
}

void IdHolds::add(ByteView value, Effects& out) {
    if (value.size() < hold_bytes) return;
    const Hold hold = hold_in(value);
    if (!holders_.contains(hold.first)) {
        const ByteView holder = value.subspan(hold_bytes);
        if (holder.empty()) return;
        holders_[hold.first] = copy_of(holder);
        ++added_;
        out.persist(Table::write_ids, holder_key(hold.first), holder);
    }
    if (!holds_.insert(hold).second) return;
    ++counts_[hold.second];
    out.persist(Table::write_ids, hold_key(hold), ByteView(&hold_key_mark, 1));
}

std::vector<std::uint64_t> IdHolds::release(std::uint64_t holder, Effects& out) {
    std::vector<std::uint64_t> freed;
    auto hold = holds_.lower_bound({holder, 0});
    for (; hold != holds_.end() && hold->first == holder; hold = holds_.erase(hold)) {
        out.erase(Table::write_ids, hold_key(*hold));
        if (--counts_.at(hold->second) > 0) continue;
        counts_.erase(hold->second);
        freed.push_back(hold->second);
    }
    if (holders_.erase(holder) > 0) out.erase(Table::write_ids, holder_key(holder));
    return freed;
}

std::optional<Bytes> IdHolds::value_after(std::optional<Hold>& last) const {
    const auto next = last ? holds_.upper_bound(*last) : holds_.begin();
    if (next == holds_.end()) return std::nullopt;
    const bool is_told = last && last->first == next->first;
    last = *next;
    return hold_value(*next, is_told ? ByteView() : ByteView(holders_.at(next->first)));
}

}  // namespace starling::crdt
