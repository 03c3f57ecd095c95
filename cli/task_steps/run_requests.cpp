#include "cli/task_steps/run_requests.hpp"

#include "cli/task_steps/choice_log.hpp"
#include "cli/task_steps/slot_loan.hpp"
#include "server/common/json.hpp"
#include "server/common/places.hpp"
#include "server/documents/fields.hpp"
#include "server/http/channel.hpp"
#include "server/http/lasting.hpp"
#include "server/http/message.hpp"
#include "server/http/server.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <csignal>
#include <thread>

namespace starling::cli {
namespace {

// After a restart of the node, the worker usually gets the task again. If another worker gets it,
// the node sends no stop notice, because it has forgotten this run.
constexpr std::chrono::seconds next_award_within{15};

std::atomic<pid_t> sigterm_sender{-1};

}  // namespace

// For end_if_stopped(), which has to know who sent the signal first.
void RunRequests::defer_sigterm() {
    struct sigaction action {};

    action.sa_flags = SA_SIGINFO | SA_RESTART;
    action.sa_sigaction = [](int, siginfo_t* sent, void*) {
        if (sigterm_sender < 0) sigterm_sender = sent->si_pid;
    };
    ::sigaction(SIGTERM, &action, nullptr);
}

Result<Value> RunRequests::post(std::string_view action, Value::Map body,
                                const Interrupts& interrupts, std::optional<std::size_t> repeated) {
    defer_sigterm();
    Pauses pauses;
    SlotLoan loan(log_);
    const Interrupts lends = [&] {
        loan.lend_if_due();
        return false;
    };
    bool has_warned = false;
    while (true) {
        const Value award = log_.last("award");
        body["epoch"] = at(award, "epoch");
        const bool takes_choices = action != "admit" && action != "usage";
        const std::size_t sent = !takes_choices ? 0 : ChoiceLog(log_).add_to(body, award, repeated);
        const std::string target = fmt::format("/v1/tasks/{}/{}", text_at(award, "id"), action);
        auto report = send(award, http_request_text("POST", target, json_text(body)),
                           interrupts ? interrupts : lends);
        const bool is_last = report ? flag_at(*report, "counts") : !passes(report.error());
        if (report && flag_at(*report, "interrupted")) return report;
        if (report && flag_at(*report, "counts")) ChoiceLog(log_).acknowledge(award, sent);
        while (is_last && !loan.reclaim()) rest(SlotLoan::interval);
        if (is_last) return report;
        if (report) {
            await_next_award(award);
            continue;
        }
        if (!std::exchange(has_warned, true)) terminal_.note(report.error().message + "; retrying");
        rest(pauses.next());
    }
}

// The request has no deadline, because the node answers only when it has a quorum.
Result<Value> RunRequests::send(const Value& award, const std::string& request,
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
        if (interrupts && interrupts()) return Value::Map{{"interrupted", true}};
    }
    return document_of(*reply);
}

void RunRequests::await_next_award(const Value& award) {
    auto until = Clock::now() + next_award_within;
    while (log_.last("award") == award) {
        rest(run_log_interval);
        if (Clock::now() < until) continue;
        log_.tell_worker("lost", at(award, "epoch"));
        until = Clock::time_point::max();
    }
}

void RunRequests::rest(std::chrono::milliseconds duration) {
    for (; duration.count() > 0; duration -= run_log_interval) {
        std::this_thread::sleep_for(std::min(duration, run_log_interval));
        end_if_stopped();
    }
}

bool RunRequests::is_signalled() {
    return sigterm_sender >= 0;
}

void RunRequests::end_if_signalled() {
    if (!is_signalled()) return;
    if (sigterm_sender != log_.worker()) on_given_up_();
    ::_exit(128 + SIGTERM);
}

// A shell that traps SIGTERM would go on as soon as this command exits. The worker kills only
// the program's own process group, and a wrapper such as timeout makes another one.
void RunRequests::end_if_stopped() {
    const pid_t sender = sigterm_sender;
    const bool is_running = log_.is_held(RunLog::Mark::program);
    if (is_running && sender < 0) return;
    if (is_running && sender != log_.worker()) end_if_signalled();
    while (log_.is_held(RunLog::Mark::program)) std::this_thread::sleep_for(run_log_interval);
    ::kill(0, SIGKILL);
}

}  // namespace starling::cli
