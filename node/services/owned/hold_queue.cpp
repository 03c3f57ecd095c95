#include "node/services/owned/hold_queue.hpp"

#include "node/kit/strict_records.hpp"

#include <algorithm>

namespace starling::node {
namespace {

constexpr Duration limit_looks_apart = std::chrono::milliseconds{50};
// No record shows a new period, a raised limit, or the end of a hold that no task owns.
constexpr Duration limit_looked_at_every = std::chrono::seconds{2};

const Reservation* open_hold_in(const LimitState& state, const std::string& id) {
    const auto hold = std::ranges::find(state.holders, id, &Reservation::id);
    return hold != state.holders.end() && hold->state == ReservationState::held ? &*hold : nullptr;
}

// The record has no grant if `mesh.reserve` or an earlier release has made the reservation.
Millionths amount_held(const TaskHoldRecord& record, const LimitState& state) {
    std::optional<HoldGrant> grant = record.grant;
    if (const Reservation* hold = open_hold_in(state, record.id))
        grant = {hold->counted, hold->period};
    return grant && grant->period == state.period_number ? grant->amount.millionths : 0;
}

}  // namespace

void HoldQueue::note(const std::string& name, std::optional<TaskHoldRecord> record) {
    const auto known = records_.find(name);
    if (record && known != records_.end() && is_same_field(known->second, *record)) return;
    const auto before = records_.extract(name);
    if (before && before.mapped().place) {
        waiting_.erase({before.mapped().place->since_ms, name});
        --lines_.at(before.mapped().limit).waiters;
        turns_.erase(name);
        // A suspended task has to run if the request of its last run has outlasted that run.
        if (!record || !record->only_waits())
            news_.push_back(auction::topic_of_question(before.mapped().id));
    }
    if (!record || !record->place) watched_.erase(name);
    if (record && record->place) {
        waiting_.emplace(record->place->since_ms, name);
        ++lines_[record->limit].waiters;
    }
    if (record || before) {
        const auto line = lines_.find(record ? record->limit : before.mapped().limit);
        if (line != lines_.end()) line->second.has_changed = true;
    }
    // A closed record stays, because its deletion shows that the limit has the settlement.
    if (record) records_.emplace(name, std::move(*record));
}

bool HoldQueue::has_waiters(const std::string& limit) const {
    const auto line = lines_.find(limit);
    return line != lines_.end() && line->second.waiters > 0;
}

HoldTurn HoldQueue::last_turn(const std::string& name) {
    const auto record = records_.find(name);
    if (record == records_.end() || !record->second.only_waits()) return HoldTurn::go;
    watched_.insert(name);
    const auto decided = turns_.find(name);
    return decided == turns_.end() ? HoldTurn::wait : decided->second;
}

void HoldQueue::next_turn(const std::string& name, Then then, const Turn& turn) {
    const auto record = records_.find(name);
    if (record == records_.end() || !record->second.only_waits())
        return then(HoldTurn::go, nullptr, turn);
    watched_.insert(name);
    Line& line = lines_.at(record->second.limit);
    if (!line.has_changed && line.is_looking) return line.during_look.push_back({name, then});
    if (!line.has_changed && !has_looked_ && turns_.contains(name))
        return then(turns_.at(name), line.state ? &*line.state : nullptr, turn);
    line.has_changed = true;
    line.before_look.push_back({name, std::move(then)});
}

std::optional<BootTime> HoldQueue::next_look(const Line& line) const {
    const bool is_wanted = !line.before_look.empty() || (line.waiters > 0 && !watched_.empty());
    if (line.is_looking || !is_wanted) return std::nullopt;  // I1
    return line.looked_at + (line.has_changed ? limit_looks_apart : limit_looked_at_every);
}

void HoldQueue::look(const std::string& limit, Line& line) {
    line.is_looking = true;
    line.has_changed = false;
    line.during_look = std::exchange(line.before_look, {});
    const auto on_shown = [this, limit](const Result<LimitState>& shown, const Turn& turn) {
        Line& seen = lines_.at(limit);
        seen.is_looking = false;
        seen.looked_at = turn.now.boot_time;
        seen.is_missing = !shown && shown.error().code == ErrorCode::not_found;
        seen.state = shown && !shown->stale ? std::optional(*shown) : std::nullopt;
        for (Asked& each : std::exchange(seen.during_look, {}))
            answerable_.emplace_back(limit, std::move(each));
        has_looked_ = true;
    };
    calls_.ask(LimitShowAsk{limit, StrictRecords::default_timeout}, on_shown);
}

// The voters are about to end the holds of a life before this one.
void HoldQueue::add_holds(HoldSituation& situation, const TaskId& task, std::uint32_t life) const {
    if (situation.holds.contains(task)) return;
    const std::string start = task.hex();
    for (auto each = records_.lower_bound(start);
         each != records_.end() && each->first.starts_with(start); ++each) {
        const TaskHoldRecord& record = each->second;
        if (record.place || record.is_closed || record.run.life() < life) continue;
        const auto line = lines_.find(record.limit);
        if (line == lines_.end() || !line->second.state) continue;
        if (const Millionths amount = amount_held(record, *line->second.state); amount > 0) {
            Millionths& sum = situation.holds[task][record.limit];
            sum = amount_sum(sum, amount);
        }
    }
}

void HoldQueue::decide() {
    HoldSituation situation;
    for (const auto& [limit, line] : lines_) {
        if (!line.state) continue;
        const LimitState& state = *line.state;
        situation.rooms[limit] = {state.amount.millionths - state.spent.millionths,
                                  state.free.millionths};
    }
    for (const auto& [since_ms, name] : waiting_) {
        const TaskHoldRecord& record = records_.at(name);
        const HoldPlace place = record.place.value_or(HoldPlace{});
        add_holds(situation, record.run.task, record.run.life());
        for (const TaskId& ancestor : place.ancestors) add_holds(situation, ancestor, 0);
        situation.waiters.push_back({record.limit, place.amount.millionths, place.ancestors});
        situation.waiters.back().lineage.push_back(record.run.task);
    }
    const std::vector<HoldTurn> turns = hold_turns(situation);
    auto next = turns.begin();
    for (const auto& [since_ms, name] : waiting_) {
        const TaskHoldRecord& record = records_.at(name);
        const Line& line = lines_.at(record.limit);
        HoldTurn decided = *next++;
        // Such a waiter sets nothing aside in this period, and keeps its place for the next.
        const bool lasts_period = decided == HoldTurn::spent || decided == HoldTurn::pinned;
        if (lasts_period && line.state && record.place &&
            record.place->awaits_next_period(*line.state))
            decided = HoldTurn::wait;
        if (line.is_missing) decided = HoldTurn::go;  // the request gets the error limit_missing
        turns_[name] = decided;
        if (decided != HoldTurn::wait && watched_.contains(name))
            news_.push_back(auction::topic_of_question(record.id));  // I2
    }
}

void HoldQueue::on_tick(const Turn& turn) {
    if (std::exchange(has_looked_, false)) decide();
    for (const auto& [limit, asked] : std::exchange(answerable_, {})) {
        const std::optional<LimitState>& state = lines_.at(limit).state;
        asked.then(last_turn(asked.name), state ? &*state : nullptr, turn);
    }
    for (auto& [limit, line] : lines_) {
        const auto due = next_look(line);
        if (due && *due <= turn.now.boot_time) look(limit, line);
    }
    std::erase_if(lines_, [](const auto& each) {
        const Line& line = each.second;
        return line.waiters == 0 && !line.is_looking && line.before_look.empty();
    });
}

std::optional<BootTime> HoldQueue::next_deadline() const {
    if (has_looked_) return BootTime{};
    std::optional<BootTime> next;
    for (const auto& [limit, line] : lines_) next = earlier(next, next_look(line));
    return next;
}

}  // namespace starling::node
