#include "node/services/steps/receipts.hpp"

#include "base/condition.hpp"

#include <algorithm>
#include <iterator>
#include <tuple>
#include <utility>

namespace starling::node {
namespace {

constexpr std::size_t executions_followed = 8;  // work of failed executions may still make calls
constexpr std::size_t step_name_shown = 32;
constexpr std::size_t mesh_digits = 16;      // at the end of a step key
constexpr std::size_t guards_followed = 32;  // the newest of one key

bool share_a_key(const Receipt& one, const Receipt& other) {
    return std::ranges::any_of(
        one.keys, [&](std::uint64_t key) { return std::ranges::binary_search(other.keys, key); });
}

std::uint64_t counted_tag(std::uint64_t key) {
    return key + 1;
}

std::uint64_t guarded_tag(std::uint64_t key) {
    return key + 2;
}

std::uint64_t tag_of_guard(const WriteGuard& guard) {
    return short_hash(view_of(guard.condition), guard.key);
}

// Equal writes have the same one.
std::uint64_t identity_of(const Receipt& receipt) {
    return receipt.changes != 0 ? receipt.changes : receipt.arguments;
}

std::vector<std::uint64_t> written_tags(const Receipt& receipt) {
    std::vector<std::uint64_t> tags = receipt.restores;
    for (const std::uint64_t key : receipt.keys) {
        tags.push_back(key);
        if (receipt.kind == ReceiptKind::counted) tags.push_back(counted_tag(key));
    }
    for (const WriteGuard& guard : receipt.guards) {
        if (!guard.condition.empty()) tags.push_back(guarded_tag(guard.key));
    }
    return tags;
}

std::vector<std::uint64_t> open_tags(const Receipt& receipt) {
    if (receipt.chosen != 0) return {receipt.chosen};
    std::vector<std::uint64_t> tags = receipt.keys;
    tags.push_back(identity_of(receipt));
    if (receipt.guards.empty()) return tags;
    for (const std::uint64_t key : receipt.keys) tags.push_back(guarded_tag(key));
    return tags;
}

constexpr auto any_receipt = [](const auto& /*kept*/) { return true; };

// The reason of a dead letter has 256 bytes, and must have room for the hint.
std::string step_in_words(const std::string& key) {
    return "step '" + cut_label(Doubt{key}.step_name(), step_name_shown) + "'";
}

Error error_for_write(const std::string& key, std::string_view deed, const std::string& label) {
    return {ErrorCode::conflict, "call_changed",
            step_in_words(key) + ' ' + std::string(deed) + ' ' + label + " of an earlier try",
            "check its effect, and run the starling task accept command that task show prints",
            Changed::no};
}

}  // namespace

Error error_for_difference(const std::string& key, const std::string& label) {
    return error_for_write(key, "has made another write instead of the", label);
}

Error error_for_omission(const std::string& key, const std::string& label) {
    return error_for_write(key, "has returned without the", label);
}

Error error_for_gap(const std::string& key) {
    return {ErrorCode::invalid, "steps_full",
            step_in_words(key) + " made more calls than a task has receipts for, and its " +
                "next try could repeat them",
            "to accept that, run starling dead requeue ID", Changed::no};
}

std::string Doubt::step_name() const {
    std::string name = step.substr(step.find('/') + 1);
    const std::size_t scope = name.find_last_not_of("0123456789abcdef");
    if (scope != std::string::npos && name[scope] == '@' && name.size() == scope + 1 + mesh_digits)
        name.resize(scope);
    return name.substr(0, name.rfind("/restart-"));
}

// ---------------------------------------------------------------------------------------- keeping

Receipt* Receipts::at(const std::string& id) {
    const auto found = kept_.find(id);
    return found == kept_.end() ? nullptr : &found->second.receipt;
}

void Receipts::Execution::add(const Kept& kept) {
    if (kept.receipt.kind == ReceiptKind::replaced) return;
    unclaimed.insert(kept.place);
    for (const std::uint64_t tag : open_tags(kept.receipt)) open.emplace(tag, kept.place);
}

void Receipts::Execution::remove(const Kept& kept) {
    if (unclaimed.erase(kept.place) == 0) return;
    for (const std::uint64_t tag : open_tags(kept.receipt)) open.erase({tag, kept.place});
}

void Receipts::remove(const Kept& kept) {
    for (auto& [hash, each] : executions_) each.remove(kept);
    for (const std::uint64_t tag : written_tags(kept.receipt)) written_.erase({tag, kept.place});
    by_place_.erase(kept.place);
}

void Receipts::put(Receipt receipt) {
    auto known = kept_.find(receipt.id);
    // A log need not show that a call was refused before another one got its id.
    if (known != kept_.end() && (receipt.state == ReceiptState::refused ||
                                 receipt.made_ms != known->second.receipt.made_ms)) {
        remove(known->second);
        kept_.erase(std::exchange(known, kept_.end()));
    }
    if (receipt.state == ReceiptState::refused) return;
    if (receipt.after != 0 && receipt.after != receipt.arguments) {
        const std::uint64_t origin = origin_of(receipt.arguments);
        origins_.try_emplace(receipt.arguments, origin);
        origins_.try_emplace(receipt.after, origin);
    }
    const bool is_new = known == kept_.end();
    Kept& kept = is_new ? kept_[receipt.id] : known->second;
    kept.receipt = std::move(receipt);
    if (kept.receipt.kind == ReceiptKind::replaced) {
        for (auto& [hash, each] : executions_) each.remove(kept);
    }
    if (!is_new || kept.receipt.is_gap()) return;
    by_place_[kept.place = ++places_] = &kept;
    for (const std::uint64_t tag : written_tags(kept.receipt)) written_.emplace(tag, kept.place);
    for (auto& [hash, each] : executions_) {
        if (hash != kept.receipt.execution) each.add(kept);
    }
}

Receipts::Execution& Receipts::execution_of(const Receipt& call) {
    if (const auto known = executions_.find(call.execution); known != executions_.end())
        return known->second;
    if (executions_.size() == executions_followed) {
        executions_.erase(std::ranges::min_element(
            executions_, {}, [](const auto& each) { return each.second.began; }));
    }
    Execution& execution = executions_[call.execution];
    execution.began = ++places_;
    for (const auto& [place, kept] : by_place_) {
        if (kept->receipt.execution != call.execution) execution.add(*kept);
    }
    return execution;
}

// ------------------------------------------------------------------------------------- overwrites

std::uint64_t Receipts::last_place(std::uint64_t tag) const {
    const auto after = written_.upper_bound({tag, UINT64_MAX});
    return after == written_.begin() || std::prev(after)->first != tag ? 0
                                                                       : std::prev(after)->second;
}

bool Receipts::is_counted(const Receipt& receipt) const {
    return std::ranges::any_of(
        receipt.keys, [&](std::uint64_t key) { return last_place(counted_tag(key)) != 0; });
}

bool Receipts::is_cancelled(const Kept& kept) const {
    const auto is_later = [&](std::uint64_t tag) { return last_place(tag) > kept.place; };
    if (kept.receipt.guards.empty()) return std::ranges::any_of(kept.receipt.keys, is_later);
    return std::ranges::all_of(kept.receipt.guards, is_later, tag_of_guard);
}

// Whether an overwrite no longer stands for an equal one.
bool Receipts::is_spent(const Kept& kept, std::uint64_t mesh_ms) const {
    const std::uint64_t expires_ms = kept.receipt.expires_ms;
    return (expires_ms != 0 && expires_ms <= mesh_ms) || is_cancelled(kept);
}

std::vector<std::uint64_t> Receipts::restored_by(
    const Receipt& call, const std::function<Value(std::uint64_t key)>& leaves) const {
    std::set<std::uint64_t> restored;
    for (const std::uint64_t key : call.keys) {
        std::optional<Value> value;
        auto each =
            std::make_reverse_iterator(written_.upper_bound({guarded_tag(key), UINT64_MAX}));
        for (std::size_t left = guards_followed;
             left > 0 && each != written_.rend() && each->first == guarded_tag(key);
             --left, ++each) {
            const Kept& kept = *by_place_.at(each->second);
            for (const WriteGuard& guard : kept.receipt.guards) {
                if (guard.key != key || last_place(tag_of_guard(guard)) > kept.place) continue;
                if (!value) value = leaves(key);
                const auto condition = Condition::parse(guard.condition);
                if (condition && condition->holds(*value)) restored.insert(tag_of_guard(guard));
            }
        }
    }
    return {restored.begin(), restored.end()};
}

bool Receipts::cancels(const Receipt& call) const {
    const auto ends_with_receipt = [&](std::uint64_t key) {
        const std::uint64_t last = last_place(key);
        return last != 0 && by_place_.at(last)->receipt.kind == ReceiptKind::overwrite;
    };
    return !call.restores.empty() || std::ranges::any_of(call.keys, ends_with_receipt);
}

// --------------------------------------------------------------------------------------- matching

template <class Test>
const Receipts::Kept* Receipts::first_open(const Execution& execution, std::uint64_t tag,
                                           Test test) const {
    auto each = execution.open.lower_bound({tag, 0});
    for (; each != execution.open.end() && each->first == tag; ++each) {
        if (const Kept* kept = by_place_.at(each->second); test(*kept)) return kept;
    }
    return nullptr;
}

std::uint64_t Receipts::origin_of(std::uint64_t arguments) const {
    const auto found = origins_.find(arguments);
    return found == origins_.end() ? arguments : found->second;
}

// A function that changes what it captures has other arguments in each execution, and the numbers
// of equal calls then mean nothing. Only their order does.
const Receipts::Kept* Receipts::same_origin(const Execution& execution, const Receipt& call) const {
    if (call.chosen != 0 || call.keys.empty() || !origins_.contains(call.arguments)) return nullptr;
    for (const std::uint64_t key : call.keys) {
        const Kept* same = first_open(execution, key, [&](const Kept& kept) {
            return origin_of(kept.receipt.arguments) == origin_of(call.arguments);
        });
        if (same != nullptr) return same;
    }
    return nullptr;
}

const Receipts::Kept* Receipts::equal_write(const Execution& execution, const Receipt& call) const {
    if (call.chosen != 0) {
        if (const auto same = kept_.find(call.id); same != kept_.end()) return &same->second;
        return first_open(execution, call.chosen,
                          [&](const Kept& kept) { return share_a_key(call, kept.receipt); });
    }
    if (const Kept* same = same_origin(execution, call)) return same;
    if (const Kept* same = first_open(execution, identity_of(call), any_receipt)) return same;
    return first_open(execution, call.arguments, any_receipt);  // an act from below level 16
}

const Receipts::Kept* Receipts::first_owed(const Execution& execution, const Receipt& call,
                                           std::uint64_t mesh_ms) const {
    const bool is_plain = call.kind != ReceiptKind::counted && call.guards.empty();
    const auto stands = [&](const Kept& kept) { return !is_spent(kept, mesh_ms); };
    const auto is_alike = [&](const Kept& kept) { return kept.receipt.shape == call.shape; };
    for (const std::uint64_t key : call.keys) {
        const Kept* owed = nullptr;
        if (last_place(counted_tag(key)) != 0) {
            if (reuses_ == true) owed = first_open(execution, key, is_alike);
            if (owed == nullptr) owed = first_open(execution, key, any_receipt);
        } else if (!is_plain) {  // I1
            owed = first_open(execution, guarded_tag(key), stands);
        }
        if (owed != nullptr) return owed;
    }
    return nullptr;
}

const Receipt* Receipts::owed_before(const Receipt& call, std::uint64_t mesh_ms) {
    const Kept* owed = reuses_ ? nullptr : first_owed(execution_of(call), call, mesh_ms);
    return owed == nullptr ? nullptr : &owed->receipt;
}

// The first counted write of a key would make later executions owe these, although it has not
// followed them.
std::vector<std::string> Receipts::free_overwrites(const Execution& execution, const Receipt& call,
                                                   std::uint64_t mesh_ms) const {
    std::vector<std::string> ids;
    const auto collect = [&](const Kept& kept) {
        if (kept.receipt.guards.empty() || is_spent(kept, mesh_ms)) ids.push_back(kept.receipt.id);
        return false;
    };
    for (const std::uint64_t key : call.keys) {
        if (last_place(counted_tag(key)) == 0) std::ignore = first_open(execution, key, collect);
    }
    return ids;
}

std::optional<Receipts::Found> Receipts::found_before(Execution& execution, const Receipt& call) {
    const auto before = execution.found.find(call.id);
    if (before == execution.found.end()) return std::nullopt;
    if (kept_.contains(before->second.id)) return before->second;  // I2
    execution.found.erase(before);
    return std::nullopt;
}

Receipts::Found Receipts::claim(Execution& execution, const Receipt& call, Found found) {
    execution.remove(kept_.at(found.id));
    return execution.found[call.id] = std::move(found);
}

Receipts::Found Receipts::as_new(Execution& execution, const Receipt& call) {
    Found found{Found::nothing, call.id};
    while (!call.is_gap() && kept_.contains(found.id))  // I3
        found.id = derived_id(Hasher("starling/v1/step-request-again").add(found.id).finish());
    if (found.id != call.id) execution.found[call.id] = {Found::own, found.id};
    return found;
}

// Whether receipts are missing that the node's ids no longer replace.
bool Receipts::lacks_receipts(const Receipt& call) {
    const Receipt* gap = at({});
    return gap != nullptr && reuses_ != false && gap->execution != call.execution &&
           gap->is_old(call.made_ms);
}

Receipts::Found Receipts::match(const Receipt& call, std::uint64_t mesh_ms, bool is_probe) {
    Execution& execution = execution_of(call);
    const bool is_overwrite = call.kind != ReceiptKind::counted;
    if (call.is_gap())
        return {!is_overwrite && lacks_receipts(call) ? Found::doubt : Found::nothing};
    if (auto before = found_before(execution, call)) return std::move(*before);
    if (const Receipt* own = at(call.id); own != nullptr && own->execution == call.execution)
        return {Found::own, call.id};
    if (const Kept* same = equal_write(execution, call)) {
        const Receipt& first = same->receipt;
        const bool is_anew = is_overwrite && call.chosen == 0 && !is_counted(first) &&
                             (first.versions != call.versions || is_spent(*same, mesh_ms));
        if (!is_anew) return claim(execution, call, {Found::earlier, first.id});
        Found found = as_new(execution, call);
        found.replaces = {first.id};
        return found;
    }
    if (const Kept* owed = reuses_ == false ? nullptr : first_owed(execution, call, mesh_ms)) {
        if (reuses_) return claim(execution, call, {Found::declared, owed->receipt.id});
        if (call.chosen == 0 && !is_probe) return {Found::different, owed->receipt.id};  // I1
    }
    if (!is_overwrite && lacks_receipts(call)) return {Found::doubt};
    Found found = as_new(execution, call);
    if (!is_overwrite && !is_probe) found.replaces = free_overwrites(execution, call, mesh_ms);
    return found;
}

// While the outcome is unknown, the earlier write may have been refused, so the service decides.
bool Receipts::uses_id_again(const Receipt& call, const Receipt& known) {
    const auto used = execution_of(call).arguments.try_emplace(known.id, call.arguments).first;
    if (known.state != ReceiptState::taken) used->second = call.arguments;
    return used->second != call.arguments;
}

const Receipt* Receipts::omitted_by(std::uint64_t execution) const {
    const auto found = executions_.find(execution);
    if (reuses_ || found == executions_.end() || found->second.unclaimed.empty()) return nullptr;
    const std::set<std::uint64_t>& unclaimed = found->second.unclaimed;
    std::set<std::uint64_t> written;  // keys
    std::set<std::uint64_t> unnamed;  // those of them with a write that has no chosen id
    std::map<std::uint64_t, std::uint64_t> last_claimed;  // places by identity
    for (const auto& [place, kept] : by_place_) {
        const Receipt& receipt = kept->receipt;
        const bool is_own = receipt.execution == execution;
        if (!is_own && (unclaimed.contains(place) || receipt.kind == ReceiptKind::replaced))
            continue;
        written.insert(receipt.keys.begin(), receipt.keys.end());
        if (receipt.chosen != 0) continue;
        unnamed.insert(receipt.keys.begin(), receipt.keys.end());
        if (!is_own) last_claimed[identity_of(receipt)] = place;
    }
    const auto is_written = [&](std::uint64_t key) { return written.contains(key); };
    const auto needs_all = [&](std::uint64_t key) {
        return unnamed.contains(key) && last_place(counted_tag(key)) != 0;
    };
    std::uint64_t enclosed_until = 0;
    for (const auto& [place, kept] : by_place_) {
        const Receipt& receipt = kept->receipt;
        if (receipt.execution == execution || receipt.kind == ReceiptKind::replaced) continue;
        if (!unclaimed.contains(place)) {
            if (receipt.chosen != 0) continue;
            enclosed_until = std::max(enclosed_until, last_claimed.at(identity_of(receipt)));
        } else if ((receipt.chosen == 0 && std::ranges::any_of(receipt.keys, needs_all)) ||
                   (place < enclosed_until && std::ranges::none_of(receipt.keys, is_written))) {
            return &receipt;
        }
    }
    return nullptr;
}

}  // namespace starling::node
