#include "node/services/steps/receipts.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

constexpr std::size_t executions_followed = 8;  // work of failed executions may still make calls

// Takes the next NAME=HASH, and returns it with the length of NAME=.
std::pair<std::string_view, std::size_t> take_code_part(std::string_view& code) {
    const std::string_view part = code.substr(0, code.find(','));
    code.remove_prefix(std::min(code.size(), part.size() + 1));
    return {part, part.find('=') + 1};
}

bool share_a_key(const Receipt& one, const Receipt& other) {
    return std::ranges::any_of(
        one.keys, [&](std::uint64_t key) { return std::ranges::binary_search(other.keys, key); });
}

}  // namespace

std::string Doubt::step_name() const {
    const std::string name = step.substr(step.find('/') + 1);
    return name.substr(0, name.rfind("/restart-"));
}

bool is_other_code(std::string_view one, std::string_view other) {
    while (!one.empty()) {
        const auto [part, name_size] = take_code_part(one);
        for (std::string_view rest = other; !rest.empty();) {
            const auto [match, size] = take_code_part(rest);
            if (match.substr(0, size) == part.substr(0, name_size) && match != part) return true;
        }
    }
    return false;
}

Receipt* Receipts::at(const std::string& id) {
    const auto found = kept_.find(id);
    return found == kept_.end() ? nullptr : &found->second.receipt;
}

void Receipts::put(Receipt receipt) {
    if (receipt.state == ReceiptState::refused) {
        if (const auto gone = kept_.extract(receipt.id)) {
            for (auto& [hash, each] : executions_) each.unclaimed.erase(gone.mapped().place);
        }
        return;
    }
    codes_.insert(receipt.code);
    if (receipt.after != 0 && receipt.after != receipt.arguments) {
        const std::uint64_t origin = origin_of(receipt.arguments);
        origins_.try_emplace(receipt.arguments, origin);
        origins_.try_emplace(receipt.after, origin);
    }
    Kept& kept = kept_[receipt.id];
    if (kept.place == 0) kept.place = ++places_;
    kept.receipt = std::move(receipt);
}

std::uint64_t Receipts::origin_of(std::uint64_t arguments) const {
    const auto found = origins_.find(arguments);
    return found == origins_.end() ? arguments : found->second;
}

Receipts::Execution& Receipts::execution_of(const Receipt& call) {
    if (const auto known = executions_.find(call.execution); known != executions_.end())
        return known->second;
    if (executions_.size() == executions_followed) executions_.erase(executions_.begin());
    Execution& execution = executions_[call.execution];
    for (const auto& [id, kept] : kept_) {
        if (!id.empty() && kept.receipt.execution != call.execution)
            execution.unclaimed.emplace(kept.place, id);
    }
    return execution;
}

// A function that changes what it captures has other arguments in each execution, and the numbers
// of equal calls then mean nothing. Only their order does.
const Receipts::Kept* Receipts::same_call(const Execution& execution, const Receipt& call) const {
    if (call.chosen == 0 && origins_.contains(call.arguments)) {
        for (const auto& [place, id] : execution.unclaimed) {
            const Kept& kept = kept_.at(id);
            const bool is_related = origin_of(kept.receipt.arguments) == origin_of(call.arguments);
            if (is_related && kept.receipt.chosen == 0) return &kept;
        }
    }
    const auto found = kept_.find(call.id);
    if (found == kept_.end()) return nullptr;
    // Executions that overlap have made receipts that were never unclaimed.
    const auto is_claim = [&](const auto& each) { return each.second.id == call.id; };
    const bool is_free = call.chosen != 0 || execution.unclaimed.contains(found->second.place) ||
                         std::ranges::none_of(execution.found, is_claim);
    return is_free ? &found->second : nullptr;
}

Receipts::Found Receipts::under_other_code(const Execution& execution, const Receipt& call) const {
    const auto differs = [&](const std::string& code) { return is_other_code(code, call.code); };
    if (call.is_gap() || std::ranges::none_of(codes_, differs)) return {};  // I1
    Found found;
    for (const auto& [place, id] : execution.unclaimed) {
        const Receipt& receipt = kept_.at(id).receipt;
        if (!share_a_key(call, receipt) || !differs(receipt.code)) continue;
        if (call.chosen != 0 && receipt.chosen != 0) {
            if (call.chosen == receipt.chosen) return {Found::earlier, id};
            continue;
        }
        if (reuses_ == false) continue;
        if (reuses_ && receipt.shape == call.shape) return {Found::declared, id};
        if (found.kind == Found::nothing) found = {reuses_ ? Found::declared : Found::doubt, id};
    }
    return found;
}

Receipts::Found Receipts::find(const Receipt& call) {
    Execution& execution = execution_of(call);
    if (const auto before = execution.found.find(call.id); before != execution.found.end()) {
        const Found& found = before->second;
        if (kept_.contains(found.id)) return found;  // I2
        execution.found.erase(before);
    }
    const Kept* same = call.is_gap() ? nullptr : same_call(execution, call);
    if (same != nullptr && same->receipt.execution == call.execution)
        return {Found::own, same->receipt.id};
    Found found = same != nullptr ? Found{Found::earlier, same->receipt.id}
                                  : under_other_code(execution, call);
    if (found.kind == Found::doubt) return found;
    if (found.kind != Found::nothing) {
        execution.unclaimed.erase(kept_.at(found.id).place);
        return execution.found[call.id] = found;
    }
    const Receipt* gap = at({});
    if (gap != nullptr && reuses_ != false && gap->execution != call.execution &&
        (gap->is_old(call.made_ms) || is_other_code(gap->code, call.code))) {
        return {Found::doubt};
    }
    found.id = call.id;
    while (!call.is_gap() && kept_.contains(found.id))  // I3
        found.id = derived_id(Hasher("starling/v1/step-request-again").add(found.id).finish());
    if (found.id != call.id) execution.found[call.id] = {Found::own, found.id};
    return found;
}

}  // namespace starling::node
