#include "runtime/api/task_blocks.hpp"

#include "base/characters.hpp"

#include <algorithm>
#include <utility>

namespace starling::detail {
namespace {

std::string opening_of_block(const std::string& name, std::size_t number) {
    return number == 0 ? name : name + "/again-" + std::to_string(number);
}

std::string text_in_details(const Value& details, std::string_view field) {
    const auto* text = details[field].as<std::string>();
    return text == nullptr ? std::string() : *text;
}

bool describes_lock(const Value& details) {
    return details["kind"] == Value("lock");
}

TaskWait wait_like(std::string name, const Value& details) {
    if (describes_lock(details))
        return TaskWait::lock(std::move(name), text_in_details(details, "key"));
    const auto amount = LimitAmount::parse_cost(text_in_details(details, "amount"));
    TaskWait wait = TaskWait::reserve(std::move(name), text_in_details(details, "limit"),
                                      amount.value_or(LimitAmount{}));
    if (const auto* timeout = details["timeout_ms"].as<std::int64_t>())
        wait.duration = std::chrono::milliseconds{*timeout};
    return wait;
}

}  // namespace

calls::Stream<Lease> lock_lease_stream(const std::string& key) {
    return calls::lease_hold("starling/task-lock/" + key,
                             {.term = std::chrono::seconds(5), .wait = std::chrono::days(30)});
}

TaskBlocks::TaskBlocks(const Assignment& assignment) {
    for (const TaskStep& step : assignment.steps) {
        const bool has_block =
            step.kind == TaskStepKind::owned && step.details["kind"] != Value("vote");
        if (has_block) acquired_[step.name] = step.details;
    }
    if (acquired_.empty() || !assignment.replay) return;
    for (const TaskChoice& choice : assignment.replay->choices) {
        if (choice.how == ChoiceKind::began) began_.emplace(choice.name, choice.number);
        if (choice.how == ChoiceKind::released) released_[choice.name] = choice.number;
    }
}

std::size_t TaskBlocks::last_opening(const std::string& name) const {
    std::size_t number = 0;
    while (released_.contains(opening_of_block(name, number)) &&
           acquired_.contains(opening_of_block(name, number + 1))) {
        ++number;
    }
    return number;
}

bool TaskBlocks::is_closed(const std::string& name) const {
    return released_.contains(opening_of_block(name, last_opening(name)));
}

// A handler need not repeat end_block. A call that began after the end shows that it has left.
void TaskBlocks::leave_blocks_before(const std::string& call) {
    const auto began = began_.find(call);
    if (began == began_.end()) return;
    std::erase_if(entered_, [&](const Block& block) {
        const std::size_t last = last_opening(block.name);
        const auto end = released_.find(opening_of_block(block.name, last));
        const bool has_left = end != released_.end() && end->second < began->second &&
                              !began_.contains(opening_of_block(block.name, last + 1));
        if (has_left) left_.insert(block.name);
        return has_left;
    });
}

void TaskBlocks::note_replayed(const std::string& call) {
    const std::scoped_lock held(lock_);
    leave_blocks_before(call);
    if (acquired_.contains(call)) {
        const bool is_known = std::ranges::count(entered_, call, &Block::name) > 0;
        if (!is_known && !left_.contains(call)) entered_.push_back({call});
        return;
    }
    const auto began = began_.find(call);
    for (Block& block : entered_) {
        block.oldest = std::min(block.oldest, began == began_.end() ? -1 : began->second);
    }
}

std::optional<TaskWait> TaskBlocks::wait_before(const std::string& call) {
    const std::scoped_lock held(lock_);
    leave_blocks_before(call);
    for (const Block& block : entered_) {
        if (!is_closed(block.name)) continue;
        return wait_like(opening_of_block(block.name, last_opening(block.name) + 1),
                         acquired_.at(block.name));
    }
    return std::nullopt;
}

void TaskBlocks::note_acquired(const TaskStep& step) {
    const std::scoped_lock held(lock_);
    acquired_[step.name] = step.details;
}

std::optional<RunFailure> TaskBlocks::interruption() {
    const std::scoped_lock held(lock_);
    for (const Block& block : entered_) {
        const auto tenure = [&](std::size_t number) {
            return acquired_.at(opening_of_block(block.name, number))["tenure"];
        };
        std::size_t first = last_opening(block.name);
        while (first > 0 && tenure(first - 1) == tenure(first)) --first;
        const auto since = began_.find(opening_of_block(block.name, first));
        if (first == 0 || block.oldest >= (since == began_.end() ? never : since->second)) continue;
        const std::string key = text_in_details(acquired_.at(block.name), "key");
        return RunFailure{.reason = "lock_interrupted: another task has held the lock '" +
                                    printable(key) +
                                    "' since the earlier steps of its block; to repeat the block "
                                    "and all later steps, requeue it with "
                                    "--from-step " +
                                    shell_word(block.name),
                          .retry = false,
                          .trace = {{block.name}, block.name}};
    }
    return std::nullopt;
}

std::string TaskBlocks::leave(const std::string& name) {
    const std::scoped_lock held(lock_);
    std::string last = opening_of_block(name, last_opening(name));
    std::erase_if(entered_, [&](const Block& block) { return block.name == name; });
    left_.insert({name, last});
    const auto details = acquired_.find(last);
    if (details != acquired_.end() && !released_.contains(last)) {
        leases_.erase(text_in_details(details->second, "key"));
    }
    return last;
}

std::optional<std::string> TaskBlocks::key_without_lease() {
    const std::scoped_lock held(lock_);
    for (const auto& [name, details] : acquired_) {
        if (!describes_lock(details) || released_.contains(name) || left_.contains(name)) continue;
        std::string key = text_in_details(details, "key");
        if (!leases_.contains(key)) return key;
    }
    return std::nullopt;
}

void TaskBlocks::keep_lease(const std::string& key, std::unique_ptr<LockLease> lease) {
    const std::scoped_lock held(lock_);
    leases_[key] = std::move(lease);
}

void TaskBlocks::drop_leases() {
    static_cast<void>(has_lost_lease());
    const std::scoped_lock held(lock_);
    leases_.clear();
}

bool TaskBlocks::has_lost_lease() {
    const std::scoped_lock held(lock_);
    for (const auto& [key, lease] : leases_) {
        has_lost_lease_ = has_lost_lease_ || lease->is_lost();
    }
    return has_lost_lease_;
}

Result<std::uint64_t> TaskBlocks::fence(const std::string& name) {
    const std::scoped_lock held(lock_);
    const auto details = acquired_.find(name);
    const auto lease = details == acquired_.end()
                           ? leases_.end()
                           : leases_.find(text_in_details(details->second, "key"));
    if (lease == leases_.end()) {
        return failure(ErrorCode::invalid, "step_malformed",
                       "no step runs under a lock named '" + printable(name) + "'",
                       "pass the name of the lock's wait, and read the token inside a step");
    }
    return lease->second->fence();
}

}  // namespace starling::detail
