#include "quorum/kept_results.hpp"

#include "base/hash.hpp"
#include "base/limits.hpp"
#include "base/probes.hpp"
#include "quorum/messages.hpp"

#include <algorithm>

namespace starling::quorum {
namespace {

// Nobody retries an operation after its lifetime; the rest is for clocks and for slow attempts.
constexpr Duration kept_for = 2 * limits::operation_lifetime + std::chrono::seconds{1};

std::string record_key_of(const std::string& name, const OpId& id) {
    const Hash256 hash = Hasher("starling/v1/result").add(name).add(id.stream).add(id.seq).finish();
    return std::string(kept_result_prefix).append(text_of(hash.view().first(16)));
}

}  // namespace

bool KeptResults::load(ByteView value, BootTime now) {
    Decoder decoder;
    const auto kept = decoded<KeptResult>(decoder, value);
    if (kept) add(kept->name, kept->entry, now);
    return kept.has_value();
}

void KeptResults::note_restart(const std::string& name, const State& state) {
    if (state.aside != 0) by_name_[name].dropped = state.aside;
    highest_dropped_ = std::max(highest_dropped_, state.aside);
}

std::vector<KeptResult> KeptResults::between(std::uint64_t first, std::uint64_t end) const {
    std::vector<KeptResult> results;
    for (std::uint64_t number = std::max(first, first_); number < end; ++number) {
        const Due& due = order_[number - first_];
        const Shelf& shelf = by_name_.at(due.name);
        results.push_back({due.name, shelf.entries.at(due.id)});
    }
    return results;
}

bool KeptResults::keep_all(const std::vector<KeptResult>& results, BootTime now, Effects& out) {
    const auto is_new = [&](const KeptResult& each) {
        const auto shelf = by_name_.find(each.name);
        return shelf == by_name_.end() || !shelf->second.entries.contains(each.entry.id);
    };
    const auto added = static_cast<std::size_t>(std::ranges::count_if(results, is_new));
    if (order_.size() + added > results_kept_max) return false;  // I2
    for (const KeptResult& each : results) keep(each.name, {each.entry}, now, out);
    return true;
}

bool KeptResults::has_room_for(const std::vector<Entry>& leaving) const {
    return order_.size() + leaving.size() <= results_kept_max;  // I2
}

void KeptResults::add(const std::string& name, const Entry& entry, BootTime now) {
    by_name_[name].entries.emplace(entry.id, entry);
    order_.push_back({now, name, entry.id});
}

void KeptResults::keep(const std::string& name, const std::vector<Entry>& leaving, BootTime now,
                       Effects& out) {
    for (const Entry& entry : leaving) {
        if (by_name_[name].entries.contains(entry.id)) continue;
        add(name, entry, now);
        out.persist(Table::registers, view_of(record_key_of(name, entry.id)),
                    KeptResult{name, entry});  // I1
    }
}

// Its result, or the next one in the order of ids that says it is past: one of a later operation of
// its stream, or of a later boot of its node.
const Entry* KeptResults::told_for(const Shelf& shelf, const OpId& id) {
    const auto first = shelf.entries.lower_bound(id);
    for (auto each = first; each != shelf.entries.end(); ++each) {
        if (each->first == id || is_past(id, each->second)) return &each->second;
        if (each->first.stream != id.stream) return nullptr;
    }
    return nullptr;
}

Aside KeptResults::find(const std::string& name, const std::vector<OpId>& asked) const {
    Aside told;
    told.dropped = unknown_up_to_;
    const auto found = by_name_.find(name);
    if (found == by_name_.end()) return told;
    told.dropped = std::max(told.dropped, found->second.dropped);
    for (const OpId& id : asked) {
        const Entry* entry = told_for(found->second, id);
        if (entry == nullptr) continue;
        STARLING_PROBE(result_told_by_voter);
        told.add(*entry);
    }
    return told;
}

void KeptResults::forget(const std::string& name) {
    const auto found = by_name_.find(name);
    if (found == by_name_.end()) return;
    found->second.freed = true;
    if (found->second.entries.empty()) by_name_.erase(found);
}

void KeptResults::drop_old(BootTime now, Effects& out) {
    while (!order_.empty() && now - order_.front().since >= kept_for) {
        const Due& due = order_.front();
        Shelf& shelf = by_name_[due.name];
        const auto entry = shelf.entries.find(due.id);
        shelf.dropped = std::max(shelf.dropped, entry->second.round);  // I3
        highest_dropped_ = std::max(highest_dropped_, shelf.dropped);
        shelf.entries.erase(entry);
        if (shelf.freed && shelf.entries.empty()) by_name_.erase(due.name);
        out.erase(Table::registers, view_of(record_key_of(due.name, due.id)));
        order_.pop_front();
        ++first_;
    }
}

void KeptResults::erase(Effects& out) const {
    for (const Due& each : order_) {
        out.erase(Table::registers, view_of(record_key_of(each.name, each.id)));
    }
}

}  // namespace starling::quorum
