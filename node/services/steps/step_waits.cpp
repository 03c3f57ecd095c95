// Step service: opening the waits of a handler, and following them until they end.
#include "node/kit/carried_causes.hpp"
#include "node/kit/voter_clock.hpp"
#include "node/services/steps/step_service.hpp"
#include "node/services/steps/wait_opening.hpp"
#include "node/services/steps/wait_release.hpp"
#include "node/services/tasks/task_values.hpp"

#include <algorithm>
#include <memory>

namespace starling::node {
namespace {

constexpr Duration wait_retried_after = std::chrono::milliseconds{500};
// Timers run on the boot-time clock, and nothing reports that the voters' clocks have stepped.
constexpr Duration wait_tested_within = std::chrono::seconds{30};

// Ends the loan of a slot when the wait has been opened, or the run is over.
struct LoanUntilOpened {
    ServiceCalls* calls;
    CallId loan;

    void operator()(const std::optional<Error>& /*fault*/, const Turn& /*turn*/) const {
        calls->end(loan);
    }
};

// The subtasks that fill the pool may need the slot of a parent that waits for room in it.
void lend_until_opened(NamedStep& step, const TaskId& parent, ServiceCalls& calls) {
    const auto is_loan = [](const WaitOpened& each) {
        return each.target<LoanUntilOpened>() != nullptr;
    };
    if (step.openers.empty() || std::ranges::any_of(step.openers, is_loan)) return;
    step.openers.emplace_back(LoanUntilOpened{&calls, calls.ask(SlotLendAsk{parent.hex()})});
}

}  // namespace

// ---------------------------------------------------------------------------------------- opening

void StepService::open_when_ready(RunSteps& run, const TaskWait& wait, bool has_choices,
                                  const WaitOpened& opened, const Turn& turn) {
    if (!has_choices) strike_without_choices(run, wait.name, turn);
    const auto on_ready = [this, wait, opened](RunSteps* ready, const Turn& later) {
        if (ready == nullptr) return opened(std::nullopt, later);
        open(*ready, wait, opened, later);
    };
    when_ready(run, on_ready, turn);
}

// A question or subtask that has ended since the last run takes part in the order of outcomes.
void StepService::test_and_open(RunSteps& run, const TaskWait& wait, const WaitOpened& opened,
                                const Turn& turn) {
    const NamedStep* step = run.find(wait.name);
    const bool may_have_ended = (wait.question || wait.task) && step != nullptr &&
                                step->kind == wait.kind && step->wait && !step->result &&
                                !step->is_open && !step->is_of_earlier_life;
    if (!may_have_ended) return open(run, wait, opened, turn);
    const auto on_probed = [this, award = run.award, wait, opened](Probed probed,
                                                                   const Turn& later) {
        if (find(award) == nullptr) return opened(std::nullopt, later);
        if (probed.has_entry()) complete({award, wait.name}, std::move(probed), later);
        open_when_ready(*find(award), wait, true, opened, later);
    };
    probes_.probe(auction::Wait(*step->wait), keeping_context(on_probed, turn), turn);
}

void StepService::open(RunSteps& run, const TaskWait& wait, WaitOpened opened, const Turn& turn) {
    const bool is_owned = owned_by(wait) != auction::Owned::nothing;
    const auto fault = is_owned ? owned_.fault_in(run, wait) : fault_in_wait(wait);
    if (fault) return opened(fault, turn);
    const auto is_parent = [&](const std::string& name) {
        return task_named(name) == run.award.task;
    };
    if (wait.task && std::ranges::any_of(wait.task->after, is_parent)) {
        return opened(step_malformed("a subtask cannot run after its parent"), turn);
    }
    if (run.history.is_given_up(wait.name)) {
        return opened(step_malformed("the wait was cancelled, and has not begun again"), turn);
    }
    const auto claimed = run.claim(wait.name, wait.kind);
    if (!claimed) return opened(claimed.error(), turn);
    NamedStep& step = **claimed;
    const Place place{run.award, wait.name};
    step.openers.push_back(std::move(opened));
    if (step.openers.size() > 1) return;
    if (step.result || step.is_open) return tell_opened(place, std::nullopt, turn);
    step.request = wait;
    step.traceparent = traceparent_of(cause_of_call(turn));
    if (wait.task) adopt_cause_of_call(step.request->task->trace, turn);
    if (wait.motion) adopt_cause_of_call(step.request->motion->trace, turn);
    // Another node may have granted the earlier request, and two grants of one id can both count.
    if (wait.reservation && step.wait) step.is_of_earlier_life = true;
    go_on_opening(place, turn);
}

void StepService::go_on_opening(const Place& place, const Turn& turn) {
    const NamedStep& step = *find(place);
    if (step.wait && step.kind == TaskStepKind::owned) return pursue_owned(place, turn);
    if (step.wait && step.is_of_earlier_life) return try_earlier_life(place, turn);
    if (step.wait) return start(place, turn);
    if (!step.request->duration) return record_opening(place, 0, turn);
    const auto on_time = [this, place](const Result<std::uint64_t>& now_ms, const Turn& later) {
        if (now_ms) return record_opening(place, *now_ms, later);
        on_started(place, now_ms.error(), later);
    };
    clock_.read(on_time, turn);
}

// A subtask that was done, or a question that was answered, still counts after a requeue.
void StepService::try_earlier_life(const Place& place, const Turn& turn) {
    if (find(place)->kind == TaskStepKind::subtask) return resume_subtask(place, turn);
    const auto on_probed = [this, place](Probed probed, const Turn& later) {
        NamedStep* step = find(place);
        if (step == nullptr) return;
        if (probed.state == Probed::State::succeeded) {
            complete(place, std::move(probed), later);
            return tell_opened(place, step->fault, later);
        }
        if (probed.is_retry) {
            return timers_.set({place.award.task, place.name}, later.now.boot_time + *probed.left);
        }
        open_anew(place, later);
    };
    probes_.probe(auction::Wait(*find(place)->wait), on_probed, turn);
}

void StepService::open_anew(const Place& place, const Turn& turn) {
    NamedStep& step = *find(place);
    if (step.kind == TaskStepKind::owned) stop_following(place);
    step.wait.reset();
    step.is_of_earlier_life = false;
    go_on_opening(place, turn);
}

// I2
void StepService::record_opening(const Place& place, std::uint64_t now_ms, const Turn& turn) {
    NamedStep* step = find(place);
    if (step == nullptr) return;
    RunSteps& run = *find(place.award);
    auction::Wait wait = first_wait_of(*step->request, run, now_ms);
    owned_.enqueue(wait, *step->request, turn.now);
    if (needs_opening(*step->request)) {
        auction::LogEntry entry{wait.name,     wait.kind, true,
                                encoded(wait), {},        wall_ms(turn.now.wall)};
        if (has_release(wait.kind)) entry.only_life = run.epoch.life();
        if (const auto fault = run.admit(entry)) return tell_opened(place, fault, turn);
        step->change = write(run, {{}, std::move(entry)}, turn);
    }
    step->wait = wait;
    ++step->openings;
    const auto on_confirmed = [this, place](bool counts, const Turn& later) {
        if (counts) start(place, later);
    };
    after(run, step->change, on_confirmed, turn);
}

void StepService::start(const Place& place, const Turn& turn) {
    NamedStep& step = *find(place);
    if (step.kind == TaskStepKind::owned) return pursue_owned(place, turn);
    auction::Wait& wait = *step.wait;
    TaskWait request = *step.request;
    if (request.question) {
        request.question->id = wait.subject;
        request.question->evidence.source = EvidenceSource::asker;
        const auto on_asked = [this, place](const Result<HumanQuestion>& asked, const Turn& later) {
            on_started(place, asked ? std::nullopt : std::optional(asked.error()), later);
        };
        calls_.ask(QuestionOpenAsk{std::move(*request.question), step.traceparent}, on_asked);
        return;
    }
    if (request.task) return offer_subtask(place);
    wait.types = std::move(request.types);
    wait.subject = std::move(request.subject);
    for (const std::uint64_t topic : wait.topics()) {
        listeners_.insert({topic, {place.award.task, place.name}});
    }
    on_started(place, std::nullopt, turn);
}

// If an earlier run has used other arguments, its question or subtask is the one that counts.
void StepService::on_started(const Place& place, const std::optional<Error>& fault,
                             const Turn& turn) {
    NamedStep* step = find(place);
    if (step == nullptr) return;
    if (fault && may_pass(*fault)) {
        if (step->kind == TaskStepKind::subtask && fault->code == ErrorCode::overloaded) {
            lend_until_opened(*step, place.award.task, calls_);
        }
        return timers_.set({place.award.task, place.name}, turn.now.boot_time + wait_retried_after);
    }
    if (fault && fault->name != "key_differs" && fault->name != "id_differs") {
        return tell_opened(place, fault, turn);
    }
    step->is_open = true;
    step->request.reset();
    const bool is_tested = step->kind == TaskStepKind::sleep || step->kind == TaskStepKind::event;
    if (!step->follower) follow(place, turn);
    if (!is_tested) tell_opened(place, std::nullopt, turn);
}

void StepService::tell_opened(const Place& place, const std::optional<Error>& fault,
                              const Turn& turn) {
    NamedStep& step = *find(place);
    step.request.reset();
    const auto tell = [openers = std::exchange(step.openers, {}), fault](bool /*counts*/,
                                                                         const Turn& later) {
        for (const WaitOpened& opened : openers) opened(fault, later);
    };
    after(*find(place.award), step.change, tell, turn);
}

// --------------------------------------------------------------------------------------- subtasks

void StepService::offer_subtask(const Place& place) {
    NamedStep& step = *find(place);
    TaskOffer offer = *step.request->task;
    offer.key = step.wait->subject;
    offer.within = place.award.task.hex();
    const auto parent = workers_.follow_run(place.award);
    if (parent && offer.priority == 0 && step.request->inherits_priority)
        offer.priority = parent->record->spec.priority;
    const auto on_news = [this, place](const Result<TaskInfo>& task, const Turn& later) {
        NamedStep* followed = find(place);
        if (followed == nullptr) return;
        if (!task || auction::is_final(task->state)) followed->follower.reset();
        if (followed->is_open) {
            return on_followed(place, probes_.of_task(*followed->wait, task, later), later);
        }
        const bool may_be_shelved = task ? task->resumable : task.error().name == "key_differs";
        if (may_be_shelved) return resume_subtask(place, later);
        on_started(place, task ? std::nullopt : std::optional(task.error()), later);
    };
    step.follower = calls_.ask(TaskOfferAsk{std::move(offer), true}, on_news);
}

// The empty write proves that this run still counts. Otherwise it could resume a subtask that a
// later run has given up, or that the end of the parent has stopped.
void StepService::resume_subtask(const Place& place, const Turn& turn) {
    RunSteps& run = *find(place.award);
    if (const auto follower = std::exchange(find(place)->follower, {})) calls_.end(*follower);
    const auto on_confirmed = [this, place, life = run.epoch.life(),
                               task = find(place)->wait->task](bool counts, const Turn& /*later*/) {
        NamedStep* step = find(place);
        const bool is_wanted = counts && step != nullptr && (step->is_open || step->request);
        if (!is_wanted || !step->wait || step->wait->task != task) return;
        if (step->follower) calls_.end(*step->follower);
        SubtaskResumeAsk ask{task, life, step->request ? step->request->task : std::nullopt};
        if (ask.offer) {
            ask.offer->key = step->wait->subject;
            ask.offer->within = place.award.task.hex();
        }
        step->follower = calls_.ask(
            std::move(ask), [this, place](const Result<TaskInfo>& resumed, const Turn& then) {
                on_resumed(place, resumed, then);
            });
    };
    after(run, write(run, {}, turn), on_confirmed, turn);
}

void StepService::on_resumed(const Place& place, const Result<TaskInfo>& task, const Turn& turn) {
    NamedStep* step = find(place);
    if (step == nullptr) return;
    step->follower.reset();
    if (!step->request) {
        const Duration rest = task ? Duration{0} : wait_retried_after;
        return timers_.set({place.award.task, place.name}, turn.now.boot_time + rest);
    }
    if (!task) {
        const bool is_replaced =
            task.error().code == ErrorCode::not_found || task.error().name == "key_differs";
        return is_replaced ? open_anew(place, turn) : on_started(place, task.error(), turn);
    }
    Probed probed = probes_.of_task(*step->wait, task, turn);
    if (!probed.has_entry()) return on_started(place, std::nullopt, turn);
    complete(place, std::move(probed), turn);
    tell_opened(place, step->fault, turn);
}

// -------------------------------------------------------------------------------------- following

// A question or subtask has a call that waits for its end. Other waits are tested.
void StepService::follow(const Place& place, const Turn& turn) {
    NamedStep& step = *find(place);
    if (step.kind == TaskStepKind::owned) return pursue_owned(place, turn);
    const auto on_end = [this, place](const auto& ended, const Turn& later) {
        NamedStep* followed = find(place);
        if (followed == nullptr) return;
        followed->follower.reset();
        if constexpr (std::same_as<decltype(ended), const Result<TaskInfo>&>) {
            on_followed(place, probes_.of_task(*followed->wait, ended, later), later);
        } else {
            on_followed(place, WaitProbes::of_question(*followed->wait, ended, later.now), later);
        }
    };
    if (step.kind == TaskStepKind::subtask) {
        step.follower = calls_.ask(TaskWatchAsk{step.wait->task.hex()}, on_end);
    } else if (step.kind == TaskStepKind::human) {
        step.follower = calls_.ask(QuestionWaitAsk{step.wait->subject}, on_end);
    } else if (std::exchange(step.is_probing, true)) {
        step.probes_again = true;
    } else {
        const auto on_probed = [this, place](Probed probed, const Turn& later) {
            on_followed(place, std::move(probed), later);
        };
        probes_.probe(find(place.award)->wait_of(step), on_probed, turn);
    }
}

void StepService::pursue_owned(const Place& place, const Turn& turn) {
    NamedStep& step = *find(place);
    step.probes_again = std::exchange(step.is_probing, true);
    if (step.probes_again) return;
    if (!step.is_of_earlier_life)
        listeners_.insert({step.wait->topics().front(), {place.award.task, place.name}});
    const auto then = [this, place, opens = step.request.has_value()](Result<Probed> probed,
                                                                      const Turn& later) {
        NamedStep* owned = find(place);
        if (owned == nullptr) return;
        owned->is_probing = false;
        if (owned->request) {
            if (!opens) return go_on_opening(place, later);  // it was given up, and began again
            if (!probed) return on_started(place, probed.error(), later);
            if (owned->is_of_earlier_life && !probed->has_entry()) {
                owned->is_of_earlier_life = false;
                return probed->left ? go_on_opening(place, later) : open_anew(place, later);
            }
            owned->is_open = true;
            owned->request.reset();
        }
        // The client opens the wait again, and then gets the refusal.
        owned->is_refused = !probed && !may_pass(probed.error()) && owned->is_open;
        if (owned->is_refused) return stop_following(place);
        on_followed(place, probed.value_or(Probed{.left = wait_retried_after}), later);
    };
    owned_.pursue(*find(place.award), step, then, turn);
}

void StepService::on_followed(const Place& place, Probed probed, const Turn& turn) {
    NamedStep* step = find(place);
    if (step == nullptr) return;
    if (probed.is_shelved) return resume_subtask(place, turn);
    step->is_probing = false;
    const bool probes_again = std::exchange(step->probes_again, false);
    if (!step->is_open) return;  // it was given up during the test
    // Another wait of this run may have taken the event meanwhile.
    if (find(place.award)->has_taken(probed.entry)) return follow(place, turn);
    const bool is_abandoned = step->awaits.empty() && step->openers.empty();
    if (step->kind == TaskStepKind::event && is_abandoned) return;
    if (probed.has_entry()) {
        complete(place, std::move(probed), turn);
    } else {
        if (probed.state == Probed::State::missing) probed.left = 10 * wait_retried_after;
        if (probes_again) probed.left = Duration{0};
        if (probed.left) {
            timers_.set({place.award.task, place.name},
                        turn.now.boot_time + std::min(*probed.left, wait_tested_within));
        }
    }
    if (!step->openers.empty()) tell_opened(place, step->fault, turn);
}

void StepService::complete(const Place& place, Probed probed, const Turn& turn) {
    RunSteps& run = *find(place.award);
    NamedStep& step = *run.find(place.name);
    if (step.result || run.history.is_given_up(place.name)) return;
    if (probed.state == Probed::State::failed) probed.entry.only_life = run.epoch.life();
    step.fault = run.admit(probed.entry);
    if (!step.fault) {
        step.result = probed.entry;
        step.change = write(run, {{}, std::move(probed.entry)}, turn);
    }
    const auto on_confirmed = [this, place](bool /*counts*/, const Turn& /*later*/) {
        const NamedStep* ended = find(place);
        if (ended == nullptr) return;
        answerable_.insert(ended->awaits.begin(), ended->awaits.end());
        has_new_answers_ = true;
    };
    after(run, step.change, on_confirmed, turn);
}

void StepService::on_timer(const StepKey& key, const Turn& turn) {
    RunSteps& run = runs_.at(key.first);
    const NamedStep& step = *run.find(key.second);
    const Place place{run.award, key.second};
    if (run.releasing.contains(key.second)) return release(place, turn);
    if (step.result || step.follower) return;
    if (step.request) return go_on_opening(place, turn);
    const bool is_tested = step.kind == TaskStepKind::sleep || step.kind == TaskStepKind::event;
    if (step.is_open && (!is_tested || step.is_probing || !step.awaits.empty()))
        follow(place, turn);
}

// --------------------------------------------------------------------------------------- giving up

void StepService::stop_following(const Place& place) {
    NamedStep& step = *find(place);
    const StepKey key{place.award.task, place.name};
    timers_.clear(key);
    if (const auto follower = std::exchange(step.follower, {})) calls_.end(*follower);
    step.is_open = false;
    for (const CallId call : step.awaits) {
        awaits_.at(call).is_late = true;
        answerable_.insert(call);
        has_new_answers_ = true;
    }
    if (!step.wait) return;
    for (const std::uint64_t topic : step.wait->topics()) listeners_.erase({topic, key});
}

void StepService::discard(const Place& place) {
    NamedStep* step = find(place);
    if (step == nullptr || !step->result || !step->openers.empty()) return;
    stop_following(place);
    step->result.reset();
    step->wait.reset();
    step->is_of_earlier_life = false;
}

// An event is free at once, because the wait that takes it next is logged after the choice.
void StepService::give_up(const Place& place, const Turn& turn) {
    NamedStep* step = find(place);
    if (step == nullptr || step->kind == TaskStepKind::step) return;
    RunSteps& run = *find(place.award);
    if (!run.history.is_given_up(place.name) || run.releasing.contains(place.name)) return;
    if (step->kind == TaskStepKind::event && step->result) {
        run.free_event(*step);
        for (const auto& [name, other] : run.steps) {
            if (other.kind != TaskStepKind::event || other.awaits.empty() || !other.is_open)
                continue;
            timers_.set({place.award.task, name}, turn.now.boot_time);
        }
    }
    if (!step->openers.empty()) {
        step->openers.emplace_back(
            [this, place](const auto& /*fault*/, const Turn& later) { give_up(place, later); });
        return;
    }
    stop_following(place);
    if (step->kind == TaskStepKind::owned) step->result.reset();
    if (!has_release(step->kind) || !step->wait || step->result) return;
    if (step->kind != TaskStepKind::subtask) step->is_of_earlier_life = true;
    run.releasing.emplace(place.name, *step->wait);
    const auto on_stored = [this, place](bool counts, const Turn& later) {
        if (counts) release(place, later);
    };
    after(run, run.urgent, on_stored, turn);
}

void StepService::release(const Place& place, const Turn& turn) {
    const auto done = [this, place](bool is_released, const Turn& later) {
        RunSteps* run = find(place.award);
        if (run == nullptr) return;
        const StepKey key{place.award.task, place.name};
        if (!is_released) return timers_.set(key, later.now.boot_time + wait_retried_after);
        run->releasing.erase(place.name);
        run->unwritten.freed.push_back(place.name);
        if (run->is_batch_full()) write(*run, {}, later);
        if (!run->releasing.empty()) return;
        for (const auto& then : std::exchange(run->after_releases, {})) then(run, later);
    };
    const auction::Wait wait = find(place.award)->releasing.at(place.name);
    if (wait.kind != TaskStepKind::owned) return release_wait(calls_, wait, done);
    owned_.abandon(wait, owned_.run_of(*find(place.award)), done, turn);
}

void StepService::check(Invariants& found) const {
    std::size_t timers = 0;
    std::size_t listeners = 0;
    std::set<CallId> awaiting = answerable_;
    for (const auto& [task, run] : runs_) {
        run.check(found);
        for (const auto& [name, step] : run.steps) {
            if (timers_.has({task, name})) ++timers;
            const auto topics = step.wait ? step.wait->topics() : std::vector<std::uint64_t>();
            for (const std::uint64_t topic : std::set(topics.begin(), topics.end()))
                listeners += listeners_.count({topic, {task, name}});
            for (const CallId call : step.awaits) {
                found.require(awaits_.contains(call) && awaits_.at(call).award == run.award,
                              "StepService: a wait lists only open calls of its run");
                awaiting.insert(call);
            }
        }
    }
    found.require(timers_.size() == timers && listeners_.size() == listeners,
                  "StepService: each timer and listener belongs to a wait of a current run");
    std::size_t timeouts = 0;
    for (const auto& [call, await] : awaits_) {
        found.require(awaiting.contains(call), "StepService: each call will be answered (I4)");
        if (timeouts_.has(call)) ++timeouts;
    }
    found.require(timeouts_.size() == timeouts, "StepService: only an open call has a timeout");
}

}  // namespace starling::node
