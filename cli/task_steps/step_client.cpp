#include "cli/task_steps/step_client.hpp"

#include "cli/task_steps/block_guard.hpp"
#include "cli/task_steps/block_log.hpp"
#include "cli/task_steps/path_log.hpp"
#include "cli/task_steps/relatives.hpp"
#include "cli/task_steps/slot_loan.hpp"
#include "server/common/json.hpp"
#include "server/common/places.hpp"
#include "server/common/words.hpp"
#include "server/documents/fields.hpp"
#include "server/http/lasting.hpp"
#include "server/http/message.hpp"
#include "server/http/server.hpp"
#include <starling/task_output.hpp>
#include <starling/task_retry.hpp>
#include <starling/trace.hpp>

#include <fmt/format.h>

#include <algorithm>

namespace starling::cli {
namespace {

// A call that was given up begins after all if it stays open this much longer than it did then.
constexpr std::chrono::seconds given_up_patience{10};

Error step_name_taken(const std::string& name, std::string_view cause) {
    return {ErrorCode::conflict, "step_repeated",
            fmt::format("the step name {} {}", printable(name), cause),
            "give each step and wait its own name; in a loop, add a counter to it", Changed::no};
}

// I4.
tl::unexpected<Error> program_is_stopping() {
    return failure(ErrorCode::invalid, "task_ended",
                   "the worker is stopping this program, so the command has no effect",
                   "the task's next run continues with its steps, locks and reservations");
}

// A suspension would end the timer, and the next run would start it anew.
Value refusal_of_time_limit(const std::string& wait) {
    const std::string reason =
        "the wait '" + printable(wait) +
        "' has outlasted --suspend-after under the command timeout, whose limit no later run would "
        "know; pass --wait to the wait itself, or --run-limit to the task";
    return Value::Map{
        {"reason", reason}, {"retry", false}, {"step", wait}, {"escaped", Value::List{""}}};
}

}  // namespace

Result<StepClient> StepClient::open(Terminal& terminal) {
    auto log = RunLog::open();
    if (!log) return tl::unexpected(log.error());
    return StepClient(std::move(*log), terminal);
}

Result<std::string> StepClient::node_path() {
    return path_of_award(log_.last("award"));
}

Result<void> StepClient::guard(const std::string& name, bool begins_block) {
    if (log_.last("entered").is_null() || !text_at(enclosing_try(), "step").empty()) return {};
    if (log_.has("stopping", {})) return program_is_stopping();
    RunRequests::defer_sigterm();
    return guard_blocks(log_, name, begins_block, *terminal_,
                        [this](auto time) { requests().rest(time); });
}

Result<std::string> StepClient::admit(const Value::Map& fields) {
    if (log_.has("stopping", {})) return program_is_stopping();
    return StepOptions().check(text_at(fields, "name")).and_then([&] {
        return admit_call(log_, fields, requests());
    });
}

std::string StepClient::recorded_name(const std::string& name) {
    return PathLog(log_).recorded_name(name);
}

// I1.
Result<void> StepClient::claim(std::string_view kind, const std::string& name) {
    if (log_.has("stopping", {})) return program_is_stopping();
    if (auto valid = StepOptions().check(name); !valid) return valid;
    RunRequests::defer_sigterm();
    const bool is_free = log_.claim(name);
    const bool is_open_wait = kind == "step" && log_.has("opened", name);
    const Value ended = log_.last(RunLog::kind_for("ended", name));
    const Value here = enclosing_try();
    const bool is_retried = at(ended, "step") == at(here, "step") && ended != here;
    if (!is_free || is_open_wait || !(ended.is_null() || is_retried)) {
        return tl::unexpected(step_name_taken(name, "was already used in this run"));
    }
    log_.append(kind, name);
    open_ = name;
    has_begun_ = false;
    context_.clear();
    since_ = Clock::now();
    return {};
}

// I3.
std::optional<Value> StepClient::earlier_failure(const std::string& name) {
    while (true) {
        auto earlier = choices().take_earlier(name);
        if (!earlier || text_at(*earlier, "how") == "failed") return earlier;
        const auto pin = RunLog::pin();
        requests().rest(std::chrono::milliseconds(number_at(*earlier, "open_ms")) +
                        given_up_patience);
        choices().note("struck", name);
    }
}

void StepClient::note_began(const std::string& name, const Value& kind, const Value& mark) {
    choices().note("began", name,
                   {{"kind", kind}, {"inside", at(enclosing_try(), "step")}, {"value", mark}});
    has_begun_ = true;
}

void StepClient::note_ended(const std::string& name) {
    if (choices().is_recorded(name)) choices().note_replay();
    log_.append(RunLog::kind_for("ended", name), enclosing_try());
}

// The worker reads the last of these entries when the program fails.
void StepClient::note_last(const std::string& name, const Value& failure) {
    if (failure.is_null()) choices().note_once("got", name);
    Value::Map outcome{{"name", name}, {"failed", !failure.is_null()}};
    if (!failure.is_null() && choices().has_fallback(name)) outcome["has_fallback"] = true;
    if (flag_at(failure, "retries")) outcome["final_code"] = at(at(failure, "value"), "exit_code");
    log_.append("outcome", std::move(outcome));
    log_.release(RunLog::Mark::step);
    open_.clear();
}

Value StepClient::note_failed(const std::string& name, Value error, bool retries) {
    Value::Map failed{{"how", "failed"},
                      {"value", std::move(error)},
                      {"open_ms", (Clock::now() - since_) / std::chrono::milliseconds(1)},
                      {"retries", retries},
                      {"failures", failures_ + 1}};
    choices().note_setback(name, failed, context_);
    note_last(name, failed);
    return failed;
}

void StepClient::note_gave_up() {
    if (open_.empty()) return;
    const Value::Map fields{{"how", "gave_up"},
                            {"open_ms", (Clock::now() - since_) / std::chrono::milliseconds(1)}};
    if (has_begun_) choices().note_setback(open_, fields, context_);
    note_last(std::string(open_), fields);
}

tl::unexpected<Error> StepClient::fail(const std::string& name, const Error& error) {
    Value::Map stored = stored_failure(error);
    stored["refused"] = true;
    // A call that clashes with another one must not replace that one's outcome.
    if (error.name != "step_repeated") note_failed(name, std::move(stored));
    return tl::unexpected(error);
}

Value StepClient::fail_step(const std::string& name, Value error, bool retries) {
    Value failed = note_failed(name, std::move(error), retries);
    log_.append(RunLog::kind_for("try", name), failed);
    return failed;
}

std::uint32_t StepClient::failed_tries(const std::string& name) {
    return static_cast<std::uint32_t>(log_.all(RunLog::kind_for("try", name)).size());
}

Result<BegunStep> StepClient::begin_step(const std::string& name, const StepOptions& options) {
    if (const auto open = guard(name); !open) return tl::unexpected(open.error());
    log_.hold(RunLog::Mark::step);
    if (const auto claimed = claim("step", name); !claimed) return tl::unexpected(claimed.error());
    const std::string tries = RunLog::kind_for("try", name);
    const bool is_exhausted = options.attempts > 0 && failed_tries(name) >= options.attempts;
    if (const auto failed = is_exhausted ? log_.last(tries) : earlier_failure(name)) {
        note_last(name, *failed);
        if (is_refused_call(*failed)) return tl::unexpected(replayed_error(at(*failed, "value")));
        log_.append(tries, *failed);
        return BegunStep{.failure = *failed};
    }
    const bool has_ended = choices().is_recorded(name) || log_.has("got", name);
    list_after_rejection(name, has_ended);
    if (!has_ended) return begin_anew(name, options);
    const auto found = look_up(name);
    if (!found) return tl::unexpected(found.error());
    if (const std::optional<Value>& step = *found) return BegunStep{*step};
    return begin_anew(name, options);
}

// The node drops the output of the steps that the run does not reach. A later award is not told
// that the run lists them, because it has not heard of the first ones.
void StepClient::list_after_rejection(const std::string& name, bool is_skipped) {
    Value::List chunks;
    const auto restart = [&](const char* kind, std::string_view scope) {
        chunks.emplace_back(
            Value::Map{{kind, std::string(scope)}, {"restarts", true}, {"data", Value()}});
    };
    if (log_.last("is_rejected").is_null()) {
        const Value feedback = log_.read(RunLog::Part::feedback).value_or(Value());
        const bool is_rejected = !feedback[0].is_null();
        log_.append("is_rejected", is_rejected);
        if (is_rejected) restart("part", output_notice::lists_steps);
    }
    if (is_skipped && log_.has("is_rejected", true)) restart("step", name);
    if (chunks.empty()) return;
    const Value award = log_.last("award");
    const Value run = Value::Map{
        {"task", at(award, "id")}, {"epoch", at(award, "epoch")}, {"chunks", std::move(chunks)}};
    const std::string request =
        http_request_text("POST", "/v1/output", json_text(Value::Map{{"runs", Value::List{run}}}));
    for (Pauses pauses; log_.last("award") == award; requests().rest(pauses.next())) {
        if (const auto report = requests().send(award, request, {});
            report || !passes(report.error()))
            return;
    }
}

Result<BegunStep> StepClient::begin_anew(const std::string& name, const StepOptions& options) {
    hand_over_if_draining();
    Value mark;
    if (options.repeatable) mark = Value::Map{{"repeatable", *options.repeatable}};
    note_began(name, "step", mark);
    auto variables = await_lock_leases(log_, name, [this](auto time) { requests().rest(time); });
    if (!variables) return fail(name, variables.error());
    const auto setback = choices().last_setback(name);
    const auto report = requests().post("begin", {{"steps", Value::List{name}}}, {}, setback);
    if (!report) return fail(name, report.error());
    if (setback) choices().take_strikes(*report, *setback);
    const Value& refusal = at(at(*report, "refused")[0], "error");
    if (!refusal.is_null()) return fail(name, error_of_problem(json_text(refusal)));
    if (const Value& step = at(*report, "steps")[0]; !step.is_null()) {
        note_ended(name);
        note_last(name, {});
        return BegunStep{step};
    }
    if (flag_at(*report, "suspend")) log_.append("draining", {});
    hand_over_if_draining();
    since_ = Clock::now();
    for (auto& each : variables_of(name, at(*report, "keys")[0])) variables->push_back(each);
    return BegunStep{.variables = std::move(*variables)};
}

std::vector<std::string> StepClient::variables_of(const std::string& name, const Value& key) {
    failures_ = number_at(key, "failures");
    context_ = step_context(text_at(log_.last("award"), "epoch"),
                            static_cast<std::uint32_t>(failures_), text_at(key, "key"));
    return {fmt::format("{}={}", step_name_variable, name),
            fmt::format("{}={}", step_key_variable, text_at(key, "key")),
            "STARLING_STEP_CONTEXT=" + context_};
}

// The worker stops the program once its other steps have ended. This returns only if the program
// cannot be suspended.
void StepClient::hand_over_if_draining() {
    if (!log_.has("draining", {}) || !text_at(enclosing_try(), "step").empty()) return;
    log_.release(RunLog::Mark::step);
    while (!log_.is_held(RunLog::Mark::pin)) {
        if (!log_.is_held(RunLog::Mark::step)) log_.tell_worker("idle", {});
        requests().rest(run_log_interval);
    }
    log_.hold(RunLog::Mark::step);
}

Result<std::optional<Value>> StepClient::look_up(const std::string& name) {
    const auto report = requests().post("await", {{"names", Value::List{name}}, {"idle", false}});
    if (!report && report.error().name == "wait_unknown") return std::nullopt;
    if (!report) return tl::unexpected(report.error());
    const Value& step = at(*report, "steps")[0];
    if (text_at(step, "kind") != "step") {
        return tl::unexpected(step_name_taken(name, "belongs to a wait of an earlier run"));
    }
    note_ended(name);
    note_last(name, {});
    return step;
}

Result<Value> StepClient::record(const std::string& name, Value value, bool has_read_input) {
    if (has_read_input) {  // the choice is stored together with the result
        choices().note_once("got", name, {{"value", Value::Map{{"read_input", true}}}});
        log_.append("read_input", name);
    }
    const auto took = std::chrono::ceil<std::chrono::milliseconds>(Clock::now() - since_);
    const auto report =
        requests().post("step", {{"name", name}, {"value", value}, {"took_ms", took.count()}});
    if (report) {
        note_ended(name);
        note_last(name, {});
        return Value::Map{{"name", name}, {"kind", "step"}, {"value", std::move(value)}};
    }
    if (report.error().name != "step_repeated") return fail(name, report.error());
    const auto found = look_up(name);
    if (!found) return tl::unexpected(found.error());
    const std::optional<Value>& step = *found;
    if (step) return *step;
    return tl::unexpected(report.error());
}

Result<std::int64_t> StepClient::raise(const std::string& name) {
    const Value failed = log_.last(RunLog::kind_for("try", name));
    if (failed.is_null() || !log_.last(RunLog::kind_for("ended", name)).is_null()) {
        return failure(ErrorCode::invalid, "step_malformed",
                       "no step named '" + printable(name) + "' has failed in this run",
                       "pass the name of the step whose exit code the script has received");
    }
    const Value& code = at(at(failed, "value"), "exit_code");
    if (text_at(log_.last("outcome"), "name") != name) {
        log_.append("outcome",
                    Value::Map{{"name", name},
                               {"failed", true},
                               {"raised_in", at(enclosing_try(), "context")},
                               {"final_code", flag_at(failed, "retries") ? code : Value()}});
    }
    return number_at(at(failed, "value"), "exit_code");
}

Result<void> StepClient::save(const Value& value) {
    log_.hold(RunLog::Mark::step);
    const auto report = requests().post("save", {{"value", value}});
    if (!report) return tl::unexpected(report.error());
    if (auto copied = log_.replace_saved(value); !copied) return copied;
    // A script that has not read the saved value would start from the top.
    if (choices().has_read_saved()) hand_over_if_draining();
    return {};
}

Result<Value> StepClient::wait(Value::Map fields) {
    const auto name = admit(fields);
    if (!name) return tl::unexpected(name.error());
    fields["name"] = *name;
    const bool begins_block = fields.contains("key") || fields.contains("reservation");
    auto step = guard(*name, begins_block).and_then([&] { return wait_unguarded(fields); });
    if (step) BlockLog(log_).enter(*step);
    return step;
}

Result<Value> StepClient::wait_unguarded(const Value::Map& fields) {
    const std::string name = text_at(fields, "name");
    if (const auto claimed = claim("wait", name); !claimed) return tl::unexpected(claimed.error());
    const bool has_ended = !log_.last(RunLog::kind_for("ended", name)).is_null();
    const auto earlier = earlier_failure(name);
    if (earlier && (is_refused_call(*earlier) || !choices().is_recorded(name))) {
        note_last(name, *earlier);
        return tl::unexpected(replayed_error(at(*earlier, "value")));
    }
    if (!has_ended && !choices().is_recorded(name))
        note_began(name, at(fields, "kind"), mark_of_call(fields));
    auto step = await_end(fields);
    if (!step) return fail(name, step.error());
    note_ended(name);
    Value error = failure_of_wait(*step);
    if (error.is_null() || earlier) {
        note_last(name, error);
    } else {
        note_failed(name, std::move(error));
    }
    log_.release(name);  // this command may go on, and its wait must no longer count as open
    return step;
}

Result<void> StepClient::release(const std::string& name, Value value) {
    if (log_.has("stopping", {})) return program_is_stopping();
    const std::string opening = BlockLog(log_).last_opening(name);
    if (log_.has("released", opening)) {
        BlockLog(log_).leave(name);
        return {};
    }
    if (auto valid = StepOptions().check(name); !valid) return valid;
    // The node would accept the name in a later run, because an earlier one has used it further on.
    if (!log_.has("wait", name) && !choices().has_read_saved()) {
        return failure(ErrorCode::invalid, "step_malformed",
                       "this run has no lock or reservation named '" + printable(name) + "'",
                       "lock or reserve first, and pass the name that you used there, and not the "
                       "key or the limit");
    }
    if (text_at(value, "kind") == "lock")
        release_lock_lease(log_, opening, [this](auto time) { requests().rest(time); });
    choices().note("released", opening, {{"value", std::move(value)}});
    return requests().post("begin", {}).map([&](const Value&) {
        BlockLog(log_).leave(name);
        log_.append("released", opening);
    });
}

Result<Value> StepClient::await_end(const Value::Map& fields) {
    const std::string name = text_at(fields, "name");
    while (true) {
        auto report = requests().post("wait", fields);
        if (report) log_.append("opened", name);
        while (report && list_at(*report, "steps").empty()) report = await(name);
        if (report) return at(*report, "steps")[0];
        if (report.error().name != "wait_unknown") return report;
        requests().rest(run_log_interval);  // a later award has to open the wait again
    }
}

// The node lends the slot only while no step runs, so the request ends when that changes. The time
// until the suspension starts again whenever another command of the program does something.
Result<Value> StepClient::await(const std::string& name) {
    const Value award = log_.last("award");
    const std::chrono::milliseconds patience(number_at(award, "suspend_after_ms"));
    const std::chrono::milliseconds by(number_at(award, "suspend_by_ms"));
    const auto suspend_by = by.count() == 0 ? Clock::time_point::max() : Clock::time_point(by);
    const bool is_idle = !log_.is_held(RunLog::Mark::step);
    std::size_t seen = log_.size();
    if (choices().has_unsent_gave_up(award)) return requests().post("begin", {});
    auto quiet_since = Clock::now();
    return requests().post("await", {{"names", Value::List{name}}, {"idle", is_idle}}, [&] {
        if (is_idle == log_.is_held(RunLog::Mark::step)) return true;
        const std::size_t size = log_.size();
        if (size != seen && choices().has_unsent_gave_up(award)) return true;
        if (std::exchange(seen, size) != size || !is_idle || log_.is_held(RunLog::Mark::pin)) {
            quiet_since = Clock::now();
        } else if (Clock::now() - quiet_since >= run_log_interval &&
                   (Clock::now() - quiet_since >= patience || Clock::now() >= suspend_by ||
                    log_.has("draining", {}))) {
            if (log_.has("draining", {}) || !has_time_limit(log_.worker())) {
                log_.tell_worker("idle", {});
            } else {
                log_.tell_worker("interrupted", refusal_of_time_limit(name));
            }
        }
        return false;
    });
}

}  // namespace starling::cli
