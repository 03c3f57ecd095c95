#include "cli/exec/event_runner.hpp"

#include "cli/causes/traces.hpp"
#include "cli/exec/kept_program.hpp"
#include "cli/typed.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/fields.hpp"
#include "server/http/lasting.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

namespace starling::cli {
namespace {

constexpr const char* stopped_by_limit = "it exceeded --run-limit";
constexpr std::size_t printed_max = 64 * 1024;
constexpr std::size_t reason_max = 256;
constexpr std::int64_t busy_ms = 250;  // delay of a delivery that an earlier program blocks
constexpr std::chrono::milliseconds idle_check{200};  // how often stray output is looked for

// The node times a group's deliveries. This later timeout ends those that it has forgotten.
constexpr std::chrono::milliseconds after_node_limit{1000};

std::string stray_output_warning(std::string_view cause) {
    return fmt::format(
        "warning: {}. With --keep, print exactly one line for each line read, and log to standard "
        "error",
        cause);
}

// Empty if the kept program has printed nothing since its last answer.
std::string idle_output_warning(KeptProgram& kept) {
    const std::size_t bytes = kept.discard_output();
    if (bytes == 0) return {};
    return stray_output_warning(fmt::format(
        "the program printed {} bytes while it had no input to answer; restarting it", bytes));
}

Value::Map unsuccessful(const char* end, const std::string& why) {
    return {{"end", end}, {"reason", shortened(why, reason_max)}};
}

Value::Map report_of_end(ProgramEnd end, const EventRunner::Setup& setup) {
    switch (end.how) {
        case ProgramEnd::How::exited:
            break;
        case ProgramEnd::How::signalled:
            return unsuccessful("failed",
                                fmt::format("the program was killed by signal {}", end.number));
        case ProgramEnd::How::output_too_long:
            return unsuccessful("reject",
                                fmt::format("the program printed more than {} bytes{}", printed_max,
                                            setup.is_mail ? "; a reply has at most 32 KiB" : ""));
        case ProgramEnd::How::over_limit:
            return unsuccessful("failed", "the program exceeded --run-limit");
        case ProgramEnd::How::halted:
            return unsuccessful("failed", "the program exited without printing a line");
        case ProgramEnd::How::not_started:  // this is not the event's fault
            return {{"end", "retry"}, {"after_ms", 1000}};
    }
    if (end.number == exit_retry) {
        const auto wait = parse_duration(without_newline(end.output));
        return {{"end", "retry"}, {"after_ms", std::int64_t{wait ? wait->count() : 1000}}};
    }
    if (end.number != 0) {  // a rejected message cannot be requeued
        return unsuccessful(setup.retries_exit_codes || setup.is_mail ? "failed" : "reject",
                            end.last_words.empty() ? fmt::format("exit code {}", end.number)
                                                   : printable(end.last_words));
    }
    if (end.output.empty() || !setup.has_output) return {{"end", "done"}};
    return {{"end", "done"}, {"output", printed_value(std::move(end.output)).value}};
}

// The same report with the fields of a mailbox.
Value::Map mail_report(Value::Map report) {
    for (const auto& [from, to] :
         {std::pair("output", "reply"), std::pair("after_ms", "again_ms")}) {
        if (auto field = report.extract(from)) report[to] = std::move(field.mapped());
    }
    return report;
}

}  // namespace

EventRunner::EventRunner(const HttpClient& client, Setup setup, Terminal& terminal)
    : Runner(client, setup.words, printed_max, terminal), setup_(std::move(setup)) {}

EventRunner::~EventRunner() {
    kill();
    for (Slot& slot : slots_) slot.thread.join();
}

void EventRunner::halt() {
    const std::scoped_lock held(lock_);
    ending_ = true;
    waiting_.clear();
    for (Slot& slot : slots_) slot.halt.ask();
    changed_.notify_all();
}

void EventRunner::take(std::string_view event, const Value& document) {
    if (event == "member") {
        const std::scoped_lock held(lock_);
        consumer_ = text_at(document, "consumer");
    } else if (event == "mail") {
        submit({text_at(document, "work"), document, "", traceparent_variable(document)});
    } else if (event == "work") {
        const Value& first = list_at(document, "events").front();
        const std::string subject = text_at(first, "subject");
        const bool is_spread = subject.empty() && !setup_.is_ordered;
        submit({text_at(document, "id"), first, is_spread ? text_at(first, "id") : "/" + subject,
                traceparent_variable(document)});
    } else if (event == "stop") {
        stop(text_at(document, "id"),
             flag_at(document, "timed_out") ? stopped_by_limit : "its event was reassigned");
    }
}

void EventRunner::submit(Delivery delivery) {
    std::unique_lock held(lock_);
    if (is_draining_ && setup_.is_mail) return;  // the end of the stream releases it
    if (is_draining_) {
        held.unlock();
        return give_back(delivery, {{"end", "released"}});
    }
    const auto is_running = [](const Slot& slot) { return slot.is_running; };
    const auto busy = static_cast<std::size_t>(std::ranges::count_if(slots_, is_running));
    const bool must_wait = busy + waiting_.size() >= setup_.slots || is_blocked(delivery);
    if (must_wait && setup_.limit.count() > 0 && !setup_.is_mail) {  // the node times the wait too
        held.unlock();
        return give_back(delivery, {{"end", "retry"}, {"after_ms", busy_ms}});
    }
    waiting_.push_back(std::move(delivery));
    // A thread, and with it a kept program, starts only when all others are busy.
    if (busy + waiting_.size() > slots_.size() && slots_.size() < setup_.slots) {
        Slot& slot = slots_.emplace_back();
        slot.thread = std::thread([this, &slot] { serve(slot); });
    }
    changed_.notify_one();
}

// If this report is lost, the stream has ended too, which has the same effect.
void EventRunner::give_back(const Delivery& delivery, Value::Map report) const {
    static_cast<void>(post(delivery.id, std::move(report)));
}

void EventRunner::stop(const std::string& id, const char* why) {
    std::unique_lock held(lock_);
    for (Slot& slot : slots_) {
        if (!slot.is_running || slot.delivery->id != id) continue;
        slot.stopped = why;
        slot.halt.ask();
    }
    const auto found = std::ranges::find(waiting_, id, &Delivery::id);
    if (found == waiting_.end()) return;
    const Delivery stopped = std::move(*found);
    waiting_.erase(found);
    held.unlock();
    give_back(stopped, {{"end", "released"}});
}

void EventRunner::on_node_lost() {
    const std::scoped_lock held(lock_);
    waiting_.clear();  // the node delivers them again
    consumer_.clear();
}

void EventRunner::drain(const HttpClient& client) {
    std::unique_lock held(lock_);
    is_draining_ = true;
    const std::deque<Delivery> unstarted = std::exchange(waiting_, {});
    const std::string consumer = consumer_;
    held.unlock();
    if (setup_.is_mail || consumer.empty()) return;  // a stop costs a message no attempt
    if (!client.post(setup_.path + "/drain", Value::Map{{"consumer", consumer}})) return;
    for (const Delivery& each : unstarted) give_back(each, {{"end", "released"}});
}

std::size_t EventRunner::running() const {
    const std::scoped_lock held(lock_);
    return static_cast<std::size_t>(
        std::ranges::count_if(slots_, [](const Slot& slot) { return slot.delivery.has_value(); }));
}

bool EventRunner::is_blocked(const Delivery& delivery) const {
    return std::ranges::any_of(slots_, [&](const Slot& slot) {
        return slot.is_running && slot.delivery->key == delivery.key;
    });
}

void EventRunner::serve(Slot& slot) {
    std::string token = node_token(client_.path());
    KeptProgram kept(setup_.words, {node_variable(client_.path())}, printed_max, slot.halt,
                     is_killed_);
    const auto next = [this] {
        return std::ranges::find_if(waiting_,
                                    [this](const auto& each) { return !is_blocked(each); });
    };
    const auto is_due = [&] { return ending_ || next() != waiting_.end(); };
    std::unique_lock held(lock_);
    while (true) {
        while (setup_.keep && !changed_.wait_for(held, idle_check, is_due)) {
            terminal_.note(idle_output_warning(kept));
        }
        changed_.wait(held, is_due);
        if (ending_) break;
        const auto found = next();
        slot.delivery = std::move(*found);
        waiting_.erase(found);
        slot.is_running = true;
        if (std::exchange(slot.stopped, nullptr) != nullptr) slot.halt.reset();
        held.unlock();
        if (std::string current = node_token(client_.path()); current != token) {
            token = std::move(current);
            kept.restart_with({node_variable(client_.path())});
        }
        handle(slot, kept);
        held.lock();
        slot.delivery.reset();
        if (is_draining_) ring();
    }
    held.unlock();  // before the kept program is reaped
}

ProgramEnd EventRunner::run(const Slot& slot, KeptProgram& kept) {
    const Value& event = slot.delivery->event;
    auto limit = setup_.limit;
    if (limit.count() > 0 && !setup_.is_mail) limit += after_node_limit;
    if (!setup_.keep) {
        return programs_.run(
            json_text(event) + "\n",
            {slot.delivery->cause, "STARLING_EVENT_ID=" + text_at(event, "id"),
             "STARLING_EVENT_SOURCE=" + text_at(event, "source"), node_variable(client_.path())},
            limit, &slot.halt);
    }
    ProgramEnd end = kept.ask(json_text(event), limit);
    for (const std::string& cause : kept.take_warnings()) note(stray_output_warning(cause));
    return end;
}

Result<Value> EventRunner::post(const std::string& id, Value::Map report) const {
    if (setup_.is_mail) report = mail_report(std::move(report));
    report[setup_.is_mail ? "work" : "id"] = id;
    return client_.post(setup_.path + (setup_.is_mail ? "/done" : "/report"), report);
}

Result<Value> EventRunner::deliver(const std::string& id, const Value::Map& report) const {
    Result<Value> answer = post(id, report);
    for (Pauses pauses; !answer && passes(answer.error()) && !ending_;) {
        std::this_thread::sleep_for(pauses.next());
        answer = post(id, report);
    }
    return answer;
}

void EventRunner::handle(Slot& slot, KeptProgram& kept) {
    const std::string id = text_at(slot.delivery->event, "id");
    Value::Map report = report_of_end(run(slot, kept), setup_);
    std::unique_lock held(lock_);
    slot.is_running = false;
    if (!waiting_.empty()) changed_.notify_all();
    const char* stopped = slot.stopped;
    if (stopped != nullptr) {
        terminal_.note(
            fmt::format("{}: the program was stopped, because {}", printable(id), stopped));
        report = {{"end", "released"}};
    }
    held.unlock();
    if (ending_ && report["end"] != Value("done")) return;  // I3
    Result<Value> answer = deliver(slot.delivery->id, report);
    if (!answer && answer.error().changed == Changed::no && !ending_) {
        const bool is_final = !setup_.is_mail || answer.error().name == "value_too_long";
        report = unsuccessful(is_final ? "reject" : "failed",
                              "the node rejected the output: " + answer.error().message);
        answer = deliver(slot.delivery->id, report);
    }
    const bool counts = answer && flag_at(*answer, "counts");
    held.lock();
    if (setup_.is_mail) report = mail_report(std::move(report));
    if (counts && setup_.is_mail && report["end"] == Value("done")) {
        // A node that restarted during the run has delivered the message again.
        std::erase_if(waiting_, [&](const Delivery& each) {
            return std::ranges::all_of(
                std::array{"id", "sender", "sent_at"}, [&](const char* name) {
                    return at(each.event, name) == at(slot.delivery->event, name);
                });
        });
    }
    if (stopped != nullptr && std::string_view(stopped) == stopped_by_limit) {
        report =
            unsuccessful("failed", "the program exceeded --run-limit");  // as the node counts it
    }
    terminal_.item({{"id", id}, {"end", report["end"]}, {"counts", counts}}, [&] {
        const std::string why = text_at(Value(report), "reason");
        std::string said = printable(id) + "  " + text_at(Value(report), "end");
        if (!why.empty()) said += ": " + why;
        if (!answer) return said + ", refused: " + printable(answer.error().message);
        return counts || stopped != nullptr ? said : said + ", too late: it is redelivered";
    });
}

}  // namespace starling::cli
