#include "cli/exec/event_runner.hpp"

#include "cli/exec/kept_program.hpp"
#include "cli/typed.hpp"
#include "server/common/json.hpp"
#include "server/common/random_name.hpp"
#include "server/common/words.hpp"
#include "server/documents/fields.hpp"
#include "server/http/lasting.hpp"

#include <fmt/format.h>

#include <utility>

namespace starling::cli {
namespace {

constexpr int again_later = 75;
constexpr std::size_t printed_max = 64 * 1024;
constexpr std::size_t reason_max = 256;
constexpr std::size_t trace_digits = 32;
constexpr std::size_t span_digits = 16;
constexpr std::int64_t timeouts_max = 8;              // attempts; then the event is dead-lettered
constexpr std::chrono::milliseconds idle_check{200};  // how often stray output is looked for

std::string stray_output_warning(std::string_view cause) {
    return fmt::format(
        "warning: {}; restarting it. Earlier results may belong to other inputs. With --keep, "
        "print exactly one line for each line read, and log to standard error",
        cause);
}

// Empty if the kept program has printed nothing since its last answer.
std::string idle_output_warning(KeptProgram& kept) {
    const std::size_t bytes = kept.discard_output();
    if (bytes == 0) return {};
    return stray_output_warning(
        fmt::format("the program printed {} bytes while it had no input to answer", bytes));
}

// For TRACEPARENT: what the event belongs to, or a trace that begins with it.
std::string traceparent_of(const Value& event) {
    const std::string parent = text_at(event, "traceparent");
    if (!parent.empty()) return parent;
    const std::string trace = text_at(event, "trace");
    const bool is_trace = trace.size() == trace_digits;
    return fmt::format("00-{}-{}-01", is_trace ? trace : random_name(),
                       random_name().substr(0, span_digits));
}

Value::Map rejection(const std::string& why) {
    return {{"end", "reject"}, {"reason", shortened(why, reason_max)}};
}

Value::Map report_of_end(ProgramEnd end, std::int64_t attempt) {
    if (end.how == ProgramEnd::How::output_too_long) {
        return rejection(fmt::format("the program printed more than {} bytes", printed_max));
    }
    if (end.how == ProgramEnd::How::over_limit && attempt >= timeouts_max) {
        return rejection(fmt::format("the program exceeded --limit in attempt {}", attempt));
    }
    if (end.how != ProgramEnd::How::exited) return {{"end", "retry"}, {"after_ms", 1000}};
    if (end.number == again_later) {
        const auto wait = parse_duration(without_newline(end.output));
        return {{"end", "retry"}, {"after_ms", std::int64_t{wait ? wait->count() : 1000}}};
    }
    if (end.number != 0) {
        return rejection(end.last_words.empty() ? fmt::format("exit code {}", end.number)
                                                : printable(end.last_words));
    }
    if (end.output.empty()) return {{"end", "done"}};
    return {{"end", "done"}, {"output", printed_value(std::move(end.output)).value}};
}

// The same for a message, which is never given up.
Value::Map mail_report(const Value::Map& report) {
    constexpr std::int64_t again_ms = 5000;
    const Value whole(report);
    if (text_at(whole, "end") == "done") {
        Value::Map done;
        if (report.contains("output")) done["reply"] = report.at("output");
        return done;
    }
    return {{"again_ms", report.contains("after_ms") ? report.at("after_ms") : Value(again_ms)}};
}

}  // namespace

EventRunner::EventRunner(const HttpClient& client, Setup setup, Terminal& terminal)
    : client_(client),
      setup_(std::move(setup)),
      programs_(setup_.words, printed_max),
      terminal_(terminal) {}

EventRunner::~EventRunner() {
    {
        const std::scoped_lock held(lock_);
        ending_ = true;
    }
    changed_.notify_all();
    programs_.stop();
    halt_.ask();
    for (std::thread& thread : threads_) thread.join();
}

void EventRunner::submit(Value delivery) {
    const std::scoped_lock held(lock_);
    waiting_.push_back(std::move(delivery));
    // A thread, and with it a kept program, starts only when all others are busy.
    if (waiting_.size() > idle_ && threads_.size() < setup_.slots) {
        ++idle_;
        threads_.emplace_back([this] { serve(); });
    }
    changed_.notify_one();
}

void EventRunner::drop_waiting() {
    const std::scoped_lock held(lock_);
    waiting_.clear();
}

void EventRunner::note(std::string_view text) {
    const std::scoped_lock held(lock_);
    terminal_.note(text);
}

void EventRunner::serve() {
    KeptProgram kept(setup_.words, {"STARLING_NODE=unix:" + client_.path()}, printed_max, halt_);
    std::unique_lock held(lock_);
    while (true) {
        const auto is_due = [this] { return ending_ || !waiting_.empty(); };
        while (setup_.keep && !changed_.wait_for(held, idle_check, is_due)) {
            terminal_.note(idle_output_warning(kept));
        }
        changed_.wait(held, is_due);
        if (ending_) break;
        const Value delivery = std::move(waiting_.front());
        waiting_.pop_front();
        --idle_;
        held.unlock();
        handle(delivery, kept);
        held.lock();
        ++idle_;
    }
    held.unlock();  // before the kept program is reaped
}

ProgramEnd EventRunner::run(const Value& event, KeptProgram& kept) {
    if (!setup_.keep) {
        return programs_.run(
            json_text(event) + "\n",
            {"TRACEPARENT=" + traceparent_of(event), "STARLING_EVENT_ID=" + text_at(event, "id"),
             "STARLING_EVENT_SOURCE=" + text_at(event, "source"),
             "STARLING_NODE=unix:" + client_.path()},
            setup_.limit);
    }
    note(idle_output_warning(kept));
    ProgramEnd end = kept.ask(json_text(event), setup_.limit);
    if (!end.last_words.empty()) note(stray_output_warning(end.last_words));
    return end;
}

Result<Value> EventRunner::post(const Value& delivery, const Value::Map& report) const {
    const char* id = setup_.is_mail ? "work" : "id";
    Value::Map body = setup_.is_mail ? mail_report(report) : report;
    body[id] = text_at(delivery, id);
    Result<Value> answer = client_.post(setup_.report_path, body);
    for (Pauses pauses; !answer && passes(answer.error()) && !ending_;) {
        std::this_thread::sleep_for(pauses.next());
        answer = client_.post(setup_.report_path, body);
    }
    return answer;
}

void EventRunner::handle(const Value& delivery, KeptProgram& kept) {
    const Value& event = setup_.is_mail ? delivery : list_at(delivery, "events").front();
    const std::string id = text_at(event, "id");
    ProgramEnd end = run(event, kept);
    if (ending_) return;  // the node redelivers the event
    if (end.how == ProgramEnd::How::over_limit) {
        note(fmt::format("{}: the program exceeded --limit and was killed", printable(id)));
    }
    Value::Map report = report_of_end(std::move(end), number_at(delivery, "attempt"));
    Result<Value> answer = post(delivery, report);
    if (!answer && answer.error().changed == Changed::no && !ending_) {  // I2
        report = rejection("the node rejected the output: " + answer.error().message);
        answer = post(delivery, report);
    }
    const bool counts = answer && flag_at(*answer, "counts");
    const std::scoped_lock held(lock_);
    terminal_.item({{"id", id}, {"end", report["end"]}, {"counts", counts}}, [&] {
        const std::string why = text_at(Value(report), "reason");
        return fmt::format("{}  {}{}{}", id, text_at(Value(report), "end"),
                           why.empty() ? "" : ": " + why,
                           counts   ? ""
                           : answer ? ", too late: somebody else handles it"
                                    : ", refused: " + printable(answer.error().message));
    });
}

}  // namespace starling::cli
