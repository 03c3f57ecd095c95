// Ladder service: the steps that change a record or write a resolution.
#include "auction/task/task.hpp"
#include "base/mutant.hpp"
#include "crdt/store.hpp"
#include "features/ladder/service/ladder_service.hpp"
#include "features/questions/calls.hpp"
#include "node/kit/carried_causes.hpp"
#include "node/policy/standing_rules.hpp"
#include "node/services/state/state_values.hpp"

#include <algorithm>
#include <charconv>
#include <utility>

namespace starling::node {
namespace {

constexpr std::size_t generations_read = 1000;
constexpr std::size_t generation_digits = 3;

std::uint64_t ladder_time_ms(const Turn& turn) {
    const auto since_1970 = Duration(turn.now.wall.time_since_epoch());
    return static_cast<std::uint64_t>(std::max(since_1970, Duration{0}) /
                                      std::chrono::milliseconds{1});
}

std::string next_generation(const std::string& stem, std::string_view last) {
    std::size_t number = 0;
    last.remove_prefix(stem.size());
    std::from_chars(last.data(), last.data() + last.size(), number);
    const std::string digits = std::to_string(std::min(number + 1, generations_read - 1));
    return stem + std::string(generation_digits - digits.size(), '0') + digits;
}

}  // namespace

std::optional<LocalConflict> LadderService::conflict_at(const std::string& key, const Turn& turn) {
    if (needs_voters(rules_.policy().storage_of(key))) return std::nullopt;
    for (crdt::View& view : store_.read(key, turn.out)) {
        if (view.type != crdt::Type::lww || !view.conflicted) continue;
        return local_conflict_of(std::move(view), rules_.policy().conflict_rule(key));
    }
    return std::nullopt;
}

// The same rows are escalated again if the ladder has changed since they were left unresolved, or
// if they are a conflict again: a third value came and was deleted, or the policy was restored.
LadderService::Current LadderService::current_of(const LocalConflict& conflict, const Turn& turn) {
    const std::string stem = escalation_stem(conflict);
    const auto stored = records_.list(stem, {}, generations_read, turn);
    if (stored.empty()) return {stem + std::string(generation_digits, '0')};
    Current last{stored.back().name, unpacked_record<LadderRecord>(stored.back().value)};
    if (!last.record || !last.record->is_closed) return last;
    const LadderRecord& record = *last.record;
    const ConflictRule rule = rules_.policy().conflict_rule(conflict.contest.key);
    const bool is_new = record.shown.state == EscalationState::unresolved
                            ? rules_.version() > record.policy && rungs_hash(rule) != record.rungs
                            : position_.is_reached(record.position);
    std::string next = next_generation(stem, last.name);
    return is_new && next != last.name ? Current{std::move(next)} : last;
}

LadderService::Rows LadderService::rows_of(const LadderRecord& record, const Turn& turn) {
    if (rules_.version() < record.policy) return Rows::unseen;
    const auto conflict = conflict_at(record.shown.key, turn);
    if (conflict && conflict->rows == record.rows) return Rows::same;
    const auto is_seen = [&](const ConflictRow& row) { return store_.has_seen(row.dot()); };
    return std::ranges::all_of(record.rows, is_seen) ? Rows::replaced : Rows::unseen;
}

void LadderService::take_step(const std::string& name, Item& item, const Turn& turn) {
    // Timers and lanes delay a step, and the rows may have changed in this very turn.
    if (plan_for(item, turn).step != item.planned) return end_step(name, false, turn);
    if (item.record) return take_record_step(item, LadderRecord(*item.record), turn);
    const auto conflict = conflict_at(item.key, turn);
    if (conflict && name.starts_with(escalation_stem(*conflict)))
        return open(name, *conflict, turn);
    end_step(name, false, turn);
}

void LadderService::take_record_step(Item& item, const LadderRecord& record, const Turn& turn) {
    const std::string& name = record.shown.id;
    if (item.planned == Step::close) return close(record, turn);
    if (item.planned == Step::run) {
        LocalConflict local = conflict_at(item.key, turn).value_or(LocalConflict{});
        item.verdict = runner_.start(record, std::move(local.contest),
                                     rules_.policy().conflict_rule(item.key), local.step);
        if (item.verdict) end_step(name, false, turn);
        return;
    }
    Edit change = [](LadderRecord& /*stored*/) { return false; };  // a quorum read
    if (item.planned == Step::decide && item.verdict)
        change = deciding(item.key, *item.verdict, turn);
    if (item.planned == Step::take_over) {
        change = [gone = record.driver](LadderRecord& stored) {
            return stored.is_open() && stored.driver == gone;
        };
    }
    if (item.planned == Step::supersede) {
        const Rows rows = rows_of(record, turn);
        std::string why = rows == Rows::same ? "the policy changed" : "the key was written again";
        if (rows == Rows::unseen) why = "its values did not reach the other nodes";
        change = [why, position = position_.here(turn), now = ladder_time_ms(turn)](
                     LadderRecord& stored) { return supersede(stored, why, position, now); };
    }
    edit_in_step(name, std::move(change), turn);
}

void LadderService::open(const std::string& name, const LocalConflict& conflict, const Turn& turn) {
    const ConflictRule rule = rules_.policy().conflict_rule(conflict.contest.key);
    LadderRecord record = opened_record(name, conflict, rule, ladder_time_ms(turn));
    record.policy = rules_.version();
    record.driver = self_;
    const auto create = [fresh = packed_record(record)](const Value& stored,
                                                        const Turn& /*turn*/) -> Result<Value> {
        return stored.is_null() ? fresh : stored;
    };
    const auto then = [this, name](const Result<Value>& stored, const Turn& later) {
        end_step(name, !stored, later);
    };
    records_.change(name, create, then, turn);
}

// This node becomes the driver of a record that it changes before its end.
void LadderService::edit(const std::string& name, Edit edit, Edited then, const Turn& turn) {
    const auto change = [edit = std::move(edit), self = self_](
                            const Value& stored, const Turn& /*turn*/) -> Result<Value> {
        auto record = unpacked_record<LadderRecord>(stored);
        if (!record) return stored;
        const bool was_open = record->is_open();
        if (!edit(*record)) return stored;
        if (was_open) record->driver = self;
        return packed_record(*record);
    };
    const auto changed = [then = std::move(then)](const Result<Value>& stored, const Turn& later) {
        if (!stored) return then(tl::unexpected(stored.error()), later);
        if (const auto record = unpacked_record<LadderRecord>(*stored)) return then(*record, later);
        then(failure(ErrorCode::not_found, "not_found", "the conflict's record has expired"),
             later);
    };
    records_.change(name, change, changed, turn);
}

// The result is current, so a resolution in it has not been closed by a node that saw its write.
void LadderService::edit_in_step(const std::string& name, Edit edit, const Turn& turn) {
    const auto found = items_.find(name);
    const bool is_fallback = found != items_.end() && found->second.planned == Step::write;
    const auto then = [this, name, is_fallback](const Result<LadderRecord>& record,
                                                const Turn& later) {
        const bool writes = record && (is_fallback || record->driver == self_);
        const bool has_written = writes && write_resolution(*record, later);
        end_step(name, !record || (is_fallback && !has_written), later);
    };
    this->edit(name, std::move(edit), then, turn);
}

LadderService::Edit LadderService::deciding(const std::string& key, RungVerdict verdict,
                                            const Turn& turn) const {
    return [verdict = std::move(verdict), rule = rules_.policy().conflict_rule(key),
            now = ladder_time_ms(turn)](LadderRecord& stored) {
        return apply_verdict(stored, verdict, rule, now);
    };
}

// A question that is missing is opened first, so that a late driver cannot open it afterwards.
void LadderService::close(const LadderRecord& record, const Turn& turn) {
    const bool is_resolved = record.shown.state == EscalationState::resolved;
    const Edit closing = [is_resolved, position = position_.here(turn)](LadderRecord& stored) {
        if (stored.is_closed || stored.is_open()) return false;
        if (is_resolved) stored.position = position;
        stored.is_closed = true;
        return true;
    };
    const std::string& name = record.shown.id;
    if (record.shown.question.empty()) return edit_in_step(name, closing, turn);
    const auto then = [this, name, closing, request = conflict_question(record)](
                          const Result<HumanQuestion>& question, const Turn& later) {
        if (question) return edit_in_step(name, closing, later);
        if (question.error().name != "question_missing") return end_step(name, true, later);
        calls_.ask(QuestionOpenAsk{request},
                   [this, name, closing](const Result<HumanQuestion>& opened, const Turn& last) {
                       const bool is_invalid = !opened && opened.error().code == ErrorCode::invalid;
                       if (is_invalid) return edit_in_step(name, closing, last);
                       end_step(name, !opened, last);
                   });
    };
    const std::string why = is_resolved ? "resolved by " + record.shown.by : record.shown.reason;
    calls_.ask(QuestionWithdrawAsk{record.shown.question, {}, why}, then);
}

std::optional<std::string> LadderService::write_resolution(const LadderRecord& record,
                                                           const Turn& turn, const Cause& caller) {
    const Escalation& shown = record.shown;
    if (shown.state != EscalationState::resolved || record.is_closed) return std::nullopt;
    const auto conflict = conflict_at(shown.key, turn);
    const bool is_same = conflict && conflict->rows == record.rows;
    if (STARLING_MUTANT(314, !is_same, false)) return std::nullopt;  // I1
    const LocalConflict local = conflict.value_or(LocalConflict{});
    Value value = shown.value;
    bool deletes = false;
    for (const Rival& each : local.contest.values) {
        if (each.version != shown.taken) continue;
        if (value.is_null()) value = each.value;
        deletes = each.deleted;
    }
    if (value.is_null() && local.contest.values.empty()) return std::nullopt;  // a rule settles it
    crdt::WriteInfo info;
    if (shown.rung != ConflictRung::negotiation) info.agent = shown.by;
    info.reason = shown.rung == ConflictRung::manual ? shown.reason : "";
    if (info.reason.empty()) {
        info.reason =
            auction::cut_text("conflict resolved (" + std::string(name_of(shown.rung)) + ") by " +
                              shown.by + (shown.reason.empty() ? "" : ": " + shown.reason));
    }
    const Cause cause = caller.step == 0 ? local.step : caller;
    const Cause resolved =
        cause_after(cause, step_id(StepKind::resolve, std::string_view(shown.id)));
    info.trace = carried_trace(caller.step == 0 ? std::string() : caller.trace.hex(), resolved);
    auto resolution = crdt::Operation::assign(shown.key, resolution_row(record, local, value));
    resolution.expires_ms = store_.values().last_deadline({shown.key, crdt::Type::lww, {}});
    if (deletes) {
        const auto views = shown_views(store_.read(shown.key, turn.out), rules_.policy());
        resolution = crdt::Operation::clear(shown.key, crdt::Type::lww);
        resolution.value = tombstone_of(views.empty() ? nullptr : views.data(), store_.next_dot());
    }
    const auto written =
        store_.write({std::move(resolution)}, info, turn.neighbours, turn.now, turn.out);
    if (!written) return std::nullopt;
    const std::string_view id = shown.id;
    std::vector<Cause> also;
    if (caller.step != 0) also.push_back(local.step);
    if (shown.rung == ConflictRung::human) {
        also.push_back({{}, step_id(StepKind::answer, std::string_view(shown.question))});
    }
    causes_.record({.kind = StepKind::resolve,
                    .id = resolved.step,
                    .cause = cause,
                    .agent = info.agent,
                    .subject = shown.key,
                    .reason = shown.reason,
                    .detail = name_of(shown.rung),
                    .also = also,
                    .others = {&id, 1}},
                   turn.now);
    if (const auto item = items_.find(shown.id); item != items_.end())
        item->second.has_written = true;
    changed_.insert(shown.key);
    return version_text(*written);
}

}  // namespace starling::node
