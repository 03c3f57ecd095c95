#include "sim/clients/progress_load.hpp"

#include "features/consults/calls.hpp"
#include "features/schedules/calls.hpp"
#include "node/calls/limits.hpp"
#include "node/calls/mail.hpp"
#include "node/calls/policy.hpp"
#include "node/calls/votes.hpp"
#include "node/kit/schedule_times.hpp"
#include "node/services/gates/permit_frames.hpp"
#include "sim/plan/deadlines.hpp"

#include <array>

namespace starling::sim {
namespace {

using namespace std::chrono_literals;

// In the order of ProgressLoad::Sort.
constexpr std::array progress_invariants{"tasks_go_on",     "limited_tasks_go_on", "groups_go_on",
                                         "schedules_go_on", "locks_go_on",         "limits_go_on",
                                         "votes_go_on",     "mail_goes_on"};

constexpr std::uint64_t progress_job_stream = 0x70726700ULL << 32U;
constexpr Duration progress_repeat_after = 250ms;
constexpr Duration progress_work_max = 300ms;
constexpr std::size_t progress_names = 3;  // of schedules, locks and limits, whose homes differ
constexpr const char* progress_output_type = "progress-done";
constexpr const char* progress_timer_skill = "progress-timer";

// Where a job can be handled. Skills, groups and mailboxes are named after it.
std::string progress_place(std::optional<std::uint32_t> host) {
    return host ? "progress-" + std::to_string(*host + 1) : "progress-any";
}

std::string progress_name(std::size_t number) {
    return "progress-" + std::to_string(number % progress_names);
}

std::string progress_id(std::size_t number) {
    return "progress-job-" + std::to_string(number);
}

}  // namespace

ProgressLoad::ProgressLoad(const LoadSetup& setup, const Plan& plan, Findings& findings)
    : WorkerLoad(setup, findings, Pace(setup, progress_job_stream),
                 Rng(setup.seed, progress_job_stream - 1), {}),
      bound_(progress_within(plan)) {
    if (setup.rate == 0) return;
    periods_ = fault_periods(plan);
    for (const char* each : progress_invariants) expect({each});
    after(setup.from / 2, [this] {
        prepare_mesh();
        attach_all();
    });
}

template <class Ask>
void ProgressLoad::insist(std::uint32_t host, const Ask& request) {
    ask(host, request, [this, host, request](const auto& answer) {
        if (!answer) after(progress_repeat_after, [this, host, request] { insist(host, request); });
    });
}

template <class Ask, class Then>
void ProgressLoad::attach(std::uint32_t host, const std::string& name, const Ask& request,
                          Then then) {
    if (attached_.contains({host, name})) return;
    const auto on_item = [this, host, name, then](ByteView body, bool last) {
        if (last) attached_.erase({host, name});
        if (const auto item = node::answer_from<typename Ask::Answer>(decoder_, body)) then(*item);
    };
    if (follow(host, request, on_item)) attached_.emplace(host, name);
}

template <class Ask>
void ProgressLoad::report(std::uint32_t host, const Ask& request, std::function<void()> then) {
    after(rng_.between(0ms, progress_work_max), [this, host, request, then = std::move(then)] {
        ask(host, request, [then](const auto& reported) {
            if (reported && reported->counts) then();
        });
    });
}

void ProgressLoad::prepare_mesh() {
    const Value::Map rule{{"max_running", 4}};
    Value::Map skills{{progress_place(std::nullopt) + "-limited", rule}};
    for (std::uint32_t host = 0; host < clients_->hosts(); ++host) {
        skills[progress_place(host) + "-limited"] = rule;
    }
    const Value::Map policy{{"skills", skills}};
    insist(any_host(), node::WriteAsk{{node::policy_replacement(policy)}});
    for (std::size_t number = 0; number < progress_names; ++number) {
        insist(any_host(),
               node::LimitSetAsk{progress_name(number), {1000 * LimitAmount::one}, {"EUR", {}}});
        insist(any_host(), node::ScheduleSetAsk{{.name = progress_name(number),
                                                 .skill = progress_timer_skill,
                                                 .payload = number,
                                                 .every = 2s,
                                                 .overlap = ScheduleOverlap::allow}});
    }
}

void ProgressLoad::attach_all() {
    after(workers_return, [this] { attach_all(); });
    for (std::uint32_t host = 0; host < clients_->hosts(); ++host) {
        if (clients_->state_of(host) != ProcessState::running) continue;
        const std::string own = progress_place(host);
        const std::string any = progress_place(std::nullopt);
        const node::TaskServeAsk worker{
            {{own, any, own + "-limited", any + "-limited", progress_timer_skill}, 8, own}};
        attach(host, "tasks", worker, [this, host](const node::AssignmentNews& news) {
            if (news.stop == TaskStop::none) run_task(host, news.assignment);
        });
        const node::ConsultServeAsk elector{{own, std::string(node::vote_topic), own}};
        attach(host, "votes", elector, [this, host](const Consultation& request) {
            if (request.phase != ConsultPhase::asked) return;
            const node::ConsultAnswerAsk ballot{request.id, Value::Map{{"option", "yes"}}, false,
                                                ""};
            after({}, [this, host, ballot] { ask(host, ballot, [](const auto&) {}); });
        });
        attach_handlers(host, own);
        attach_handlers(host, any);
    }
}

void ProgressLoad::attach_handlers(std::uint32_t host, const std::string& place) {
    GroupOptions group{.group = place, .type = place};
    group.out = progress_output_type;
    group.slots = 4;
    group.since_ms = 0;
    attach(host, "events of " + place, node::GroupServeAsk{group},
           [this, host](const GroupWork& work) {
               if (work.events.empty()) return;
               report(host,
                      node::GroupReportAsk{{.id = work.id, .output = work.events.front().data}},
                      [this, number = number_in(work.events.front().data)] { end_job(number); });
           });
    attach(host, "mail of " + place, node::MailReceiveAsk{place},
           [this, host](const MailDelivery& delivery) {
               if (delivery.work.empty()) return;
               report(host, node::MailReportAsk{delivery.work},
                      [this, number = number_in(delivery.message.data)] { end_job(number); });
           });
}

void ProgressLoad::drop_runs(std::uint32_t host) {
    std::erase_if(attached_, [&](const auto& each) { return each.first == host; });
}

void ProgressLoad::run_task(std::uint32_t host, const Assignment& task) {
    report(host, node::TaskFinishAsk{task.award, true}, [this, task] {
        if (task.skill != progress_timer_skill) return;
        const Duration due =
            std::chrono::milliseconds{node::due_time_in_key(task.key)} - plan_epoch;
        for (std::size_t number = 0; number < jobs_.size(); ++number) {
            const Job& job = jobs_[number];
            const bool is_its = number % progress_names == number_in(task.payload);
            if (job.sort == Sort::schedule && is_its && job.began <= due) end_job(number);
        }
    });
}

void ProgressLoad::add_task(std::uint64_t /*number*/) {
    const std::size_t number = jobs_.size();
    const auto sort = static_cast<Sort>(number % progress_invariants.size());
    WorkEnds ends;
    if (sort != Sort::schedule) ends.client = any_host();
    const bool has_worker = sort <= Sort::group || sort == Sort::mail;
    if (has_worker && rng_.chance(1, 2)) ends.worker = any_host();
    jobs_.push_back({sort, ends, now_});
    // A new gatekeeper first waits for the permits of its predecessor.
    const Duration bound = bound_ + (sort == Sort::limited ? node::permit_memory : 0s);
    if (const FaultPeriod* period = period_that_owes(periods_, ends, now_, bound)) {
        const Duration left = std::max(now_, period->from) + bound - now_;
        // On a slow disk, the response to the last look can come after the deadline.
        for (const Duration early : {4 * progress_repeat_after, progress_repeat_after}) {
            after(std::max(Duration{}, left - early), [this, number] { look_up(number); });
        }
        after(left, [this, number, period] { judge(number, *period); });
    }
    start(number);
}

void ProgressLoad::start(std::size_t number) {
    const Job& job = jobs_[number];
    const std::string place = progress_place(job.ends.worker);
    switch (job.sort) {
        case Sort::task:
        case Sort::limited:
            return offer(number);
        case Sort::lock:
            return lock(number);
        case Sort::limit:
            return reserve(number);
        case Sort::vote:
            return vote(number);
        case Sort::schedule:
            return;
        case Sort::group: {
            const Publication event{.type = place, .data = number, .subject = progress_id(number)};
            return insist(*job.ends.client, node::WriteAsk{{WriteStep::publish(event)}});
        }
        case Sort::mail: {
            const Letter letter{place, number, progress_id(number)};
            return insist(*job.ends.client,
                          node::MailSendAsk{letter, {.agent = progress_place(job.ends.client)}});
        }
    }
}

void ProgressLoad::offer(std::size_t number) {
    Job& job = jobs_[number];
    const char* suffix = job.sort == Sort::limited ? "-limited" : "";
    TaskOffer task{.skill = progress_place(job.ends.worker) + suffix, .payload = number};
    job.has_key = rng_.chance(1, 2);
    if (job.has_key) task.key = progress_id(number);
    if (rng_.chance(1, 3)) task.prefer = "cheapest";  // it needs a round of quotes
    ++counts_.tasks;
    follow(*job.ends.client, node::TaskOfferAsk{task, true},
           [this, number](ByteView body, bool last) {
               const auto info = node::answer_from<TaskInfo>(decoder_, body);
               if (last) end_or_repeat(number, info && info->state == TaskState::done);
           });
}

void ProgressLoad::lock(std::size_t number) {
    const std::uint32_t host = *jobs_[number].ends.client;
    const std::string name = progress_name(number);
    ask(host, node::LeaseAcquireAsk{name, progress_id(number), 2s, 3s, 3s},
        [this, host, name, number](const Result<node::LeaseAnswer>& answer) {
            const bool holds = answer && answer->lease.outcome == RegisterOutcome::applied;
            // On a long path the grant expires before it arrives, which the node reports.
            end_or_repeat(number, holds || (!answer && answer.error().changed == Changed::yes));
            if (!holds) return;
            const node::LeaseReleaseAsk release{name, answer->lease.fence, 3s};
            after(rng_.between(0ms, progress_work_max),
                  [this, host, release] { ask(host, release, [](const auto&) {}); });
        });
}

void ProgressLoad::reserve(std::size_t number) {
    const node::ReserveAsk request{
        progress_name(number),
        {LimitAmount::one},
        {.id = progress_id(number), .agent = "progress", .term = 2s, .unique = rng_.chance(1, 2)}};
    ask(*jobs_[number].ends.client, request, [this, number](const Result<ReserveOutcome>& outcome) {
        end_or_repeat(number, outcome && !outcome->refusal);
    });
}

// A vote that closes without a winner is followed by a new one.
void ProgressLoad::vote(std::size_t number) {
    Motion motion{.question = "go on?",
                  .options = {"yes", "no"},
                  .rules = {.rule = "majority", .within = 3s},
                  .id = "progress-vote-" + std::to_string(++motions_),
                  .agent = "progress"};
    for (std::uint32_t host = 0; host < clients_->hosts(); ++host) {
        motion.electors.push_back(progress_place(host));
    }
    ask(*jobs_[number].ends.client, node::VoteAsk{motion},
        [this, number](const Result<Decision>& decision) {
            end_or_repeat(number, decision && decision->decided == "yes");
        });
}

void ProgressLoad::end_or_repeat(std::size_t number, bool has_ended) {
    ++(has_ended ? counts_.answered : counts_.failed);
    if (has_ended) return end_job(number);
    after(progress_repeat_after, [this, number] { start(number); });
}

void ProgressLoad::end_job(std::size_t number) {
    if (number < jobs_.size() && !jobs_[number].ended) jobs_[number].ended = now_;
}

// An acknowledgement can be committed just before its host falls sick, and never get a response.
void ProgressLoad::look_up(std::size_t number) {
    const Job& job = jobs_[number];
    if (job.ended) return;
    if (job.sort == Sort::mail) {
        const MailName name{progress_id(number), progress_place(job.ends.worker),
                            progress_place(job.ends.client)};
        ask(*job.ends.client, node::MailFindAsk{name}, [this, number](const Result<Mail>& mail) {
            if (mail && mail->state == MailState::read) end_job(number);
        });
    } else if (job.sort == Sort::group) {
        const auto since_ms = static_cast<std::uint64_t>(count_ms(plan_epoch + job.began - 1s));
        const EventQuery query{.type = progress_output_type, .since_ms = since_ms, .max = 1000};
        ask(*job.ends.client, node::EventsAsk{query}, [this](const Result<EventPage>& page) {
            if (!page) return;
            for (const CloudEvent& output : page->events) end_job(number_in(output.data));
        });
    }
}

void ProgressLoad::judge(std::size_t number, const FaultPeriod& period) {
    const Job& job = jobs_[number];
    if (job.ended && *job.ended < period.from) return;
    const bool has_three_replicas = job.sort <= Sort::limited && !job.has_key;
    if (has_three_replicas && period.sick.size() + period.broken.size() / 2 > 1) return;
    const std::string worker =
        job.ends.worker ? " for node " + std::to_string(*job.ends.worker + 1) : "";
    check(progress_invariants.at(static_cast<std::size_t>(job.sort)), job.ended.has_value(),
          job.ends.client.value_or(0),
          progress_id(number) + worker + " has waited for " +
              std::to_string(count_ms(now_ - job.began)) + " ms");
}

}  // namespace starling::sim
