// Schedule service: the calls of clients.
#include "features/schedules/service/schedule_service.hpp"

#include "base/assert.hpp"
#include "base/characters.hpp"
#include "base/hash.hpp"
#include "node/kit/schedule_times.hpp"
#include "node/kit/service_type.hpp"
#include "node/kit/step_ids.hpp"
#include "node/policy/standing_rules.hpp"

#include <utility>

namespace starling::node {
namespace {

constexpr std::size_t runs_of_steps_kept = 32;

// Answers the call if it returns true.
bool refuses_schedule_name(CallId call, const std::string& name, const Turn& turn) {
    const auto fault = fault_in_schedule_name(name);
    if (fault) turn.out.answer(call, Failed{*fault});
    return fault.has_value();
}

Result<ScheduleRecord> schedule_in(const Result<Value>& value, const std::string& name) {
    if (!value) return tl::unexpected(value.error());
    auto record = unpacked_record<ScheduleRecord>(*value);
    if (!record) return tl::unexpected(schedule_missing(name));
    return std::move(*record);
}

auto schedule_responder(CallId call) {
    return [call](const Result<ScheduleRecord>& record, const Turn& turn) {
        if (!record) return turn.out.answer(call, Failed{record.error()});
        turn.out.answer(call, Ok{record->info()});
    };
}

}  // namespace

ScheduleService::ScheduleService(const Cores& cores)
    : gossip_(cores.gossip),
      quorum_(cores.quorum),
      rules_(cores.rules),
      calls_(cores.calls),
      step_ids_(cores.step_ids),
      records_(cores, schedule_prefix, is_record<ScheduleRecord>,
               [this](const StrictRecord& stored, bool /*is_live*/, const Turn& turn) {
                   on_record(stored, turn);
               }),
      clock_(cores.clock),
      timers_(cores.gossip) {}

void ScheduleService::on(CallId call, const ScheduleSetAsk& ask, const Turn& turn) {
    auto fault = fault_in_schedule(ask.spec);
    if (!fault) fault = rules_.fault_in(Governed::tasks, ask.spec.skill, ask.spec.payload);
    if (fault) return turn.out.answer(call, Failed{std::move(*fault)});
    const auto on_time = [this, call, spec = ask.spec](const Result<std::uint64_t>& now_ms,
                                                       const Turn& at) {
        if (!now_ms) return at.out.answer(call, Failed{now_ms.error()});
        store(call, spec, *now_ms, at);
    };
    clock_.read(on_time, turn);
}

void ScheduleService::store(CallId call, const ScheduleSpec& spec, std::uint64_t now_ms,
                            const Turn& turn) {
    while (records_.next_deadline()) records_.on_tick(turn);  // just after a start
    const bool is_full = upcoming_.size() + creating_ >= schedules_max;
    const bool is_new = !upcoming_.contains(spec.name);
    const auto change = [spec, now_ms, is_full](const Value& current,
                                                const Turn&) -> Result<Value> {
        auto record = unpacked_record<ScheduleRecord>(current);
        if (!record && is_full) {
            return failure(ErrorCode::invalid, "schedules_full",
                           "the mesh has 1,024 schedules, which is its limit",
                           "remove one with starling schedule rm");
        }
        if (!record) return packed_record(ScheduleRecord{.spec = spec, .handled_ms = now_ms});
        record->redefine(spec, now_ms);
        return packed_record(*record);
    };
    const auto then = [this, call, is_new, name = spec.name](const Result<Value>& value,
                                                             const Turn& at) {
        if (is_new) --creating_;
        schedule_responder(call)(schedule_in(value, name), at);
    };
    if (is_new) ++creating_;
    records_.change(spec.name, change, then, turn);
}

void ScheduleService::on(CallId call, const ScheduleFindAsk& ask, const Turn& turn) {
    if (refuses_schedule_name(call, ask.name, turn)) return;
    edit(ask.name, {}, schedule_responder(call), turn);
}

void ScheduleService::on(CallId call, const ScheduleListAsk& ask, const Turn& turn) {
    while (records_.next_deadline()) records_.on_tick(turn);  // just after a start
    if (records_.refuses_listing(call, ask.prefix, turn)) return;
    SchedulePage page;
    std::size_t bytes = 0;
    auto each = ask.after < ask.prefix ? upcoming_.lower_bound(ask.prefix)
                                       : upcoming_.upper_bound(ask.after);
    for (; each != upcoming_.end() && each->first.starts_with(ask.prefix); ++each) {
        const auto record = unpacked_record<ScheduleRecord>(records_.read(each->first, turn).value);
        if (!record) continue;
        bytes += encoded(*record).size();
        page.more = bytes > limits::page_bytes || page.schedules.size() == limits::page_items;
        if (page.more) break;
        page.schedules.push_back(record->info());
        page.last = each->first;
    }
    turn.out.answer(call, Ok{std::move(page)});
}

void ScheduleService::on(CallId call, const SchedulePauseAsk& ask, const Turn& turn) {
    if (refuses_schedule_name(call, ask.name, turn)) return;
    if (ask.paused) {
        const auto pause = [](ScheduleRecord& record) -> std::optional<Error> {
            record.paused = true;
            return std::nullopt;
        };
        return edit(ask.name, pause, schedule_responder(call), turn);
    }
    const auto on_time = [this, call, name = ask.name](const Result<std::uint64_t>& now_ms,
                                                       const Turn& at) {
        if (!now_ms) return at.out.answer(call, Failed{now_ms.error()});
        const auto resume = [time = *now_ms, doubt = clock_.doubt_ms()](
                                ScheduleRecord& record) -> std::optional<Error> {
            record.resume(time, doubt);
            return std::nullopt;
        };
        edit(name, resume, schedule_responder(call), at);
    };
    clock_.read(on_time, turn);
}

void ScheduleService::on(CallId call, const ScheduleRunAsk& ask, const Turn& turn) {
    if (refuses_schedule_name(call, ask.name, turn)) return;
    std::string id;
    if (const auto step = step_of_call(turn)) {
        const auto arguments = Hasher("starling/v1/step-schedule").add(ask.name).finish64();
        if (const auto hash = step_ids_.derive(call, *step, arguments, {})) id = derived_id(*hash);
        const ReceiptVerdict recalled =
            step_ids_.receipts().recall(call, *step,
                                        {.id = id,
                                         .arguments = arguments,
                                         .keys = {touched(Touched::schedule, ask.name)},
                                         .shape = ScheduleRunAsk::call.number,
                                         .label = "run of '" + cut_label(ask.name) + "'"},
                                        turn);
        if (recalled.refusal) return turn.out.answer(call, Failed{*recalled.refusal});
        if (recalled.is_done) return turn.out.answer(call, Ok{recalled.answer<TaskInfo>()});
        STARLING_ASSERT(!recalled.is_held);  // all runs of a schedule are equal
        if (!recalled.id.empty()) id = recalled.id;
    }
    const auto on_look = [this, call, id](const Result<Look>& look, const Turn& at) {
        if (!look) return at.out.answer(call, Failed{look.error()});
        start_run(call, *look, id, at);
    };
    look_at(ask.name, on_look, turn);
}

void ScheduleService::start_run(CallId call, const Look& look, const std::string& id,
                                const Turn& turn) {
    const std::string& name = look.record.spec.name;
    if (has_moved_ahead(last_run_ms_, look.now_ms)) last_run_ms_ = 0;
    // Two runs in one millisecond must not share a key.
    last_run_ms_ = std::max(look.now_ms, last_run_ms_ + 1);
    const PendingRun run{scheduled_key(name, last_run_ms_, true), look.now_ms};
    const auto add = [run, own = RunOfStep{id, last_run_ms_},
                      finished = look.overlaps ? std::string() : look.record.last_task](
                         ScheduleRecord& record) -> std::optional<Error> {
        auto& known = record.runs_of_steps;
        if (std::ranges::count(known, own.id, &RunOfStep::id) > 0) return std::nullopt;
        auto fault = record.add_run(run, finished);
        if (!fault && !own.id.empty()) known.push_back(own);
        if (known.size() > runs_of_steps_kept) known.erase(known.begin());
        return fault;
    };
    const auto respond = [call](const Result<TaskInfo>& task, const Turn& at) {
        if (!task) return at.out.answer(call, Failed{task.error()});
        at.out.answer(call, Ok{*task});
    };
    const auto on_added = [this, respond, id, key = run.key](const Result<ScheduleRecord>& record,
                                                             const Turn& at) {
        if (!record) return respond(tl::unexpected(record.error()), at);
        const auto first = std::ranges::find(record->runs_of_steps, id, &RunOfStep::id);
        const bool is_known = first != record->runs_of_steps.end();
        offer(record->spec, is_known ? scheduled_key(record->spec.name, first->time_ms, true) : key,
              respond);
    };
    edit(name, add, on_added, turn);
}

void ScheduleService::on(CallId call, const ScheduleRemoveAsk& ask, const Turn& turn) {
    if (refuses_schedule_name(call, ask.name, turn)) return;
    const auto respond = [call](const Result<Value>& value, const Turn& at) {
        if (!value) return at.out.answer(call, Failed{value.error()});
        at.out.answer(call, Ok{Done{}});
    };
    // This reads first, because a removal that runs again may find its own effect.
    const auto on_read = [this, call, respond](const Result<ScheduleRecord>& record,
                                               const Turn& at) {
        if (!record) return at.out.answer(call, Failed{record.error()});
        const auto remove = [](const Value&, const Turn&) -> Result<Value> { return Value(); };
        records_.change(record->spec.name, remove, respond, at);
    };
    edit(ask.name, {}, on_read, turn);
}

void ScheduleService::find_ahead(std::vector<Finding>& found, const Turn& turn) const {
    const std::uint64_t now_ms = wall_ms(turn.now.wall);
    for (const auto& [name, upcoming] : upcoming_) {
        if (!upcoming.next_ms || !has_moved_ahead(upcoming.handled_ms, now_ms)) continue;
        Finding& finding = found.emplace_back();
        finding.name = "schedule_ahead";
        finding.message = "the schedule '" + printable(name) + "' makes no task for " +
                          std::to_string((*upcoming.next_ms - now_ms) / 1000) +
                          " s, because the voters' clocks were ahead";
        finding.advice = "run starling schedule resume " + shell_word(name);
    }
}

void ScheduleService::edit(const std::string& name, Edit change, Then then, const Turn& turn) {
    auto apply = [name, change = std::move(change)](const Value& current,
                                                    const Turn&) -> Result<Value> {
        auto record = schedule_in(current, name);
        if (!record) return tl::unexpected(record.error());
        if (!change) return current;
        if (auto fault = change(*record)) return tl::unexpected(std::move(*fault));
        return packed_record(*record);
    };
    auto respond = [name, then = std::move(then)](const Result<Value>& value, const Turn& at) {
        then(schedule_in(value, name), at);
    };
    records_.change(name, std::move(apply), std::move(respond), turn);
}

STARLING_REGISTER_SERVICE(ScheduleService)

}  // namespace starling::node
