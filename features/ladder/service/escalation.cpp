#include "features/ladder/service/escalation.hpp"

#include "auction/task/task.hpp"
#include "base/hash.hpp"
#include "base/mutant.hpp"
#include "crdt/ancestry.hpp"
#include "node/kit/carried_causes.hpp"
#include "node/services/state/state_values.hpp"

#include <algorithm>
#include <set>
#include <utility>

namespace starling::node {
namespace {

constexpr std::size_t recorded_values_max = 16;
constexpr std::size_t recorded_value_bytes = 512;
constexpr std::size_t stem_digits = 20;
constexpr std::size_t question_digits = 12;
constexpr Duration conflict_question_time = std::chrono::hours{365 * 24};

// The first configured rung from this one on.
std::optional<ConflictRung> rung_from(ConflictRung first, const ConflictRule& rule) {
    if (first == ConflictRung::negotiation && rule.negotiate > Duration{0}) return first;
    if (first <= ConflictRung::arbiter && !rule.arbiter.empty()) return ConflictRung::arbiter;
    if (first <= ConflictRung::human && !rule.escalate.empty()) return ConflictRung::human;
    return std::nullopt;
}

void enter_rung(LadderRecord& record, ConflictRung rung, const ConflictRule& rule) {
    Escalation& shown = record.shown;
    shown.rung = rung;
    if (rung != ConflictRung::human) return;
    // The inbox keeps an id far longer than this record keeps its name.
    Hasher instance("starling/v1/conflict-question");
    instance.add(std::string_view(shown.id)).add(shown.opened_ms);
    shown.question = "conflict/" + instance.finish().hex().substr(0, question_digits);
    record.addressee = rule.escalate == "human" ? "" : auction::cut_text(rule.escalate);
}

void end_escalation(LadderRecord& record, EscalationState state, std::uint64_t now_ms) {
    record.shown.state = state;
    record.shown.ended_ms = now_ms;
    record.is_closed = state != EscalationState::resolved && record.shown.question.empty();
}

// The writers' names if they tell the values apart, else numbers from 1.
std::vector<std::string> conflict_options(const std::vector<Rival>& values) {
    std::vector<std::string> options;
    options.reserve(values.size());
    for (const Rival& each : values) options.push_back(each.agent);
    const std::set<std::string> distinct(options.begin(), options.end());
    if (distinct.size() == options.size() && !distinct.contains("")) return options;
    for (std::size_t place = 0; place < options.size(); ++place) {
        options[place] = std::to_string(place + 1);
    }
    return options;
}

}  // namespace

LocalConflict local_conflict_of(crdt::View view, const ConflictRule& rule) {
    LocalConflict conflict;
    for (const crdt::Sibling& each : view.siblings) {
        const crdt::Dot& dot = each.version;
        conflict.rows.push_back({dot.origin.node, dot.origin.boot, dot.counter});
        conflict.newest_ms = std::max(conflict.newest_ms, each.time.ms());
    }
    std::ranges::sort(conflict.rows, {}, &ConflictRow::dot);
    if (!view.siblings.empty()) conflict.step = step_of_conflict(view);
    settle_conflict(view, rule);
    conflict.contest = contest_of(view);
    return conflict;
}

bool escalates(const LocalConflict& conflict, const ConflictRule& rule) {
    const std::vector<Rival>& values = conflict.contest.values;
    if (!rule.has_ladder() || conflict.rows.size() > escalated_rows_max) return false;
    return std::ranges::any_of(values, [&](const Rival& each) {
        return value_bytes(each.value) != value_bytes(values.front().value);
    });
}

std::string escalation_stem(std::string_view key) {
    return Hasher("starling/v1/conflict-key").add(key).finish().hex().substr(0, stem_digits) + "-";
}

std::string escalation_stem(const LocalConflict& conflict) {
    Hasher rows("starling/v1/conflict-rows");
    for (const ConflictRow& row : conflict.rows) rows.add(encoded(row));
    return escalation_stem(conflict.contest.key) + rows.finish().hex().substr(0, stem_digits) + "-";
}

std::uint64_t rungs_hash(const ConflictRule& rule) {
    return Hasher("starling/v1/conflict-rungs")
        .add(static_cast<std::uint64_t>(rule.negotiate.count()))
        .add(static_cast<std::uint64_t>(rule.arbiter_within.count()))
        .add(std::string_view(rule.arbiter))
        .add(std::string_view(rule.escalate))
        .finish64();
}

LadderRecord opened_record(const std::string& name, const LocalConflict& conflict,
                           const ConflictRule& rule, std::uint64_t now_ms) {
    LadderRecord record;
    record.shown = {.id = name, .key = conflict.contest.key, .opened_ms = now_ms};
    for (Rival each : conflict.contest.values) {
        if (record.shown.values.size() == recorded_values_max) break;
        if (value_bytes(each.value).size() > recorded_value_bytes) each.value = {};
        record.shown.values.push_back(std::move(each));
    }
    record.rows = conflict.rows;
    record.rungs = rungs_hash(rule);
    enter_rung(record, rung_from({}, rule).value_or(ConflictRung{}), rule);
    return record;
}

bool apply_verdict(LadderRecord& record, const RungVerdict& verdict, const ConflictRule& rule,
                   std::uint64_t now_ms) {
    Escalation& shown = record.shown;
    const bool is_due = verdict.rung == shown.rung || verdict.rung == ConflictRung::manual;
    if (STARLING_MUTANT(312, !record.is_open(), false) || !is_due) return false;  // I1, I2
    if (verdict.value) {
        const bool fits = value_bytes(*verdict.value).size() <= resolution_bytes;
        shown.value = fits ? *verdict.value : Value();
        shown.rung = verdict.rung;
        shown.taken = verdict.taken;
        shown.by = auction::cut_text(verdict.by);
        shown.reason = auction::cut_text(verdict.reason);
        end_escalation(record, EscalationState::resolved, now_ms);
        return true;
    }
    shown.passed.push_back(std::string(name_of(shown.rung)) + ": " +
                           auction::cut_text(verdict.reason));
    const auto above = static_cast<ConflictRung>(static_cast<std::uint8_t>(shown.rung) + 1);
    if (const auto next = rung_from(above, rule)) {
        enter_rung(record, *next, rule);
    } else {
        shown.reason = "no rung decided it";
        end_escalation(record, EscalationState::unresolved, now_ms);
    }
    return true;
}

bool supersede(LadderRecord& record, std::string reason, Bytes position, std::uint64_t now_ms) {
    if (STARLING_MUTANT(313, !record.is_open(), record.is_closed)) return false;  // I1
    record.shown.reason = std::move(reason);
    record.position = std::move(position);
    end_escalation(record, EscalationState::superseded, now_ms);
    return true;
}

bool is_escalated_to(const LadderRecord& record, const ConflictRule& rule,
                     const std::string& agent) {
    if (agent.empty() || record.shown.rung == ConflictRung::negotiation) return false;
    if (agent == rule.arbiter) return true;
    return record.shown.rung == ConflictRung::human &&
           (record.addressee.empty() || record.addressee == agent);
}

QuestionRequest conflict_question(const LadderRecord& record) {
    const Escalation& shown = record.shown;
    QuestionRequest request;
    request.id = shown.question;
    request.text = "Which value should " + shown.key + " keep?";
    request.options = conflict_options(shown.values);
    if (!shown.values.empty() && request.options.front() != shown.values.front().agent) {
        request.text += " The values are numbered in the order shown.";
    }
    request.within = conflict_question_time;
    request.to = record.addressee;
    request.evidence.rivals = shown.values;
    Value::Map details{{"key", shown.key}};
    if (!shown.passed.empty()) {
        details["passed"] = Value::List(shown.passed.begin(), shown.passed.end());
    }
    if (std::ranges::any_of(shown.values, &Value::is_null, &Rival::value)) {
        details["note"] = "long values are shown as null; starling conflict show has them all";
    }
    request.evidence.source = EvidenceSource::mesh;
    request.evidence.details = std::move(details);
    return request;
}

Bytes resolution_row(const LadderRecord& record, const LocalConflict& conflict,
                     const Value& value) {
    const std::uint64_t slot =
        Hasher("starling/v1/resolution").add(std::string_view(record.shown.id)).finish64();
    return crdt::Ancestry{.slot = slot | 1U, .time_ms = conflict.newest_ms}.behind(value);
}

}  // namespace starling::node
