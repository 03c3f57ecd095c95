#include "cli/task_steps/step_client.hpp"

#include "cli/client/remote.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/fields.hpp"
#include "server/http/channel.hpp"
#include "server/http/lasting.hpp"
#include "server/http/message.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <csignal>
#include <thread>

namespace starling::cli {
namespace {

constexpr std::chrono::milliseconds run_log_interval{100};

// After a restart of the node, the worker usually gets the task again. If another worker gets it,
// the node sends no stop notice, because it has forgotten this run.
constexpr std::chrono::seconds next_award_within{15};

std::atomic<pid_t> sigterm_sender{-1};

// For end_if_stopped(), which has to know who sent the signal first.
void defer_sigterm() {
    struct sigaction action {};

    action.sa_flags = SA_SIGINFO | SA_RESTART;
    action.sa_sigaction = [](int, siginfo_t* sent, void*) {
        if (sigterm_sender < 0) sigterm_sender = sent->si_pid;
    };
    ::sigaction(SIGTERM, &action, nullptr);
}

Error step_name_taken(const std::string& name, std::string_view cause) {
    return {ErrorCode::conflict, "step_repeated",
            fmt::format("the step name {} {}", printable(name), cause),
            "give each step and wait its own name; in a loop, add a counter to it", Changed::no};
}

// The path for an HttpChannel, from a value of STARLING_NODE.
Result<std::string> path_of_award(const Value& award) {
    constexpr std::string_view local = "unix:";
    const std::string node = text_at(award, "node");
    if (node.starts_with(local)) return node.substr(local.size());
    return open_url(node);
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

// I1.
Result<void> StepClient::claim(std::string_view kind, const std::string& name) {
    if (first_broken(name) != std::string::npos) {
        return failure(ErrorCode::invalid, "step_malformed", "the step name is not valid UTF-8",
                       "use a name of 1 to 256 bytes of UTF-8");
    }
    const bool is_open_wait = kind == "step" && log_.has("opened", name);
    if (!log_.claim(name) || log_.has("ended", name) || is_open_wait) {
        return tl::unexpected(step_name_taken(name, "was already used in this run"));
    }
    log_.append(kind, name);
    return {};
}

Result<std::optional<Value>> StepClient::begin_step(const std::string& name) {
    log_.hold(RunLog::Mark::step);
    auto found = claim("step", name).and_then([&] { return look_up(name); });
    ::signal(SIGTERM, SIG_DFL);  // the output of a command that is stopped must not be recorded
    end_if_stopped();
    return found;
}

Result<std::optional<Value>> StepClient::look_up(const std::string& name) {
    const auto report = post("await", {{"names", Value::List{name}}, {"idle", false}});
    if (!report && report.error().name == "wait_unknown") return std::nullopt;
    if (!report) return tl::unexpected(report.error());
    const Value& step = at(*report, "steps")[0];
    if (text_at(step, "kind") != "step") {
        return tl::unexpected(step_name_taken(name, "belongs to a wait of an earlier run"));
    }
    log_.append("ended", name);
    return step;
}

Result<Value> StepClient::record(const std::string& name, Value value) {
    const auto report = post("step", {{"name", name}, {"value", value}});
    if (report) {
        log_.append("ended", name);
        return Value::Map{{"name", name}, {"kind", "step"}, {"value", std::move(value)}};
    }
    if (report.error().name != "step_repeated") return tl::unexpected(report.error());
    const auto found = look_up(name);
    if (!found) return tl::unexpected(found.error());
    const std::optional<Value>& step = *found;
    if (step) return *step;
    return tl::unexpected(report.error());
}

Result<void> StepClient::save(const Value& value) {
    log_.hold(RunLog::Mark::step);
    const auto report = post("save", {{"value", value}});
    if (!report) return tl::unexpected(report.error());
    return log_.replace_saved(value);
}

Result<Value> StepClient::wait(const Value::Map& fields) {
    const std::string name = text_at(fields, "name");
    if (const auto claimed = claim("wait", name); !claimed) return tl::unexpected(claimed.error());
    while (true) {
        auto report = post("wait", fields);
        if (report) log_.append("opened", name);
        while (report && list_at(*report, "steps").empty()) report = await(name);
        if (report) {
            log_.append("ended", name);
            return at(*report, "steps")[0];
        }
        if (report.error().name != "wait_unknown") return report;
        rest(run_log_interval);  // a later award has to open the wait again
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
    auto quiet_since = Clock::now();
    return post("await", {{"names", Value::List{name}}, {"idle", is_idle}}, [&] {
        if (is_idle == log_.is_held(RunLog::Mark::step)) return true;
        const std::size_t size = log_.size();
        if (std::exchange(seen, size) != size || !is_idle || log_.is_held(RunLog::Mark::pin)) {
            quiet_since = Clock::now();
        } else if (Clock::now() - quiet_since >= run_log_interval &&
                   (Clock::now() - quiet_since >= patience || Clock::now() >= suspend_by)) {
            log_.tell_worker("idle", {});
        }
        return false;
    });
}

Result<Value> StepClient::post(std::string_view action, Value::Map body,
                               const Interrupts& interrupts) {
    defer_sigterm();
    Pauses pauses;
    bool has_warned = false;
    while (true) {
        const Value award = log_.last("award");
        body["epoch"] = at(award, "epoch");
        const std::string target = fmt::format("/v1/tasks/{}/{}", text_at(award, "id"), action);
        auto report = send(award, http_request_text("POST", target, json_text(body)), interrupts);
        if (report ? flag_at(*report, "counts") : !passes(report.error())) return report;
        if (report) {
            await_next_award(award);
            continue;
        }
        if (!std::exchange(has_warned, true))
            terminal_->note(report.error().message + "; retrying");
        rest(pauses.next());
    }
}

// The request has no deadline, because the node answers only when it has a quorum.
Result<Value> StepClient::send(const Value& award, const std::string& request,
                               const Interrupts& interrupts) {
    const auto path = path_of_award(award);
    if (!path) return tl::unexpected(path.error());
    std::optional<Result<HttpReply>> reply;
    HttpChannel channel(*path);
    channel.begin(
        request, [&](const Result<HttpReply>& answer) { reply = answer; },
        Clock::time_point::max());
    while (!reply) {
        poll_once({&channel}, run_log_interval);
        end_if_stopped();
        if (reply) break;
        if (log_.last("award") != award) return Value::Map{{"counts", false}};
        if (interrupts && interrupts()) return Value::Map{{"counts", true}};
    }
    return document_of(*reply);
}

void StepClient::await_next_award(const Value& award) {
    auto until = Clock::now() + next_award_within;
    while (log_.last("award") == award) {
        rest(run_log_interval);
        if (Clock::now() < until) continue;
        log_.tell_worker("lost", at(award, "epoch"));
        until = Clock::time_point::max();
    }
}

void StepClient::rest(std::chrono::milliseconds duration) const {
    for (; duration.count() > 0; duration -= run_log_interval) {
        std::this_thread::sleep_for(std::min(duration, run_log_interval));
        end_if_stopped();
    }
}

// I2. A shell that traps SIGTERM would go on as soon as this command exits. The worker kills only
// the program's own process group, and a wrapper such as timeout makes another one.
void StepClient::end_if_stopped() const {
    const pid_t sender = sigterm_sender;
    const bool is_running = log_.is_held(RunLog::Mark::program);
    if (is_running && sender < 0) return;
    if (is_running && sender != log_.worker()) ::_exit(128 + SIGTERM);
    while (log_.is_held(RunLog::Mark::program)) std::this_thread::sleep_for(run_log_interval);
    ::kill(0, SIGKILL);
}

}  // namespace starling::cli
