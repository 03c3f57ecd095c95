#include "node/services/steps/suspension.hpp"

#include "base/characters.hpp"

#include <algorithm>

namespace starling::node {
namespace {

constexpr std::uint64_t overflow_wakeup_ms = 60'000;
constexpr std::uint64_t share_wakeup_ms = 15'000;  // of a reservation whose shares are unreachable

// It resumes the task without recording anything.
auction::Wait nameless_timer(std::uint64_t until_ms) {
    return {{}, TaskStepKind::sleep, until_ms};
}

// Two branches of a handler may queue for one key, so this is certain only if nothing else is open.
std::optional<Error> deadlock_with_itself(const RunSteps& run,
                                          const std::vector<auction::Wait>& waits) {
    const auto is_lock = [](const auction::Wait& wait) {
        return wait.owned == auction::Owned::lock;
    };
    if (waits.empty() || !std::ranges::all_of(waits, is_lock)) return std::nullopt;
    const auto& blocks = run.history.blocks().all();
    std::set<std::string> held;
    for (const auto& [name, step] : run.steps) {
        if (!step.result || !step.wait || !is_lock(*step.wait)) continue;
        if (!blocks.contains(name) || blocks.at(name).end == 0) held.insert(step.wait->subject);
    }
    const auto is_held = [&](const auction::Wait& wait) { return held.contains(wait.subject); };
    if (!std::ranges::all_of(waits, is_held)) return std::nullopt;
    return Error{ErrorCode::conflict, "deadlock",
                 "the task waits for the lock '" + printable(waits.front().subject) +
                     "', which it holds itself",
                 "lock each key once; locks are not reentrant", Changed::no};
}

}  // namespace

Result<std::vector<auction::Wait>> waits_to_suspend(RunSteps& run,
                                                    const std::vector<std::string>& names,
                                                    Moment now) {
    std::vector<auction::Wait> waits;
    std::size_t bytes = 0;
    bool has_ended = false;
    for (const std::string& name : std::set<std::string>(names.begin(), names.end())) {
        const NamedStep* step = run.find(name);
        // The next run gets the refusal of a reservation that has ended while this one reported.
        if (step != nullptr && step->is_refused && !step->is_open) {
            has_ended = true;
            continue;
        }
        if (step == nullptr || !(step->result || step->is_open)) {
            return tl::unexpected(wait_unknown(name));
        }
        if (step->fault) return tl::unexpected(*step->fault);
        has_ended = has_ended || step->result;
        if (step->result || bytes > limits::waits_in_head_bytes) continue;
        auction::Wait wait = run.wait_of(*step);
        if (wait.owned == auction::Owned::reservation && wait.since_ms == 0)
            wait.until_ms = wall_ms(now.wall) + share_wakeup_ms;
        bytes += encoded(wait).size();
        if (bytes <= limits::waits_in_head_bytes) waits.push_back(std::move(wait));
    }
    if (has_ended || names.empty()) return std::vector{nameless_timer(1)};
    if (auto fault = deadlock_with_itself(run, waits)) return tl::unexpected(std::move(*fault));
    if (bytes > limits::waits_in_head_bytes) {
        waits.push_back(nameless_timer(wall_ms(now.wall) + overflow_wakeup_ms));
    }
    return waits;
}

}  // namespace starling::node
