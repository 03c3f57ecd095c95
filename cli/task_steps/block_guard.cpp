#include "cli/task_steps/block_guard.hpp"

#include "cli/client/asking.hpp"
#include "cli/task_steps/block_log.hpp"
#include "cli/task_steps/slot_loan.hpp"
#include "cli/task_steps/step_client.hpp"
#include "server/common/json.hpp"
#include "server/documents/fields.hpp"
#include <starling/task_retry.hpp>

#include <fmt/format.h>

namespace starling::cli {
namespace {

constexpr std::chrono::milliseconds block_guard_interval{5};

// No call has an empty name, so a claim on it lets one parallel command reopen at a time.
Result<void> wait_for_ended_blocks(RunLog& log, const std::string& call, Terminal& terminal,
                                   const ProgramRest& rest) {
    BlockLog blocks(log);
    if (blocks.wait_before(call).is_null()) return {};
    auto turn = RunLog::open();
    if (!turn) return tl::unexpected(turn.error());
    while (!turn->claim({})) rest(block_guard_interval);
    for (Value wait = blocks.wait_before(call); !wait.is_null(); wait = blocks.wait_before(call)) {
        const auto step = StepClient::open(terminal).and_then(
            [&](StepClient client) { return client.wait_unguarded(map_of(wait)); });
        if (!step) return tl::unexpected(step.error());
        blocks.note_acquired(*step);
    }
    return {};
}

}  // namespace

Result<void> guard_blocks(RunLog& log, const std::string& call, bool begins_block,
                          Terminal& terminal, const ProgramRest& rest) {
    if (ChoiceLog choices(log); choices.is_recorded(call) || choices.has_earlier(call)) {
        if (!begins_block) BlockLog(log).note_replayed(call);
        return {};
    }
    if (auto open = wait_for_ended_blocks(log, call, terminal, rest); !open) return open;
    const Value report = BlockLog(log).interruption();
    if (report.is_null()) return {};
    log.tell_worker("interrupted", report);  // a script could ignore an exit code and go on
    while (true) rest(block_guard_interval);
}

Result<std::vector<std::string>> await_lock_leases(RunLog& log, const std::string& step,
                                                   const ProgramRest& rest) {
    SlotLoan loan(log);
    Value::Map fences;
    Value last;
    for (const HeldTaskLock& lock : BlockLog(log).held_locks()) {
        log.append(RunLog::kind_for("under", lock.opening), Value::Map{{"name", step}});
        const std::string outcome = RunLog::kind_for("fence", lock.opening);
        if (log.last(outcome).is_null()) {
            log.tell_worker("lease", Value::Map{{"name", lock.opening}, {"key", lock.key}});
        }
        while (log.last(outcome).is_null() && !log.has("unlease", lock.opening)) {
            loan.lend_if_due();
            rest(block_guard_interval);
        }
        const Value granted = log.last(outcome);
        if (!at(granted, "error").is_null()) {
            while (!loan.reclaim()) rest(SlotLoan::interval);
            return tl::unexpected(replayed_error(at(granted, "error")));
        }
        if (!at(granted, "fence").is_null()) fences[lock.name] = last = at(granted, "fence");
    }
    while (!loan.reclaim()) rest(SlotLoan::interval);
    if (fences.empty()) return std::vector<std::string>();
    return std::vector{fmt::format("{}={}", lock_fence_variable, json_text(last)),
                       fmt::format("{}={}", lock_fences_variable, json_text(fences))};
}

void release_lock_lease(RunLog& log, const std::string& opening, const ProgramRest& rest) {
    for (const Value& step : log.all(RunLog::kind_for("under", opening))) {
        const std::string name = text_at(step, "name");
        while (!log.claim(name)) rest(block_guard_interval);
        log.release(name);
    }
    log.tell_worker("unlease", opening);
}

}  // namespace starling::cli
