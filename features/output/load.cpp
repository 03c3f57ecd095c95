#include "features/output/load.hpp"

#include <algorithm>

namespace starling::sim {
namespace {

using namespace std::chrono_literals;

constexpr const char* output_equals_result = "output_equals_result";
constexpr const char* readers_end = "readers_end";
constexpr const char* speaking_skill = "speak";
constexpr std::uint64_t output_pace_stream = 0x6f757400ULL << 32U;
constexpr std::uint64_t output_choice_stream = 0x6f757401ULL << 32U;
constexpr unsigned places_of_step = 6;  // a chunk before it, four chunks inside, and its record

}  // namespace

OutputLoad::OutputLoad(const LoadSetup& setup, Findings& findings)
    : WorkerLoad(setup, findings, Pace(setup, output_pace_stream),
                 Rng(setup.seed, output_choice_stream), {speaking_skill}) {
    if (setup.rate != 0) expect({output_equals_result, readers_end});
}

void OutputLoad::add_task(std::uint64_t number) {
    const TaskOffer offer{.skill = speaking_skill,
                          .payload = number % 2 == 0,
                          .key = "speech-" + std::to_string(number),
                          .backoff_min = 20ms,
                          .backoff_max = 100ms};
    ++counts_.tasks;
    ask(any_host(), node::TaskOfferAsk{offer},
        [this, key = offer.key](const Result<TaskInfo>& task) {
            if (!task) return;
            await_result(key);
            for (const std::string& root : {std::string(), task->id}) {
                for (const Duration delay : {Duration{}, rng_.between(Duration{}, 5s)}) {
                    after(delay, [this, listener = listeners_.size()] { listen(listener); });
                    listeners_.push_back({key, any_host(), root});
                }
            }
        });
}

void OutputLoad::await_result(const std::string& task) {
    ask(any_host(), node::TaskWatchAsk{task}, [this, task](const Result<TaskInfo>& ended) {
        if (!ended) return after(1s, [this, task] { await_result(task); });
        if (ended->result) results_[task] = {*ended->result, now_};
    });
}

void OutputLoad::on_news(std::uint32_t host, const node::AssignmentNews& news) {
    if (news.stop == TaskStop::none) advance(std::make_shared<Run>(Run{host, news.assignment}), 0);
}

void OutputLoad::advance(const std::shared_ptr<Run>& run, unsigned place) {
    const Award& award = run->task.award;
    const auto go_on = [this, run, place](bool counts) {
        if (!counts || rng_.chance(1, 30)) {
            return ask(run->host, node::TaskFailAsk{run->task.award, "hoarse"}, [](const auto&) {});
        }
        after(rng_.between(Duration{}, 300ms), [this, run, place] { advance(run, place + 1); });
    };
    if (place > 2 * places_of_step) {
        const Value result = Value::List{run->text, run->delegated.value_or("")};
        return ask(run->host, node::TaskFinishAsk{award, result}, [](const auto&) {});
    }
    if (place == places_of_step && run->task.payload == Value(true) && !run->delegated)
        return delegate(run);
    const std::string step = "step-" + std::to_string(place / places_of_step);
    const auto recorded = std::ranges::find(run->task.steps, step, &TaskStep::name);
    const unsigned within = place % places_of_step;
    if (within == 1 && recorded != run->task.steps.end()) {
        run->text += *recorded->value.as<std::string>();
        return advance(run, place + places_of_step - 1);
    }
    if (within == places_of_step - 1) {
        return ask(run->host, node::StepRecordAsk{award, step, std::exchange(run->spoken, {})},
                   [go_on](const Result<TaskReport>& report) { go_on(report && report->counts); });
    }
    const std::string word = within == 0 ? "|" : std::to_string(rng_.below(3));
    run->text += word;
    if (within != 0) run->spoken += word;
    const Emission emission{award, {EmittedChunk{word, within == 0 ? "" : step}}};
    ask(run->host, node::EmitAsk{{emission}}, [go_on](const Result<EmitReports>& reports) {
        go_on(reports && reports->items[0].counts);
    });
}

void OutputLoad::delegate(const std::shared_ptr<Run>& run) {
    const auto on_end = [this, run](const Result<WaitReport>& report) {
        const bool has_ended = report && report->counts && !report->steps.empty();
        const auto* result = has_ended ? report->steps[0].value.as<Value::List>() : nullptr;
        if (result == nullptr) {
            return ask(run->host, node::TaskFailAsk{run->task.award, "alone", !has_ended},
                       [](const auto&) {});
        }
        run->delegated = *result->front().as<std::string>();
        advance(run, places_of_step);
    };
    const TaskOffer offer{.skill = speaking_skill, .backoff_min = 20ms, .backoff_max = 100ms};
    ask(run->host, node::WaitOpenAsk{run->task.award, TaskWait::subtask("part", offer)},
        [this, run, on_end](const Result<WaitReport>& opened) {
            if (!opened || !opened->counts || !opened->steps.empty()) return on_end(opened);
            ask(run->host, node::WaitsAwaitAsk{run->task.award, {"part"}}, on_end);
        });
}

std::string OutputLoad::Listener::text(bool of_subtask) const {
    std::string all;
    for (const auto& [source, words] : chunks) {
        if ((source != root) != of_subtask) continue;
        for (const std::string& word : words) all += word;
    }
    return all;
}

void OutputLoad::take(Listener& listener, const OutputChunk& chunk) {
    listener.has_gap = listener.has_gap || chunk.failure == "output_gone";
    if (!chunk.failure.empty()) return;
    std::vector<std::string>& chunks = listener.chunks[chunk.task];
    if (chunk.is_void ? chunk.index >= chunks.size() : chunk.index != chunks.size()) {
        findings_.violated(output_equals_result,
                           {now_, listener.host, listener.task + " skips or repeats a chunk"});
    }
    chunks.resize(chunk.index);
    if (!chunk.is_void) chunks.push_back(*chunk.data.as<std::string>());
    if (chunk.task == listener.root && chunk.step == "step-1" && !listener.delegated)
        listener.delegated = listener.text(true);
}

void OutputLoad::listen(std::size_t number) {
    const auto on_page = [this, number](const Result<OutputPage>& page) {
        Listener& listener = listeners_[number];
        if (!page || rng_.chance(1, 12)) listener.host = any_host();
        listener.error = page ? "" : page.error().name;
        if (listener.error == "dead_lettered") return;
        if (!page) return after(500ms, [this, number] { listen(number); });
        for (const OutputChunk& chunk : page->items) take(listener, chunk);
        listener.cursor = page->last;
        listener.has_ended = page->ended;
        if (!page->ended) listen(number);
    };
    const Listener& listener = listeners_[number];
    ask(listener.host, node::OutputAsk{listener.task, listener.cursor, 5s, !listener.root.empty()},
        on_page);
}

void OutputLoad::conclude(Duration now) {
    for (const Listener& each : listeners_) {
        const auto done = results_.find(each.task);
        if (done == results_.end()) continue;
        const auto& [result, since] = done->second;
        // New voters do not copy the logs of tasks that are done.
        const bool is_gone =
            (each.has_gap || each.error == "output_gone") && clients_->voters_changed_at() > 0s;
        if (std::max(since, setup_.healed_at) + 12s < setup_.survey_at && !is_gone) {
            findings_.looked(readers_end);
            if (!each.has_ended)
                findings_.violated(readers_end, {now, each.host, each.task + ": " + each.error});
        }
        if (!each.has_ended || is_gone) continue;
        findings_.looked(output_equals_result);
        const Value::List& texts = *result.as<Value::List>();
        const std::string delegated = each.text(true);
        const bool has_subtask =
            each.root.empty() || (Value(delegated) == texts[1] && each.delegated == delegated);
        if (Value(each.text(false)) == texts[0] && has_subtask) continue;
        findings_.violated(
            output_equals_result,
            {now, each.host, each.task + " was read as " + each.text(false) + '/' + delegated});
    }
}

}  // namespace starling::sim
