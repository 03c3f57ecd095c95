#include "cli/exec/worker.hpp"

#include "server/common/json.hpp"
#include "server/documents/fields.hpp"
#include "server/http/lasting.hpp"

#include <fmt/format.h>
#include <sys/eventfd.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

namespace starling::cli {
namespace {

using ReportClock = std::chrono::steady_clock;

constexpr auto reported_within = std::chrono::seconds(5);  // once the worker leaves

const char* stop_text(const std::string& why) {
    if (why == "cancelled") return "stopped: the task was cancelled or given up";
    if (why == "run_limit") return "stopped: the program ran over its limit";
    if (why == "leaving") return "stopped: the node leaves";
    return "stopped: another attempt took over";
}

Report stopped_report(const char* why) {
    return {"fail", {{"reason", why}, {"retry", true}}, why, true};
}

}  // namespace

Worker::Worker(const HttpClient& client, const Work& work, Results results, Terminal& terminal)
    : client_(client),
      work_(work),
      programs_(work.words, work.output_max),
      results_(std::move(results)),
      terminal_(terminal),
      bell_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {}

Worker::~Worker() {
    {
        const std::scoped_lock held(lock_);
        ending_ = true;
    }
    changed_.notify_all();
    programs_.stop();
    for (Run& run : runs_) run.thread.join();
}

void Worker::begin(const Value& task) {
    const std::string id = text_at(task, "id");
    std::unique_lock held(lock_);
    for (Run& run : runs_) {
        if (run.id != id || run.done || run.stopped) continue;
        run.epoch = text_at(task, "epoch");
        run.lost = false;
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
}

void Worker::leave() {
    const std::scoped_lock held(lock_);
    leaving_ = true;
    changed_.notify_all();
}

bool Worker::has(const std::string& task) const {
    const std::scoped_lock held(lock_);
    return std::ranges::any_of(runs_, [&](const Run& run) { return run.id == task && !run.done; });
}

std::size_t Worker::running() const {
    const std::scoped_lock held(lock_);
    return static_cast<std::size_t>(
        std::ranges::count_if(runs_, [](const Run& run) { return !run.done; }));
}

void Worker::hear_ended() const {
    ::eventfd_t rung = 0;
    static_cast<void>(::eventfd_read(bell_.get(), &rung));
}

// In the thread of the task, as everything below.
void Worker::perform(Run& run) {
    Report report = report_on(run);
    Result<Value> answer = deliver(run, report);
    if (!answer && answer.error().name == "value_too_long") {
        const std::string reason = "the result: " + answer.error().message;
        report = {"fail", {{"reason", reason}, {"retry", false}}, reason};
        answer = deliver(run, report);
    }
    tell(run, report, answer);
    {
        const std::scoped_lock held(lock_);
        run.done = true;
    }
    changed_.notify_all();
    static_cast<void>(::eventfd_write(bell_.get(), 1));
}

Report Worker::report_on(Run& run) {
    if (auto kept = results_.find(run.task)) {
        return {"finish", {{"result", std::move(*kept)}}, "done before, reported now"};
    }
    if (const char* why = take_slot(run)) return stopped_report(why);
    const Value& task = run.task;
    std::vector<std::string> variables{
        "STARLING_TASK_ID=" + run.id, "STARLING_SKILL=" + text_at(task, "skill"),
        "STARLING_NODE=unix:" + client_.path(), "STARLING_SOCKET=" + client_.path()};
    const auto* behind = at(task, "behind").as<bool>();
    if (behind != nullptr && *behind) variables.emplace_back("STARLING_BEHIND=1");
    ProgramEnd end =
        programs_.run(json_text(at(task, "payload")) + "\n", variables,
                      std::chrono::milliseconds(number_at(task, "run_limit_ms")), &run.halt);
    const bool halted = end.how == ProgramEnd::How::halted;
    const std::scoped_lock held(lock_);
    --taken_;
    changed_.notify_all();
    return halted ? stopped_report(run.why) : work_.report_of(std::move(end));
}

// I1.  Why the program does not begin any more; null: it has a slot.
const char* Worker::take_slot(const Run& run) {
    std::unique_lock held(lock_);
    // A node that did not restart knows what runs here: beyond the slots it lends that of a task
    // which only waits for another.
    const auto is_unknown = [&](const Run& each) { return each.lost && !each.done; };
    changed_.wait(held, [&] {
        return taken_ < work_.slots || std::ranges::none_of(runs_, is_unknown) || run.stopped ||
               ending_;
    });
    if (run.stopped) return run.why;
    if (ending_) return "stopped: the worker ended";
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
            return failure(ErrorCode::failed, "failed", "the worker ended");
        }
        held.unlock();
        report.body["epoch"] = epoch;
        Result<Value> answer = post(run.id, report);
        if (!answer && answer.error().name == "value_too_deep") {  // no attempt would fare better
            const std::string reason = "the result is unfit: " + answer.error().message;
            report = {"fail", {{"reason", reason}, {"retry", false}}, reason};
            continue;
        }
        if (answer && !flag_at(*answer, "counts") && unsure && was_accepted(run, epoch)) {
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
bool Worker::was_accepted(const Run& run, const std::string& epoch) {
    Pauses pauses;
    const auto until = ReportClock::now() + reported_within;
    while (ReportClock::now() < until) {
        const auto task = client_.get("/v1/tasks/" + run.id);
        const std::string state = task ? text_at(*task, "state") : "";
        if (state == "done") return text_at(*task, "winner") == work_.node;
        if (state == "dead" || state == "cancelled") return false;
        std::unique_lock held(lock_);
        if (ending_ || run.epoch != epoch) return false;
        changed_.wait_for(held, pauses.next());
    }
    return false;
}

void Worker::keep(const Run& run, const Report& report) {
    if (report.action != "finish" || results_.find(run.task)) return;
    if (!results_.keep(run.task, at(Value(report.body), "result"))) {
        terminal_.note("the result of task " + run.id + " could not be kept in a file");
    }
}

void Worker::tell(const Run& run, const Report& report, const Result<Value>& answer) {
    const std::scoped_lock held(lock_);
    const bool counts = answer && flag_at(*answer, "counts");
    const bool kept = report.action == "finish" && !counts && results_.find(run.task).has_value();
    std::string said = report.said;
    if (!answer)
        said += ", not reported: " + answer.error().message;
    else if (!counts && !kept && !report.halted)
        said += ", too late: another attempt took over";
    if (kept) said += "; the result is kept until the task is assigned here again";
    terminal_.item({{"id", run.id},
                    {"skill", text_at(run.task, "skill")},
                    {"attempt", number_at(run.task, "attempt")},
                    {"action", report.action},
                    {"said", said},
                    {"counts", counts}},
                   [&] { return run.id + "  " + said; });
}

}  // namespace starling::cli
