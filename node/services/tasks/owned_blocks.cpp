#include "node/services/tasks/owned_blocks.hpp"

#include "node/kit/public_values.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {

bool is_about_block(const TaskChoice& choice) {
    return choice.how >= ChoiceKind::released;
}

std::optional<LimitAmount> spent_in(const TaskChoice& choice) {
    return amount_in(choice.value["spent"]);
}

std::optional<std::int64_t> unpaid_until(const TaskChoice& choice) {
    const auto* run = choice.value["unpaid_until"].as<std::int64_t>();
    return run != nullptr && choice.how == ChoiceKind::settled ? std::optional(*run) : std::nullopt;
}

std::optional<LimitAmount> amount_in(const Value& value) {
    const auto* whole = value.as<std::int64_t>();
    const auto* text = value.as<std::string>();
    if (whole == nullptr && text == nullptr) return std::nullopt;
    const auto amount = LimitAmount::parse_cost(text != nullptr ? *text : std::to_string(*whole));
    return amount ? std::optional(*amount) : std::nullopt;
}

void OwnedBlocks::acquire(const std::string& name, std::size_t start) {
    ends_.erase(std::exchange(blocks_[name], {start}).end);
}

void OwnedBlocks::add(const TaskChoice& choice, std::size_t place, std::uint32_t life) {
    if (choice.how == ChoiceKind::reserved) return acquire(choice.name, place);
    Block& block = blocks_[choice.name];
    block.last = choice;
    block.life = life;
    if (choice.how != ChoiceKind::released) return;
    ends_.erase(std::exchange(block.end, place));
    ends_[place] = choice.name;
}

std::vector<std::size_t> OwnedBlocks::reopen(
    std::size_t from, const std::function<bool(const Block&, const Value& said)>& is_chosen) {
    std::vector<std::size_t> releases;
    for (auto end = ends_.lower_bound(from); end != ends_.end(); ++end) {
        Block& block = blocks_.at(end->second);
        if (!block.last || !is_chosen(block, block.last->value)) continue;
        releases.push_back(std::exchange(block.end, 0));
        block.was_reopened = true;
    }
    for (const std::size_t release : releases) ends_.erase(release);
    return releases;
}

std::vector<std::size_t> OwnedBlocks::reopen_around(const std::string& call, std::size_t place) {
    return reopen(place, [&](const Block& block, const Value& said) {
        if (block.start > place) return false;
        const auto* calls = said["calls"].as<Value::List>();
        return calls == nullptr || std::ranges::find(*calls, Value(call)) != calls->end();
    });
}

std::vector<std::size_t> OwnedBlocks::reopen_raised(std::size_t after) {
    return reopen(after + 1,
                  [](const Block&, const Value& said) { return said["raised"] == Value(true); });
}

std::size_t OwnedBlocks::last_completed() const {
    for (auto end = ends_.rbegin(); end != ends_.rend(); ++end) {
        const std::optional<TaskChoice>& last = blocks_.at(end->second).last;
        if (!last || last->value["raised"] != Value(true)) return end->first;
        if (spent_in(*last).value_or(LimitAmount{}) != LimitAmount{}) return end->first;
    }
    return 0;
}

void OwnedBlocks::restart_from(std::size_t place) {
    // The repeated steps spend again, so a settled block needs a new reservation, as after a 0.
    for (auto end = ends_.lower_bound(place); end != ends_.end(); ++end) {
        std::optional<TaskChoice>& last = blocks_.at(end->second).last;
        if (last && spent_in(*last)) last->value = Value::Map{{"spent", "0"}};
    }
    reopen(place, [](const Block&, const Value&) { return true; });
    std::erase_if(blocks_, [&](const auto& each) { return each.second.start >= place; });
}

// A reservation still counts after its task has ended, unless the handler had cancelled it.
bool OwnedBlocks::is_interrupted(const auction::LogEntry& result, std::uint32_t life) const {
    const auto found = blocks_.find(result.name);
    if (result.kind != TaskStepKind::owned || found == blocks_.end()) return false;
    const Block& block = found->second;
    if (block.end != 0) return false;
    const Value details = detail::unpacked(result.details);
    if (details["kind"] == Value("lock")) {
        return block.was_reopened || details["life"] != Value(std::int64_t{life});
    }
    const bool is_cancelled = block.last && spent_in(*block.last) == LimitAmount{};
    return is_cancelled && (block.was_reopened || block.life < life);
}

}  // namespace starling::node
