#include "sim/clients/task_load.hpp"

#include "auction/task/task.hpp"
#include "base/value_codec.hpp"
#include "sim/network/liar.hpp"

#include <algorithm>

namespace starling::sim {
namespace {

using namespace std::chrono_literals;

constexpr const char* acked_tasks_end = "acked_tasks_end";
constexpr const char* one_result_counts = "one_result_counts";
constexpr const char* results_were_made = "results_were_made";
constexpr const char* tasks_end_one_way = "tasks_end_one_way";
constexpr const char* poison_is_contained = "poison_is_contained";
constexpr const char* cancelled_is_final = "cancelled_is_final";
constexpr const char* stopped_never_count = "stopped_never_count";

constexpr std::uint64_t task_pace_stream = 0x7461736bULL << 32U;
constexpr std::uint64_t offer_stream = 0x7461736cULL << 32U;
constexpr std::uint64_t service_stream = 0x7461736dULL << 32U;
constexpr std::uint64_t twice_stream = 0x7461736eULL << 32U;
constexpr std::uint64_t conduct_stream = 0x7461736fULL << 32U;
constexpr std::uint64_t poison_stream = 0x74617370ULL << 32U;
constexpr std::uint64_t cancel_stream = 0x74617371ULL << 32U;
constexpr std::uint64_t unwanted_stream = 0x74617372ULL << 32U;
constexpr std::uint64_t progress_stream = 0x74617374ULL << 32U;
constexpr std::uint64_t keyless_stream = 0x74617375ULL << 32U;
constexpr const char* load_skill = "count";
constexpr std::uint32_t load_slots = 4;
constexpr Duration service_min = 5ms;
constexpr Duration service_mean = 60ms;
constexpr Duration task_round = 200ms;
constexpr Duration offered_again_after = 500ms;
constexpr std::uint64_t keyless = 4;        // every so many tasks
constexpr std::uint64_t offered_twice = 4;  // every so many keys
constexpr Duration offered_twice_within = 6s;
constexpr std::uint64_t cancelled = 8;  // every so many that are acknowledged
constexpr Duration cancelled_within = 100ms;
constexpr std::uint32_t asked_nodes = 2;
// Hundreds of results in pieces take a node longer than the last questions may: it reads a few at a
// time, and asks again after 2 s for a piece that a crowded giver left out.
constexpr Duration done_asked_before = 3s;
constexpr Duration mesh_settles = 10s;  // after the last fault
constexpr Duration run_limit = 2s;
constexpr Duration late_by_max = 3s;
constexpr std::uint32_t attempts_max = 5;
constexpr std::uint64_t million = 1'000'000;  // shares are of a million

std::string name_of(const Assignment& assignment) {
    const auto* name = assignment.payload.as<std::string>();
    return name == nullptr ? std::string() : *name;
}

}  // namespace

TaskLoad::TaskLoad(const LoadSetup& setup, Findings& findings, const Workers& workers,
                   Duration healed_at)
    : PacedLoad(setup, findings, Pace(setup, task_pace_stream)),
      workers_(workers),
      healed_at_(healed_at),
      next_round_(setup.from) {
    expect({acked_tasks_end, one_result_counts, results_were_made, tasks_end_one_way,
            cancelled_is_final, stopped_never_count});
    if (workers.poison > 0) findings_.expect(poison_is_contained);
    const Duration early = setup.survey_at - done_asked_before;
    if (early >= std::max(healed_at, setup.healed_at) + mesh_settles) asks_done_ = early;
}

std::optional<Duration> TaskLoad::next_timer() const {
    return soonest({next_round_, asks_done_, first_of(again_), first_of(twice_),
                    first_of(unwanted_), first_of(running_), first_of(halfway_)});
}

void TaskLoad::work(Duration now, Clients& clients) {
    if (next_round_ <= now) {
        next_round_ = now + task_round;
        serve_everywhere(clients);
    }
    report_progress(now, clients);
    finish_due(now, clients);
    while (is_due(now)) {
        take_task(now, clients);
    }
    while (!twice_.empty() && twice_.begin()->first <= now) {
        const std::size_t task = twice_.begin()->second;
        twice_.erase(twice_.begin());
        offer(task, now, clients);
    }
    while (!again_.empty() && again_.begin()->first <= now) {
        const std::size_t task = again_.begin()->second;
        again_.erase(again_.begin());
        if (!tasks_[task].id) offer(task, now, clients);
    }
    while (!unwanted_.empty() && unwanted_.begin()->first <= now) {
        const std::size_t task = unwanted_.begin()->second;
        unwanted_.erase(unwanted_.begin());
        cancel(task, clients);
    }
    if (asks_done_ && now >= *asks_done_) ask_ledger(clients, true);
}

void TaskLoad::survey(Duration /*now*/, Clients& clients) {
    ask_ledger(clients, false);
}

void TaskLoad::on_answer(std::uint32_t host, CallId call, ByteView body, bool last, Duration now) {
    const CallKey key{host, call};
    if (const auto serving = serving_.find(host);
        serving != serving_.end() && serving->second == call) {
        return on_assignment(host, call, body, now);
    }
    if (const auto offer = offers_.find(key); offer != offers_.end()) {
        return on_offer_answer(offer, body, last, now);
    }
    if (const auto report = reports_.extract(key)) {
        return on_reported(report.mapped(), body, now);
    }
    const auto info = node::answer_from<TaskInfo>(decoder_, body);
    if (const auto asked = cancels_.extract(key)) {
        Task& task = tasks_[asked.mapped()];
        if (!info) return;
        if (info->state == TaskState::cancelled) task.is_cancelled = true;
        if (info->result) task.told.insert(value_bytes(*info->result));
        return;
    }
    const auto question = questions_.find(key);
    if (question == questions_.end()) return;
    Task& task = tasks_[question->second];
    task.answers += "; node " + std::to_string(host + 1) + " said " +
                    (info ? std::string(name_of(info->state)) : info.error().name);
    if (info) on_shown(task, *info);
}

void TaskLoad::on_reported(const Report& report, ByteView body, Duration now) {
    Task& task = tasks_[report.task];
    const auto reported = node::answer_from<TaskReport>(decoder_, body);
    if (!reported) return;
    const bool was_stopped = std::ranges::find(task.stopped, report.epoch) != task.stopped.end();
    if (report.result.empty()) {
        if (!reported->counts && !was_stopped) task.stopped.push_back(report.epoch);
        return;
    }
    if (reported->counts) {
        task.counted.insert(report.result);
        task.over_at = std::min(task.over_at.value_or(now), now);
    }
    if (!reported->counts && report.in_time) ++task.overtaken;
    if (was_stopped) findings_.looked(stopped_never_count);
    if (was_stopped && reported->counts) {
        findings_.violated(stopped_never_count, {now, 0, task.name});
    }
}

void TaskLoad::on_shown(Task& task, const TaskInfo& info) {
    if (info.state == TaskState::dead) on_dead(task, info);
    if (info.state == TaskState::cancelled) ++task.shown_cancelled;
    if (info.state != TaskState::done) return;
    ++task.shown_done;
    if (info.result) task.told.insert(value_bytes(*info.result));
}

void TaskLoad::on_crash(std::uint32_t host) {
    serving_.erase(host);
    for (const auto& [key, task] : offers_) {
        if (key.first != host || tasks_[task].id) continue;
        ++counts_.lost;
        offer_again(Duration{0}, task);  // at the next act()
    }
    drop_calls(offers_, host);
    drop_calls(reports_, host);
    drop_calls(questions_, host);
    drop_calls(cancels_, host);
}

std::map<TaskId, TaskLoad::End> TaskLoad::ends() const {
    std::map<TaskId, End> ends;
    for (const Task& task : tasks_) {
        if (!task.id) continue;
        for (const auto& [shown, state] : {std::pair{task.shown_done, TaskState::done},
                                           std::pair{task.shown_dead, TaskState::dead},
                                           std::pair{task.shown_cancelled, TaskState::cancelled}}) {
            if (shown == asked_nodes) ends[*task.id] = {state, task.over_at};
        }
    }
    return ends;
}

void TaskLoad::conclude(Duration now) {
    for (const Task& task : tasks_) {
        if (task.poison) {
            findings_.looked(poison_is_contained);
            if (task.killed > nodes_lost_max * task.offered) {
                findings_.violated(
                    poison_is_contained,
                    {now, 0, task.name + " killed " + std::to_string(task.killed) + " processes"});
            }
        }
        if (task.id) conclude(task, now);
    }
}

void TaskLoad::conclude(const Task& task, Duration now) {
    if (moves_ != nullptr && moves_->may_be_gone(*task.id)) return;
    findings_.looked(acked_tasks_end);
    // A node may hold a task back from its worker until it has the state that the offer had seen.
    std::set<std::uint32_t> hosts = task.given;
    if (moves_ != nullptr) hosts.merge(moves_->crashed_with(*task.id));
    const bool may_die = task.failures + task.overtaken + task.untold >= attempts_max ||
                         hosts.size() >= nodes_lost_max;
    const std::uint32_t ended = task.shown_done + (may_die ? task.shown_dead : 0) +
                                (task.may_be_cancelled ? task.shown_cancelled : 0);
    if (ended < asked_nodes) {
        findings_.violated(
            acked_tasks_end,
            {now, 0,
             task.name + " is done for " + std::to_string(task.shown_done) +
                 " of the nodes asked, dead for " + std::to_string(task.shown_dead) +
                 ", cancelled for " + std::to_string(task.shown_cancelled) + task.answers});
    }
    // Where another majority may have decided, more than one end is possible, and counted.
    if (moves_ == nullptr || !moves_->has_moved(*task.id)) check_one_end(task, now);
    findings_.looked(results_were_made);
    // A member that lies may do so to a custodian whose runner is gone: it is believed there.
    std::set<Bytes> possible = task.made;
    possible.insert(Liar::made_up_result());
    if (!std::ranges::includes(possible, task.told)) {
        findings_.violated(results_were_made, {now, 0, task.name});
    }
}

void TaskLoad::check_one_end(const Task& task, Duration now) {
    findings_.looked(tasks_end_one_way);
    if (std::max({task.shown_done, task.shown_dead, task.shown_cancelled}) <
        task.shown_done + task.shown_dead + task.shown_cancelled) {
        findings_.violated(tasks_end_one_way, {now, 0, task.name});
    }
    check_cancelled(task, now);
    findings_.looked(one_result_counts);
    if (!has_one_result(task)) findings_.violated(one_result_counts, {now, 0, task.name});
}

// A member that lies is believed, where it is a custodian or has the task.
void TaskLoad::check_cancelled(const Task& task, Duration now) {
    if (!task.is_cancelled) return;
    findings_.looked(cancelled_is_final);
    std::set<Bytes> results = task.told;
    results.insert(task.counted.begin(), task.counted.end());
    results.erase(Liar::made_up_result());
    if (!results.empty()) findings_.violated(cancelled_is_final, {now, 0, task.name});
}

// What a worker did wrong is known here; not what its node gave up before the worker was told.
void TaskLoad::on_dead(Task& task, const TaskInfo& info) {
    ++task.shown_dead;
    const auto is_untold = [&](const TaskAttempt& attempt) {
        return attempt.outcome == auction::name_of(auction::AttemptEnd::run_limit) &&
               std::ranges::find(task.tried, attempt.epoch) == task.tried.end();
    };
    const auto untold = std::ranges::count_if(info.attempts, is_untold);
    task.untold = std::max(task.untold, static_cast<std::uint32_t>(untold));
}

// A winner that lies is believed, and its worker takes what it hears for its own result.
bool TaskLoad::has_one_result(const Task& task) {
    if (task.told == std::set{Liar::made_up_result()}) return task.counted.size() <= 1;
    std::set<Bytes> all = task.told;
    all.insert(task.counted.begin(), task.counted.end());
    return all.size() <= 1;
}

void TaskLoad::take_task(Duration now, Clients& clients) {
    const std::size_t number = tasks_.size();
    const std::string name = "task-" + std::to_string(pace_.take());
    by_name_[name] = number;
    Rng nature(setup_.seed, poison_stream + number);
    Task& task = tasks_.emplace_back();
    task.name = name;
    task.has_key = !Rng(setup_.seed, keyless_stream + number).chance(1, keyless);
    task.poison = nature.below(million) < workers_.poison && now < healed_at_;
    ++counts_.tasks;
    offer(number, now, clients);
    Rng choice(setup_.seed, twice_stream + number);
    if (!task.has_key || !choice.chance(1, offered_twice)) return;
    const bool at_once = choice.chance(1, 3);
    twice_.emplace(now + (at_once ? Duration{} : choice.between(Duration{}, offered_twice_within)),
                   number);
}

void TaskLoad::offer(std::size_t task, Duration now, Clients& clients) {
    Rng choice(setup_.seed, offer_stream + offers_made_++);
    const auto host = static_cast<std::uint32_t>(choice.below(clients.hosts()));
    ++tasks_[task].offered;
    tasks_[task].over_at.reset();
    TaskOffer ask{load_skill};
    if (tasks_[task].has_key) ask.key = tasks_[task].name;
    ask.payload = tasks_[task].name;
    ask.estimate = service_mean;
    ask.agent = "load";
    if (workers_.any()) ask.run_limit = run_limit;
    ask.attempts = workers_.any() ? attempts_max : 0;
    if (const auto call = clients.call(host, node::request_bytes(node::TaskOfferAsk{ask, true}))) {
        offers_[{host, *call}] = task;
    } else {
        offer_again(now + offered_again_after, task);
    }
}

// Without a key it would be another task.
void TaskLoad::offer_again(Duration at, std::size_t task) {
    if (tasks_[task].has_key) again_.emplace(at, task);
}

void TaskLoad::cancel(std::size_t task, Clients& clients) {
    Rng choice(setup_.seed, cancel_stream + task);
    const auto host = static_cast<std::uint32_t>(choice.below(clients.hosts()));
    const node::TaskCancelAsk ask{tasks_[task].id->hex(), "not wanted any more"};
    const auto call = clients.call(host, node::request_bytes(ask));
    if (!call) return;
    tasks_[task].may_be_cancelled = true;
    cancels_[{host, *call}] = task;
}

void TaskLoad::serve_everywhere(Clients& clients) {
    for (std::uint32_t host = 0; host < clients.hosts(); ++host) {
        if (clients.state_of(host) != ProcessState::running || serving_.contains(host)) continue;
        const node::TaskServeAsk ask{{{load_skill}, load_slots, "worker"}};
        if (const auto call = clients.call(host, node::request_bytes(ask))) serving_[host] = *call;
    }
}

void TaskLoad::finish_due(Duration now, Clients& clients) {
    while (!running_.empty() && running_.begin()->first <= now) {
        const Execution execution = std::move(running_.begin()->second);
        running_.erase(running_.begin());
        const auto serving = serving_.find(execution.host);
        if (serving == serving_.end() || serving->second != execution.serving) continue;
        if (execution.conduct == Conduct::poison && now < healed_at_) {
            if (clients.state_of(execution.host) != ProcessState::running) continue;
            ++tasks_[by_name_.at(name_of(execution.assignment))].killed;
            clients.kill(execution.host);
        } else if (execution.conduct == Conduct::fails || execution.conduct == Conduct::silent) {
            fail(execution, clients);
        } else {
            finish(execution, clients);
            if (execution.conduct == Conduct::twice) finish(execution, clients);
        }
    }
}

void TaskLoad::finish(const Execution& execution, Clients& clients) {
    // No two executions make the same result: who is told one knows which it was.
    const Assignment& assignment = execution.assignment;
    const std::size_t task = by_name_.at(name_of(assignment));
    const Value result(name_of(assignment) + "#" + std::to_string(++executions_made_));
    tasks_[task].made.insert(value_bytes(result));
    const auto call = clients.call(
        execution.host, node::request_bytes(node::TaskFinishAsk{assignment.award, result}));
    if (!call) return;
    const bool in_time = execution.conduct == Conduct::honest;
    reports_[{execution.host, *call}] = {task, assignment.award.epoch, value_bytes(result),
                                         in_time};
}

void TaskLoad::report_progress(Duration now, Clients& clients) {
    while (!halfway_.empty() && halfway_.begin()->first <= now) {
        const Execution execution = std::move(halfway_.begin()->second);
        halfway_.erase(halfway_.begin());
        const auto serving = serving_.find(execution.host);
        if (serving == serving_.end() || serving->second != execution.serving) continue;
        const Assignment& assignment = execution.assignment;
        const node::TaskProgressAsk ask{assignment.award, "not done yet"};
        const auto call = clients.call(execution.host, node::request_bytes(ask));
        if (!call) continue;
        const std::size_t task = by_name_.at(name_of(assignment));
        reports_[{execution.host, *call}] = {task, assignment.award.epoch, {}, false};
    }
}

void TaskLoad::fail(const Execution& execution, Clients& clients) {
    clients.call(execution.host, node::request_bytes(node::TaskFailAsk{execution.assignment.award,
                                                                       "the worker failed"}));
}

TaskLoad::Conduct TaskLoad::conduct_of(std::size_t task, std::uint64_t attempt,
                                       Duration now) const {
    if (now >= healed_at_) return Conduct::honest;
    if (tasks_[task].poison) return Conduct::poison;
    Rng rng(setup_.seed, conduct_stream + task * 64 + attempt % 64);
    for (const auto& [share, conduct] :
         {std::pair{workers_.fail, Conduct::fails}, std::pair{workers_.silent, Conduct::silent},
          std::pair{workers_.late, Conduct::late}, std::pair{workers_.twice, Conduct::twice}}) {
        if (rng.below(million) < share) return conduct;
    }
    return Conduct::honest;
}

void TaskLoad::ask_ledger(Clients& clients, bool only_done) {
    asks_done_.reset();
    for (std::size_t task = 0; task < tasks_.size(); ++task) {
        const bool waits = only_done && tasks_[task].told.empty();
        if (!tasks_[task].id || waits || std::exchange(tasks_[task].is_asked, true)) continue;
        // A host that has retired does not take the call.
        for (std::uint32_t i = 0, asked = 0; i < clients.hosts() && asked < asked_nodes; ++i) {
            const auto host = static_cast<std::uint32_t>((task + i) % clients.hosts());
            const node::TaskShowAsk ask{tasks_[task].id->hex()};
            if (const auto call = clients.call(host, node::request_bytes(ask))) {
                questions_[{host, *call}] = task;
                ++asked;
            }
        }
    }
}

void TaskLoad::on_offer_answer(std::map<CallKey, std::size_t>::iterator offer, ByteView body,
                               bool last, Duration now) {
    const std::size_t number = offer->second;
    if (last) offers_.erase(offer);
    const auto info = node::answer_from<TaskInfo>(decoder_, body);
    if (!info) {
        ++counts_.failed;
        offer_again(now + offered_again_after, number);
        return;
    }
    Task& task = tasks_[number];
    if (!task.id) {
        ++counts_.answered;
        Rng choice(setup_.seed, unwanted_stream + number);
        if (choice.chance(1, cancelled)) {
            unwanted_.emplace(now + choice.between(Duration{}, cancelled_within), number);
        }
    }
    task.id = TaskId::from_hex(info->id);
    if (last) task.over_at = std::min(task.over_at.value_or(now), now);
    if (info->result) task.told.insert(value_bytes(*info->result));
}

void TaskLoad::on_assignment(std::uint32_t host, CallId serving, ByteView body, Duration now) {
    const auto told = node::answer_from<node::AssignmentNews>(decoder_, body);
    // Whoever is told to stop goes on all the same: its result must be refused.
    if (!told || told->stop != TaskStop::none) return;
    const Assignment& assignment = told->assignment;
    if (!by_name_.contains(name_of(assignment))) return;
    const std::size_t number = by_name_.at(name_of(assignment));
    Task& task = tasks_[number];
    task.given.insert(host);
    task.tried.push_back(assignment.award.epoch);
    const Conduct conduct = conduct_of(number, assignment.attempt, now);
    const bool fails =
        conduct == Conduct::fails || conduct == Conduct::silent || conduct == Conduct::late;
    task.failures += fails ? 1U : 0U;
    Rng service(setup_.seed, service_stream + number * 64 + assignment.attempt % 64);
    Duration done = now + service_min + service.exponential(service_mean);
    const bool overdue = conduct == Conduct::late || conduct == Conduct::silent;
    if (overdue) done += run_limit + service.between(Duration{}, late_by_max);
    const Execution execution{host, serving, assignment, conduct};
    Rng progress(setup_.seed, progress_stream + number * 64 + execution.assignment.attempt % 64);
    if (progress.chance(1, 2)) halfway_.emplace(progress.between(now, done), execution);
    running_.emplace(done, execution);
}

}  // namespace starling::sim
