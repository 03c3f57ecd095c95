#include "node/services/groups/records/held_ids.hpp"

#include "node/services/groups/records/dead_letters.hpp"
#include "node/services/groups/records/departed_floors.hpp"

#include <algorithm>
#include <chrono>
#include <map>
#include <set>
#include <utility>

namespace starling::node {
namespace {

constexpr Duration holds_checked_every = std::chrono::seconds{1};
constexpr Duration pause_per_holder = std::chrono::microseconds{100};  // bounds the share of CPU

std::uint64_t kind_of_group(const GroupRecord& group) {
    return Hasher("starling/v1/group-kind")
        .add(std::string_view(group.type))
        .add(std::uint64_t{group.ordered ? 1U : 0U})
        .finish64();
}

// The state of one slot, according to this node's replicas.
class SlotOfHolders {
public:
    SlotOfHolders(const IdHolder& holder, crdt::Store& store, DepartedFloors& departed,
                  Effects& out) {
        auto [group, version] = departed.group(group_key(holder.group), out);
        is_unreadable_ = !group && !version.empty();
        if (!group || group->is_removed()) return;
        group_ = std::move(group);
        kind_ = kind_of_group(*group_);
        const std::string key = slot_key(holder.group, holder.slot);
        slot_ = departed.slot(key, out).first.value_or(SlotRecord());
        if (!group_->keeps_letters_of(slot_.reset)) return;
        for (const DeadEvent& letter : DeadLetters(store, key, out).all(slot_))
            dead_.insert(letter.place);
    }

    // I1
    [[nodiscard]] bool needs(const IdHolder& holder) const {
        if (!group_ || kind_ != holder.kind) return is_unreadable_;
        return std::ranges::any_of(holder.events, [&](const HeldEvent& event) {
            return dead_.contains(event.place) ||
                   !is_acknowledged(*group_, slot_, {event.place, event.subject}, event.dated_ms);
        });
    }

private:
    std::optional<GroupRecord> group_;
    std::uint64_t kind_ = 0;
    bool is_unreadable_ = false;
    SlotRecord slot_;
    std::set<Floor> dead_;
};

}  // namespace

void HeldIds::hold(const crdt::IdentifiedWrite& write, IdHolder holder, const Turn& turn) {
    const auto group = departed_.group(group_key(holder.group), turn.out).first;
    if (!group) return;
    holder.kind = kind_of_group(*group);
    auto operation = store_.ids().holds().operation_for(write.name, encoded(holder));
    if (!operation) return;
    // It fails only if this node may not write at all, which the caller's write reports.
    static_cast<void>(
        store_.write({std::move(*operation)}, {}, turn.neighbours, turn.now, turn.out));
}

void HeldIds::on_tick(const Turn& turn) {
    crdt::GivenIds& ids = store_.ids();
    const auto due = next_deadline();
    if (!due || turn.now.boot_time < *due) return;
    due_ = turn.now.boot_time + holds_checked_every;
    if (store_.is_copying()) return;  // the holds of a snapshot arrive before its groups count
    has_news_ = false;
    checked_ = ids.holds().added();
    std::map<std::pair<std::string, std::uint32_t>, SlotOfHolders> slots;
    std::vector<std::uint64_t> over;
    Decoder decoder;
    for (const auto& [hash, bytes] : ids.holds().holders()) {
        if (const auto holder = decoded<IdHolder>(decoder, bytes)) {
            const auto slot = slots.try_emplace({holder->group, holder->slot}, *holder, store_,
                                                departed_, turn.out);
            if (slot.first->second.needs(*holder)) continue;
        }
        over.push_back(hash);
    }
    for (const std::uint64_t hash : over) ids.release(hash, turn.out);
    due_ += pause_per_holder * static_cast<std::int64_t>(ids.holds().holders().size());
}

std::optional<BootTime> HeldIds::next_deadline() const {
    const crdt::IdHolds& holds = store_.ids().holds();
    const bool may_release = !holds.holders().empty() && (has_news_ || checked_ != holds.added());
    return may_release ? std::optional(due_) : std::nullopt;
}

}  // namespace starling::node
