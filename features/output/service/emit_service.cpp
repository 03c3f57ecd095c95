#include "features/output/service/emit_service.hpp"

#include "auction/auctions.hpp"
#include "node/kit/public_values.hpp"
#include "node/kit/service_type.hpp"
#include "node/kit/step_context.hpp"
#include "node/kit/write_hook.hpp"
#include "node/services/steps/run_steps.hpp"
#include "node/services/tasks/log_values.hpp"
#include "node/services/tasks/offer_rules.hpp"
#include "node/services/tasks/task_values.hpp"

#include <algorithm>

namespace starling::node {
namespace {

constexpr Duration runs_swept_every = std::chrono::milliseconds{500};
constexpr Duration output_written_after = std::chrono::seconds{2};
constexpr Duration output_wish_kept = std::chrono::seconds{3};
constexpr std::size_t output_slice_bytes = 128;  // besides its chunks

// A step's key is the id of its task, its name, perhaps the number of a restart, and the mesh.
std::string step_around_call(const TaskId& task, const auction::Epoch& epoch, const Turn& turn) {
    const auto step = step_of_call(turn);
    if (!step || step->task != task) return {};
    constexpr std::size_t mesh_suffix_bytes = 17;
    std::string name = step->key.substr(step->key.find('/') + 1);
    const std::size_t at = name.find_last_not_of("0123456789abcdef");
    if (at != std::string::npos && name[at] == '@' && name.size() == at + mesh_suffix_bytes)
        name.resize(at);
    return epoch.life() == 0 ? name : name.substr(0, name.rfind("/restart-"));
}

std::optional<Error> add_emitted(RunOutput& output, const EmittedChunk& chunk,
                                 const std::string& around) {
    const std::string& name = chunk.step.empty() ? around : chunk.step;
    if (name.size() > limits::name_bytes || (name.empty() && (chunk.is_part || chunk.restarts))) {
        return step_malformed("the name of a chunk's step or part has 1 to 256 bytes");
    }
    auto data = detail::packed(chunk.data, limits::value_bytes);
    if (!data) return data.error();
    const char kind = chunk.is_part ? ScopedChunk::part_scope : ScopedChunk::step_scope;
    const std::string scope = name.empty() ? name : kind + name;
    if (chunk.restarts) {
        if (chunk.is_part && output.take_notice(name)) return std::nullopt;
        if (auto fault = output.restart(scope); fault || chunk.data.is_null()) return fault;
    }
    return output.add({scope, std::move(*data)});
}

}  // namespace

EmitService::EmitService(const Cores& cores) : workers_(cores.auctions.workers()) {
    cores.hooks.output_of = [this](const TaskId& task) {
        const auto run = runs_.find(task);
        const bool is_current = run != runs_.end() && workers_.log_of(run->second.award);
        return is_current ? run->second.output.output().mark().bytes() : Bytes();
    };
}

// ------------------------------------------------------------------------------------------- runs

EmitService::Run* EmitService::run_of(const auction::Award& award, const Turn& turn) {
    const auto closing = workers_.closing_logs().state_of(award);
    const auto log = closing ? std::optional(closing->log) : workers_.log_of(award);
    if (!log) return nullptr;
    const auto found = runs_.find(award.task);
    if (found != runs_.end() && found->second.award == award) return &found->second;
    const auction::LogEntries none;
    const BootTime now = turn.now.boot_time;
    Run fresh{award, RunOutput(*log ? **log : none, award.epoch.life()), now, now};
    return &runs_.insert_or_assign(award.task, std::move(fresh)).first->second;
}

// Most runs have neither a log nor output, and cost nothing here.
EmitService::Run* EmitService::run_with_output(const Award& named, const Turn& turn) {
    const auto award = award_of(named);
    if (!award) return nullptr;
    if (wishes_.contains(award->task)) changed_.insert(award->task);
    if (workers_.closing_logs().state_of(*award)) {  // I3. Its choices no longer void chunks.
        const auto run = runs_.find(award->task);
        if (run != runs_.end()) write(run->second, turn);
        return nullptr;
    }
    const bool has_log = workers_.log_of(*award).value_or(nullptr) != nullptr;
    const bool may_have = has_log || runs_.contains(award->task) || wishes_.contains(award->task);
    return may_have ? run_of(*award, turn) : nullptr;
}

void EmitService::on(CallId call, const EmitAsk& ask, const Turn& turn) {
    EmitReports reports;
    for (const Emission& each : ask.runs) reports.items.push_back(take(each, turn));
    turn.out.answer(call, Ok{std::move(reports)}, Gate::open);
}

EmitReport EmitService::take(const Emission& emission, const Turn& turn) {
    const auto award = award_of(emission.award);
    if (!award) return {false, award.error()};
    const auto live = workers_.follow_run(*award);
    const auto state = live ? live : workers_.closing_logs().state_of(*award);
    if (!state) return {};
    if (state->record->spec.key.empty() || state->record->spec.local_key) {
        Error fault = needs_key("output");
        fault.message += " that a quorum stores";
        fault.hint += ", and with a quorum";
        return {true, std::move(fault)};
    }
    Run& run = *run_of(*award, turn);
    if (emission.number != 0 && emission.number <= run.number)
        return live ? run.report : EmitReport{};
    run.number = std::max(run.number, emission.number);
    run.report = {true};
    const std::string around = step_around_call(award->task, award->epoch, turn);
    for (const EmittedChunk& chunk : emission.chunks) {
        if (!run.report.error) run.report.error = add_emitted(run.output, chunk, around);
    }
    run.output.move_restarted();
    workers_.note_activity(*award);
    changed_.insert(award->task);
    if (run.output.unwritten_bytes() > limits::value_bytes) write(run, turn);
    return live ? run.report : EmitReport{};
}

void EmitService::write(Run& run, const Turn& turn) {
    run.written = turn.now.boot_time;
    if (run.output.unwritten_bytes() == 0) return;
    // The auctions refuse the result of a followed run that could not write.
    const bool is_live = workers_.follow_run(run.award).has_value();
    if (!is_live && !workers_.closing_logs().state_of(run.award)) return;
    auto entries = run.output.take_unwritten(wall_ms(turn.now.wall));
    for (auction::LogEntry& entry : entries) {
        if (!is_live) {
            workers_.closing_logs().add(run.award, std::move(entry));
            continue;
        }
        workers_.write_log(run.award,
                           {.position = {}, .entry = std::move(entry), .is_progress = false},
                           run.written);
    }
}

// I3
void EmitService::write_stopped(const Turn& turn) {
    for (const auction::Award& award : workers_.closing_logs().open_awards()) {
        const auto run = runs_.find(award.task);
        if (run == runs_.end() || run->second.award != award) continue;
        if (!std::exchange(run->second.is_closing, true)) write(run->second, turn);
    }
}

void EmitService::sweep(const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    sweeps_at_ = now + runs_swept_every;
    std::erase_if(runs_, [&](const auto& each) {
        return each.second.is_over && !workers_.closing_logs().state_of(each.second.award);
    });
    for (auto& [task, run] : runs_) {
        run.is_over = !workers_.log_of(run.award);
        if (run.is_over) changed_.insert(task);
        // The interval grows, so that a long run does not push its steps out of `task show`.
        const Duration interval = std::max(output_written_after, (now - run.began) / 8);
        if (now >= run.written + interval) write(run, turn);
    }
    for (auto& [task, wishes] : wishes_) {
        std::erase_if(wishes, [&](const auto& each) { return each.second.until <= now; });
    }
    std::erase_if(wishes_, [](const auto& each) { return each.second.empty(); });
}

// ---------------------------------------------------------------------------------------- readers

void EmitService::on(const NodeId& from, const OutputWanted& frame, const Turn& turn) {
    for (const OutputWish& wish : frame.wishes) {
        wishes_[wish.task][{from, wish.reader}] = {wish, turn.now.boot_time + output_wish_kept};
        changed_.insert(wish.task);
    }
}

std::optional<OutputSlice> EmitService::slice_for(const OutputWish& wish) {
    OutputSlice slice{wish.reader, wish.task};
    const auto run = runs_.find(wish.task);
    if (run == runs_.end()) return wish.at_once ? std::optional(slice) : std::nullopt;
    const Output& output = run->second.output.output();
    slice.has_run = true;
    slice.is_over = !workers_.log_of(run->second.award);
    if (output.mark() == wish.after && !slice.is_over && !wish.at_once) return std::nullopt;
    const std::size_t first =
        output.has(wish.after) ? wish.after.count : std::min(wish.after.count, output.last_cut());
    const auto page = std::span(output.chunks()).subspan(first, output.page_end(first) - first);
    slice.after = output.mark_at(first);
    slice.chunks.assign(page.begin(), page.end());
    slice.total = output.chunks().size();
    return slice;
}

void EmitService::serve_wishes(const Turn& turn) {
    std::map<NodeId, std::pair<OutputGiven, std::size_t>> frames;
    const auto serve = [&](const NodeId& node, OutputWish& wish) {
        auto slice = slice_for(wish);
        wish.at_once = false;
        if (!slice) return false;
        const bool is_served = slice->has_run;
        auto& [frame, bytes] = frames[node];
        bytes += output_slice_bytes;
        for (const ScopedChunk& chunk : slice->chunks) bytes += chunk.bytes();
        frame.slices.push_back(std::move(*slice));
        if (bytes > limits::value_bytes) turn.out.send(node, frames.extract(node).mapped().first);
        return is_served;
    };
    for (const TaskId& task : std::exchange(changed_, {})) {
        const auto wishes = wishes_.find(task);
        if (wishes == wishes_.end()) continue;
        for (auto each = wishes->second.begin(); each != wishes->second.end();) {
            const bool is_served = serve(each->first.first, each->second.wish);
            each = is_served ? wishes->second.erase(each) : std::next(each);
        }
    }
    for (const auto& [node, frame] : frames) turn.out.send(node, frame.first);
}

void EmitService::on_tick(const Turn& turn) {
    write_stopped(turn);
    if (turn.now.boot_time >= sweeps_at_) sweep(turn);
    if (!changed_.empty()) serve_wishes(turn);
}

std::optional<BootTime> EmitService::next_deadline() const {
    return runs_.empty() && wishes_.empty() ? std::nullopt : std::optional(sweeps_at_);
}

STARLING_REGISTER_SERVICE(EmitService)

}  // namespace starling::node
