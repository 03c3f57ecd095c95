#include "cli/exec/worker.hpp"

#include "cli/causes/traces.hpp"
#include "cli/client/asking.hpp"
#include "cli/task_steps/block_guard.hpp"
#include "cli/task_steps/block_log.hpp"
#include "cli/task_steps/choice_log.hpp"
#include "cli/task_steps/path_log.hpp"
#include "cli/task_steps/step_client.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/fields.hpp"
#include "server/http/lasting.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

namespace starling::cli {
namespace {

using ReportClock = std::chrono::steady_clock;

constexpr auto reported_within = std::chrono::seconds(5);  // once the worker leaves
constexpr const char* worker_stopped = "stopped: the worker is shutting down";

// No stop comes for an attempt that the program has already ended through the API.
constexpr auto stop_comes_within = std::chrono::seconds(10);

// Each program that waits lends its slot to another one. Beyond this many, they suspend at once.
constexpr std::size_t waiting_programs_max = 64;

// The shorter of the task's run limit and the worker's timeout. Zero means none.
std::chrono::milliseconds timeout_of(const Value& task, std::chrono::milliseconds of_worker) {
    const std::chrono::milliseconds limit(number_at(task, "run_limit_ms"));
    if (limit.count() == 0) return of_worker;
    return of_worker.count() == 0 ? limit : std::min(limit, of_worker);
}

// A program that only waits is suspended shortly before its timeout. Returns that time in
// milliseconds of the steady clock, which all processes of a machine share, or zero.
std::int64_t suspension_deadline(std::chrono::milliseconds timeout) {
    if (timeout.count() == 0) return 0;
    const auto margin = std::min<std::chrono::milliseconds>(std::chrono::seconds(5), timeout / 2);
    return (ReportClock::now().time_since_epoch() + timeout - margin) /
           std::chrono::milliseconds(1);
}

const char* stop_text(const std::string& why) {
    if (why == "cancelled") return "stopped: the task was cancelled or dead-lettered";
    if (why == "run_limit") return "stopped: the program exceeded its timeout";
    if (why == "leaving") return "stopped: the node is leaving";
    return "stopped: another attempt took over";
}

Report stopped_report(const char* why) {
    return {"fail", {{"reason", why}, {"retry", true}}, why, true};
}

Report suspended_report(Value::List waits) {
    const auto* first = waits.front().as<std::string>();
    std::string said = "suspended: it waits for " + (first == nullptr ? "" : printable(*first));
    if (waits.size() > 1) said += fmt::format(" and {} more", waits.size() - 1);
    return {"suspend", {{"names", std::move(waits)}}, std::move(said), true};
}

// I8
Report handed_over_report(std::string said) {
    return {"suspend", {{"choices", Value::List()}}, std::move(said), true};
}

// The task then waits for an acceptance.
Report diverged_report(const Value& stop) {
    Value::Map diverged = map_of(stop);
    std::erase_if(diverged, [](const auto& each) {
        return each.first != "call" && each.first != "recorded" && each.first != "next";
    });
    const std::string reason = text_at(stop, "reason");
    std::string said = "stopped: " + printable(reason);
    for (const std::string& line : split(text_at(stop, "next"), '\n'))
        said += "\n  " + printable(line);
    return {"decline", {{"reason", reason}, {"diverged", std::move(diverged)}}, std::move(said)};
}

// The report of a program that was stopped because of one of its commands or locks.
std::optional<Report> report_on_interruption(RunLog& log) {
    if (const Value stop = log.last("diverged"); !stop.is_null()) return diverged_report(stop);
    if (const Value failed = log.last("interrupted"); !failed.is_null()) {
        return Report{"fail", map_of(failed), text_at(failed, "reason")};
    }
    if (!log.has("lease_lost", {})) return std::nullopt;
    return handed_over_report("handed over: the lease of a lock was lost");
}

// Says where the program failed. If no failure escaped, the node strikes them all, which must not
// happen to a program that was killed. Its report therefore has an empty name, which no call has.
// So does that of a program which has ended before the fallback of a replayed failure.
void add_failure_trace(Report& report, const ProgramEnd& end, const Value& last_call) {
    const bool has_exited = end.how == ProgramEnd::How::exited;
    const bool has_failed = has_exited && flag_at(last_call, "failed");
    if (has_failed) report.body["step"] = at(last_call, "name");
    if (has_failed) report.body["escaped"] = Value::List{at(last_call, "name")};
    if (!has_exited || flag_at(last_call, "has_fallback")) report.body["escaped"] = Value::List{""};
    if (has_failed && at(last_call, "final_code") == Value(end.number)) {
        report.body["retry"] = false;  // every later run would get this exit code again
        report.body.erase("retry_after_ms");
    }
    if (!report.body.contains("retry_after_ms")) report.body["traceback"] = end.errors;
}

// The report that takes the place of one that the node has refused.
Report report_instead_of(const Report& refused, const Error& why) {
    if (refused.action == "finish") {  // no attempt would fare better
        const std::string reason = "the result cannot be stored: " + why.message;
        return {"fail", {{"reason", reason}, {"retry", false}}, reason};
    }
    if (refused.action != "suspend") {  // the empty name spares the failures with a fallback
        const std::string reason = "the end of the run could not be reported: " + why.message;
        return {
            .action = "fail",
            .body = {{"reason", reason}, {"escaped", Value::List{""}}, {"choices", Value::List()}},
            .said = reason,
            .is_plain = true};
    }
    const std::string reason = "the task could not be suspended: " + why.message;
    if (why.name == "wait_unknown" && refused.body.contains("choices")) {
        return handed_over_report(reason);
    }
    Report report{"fail", {{"reason", reason}, {"retry", true}}, reason};
    // A later award has not opened the waits. A delay makes that cost no attempt.
    if (why.name == "wait_unknown") report.body["retry_after_ms"] = std::int64_t{1};
    return report;
}

// Another worker of the same node may have finished the task. A node that has restarted may have
// submitted this report's result under a later epoch.
bool ended_with_report(const Value& task, const Value& report) {
    return at(task, "epoch") == at(report, "epoch") ||
           json_text(at(task, "result")) == json_text(at(report, "result"));
}

}  // namespace

Worker::Worker(const HttpClient& client, const Work& work, Results results, Terminal& terminal)
    : Runner(client, work.words, work.output_max, terminal),
      work_(work),
      bidder_(client, work.bid_words),
      results_(std::move(results)) {}

Worker::~Worker() {
    kill();
    for (Run& run : runs_) run.thread.join();
}

void Worker::halt() {
    const std::scoped_lock held(lock_);
    ending_ = true;
    for (Run& run : runs_) {
        if (!run.stopped) run.why = worker_stopped;
        run.halt.ask();
    }
    changed_.notify_all();
}

void Worker::take(std::string_view event, const Value& document) {
    if (event == "task") begin(document);
    if (event == "stop") end(document);
    if (event == "bid") bidder_.begin(document);
}

void Worker::begin(const Value& task) {
    const std::string id = text_at(task, "id");
    std::unique_lock held(lock_);
    for (Run& run : runs_) {
        if (run.id != id || run.done || run.stopped) continue;
        if (run.log &&
            !(run.log->continues(run.task, task) && ChoiceLog(*run.log).continues(task))) {  // I6
            run.why = "stopped: the task starts again with the steps of another attempt";
            run.stopped = true;
            run.halt.ask();
            continue;
        }
        run.epoch = text_at(task, "epoch");
        run.later = task;
        run.next_choice = number_at(at(task, "replay"), "next_choice");
        run.lost = false;
        log_award(run);
        changed_.notify_all();
        return;
    }
    std::list<Run> done;  // their threads take the lock once more
    for (auto each = runs_.begin(); each != runs_.end();) {
        const auto next = std::next(each);
        if (each->done) done.splice(done.end(), runs_, each);
        each = next;
    }
    Run& run = runs_.emplace_back();
    run.task = task;
    run.id = id;
    run.epoch = text_at(task, "epoch");
    run.is_unwanted = leaving_;
    run.thread = std::thread([this, &run] { perform(run); });
    held.unlock();
    for (Run& each : done) each.thread.join();
}

void Worker::end(const Value& stop) {
    const std::scoped_lock held(lock_);
    for (Run& run : runs_) {
        if (run.id != text_at(stop, "id") || run.epoch != text_at(stop, "epoch")) continue;
        run.why = stop_text(text_at(stop, "why"));
        run.stopped = true;
        run.halt.ask();
    }
    changed_.notify_all();
}

void Worker::on_node_lost() {
    const std::scoped_lock held(lock_);
    for (Run& run : runs_) run.lost = true;
    changed_.notify_all();
}

void Worker::on_run_log() {
    const std::scoped_lock held(lock_);
    for (Run& run : runs_) {
        if (!run.log || !run.has_slot || run.stopped || !run.waits.empty() || ending_) continue;
        if (run.leases) run.leases->follow_log();
        if (!run.log->last("interrupted").is_null() || !run.log->last("diverged").is_null())
            run.halt.ask();
        if (run.log->has("lost", run.epoch)) {
            run.why = stop_text("lost");
            run.stopped = true;
        } else if (run.log->has("draining", {})) {
            run.hands_over = run.hands_over || run.log->is_idle();
        } else {
            run.waits = run.log->waits_to_suspend();
        }
        if (run.stopped || run.hands_over || !run.waits.empty()) run.halt.ask();  // I5
    }
}

// REQUIRES: the lock is held.
void Worker::log_award(const Run& run) const {
    if (!run.log) return;
    const std::string node = node_variable(client_.path());
    run.log->append("award", Value::Map{{"id", run.id},
                                        {"epoch", run.epoch},
                                        {"next_choice", run.next_choice},
                                        {"node", node.substr(node.find('=') + 1)},
                                        {"suspend_after_ms", run.suspend_after.count()},
                                        {"suspend_by_ms", run.suspend_by_ms}});
}

void Worker::drain(const HttpClient& client) {
    {
        const std::scoped_lock held(lock_);
        leaving_ = true;
        for (Run& run : runs_) {
            if (run.log) run.log->append("draining", {});
        }
    }
    changed_.notify_all();
    // If this fails, the node takes the stop for a crash, which is safe.
    static_cast<void>(client.post("/v1/session/drain", Value::Map{{"session", work_.session}}));
}

std::size_t Worker::running() const {
    const std::scoped_lock held(lock_);
    return static_cast<std::size_t>(
        std::ranges::count_if(runs_, [](const Run& run) { return !run.done; }));
}

// In the thread of the task, as everything below.
void Worker::perform(Run& run) {
    bool is_overtaken = true;
    while (is_overtaken) {
        Report report = report_on(run);
        const Result<Value> answer = deliver(run, report);
        if (answer && !flag_at(*answer, "counts")) forget_if_done(run);
        tell(run, report, answer);
        const std::scoped_lock held(lock_);
        // The award of the next attempt can arrive before the response to this report.
        const bool is_latest = report.body["epoch"] == Value(run.epoch);
        const bool is_finished = answer && report.action == "finish" && flag_at(*answer, "counts");
        is_overtaken = answer.has_value() && !is_finished && !is_latest;
        run.is_unwanted = leaving_;
        run.done = !is_overtaken;
        run.log.reset();
    }
    changed_.notify_all();
    ring();
}

Report Worker::report_on(Run& run) {
    if (auto kept = results_.find(run.task)) {
        return {"finish", {{"result", std::move(*kept)}}, "finished earlier, submitted now"};
    }
    if (run.is_unwanted && !at(run.task, "replay").is_null()) {
        return handed_over_report(worker_stopped);
    }
    if (run.is_unwanted) {  // a delay makes it cost no attempt
        Report report = stopped_report(worker_stopped);
        report.body["retry_after_ms"] = std::int64_t{1};
        return report;
    }
    if (const Value stop = work_.build.stop_for(run.task); !stop.is_null())
        return diverged_report(stop);
    if (const char* why = take_slot(run)) return stopped_report(why);
    const std::string log = open_log(run);
    const Value& task = run.task;
    std::vector<std::string> variables{
        "STARLING_TASK_ID=" + run.id, "STARLING_SKILL=" + text_at(task, "skill"),
        node_variable(client_.path()), socket_variable(client_.path()), traceparent_variable(task)};
    const auto* behind = at(task, "behind").as<bool>();
    if (behind != nullptr && *behind) variables.emplace_back("STARLING_BEHIND=1");
    variables.push_back("STARLING_SCHEDULED_AT=" + text_at(task, "scheduled_at"));
    variables.push_back(fmt::format("{}={}", run_log_variable, log));
    for (const char* name : {step_name_variable, step_key_variable, "STARLING_STEP_CONTEXT",
                             lock_fence_variable, lock_fences_variable}) {
        variables.push_back(fmt::format("{}=", name));
    }
    const std::chrono::milliseconds limit = timeout_of(task, work_.limit);
    ProgramEnd end =
        programs_.run(json_text(at(task, "payload")) + "\n", variables, limit, &run.halt, [&run] {
            if (run.log) run.log->append("stopping", {});
        });
    bool halted = end.how == ProgramEnd::How::halted;
    std::unique_lock held(lock_);
    if (end.how == ProgramEnd::How::over_limit && limit == timeout_of(task, {})) {  // I7
        changed_.wait_for(held, stop_comes_within,
                          [&] { return run.stopped || run.lost || run.later || ending_; });
        halted = run.stopped;
    }
    --taken_;
    run.leases.reset();  // I9
    run.has_slot = false;
    if (run.log) run.log->release(RunLog::Mark::program);
    run.halt.reset();
    changed_.notify_all();
    Value::List waits = std::exchange(run.waits, {});
    const bool hands_over = std::exchange(run.hands_over, false);
    if (auto report = run.log && !run.stopped ? report_on_interruption(*run.log) : std::nullopt)
        return *report;
    if (hands_over && halted && !run.stopped) {
        return handed_over_report("handed over: the worker is shutting down");
    }
    if (halted && !waits.empty() && !run.stopped) return suspended_report(std::move(waits));
    if (halted) return stopped_report(run.why);
    const ProgramEnd brief{.how = end.how, .number = end.number, .errors = std::move(end.errors)};
    Report report = work_.report_of(std::move(end));
    if (report.action == "fail" && run.log) {
        add_failure_trace(report, brief, run.log->last("outcome"));
    }
    const bool returns = report.action == "finish" && run.log;
    const Value stop = returns ? PathLog(*run.log).stop_at_return() : Value();
    return stop.is_null() ? report : diverged_report(stop);
}

// Returns the log's address for the program. It is empty if the task has no key.
std::string Worker::open_log(Run& run) {
    const std::scoped_lock held(lock_);
    if (run.later) run.task = std::move(*run.later);
    run.later.reset();
    if (text_at(run.task, "key").empty()) return {};
    const bool is_crowded = taken_ > work_.slots + waiting_programs_max;
    run.suspend_after = is_crowded ? std::chrono::milliseconds() : work_.suspend_after;
    run.suspend_by_ms = suspension_deadline(timeout_of(run.task, work_.limit));
    std::string address = run.log.emplace(RunLog::create(run.task)).address();
    ChoiceLog(*run.log).start(run.task);
    PathLog(*run.log).start(run.task);
    BlockLog(*run.log).start(run.task);
    run.leases.emplace(client_, *run.log, run.halt);
    log_award(run);
    return address;
}

// I1.  Why the program does not begin any more; null: it has a slot.
const char* Worker::take_slot(Run& run) {
    std::unique_lock held(lock_);
    // A node that did not restart knows what runs here: beyond the slots it lends that of a task
    // which only waits for another.
    const auto is_unknown = [&](const Run& each) { return each.lost && !each.done; };
    const auto is_earlier = [&](const Run& each) { return each.has_slot && each.id == run.id; };
    changed_.wait(held, [&] {
        const bool is_free = taken_ < work_.slots || std::ranges::none_of(runs_, is_unknown);
        return (is_free && std::ranges::none_of(runs_, is_earlier)) || run.stopped || ending_;
    });
    if (run.stopped) return run.why;
    if (ending_) return worker_stopped;
    run.has_slot = true;
    ++taken_;
    return nullptr;
}

Result<Value> Worker::post(const std::string& id, const Report& report) const {
    return client_.post(fmt::format("/v1/tasks/{}/{}", id, report.action), report.body);
}

// I2.  Until the node answers, or this worker has ended.
Result<Value> Worker::deliver(Run& run, Report& report) {
    Pauses pauses;
    std::optional<ReportClock::time_point> until;
    bool unsure = false;  // whether an earlier report arrived
    while (true) {
        std::unique_lock held(lock_);
        const std::string epoch = run.epoch;
        if (ending_ && report.action == "fail") {  // I3
            return failure(ErrorCode::failed, "failed", "the task goes to another worker");
        }
        if (run.log && !report.is_plain && !report.body.contains("diverged"))
            ChoiceLog(*run.log).add_to_report(report.body, report.action);
        held.unlock();
        report.body["epoch"] = epoch;
        Result<Value> answer = post(run.id, report);
        if (!answer && !report.is_plain && !passes(answer.error()) &&
            answer.error().changed == Changed::no) {
            report = report_instead_of(report, answer.error());
            continue;
        }
        if (answer && !flag_at(*answer, "counts") && unsure && was_accepted(run, report.body)) {
            answer = Value(Value::Map{{"counts", true}});
        }
        held.lock();
        if (answer && !flag_at(*answer, "counts") && run.epoch != epoch) continue;
        const bool forgotten = answer && !flag_at(*answer, "counts") && (run.lost || unsure);
        const bool goes_on = !answer && passes(answer.error());
        if (forgotten || goes_on) keep(run, report);
        if (answer && !forgotten) results_.forget(run.id);
        if (!answer && unsure) answer.error().changed = Changed::unknown;
        if (!goes_on) return answer;
        unsure = unsure || answer.error().changed == Changed::unknown;
        if (leaving_ && !until) until = ReportClock::now() + reported_within;
        if (ending_ || (until && ReportClock::now() >= *until)) return answer;
        changed_.wait_for(held, pauses.next());
    }
}

// Whether the task ended with a report whose answer was lost.  The node may still be settling it.
bool Worker::was_accepted(const Run& run, const Value& report) {
    const std::string epoch = text_at(report, "epoch");
    Pauses pauses;
    const auto until = ReportClock::now() + reported_within;
    while (ReportClock::now() < until) {
        const auto task = client_.get("/v1/tasks/" + run.id);
        const std::string state = task ? text_at(*task, "state") : "";
        const std::string winner = task ? text_at(*task, "winner") : "";
        const RemoteMesh* remote = RemoteMesh::at_path(client_.path());
        if (state == "done") {
            const bool is_here =
                remote != nullptr ? remote->has_used(winner) : winner == work_.node;
            return is_here && ended_with_report(*task, report);
        }
        if (state == "dead" || state == "cancelled") return false;
        std::unique_lock held(lock_);
        if (ending_ || run.epoch != epoch) return false;
        changed_.wait_for(held, pauses.next());
    }
    return false;
}

// A task that is done is never assigned again, so its saved result is of no use.
void Worker::forget_if_done(const Run& run) const {
    if (!results_.find(run.task)) return;
    const auto task = client_.get("/v1/tasks/" + run.id);
    if (task && text_at(*task, "state") == "done") results_.forget(run.id);
}

void Worker::keep(const Run& run, const Report& report) {
    if (report.action != "finish" || results_.find(run.task)) return;
    if (!results_.keep(run.task, at(Value(report.body), "result"))) {
        terminal_.note("the result of task " + run.id + " could not be saved to a file");
    }
}

void Worker::tell(const Run& run, const Report& report, const Result<Value>& answer) {
    const std::scoped_lock held(lock_);
    const bool counts = answer && flag_at(*answer, "counts");
    const bool kept = report.action == "finish" && !counts && results_.find(run.task).has_value();
    std::string said = report.said;
    if (!answer)
        said += ", not submitted: " + answer.error().message;
    else if (!counts && !kept && !report.halted)
        said += ", too late: another attempt took over";
    if (kept) said += "; the result is saved until the task is assigned here again";
    terminal_.item({{"id", run.id},
                    {"skill", text_at(run.task, "skill")},
                    {"attempt", number_at(run.task, "attempt")},
                    {"action", report.action},
                    {"said", said},
                    {"counts", counts}},
                   [&] { return run.id + "  " + said; });
}

}  // namespace starling::cli
