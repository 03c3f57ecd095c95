#include "node/services/steps/step_service.hpp"

#include "base/characters.hpp"
#include "node/kit/service_type.hpp"
#include "node/kit/write_hook.hpp"
#include "node/services/steps/choice_rules.hpp"
#include "node/services/steps/suspension.hpp"
#include "node/services/tasks/log_values.hpp"
#include "node/services/tasks/task_values.hpp"

#include <algorithm>

namespace starling::node {
namespace {

constexpr std::size_t awaited_bytes_max = 1024 * 1024;  // of one answer, and one step more

}  // namespace

StepService::StepService(const Cores& cores)
    : workers_(cores.auctions.workers()),
      alarms_(cores.auctions.duties().alarms()),
      calls_(cores.calls),
      hooks_(cores.hooks),
      blobs_(cores.blobs),
      permits_(cores.permits),
      clock_(cores.clock),
      gossip_(cores.gossip),
      here_(cores.store),
      probes_(cores),
      owned_(cores),
      duties_(cores, probes_, owned_),
      receipts_(cores),
      closing_(cores) {}

// ------------------------------------------------------------------------------------------- runs

RunSteps* StepService::find(const auction::Award& award) {
    const auto run = runs_.find(award.task);
    return run == runs_.end() || run->second.award != award ? nullptr : &run->second;
}

NamedStep* StepService::find(const Place& place) {
    RunSteps* run = find(place.award);
    return run == nullptr ? nullptr : run->find(place.name);
}

Result<RunSteps*> StepService::run_for(const auction::Award& award, const Turn& turn) {
    const auto state = workers_.follow_run(award);
    if (!state) return nullptr;
    if (state->record->spec.local_key) {
        return failure(ErrorCode::invalid, "needs_key",
                       "a task that was offered without a quorum cannot have a step or a wait",
                       "offer it with a quorum");
    }
    if (state->record->spec.key.empty()) return tl::unexpected(needs_key("a step or a wait"));
    if (RunSteps* run = find(award)) return run;
    RunSteps fresh(award, *state);
    end_run(award.task, turn);
    RunSteps& run = runs_.emplace(award.task, std::move(fresh)).first->second;
    for (const auto& [name, wait] : std::map(run.releasing)) release({award, name}, turn);
    blocks_.catch_up(run, turn);
    if (run.whole_log != nullptr) end_discarded(run, turn);
    run.is_first = run.history.take_second_rules();
    continue_holds(run);
    return &run;
}

template <class Ask>
RunSteps* StepService::run_for(CallId call, const Ask& ask, const Turn& turn) {
    const auto run = award_of(ask.award).and_then(
        [&](const auction::Award& award) { return run_for(award, turn); });
    if (run && *run == nullptr) {
        settle_closing(ask.award, ask.choices, turn);
        closing_.take(ask, turn);
        turn.out.answer(call, Ok{typename Ask::Answer{}});
        return nullptr;
    }
    auto fault = run ? take_choices(**run, ask.choices, turn) : run.error();
    const Doubt* doubt = fault ? nullptr : receipts_.doubt_of((*run)->award);
    if (doubt != nullptr && !is_allowed_in_doubt(**run, ask, doubt->step)) fault = doubt->error;
    if (fault) turn.out.answer(call, Failed{*fault});
    return fault ? nullptr : *run;
}

// The changes of one turn share a write, so the unwritten choices cost no sync of their own.
std::uint64_t StepService::write(RunSteps& run, auction::LogChange change, const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    change.position = here_.here(turn);
    change.is_progress = run.makes_progress;
    change.spent = run.spent.take();
    run.take_binding(change, workers_.takeover_of(run.award));
    if (auto choices = run.take_unwritten(wall_ms(turn.now.wall))) {
        workers_.write_log(
            run.award,
            {.position = change.position, .entry = std::move(choices), .is_progress = false}, now);
    }
    const std::uint64_t number = workers_.write_log(run.award, std::move(change), now);
    return number == 0 ? UINT64_MAX : number;
}

void StepService::after(RunSteps& run, std::uint64_t change,
                        std::function<void(bool counts, const Turn& turn)> then, const Turn& turn) {
    if (change <= run.confirmed) return then(true, turn);
    run.waiting.emplace(change, std::move(then));
}

// I4
void StepService::end_run(const TaskId& task, const Turn& turn) {
    auto ended = runs_.extract(task);
    if (!ended) return;
    for (const auto& [change, then] : ended.mapped().waiting) then(false, turn);
    for (const auto& then : ended.mapped().after_releases) then(nullptr, turn);
    for (const auto& [name, step] : ended.mapped().steps) {
        if (step.kind == TaskStepKind::step) continue;
        timers_.clear({task, name});
        if (step.follower) calls_.end(*step.follower);
        for (const WaitOpened& opened : step.openers) opened(std::nullopt, turn);
        for (const CallId call : step.awaits) answer_await(call, turn);
        if (!step.wait) continue;
        for (const std::uint64_t topic : step.wait->topics())
            listeners_.erase({topic, {task, name}});
    }
    closing_.keep(std::move(ended.mapped()), turn);
}

// ---------------------------------------------------------------------------------------- choices

std::optional<Error> StepService::take_choices(RunSteps& run, const std::optional<RunChoices>& sent,
                                               const Turn& turn) {
    if (sent && sent->replayed) run.makes_progress = run.may_strike = true;
    if (!sent) return std::nullopt;
    const std::uint64_t urgent = run.urgent;
    for (const TaskChoice& choice : sent->choices) {
        if (choice.number < run.history.next_choice()) continue;
        if (receipts_.is_unwinding(run.award, choice)) continue;
        if (const Value& changed = choice.value["changed"]; !changed.is_null())
            receipts_.on_began(run.award.task, run.key_of(choice.name), changed);
        const bool discards = run.history.discards(choice);
        if (auto fault = fault_in_block_choice(run, choice)) {
            run.history.skip(choice);
            return fault;
        }
        const bool fails = choice.how == ChoiceKind::failed || choice.how == ChoiceKind::gave_up;
        if (fails) receipts_.write(run.award.task, turn);
        const bool wrote = fails && receipts_.has_written(run.award, run.key_of(choice.name));
        if (auto fault = wrote ? choose_after_writes(run, choice) : run.choose(choice))
            return fault;
        if (fails && receipts_.has_run_of(run.award.task))
            receipts_.on_failures(run.award.task, run.step_key(choice.name));
        if (choice.how == ChoiceKind::began) note_mark(run, choice.name, choice.value);
        if (is_urgent(choice) || run.is_batch_full()) run.urgent = write(run, {}, turn);
        if (discards) discard({run.award, choice.name});
        if (choice.how == ChoiceKind::gave_up) give_up({run.award, choice.name}, turn);
        if (!is_about_block(choice)) continue;
        const auto on_stored = [this, award = run.award, choice](bool counts, const Turn& later) {
            if (counts) blocks_.apply(*find(award), choice, later);
        };
        after(run, run.urgent, on_stored, turn);
    }
    // A requeue must see that a fallback began, even if it never ends.
    if (run.urgent != urgent && run.has_unwritten()) run.urgent = write(run, {}, turn);
    return std::nullopt;
}

// A client without choices does not replay them, so they no longer describe this call. It also
// cannot say whether it has replayed a call.
void StepService::strike_without_choices(RunSteps& run, const std::string& name, const Turn& turn) {
    run.makes_progress = true;
    const CallRecord* call = run.history.find(name);
    if (call == nullptr || call->choices.empty()) return;
    run.history.strike(name);
    run.unwritten.struck = {name};
    run.urgent = write(run, {}, turn);
}

void StepService::when_ready(RunSteps& run,
                             std::function<void(RunSteps* run, const Turn& turn)> then,
                             const Turn& turn) {
    const bool is_released = run.releasing.empty() && !blocks_.is_applying(run.award.task);
    if (is_released && run.urgent <= run.confirmed) return then(&run, turn);
    const auto go_on = [this, award = run.award,
                        then = keeping_context(std::move(then), turn)](const Turn& later) {
        RunSteps* stored = find(award);
        if (stored == nullptr || stored->releasing.empty()) return then(stored, later);
        stored->after_releases.emplace_back(then);
    };
    const auto on_stored = [this, task = run.award.task, go_on](bool counts, const Turn& later) {
        return counts ? blocks_.after(task, go_on, later) : go_on(later);
    };
    after(run, run.urgent, on_stored, turn);
}

void StepService::on(CallId call, const CallsBeginAsk& ask, const Turn& turn) {
    RunSteps* run = run_for(call, ask, turn);
    if (run == nullptr) return;
    // A request that begins nothing returns when a quorum has the output of its run.
    // A replaced run may get the lease of a lock that is now another task's.
    const bool is_in_doubt =
        run->holds_lock() ||
        (ask.steps.empty() ? !hooks_.output_of(run->award.task).empty()
                           : !workers_.standing_of(run->award, turn.now.boot_time).has_lease);
    if (is_in_doubt && (!ask.steps.empty() || ask.waits.empty())) {
        run->urgent = workers_.write_log(run->award, {}, turn.now.boot_time);  // tests the epoch
    }
    const auto begun = std::make_shared<Beginning>(Beginning{ask, ask.waits.size() + 1});
    const auto count_down = [this, call, award = run->award, begun](const Turn& later) {
        if (--begun->left == 0) answer_begin(call, award, begun, later);
    };
    const auto open_all = [this, call, begun, count_down](RunSteps* ready, const Turn& later) {
        if (ready == nullptr) return later.out.answer(call, Ok{BeginReport{}});
        for (const TaskWait& wait : begun->ask.waits) {
            const auto opened = [begun, count_down, name = wait.name](
                                    const std::optional<Error>& fault, const Turn& last) {
                if (fault) begun->refused.push_back({name, *fault});
                count_down(last);
            };
            test_and_open(*ready, wait, opened, later);
        }
        count_down(later);
    };
    when_ready(*run, open_all, turn);
}

void StepService::answer_begin(CallId call, const auction::Award& award,
                               const std::shared_ptr<Beginning>& begun, const Turn& turn) {
    RunSteps* run = workers_.follow_run(award) ? find(award) : nullptr;
    if (run == nullptr) return turn.out.answer(call, Ok{BeginReport{}});
    BeginReport report = run->report_on(begun->ask, begun->refused);
    report.suspend = workers_.standing_of(award, turn.now.boot_time).is_draining;
    std::uint64_t change = 0;
    for (const TaskStep& step : report.steps)
        change = std::max(change, run->find(step.name)->change);
    const auto answer = [call, report = std::move(report)](bool counts, const Turn& later) {
        later.out.answer(call, Ok{counts ? report : BeginReport{}}, Gate::open);  // I1
    };
    after(*run, change, answer, turn);
}

// The run ends in any case, so a choice that is refused only loses itself and the later ones.
void StepService::prepare_end(const Award& award, const std::optional<RunChoices>& choices,
                              std::optional<FailureTrace> failure, const Turn& turn,
                              bool declines) {
    if (!choices && is_same_field(failure.value_or(FailureTrace{}), {})) return;
    const auto given = award_of(award);
    RunSteps* run = given ? run_of(*given, turn) : nullptr;
    if (run == nullptr) return;
    static_cast<void>(take_choices(*run, choices, turn));
    if (run->has_unwritten()) write(*run, {}, turn);
    if (!failure || (declines && !run->may_strike && run->history.rules() != first_rules)) return;
    if (!run->has_room(2 * limits::traceback_bytes)) failure->traceback.clear();
    for (auction::LoggedChoices& part : report_of_failure(run->history, *failure)) {
        run->unwritten = std::move(part);
        write(*run, {}, turn);
    }
}

// ------------------------------------------------------------------------------------------ steps

void StepService::on(CallId call, const StepRecordAsk& ask, const Turn& turn) {
    RunSteps* run = run_for(call, ask, turn);
    if (run == nullptr) return;
    const auto refuse = [&](Error error) { turn.out.answer(call, Failed{std::move(error)}); };
    auto value = stored_value(blobs_, ask.value, limits::value_bytes, turn);
    if (!value) return refuse(value.error());
    const auto claimed = run->claim(ask.step, TaskStepKind::step);
    if (!claimed) return refuse(claimed.error());
    NamedStep& step = **claimed;
    if (step.result && step.result->value != *value) {
        return refuse({ErrorCode::conflict, "step_repeated",
                       "the step '" + printable(ask.step) + "' is recorded with another value",
                       "give each step of a task its own name", Changed::no});
    }
    if (!ask.choices) strike_without_choices(*run, ask.step, turn);
    const bool is_new = !step.result;
    std::optional<Error> stop;
    if (is_new) {
        auction::LogEntry entry{
            .name = ask.step, .value = std::move(*value), .recorded_ms = wall_ms(turn.now.wall)};
        entry.took = ask.took;
        if (ask.repeatable) note_mark(*run, ask.step, Value::Map{{"repeatable", true}});
        if (auto fault = run->admit(entry)) {
            run->steps.erase(ask.step);
            return refuse(std::move(*fault));
        }
        step.result = entry;
        if (const TaskId& task = run->award.task; receipts_.has_run_of(task))
            stop = receipts_.on_returned(task, run->step_key(ask.step), turn);
        step.change = write(*run, {{}, entry}, turn);
    }
    const auto answer = [call, stop](bool counts, const Turn& later) {
        if (counts && stop) return later.out.answer(call, Failed{*stop});
        later.out.answer(call, Ok{TaskReport{counts}}, Gate::open);  // the voters have stored it
    };
    // A client takes the response as proof of its epoch, and begins its next step without asking.
    after(*run, is_new || !ask.choices ? step.change : write(*run, {}, turn), answer, turn);
}

void StepService::on(CallId call, const TaskSaveAsk& ask, const Turn& turn) {
    RunSteps* run = run_for(call, ask, turn);
    if (run == nullptr) return;
    auto value = stored_value(blobs_, ask.value, limits::saved_in_head, turn);
    const auto fault = value ? run->admit_saved(*value) : value.error();
    if (fault) return turn.out.answer(call, Failed{*fault});
    const auto answer = [call](bool counts, const Turn& later) {
        later.out.answer(call, Ok{TaskReport{counts}}, Gate::open);
    };
    run->unwritten.has_saved = run->history.note_save();
    after(*run, write(*run, {.position = {}, .saved = std::move(*value)}, turn), answer, turn);
}

// ------------------------------------------------------------------------------------------ waits

void StepService::on(CallId call, const WaitOpenAsk& ask, const Turn& turn) {
    RunSteps* run = run_for(call, ask, turn);
    if (run == nullptr) return;
    const auto opened = [this, call, place = Place{run->award, ask.wait.name}](
                            const std::optional<Error>& fault, const Turn& later) {
        if (fault) return later.out.answer(call, Failed{*fault});
        const NamedStep* step = find(place);
        WaitReport report{step != nullptr};
        if (step != nullptr && find(place.award)->is_confirmed(*step)) {
            report.steps.push_back(step->ended());
        }
        later.out.answer(call, Ok{std::move(report)});
    };
    open_when_ready(*run, ask.wait, ask.choices.has_value(), opened, turn);
}

void StepService::on(CallId call, const WaitsAwaitAsk& ask, const Turn& turn) {
    RunSteps* run = run_for(call, ask, turn);
    if (run == nullptr) return;
    if (ask.names.empty()) return turn.out.answer(call, Failed{step_malformed("no wait is named")});
    std::vector<auction::Wait> shown;
    bool has_ended = false;
    for (const std::string& name : ask.names) {
        const NamedStep* step = run->find(name);
        if (step == nullptr || !(step->result || step->is_open)) {
            return turn.out.answer(call, Failed{wait_unknown(name)});
        }
        has_ended = has_ended || run->is_confirmed(*step) || step->fault;
        if (step->wait) auction::add_shown(shown, {&*step->wait, 1});
    }
    const auction::Award award = run->award;
    Await& await = awaits_[call] = {award, ask.names};
    if (has_ended) return answer_await(call, turn);
    const BootTime now = turn.now.boot_time;
    if (ask.options.timeout > Duration{0}) timeouts_.set(call, now + ask.options.timeout);
    if (ask.options.idle) {
        await.loan = calls_.ask(SlotLendAsk{award.task.hex()});
        permits_.lend(call, award.task);
        workers_.set_waits(award.task, call, std::move(shown), now);
    }
    for (const std::string& name : ask.names) {
        NamedStep& step = *run->find(name);
        step.awaits.insert(call);
        const auto on_confirmed = [this, call](bool /*counts*/, const Turn& /*later*/) {
            answerable_.insert(call);
            has_new_answers_ = true;
        };
        if (step.result) after(*run, step.change, on_confirmed, turn);
        if (!step.result && !step.follower) follow({award, name}, turn);
    }
}

void StepService::answer_await(CallId call, const Turn& turn) {
    const auto found = awaits_.find(call);
    if (found == awaits_.end()) return static_cast<void>(answerable_.erase(call));
    Await& await = found->second;
    RunSteps* run = find(await.award);
    // A client takes any response as proof that its urgent choices are stored.
    if (run != nullptr && run->urgent > run->confirmed)
        return static_cast<void>(answerable_.insert(call));
    const auto has_ended = [&](const std::string& name) {
        return run->is_confirmed(*run->find(name));
    };
    const bool needs_permit = run != nullptr && await.loan &&
                              (!await.is_late || std::ranges::any_of(await.names, has_ended));
    if (needs_permit && !permits_.reclaim(call)) {
        // Without its waits, a handler that cannot return is reported as stuck.
        if (!std::exchange(await.is_rejoining, true)) {
            workers_.set_waits(await.award.task, call, {}, turn.now.boot_time);
        }
        return;
    }
    WaitReport report{run != nullptr};
    std::optional<Error> fault;
    std::size_t bytes = 0;
    for (const std::string& name : await.names) {
        const NamedStep* step = run == nullptr ? nullptr : run->find(name);
        if (step == nullptr || bytes > awaited_bytes_max) break;
        if (step->fault) fault = step->fault;
        if (!run->is_confirmed(*step)) continue;
        report.steps.push_back(step->ended());
        bytes += step->result->whole_bytes();
    }
    if (fault && report.steps.empty()) {
        turn.out.answer(call, Failed{*fault});
    } else {
        turn.out.answer(call, Ok{std::move(report)});
    }
    end_await(call);
}

void StepService::end_await(CallId call) {
    answerable_.erase(call);
    const auto ended = awaits_.extract(call);
    if (!ended) return;
    const Await& await = ended.mapped();
    timeouts_.clear(call);
    for (const std::string& name : await.names) {
        if (NamedStep* step = find(Place{await.award, name})) step->awaits.erase(call);
    }
    if (!await.loan) return;
    calls_.end(*await.loan);
    permits_.end_loan(call);
    workers_.set_waits(await.award.task, call, {}, ticked_);
}

void StepService::on_call_ended(CallId call) {
    end_await(call);
    receipts_.on_call_ended(call);
}

// ------------------------------------------------------------------------------------ suspensions

void StepService::prepare(CallId call, const TaskSuspendAsk& ask, const Suspend& suspend,
                          const Turn& turn) {
    const auto award = award_of(ask.award);
    if (!award) return turn.out.answer(call, Failed{award.error()});
    std::vector<std::string> names = ask.names;
    if (ask.wait) names.push_back(ask.wait->name);
    const auto opened = [this, award = *award, names, suspend](const std::optional<Error>& fault,
                                                               const Turn& later) {
        if (fault) return suspend(award, tl::unexpected(*fault), later);
        RunSteps* run = find(award);
        if (run == nullptr) return suspend(award, std::vector<auction::Wait>(), later);
        if (run->has_unwritten()) write(*run, {}, later);
        suspend(award, waits_to_suspend(*run, names, later.now), later);
    };
    const auto run = run_for(*award, turn);
    if (!run) return opened(run.error(), turn);
    if (*run == nullptr) return suspend(*award, std::vector<auction::Wait>(), turn);
    if (names.empty() && !ask.choices) return opened(step_malformed("no wait is named"), turn);
    if (const auto fault = take_choices(**run, ask.choices, turn)) return opened(fault, turn);
    if (ask.wait) return open_when_ready(**run, *ask.wait, ask.choices.has_value(), opened, turn);
    when_ready(
        **run, [opened](RunSteps*, const Turn& later) { opened(std::nullopt, later); }, turn);
}

// ------------------------------------------------------------------------------------------- time

void StepService::on_tick(const Turn& turn) {
    const BootTime now = ticked_ = turn.now.boot_time;
    for (const auction::LogNews& news : workers_.take_log_news()) {
        RunSteps* run = find(news.award);
        if (run != nullptr && !news.confirmed) end_run(news.award.task, turn);
        if (run == nullptr || !news.confirmed) continue;
        run->confirmed = *news.confirmed;
        while (!run->waiting.empty() && run->waiting.begin()->first <= run->confirmed) {
            run->waiting.extract(run->waiting.begin()).mapped()(true, turn);
        }
    }
    std::vector<std::uint64_t> topics = owned_.take_news();
    for (const std::uint64_t topic : probes_.events.take_news()) topics.push_back(topic);
    for (const std::uint64_t topic : topics) {
        alarms_.notify(topic, now);
        auto each = listeners_.lower_bound({topic, {}});
        for (; each != listeners_.end() && each->first == topic; ++each)
            timers_.set(each->second, now);
    }
    while (const auto key = timers_.take_due(now)) on_timer(*key, turn);
    while (const auto call = timeouts_.take_due(now)) {
        awaits_.at(*call).is_late = true;
        answerable_.insert(*call);
    }
    duties_.on_tick(turn);
    receipts_.on_tick(turn);
    closing_.forget_sealed();
    blocks_.on_tick(turn);
    owned_.on_tick(turn);
    probes_.events.on_tick(turn);
    has_new_answers_ = false;
    for (const CallId call : std::set(answerable_)) answer_await(call, turn);
}

std::optional<BootTime> StepService::next_deadline() const {
    if (has_new_answers_ || workers_.has_log_news() || probes_.events.is_due()) return BootTime{};
    const auto owned = earlier(owned_.next_deadline(), blocks_.next_deadline());
    return earlier(earlier(timers_.next(), timeouts_.next()),
                   earlier(earlier(duties_.next_deadline(), receipts_.next_deadline()), owned));
}

STARLING_REGISTER_SERVICE(StepService)

}  // namespace starling::node
