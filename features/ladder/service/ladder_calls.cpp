// Ladder service: listing escalations, and resolving a conflict by hand.
#include "base/blob_ref.hpp"
#include "crdt/store.hpp"
#include "features/ladder/service/ladder_service.hpp"
#include "node/kit/carried_causes.hpp"
#include "node/kit/public_values.hpp"
#include "node/policy/standing_rules.hpp"
#include "node/services/state/overwritten_values.hpp"
#include "node/services/state/state_values.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

constexpr std::size_t escalations_scanned = 256;  // for one page

std::optional<Error> choice_fault(const ConflictChoice& choice) {
    if (choice.take.empty() != choice.value.has_value() || choice.value == Value()) {
        return Error{
            ErrorCode::invalid, "invalid",
            "a resolution needs either the version to take or a new value that is not null",
            "starling conflict show KEY lists the versions", Changed::no};
    }
    if (std::max(choice.agent.size(), choice.reason.size()) <= limits::name_bytes)
        return std::nullopt;
    return Error{ErrorCode::invalid, "text_too_long", "the agent's name or the reason is too long",
                 "use at most 256 bytes for each", Changed::no};
}

Failed conflict_ended(const Escalation& ended) {
    const std::string how = ended.state == EscalationState::resolved
                                ? "was already resolved by " + ended.by
                                : "is no longer escalated: " + ended.reason;
    Error error{ErrorCode::conflict, "conflict_ended", "the conflict of '" + ended.key + "' " + how,
                "starling conflict show " + ended.key, Changed::no};
    error.agent = ended.by;
    return {std::move(error)};
}

Error no_such_rival(const ConflictResolveAsk& ask) {
    return {ErrorCode::not_found, "not_found",
            "'" + ask.key + "' has no concurrent value" +
                (ask.choice.value ? "s" : " with this version"),
            "starling conflict show " + ask.key, Changed::no};
}

// A new value has no version. The value of a delete stands for that delete.
std::optional<Rival> chosen_rival(const ConflictChoice& choice, const std::vector<Rival>& rivals) {
    for (const Rival& each : rivals) {
        if (choice.value ? each.deleted && each.value == *choice.value
                         : each.version == choice.take)
            return each;
    }
    if (!choice.value) return std::nullopt;
    Rival fresh;
    fresh.value = *choice.value;
    return fresh;
}

// Deletes the types of the key that the choice rejects, and sets a chosen plain value.
std::vector<WriteStep> resolving_steps(const std::string& key, const std::vector<crdt::View>& views,
                                       const Rival& chosen) {
    const bool has_one_register = views.size() == 1 && crdt::is_register(views.front().type);
    const KeyType type = chosen.type.value_or(has_one_register ? key_type_of(views.front().type)
                                                               : KeyType::last_writer);
    std::vector<WriteStep> steps;
    for (const crdt::View& view : views) {
        if (view.type == type_of(type) && !chosen.deleted) continue;
        steps.push_back(WriteStep::del(key));
        steps.back().type = key_type_of(view.type);
    }
    if (chosen.deleted) return steps.empty() ? std::vector{WriteStep::del(key)} : steps;
    if (crdt::is_register(type_of(type))) steps.push_back(WriteStep::set(key, chosen.value, type));
    if (!steps.empty()) return steps;
    // A counter or set is kept against overwritten values, which only a write can end.
    return {type == KeyType::counter ? WriteStep::add(key, 0)
                                     : WriteStep::insert(key, chosen.value[std::size_t{0}])};
}

}  // namespace

void LadderService::on(CallId call, const EscalationsAsk& ask, const Turn& turn) {
    const EscalationQuery& query = ask.query;
    const std::string stem = query.key.empty() ? "" : escalation_stem(query.key);
    if (records_.refuses_listing(call, stem, turn)) return;
    const auto stored = records_.list(stem, query.after, escalations_scanned, turn);
    EscalationPage page{{}, stored.size() >= escalations_scanned, query.after};
    std::size_t bytes = 0;
    for (const StrictRecord& each : stored) {
        auto record = unpacked_record<LadderRecord>(each.value);
        if (record && record->shown.key.starts_with(query.prefix)) {
            page.escalations.push_back(std::move(record->shown));
            bytes += whole_size(value_bytes(each.value));
        }
        page.last = each.name;
        if (bytes <= limits::page_bytes) continue;
        page.more = true;
        break;
    }
    turn.out.answer(call, Ok{std::move(page)});
}

void LadderService::describe(Contest& contest, const Turn& turn) {
    if (contest.type != KeyType::last_writer) return;
    const auto conflict = conflict_at(contest.key, turn);
    const auto record = conflict ? current_of(*conflict, turn).record : std::nullopt;
    if (!record) return;
    contest.rung = name_of(record->shown.rung);
    contest.state = name_of(record->shown.state);
}

void LadderService::on(CallId call, const ConflictResolveAsk& ask, const Turn& turn) {
    if (const auto fault = choice_fault(ask.choice)) return turn.out.answer(call, Failed{*fault});
    rules_.refresh(store_, turn.out);
    const auto views =
        shown_views(store_.read(ask.key, turn.out, wall_ms(turn.now.mesh_time())), rules_.policy());
    const bool is_plain = views.size() == 1 && crdt::is_register(views.front().type);
    const bool is_conflicted = is_plain && views.front().conflicted;
    const std::vector<Rival> overwritten = overwritten_values(store_, ask.key, turn);
    std::vector<Rival> rivals = (is_plain ? contest_of(views[0]) : contest_of_types(views)).values;
    rivals.insert(rivals.end(), overwritten.begin(), overwritten.end());
    const auto chosen = chosen_rival(ask.choice, rivals);
    if (!chosen || (!is_conflicted && views.size() <= 1 && overwritten.empty())) {
        return turn.out.answer(call, Failed{no_such_rival(ask)});
    }
    if (is_conflicted) return resolve_concurrent(call, ask, views.front(), *chosen, turn);
    std::vector<WriteStep> steps = resolving_steps(ask.key, views, *chosen);
    if (steps.back().action == WriteAction::put) {
        steps.back().derived = true;  // keeps the expiry
        // Keeping the present value must not undo a later update.
        if (is_plain && !chosen->overwritten && !chosen->version.empty())
            steps.back().if_version = chosen->version;
    }
    resolve_by_write(call, ask, std::move(steps), {}, turn);
}

void LadderService::resolve_concurrent(CallId call, const ConflictResolveAsk& ask,
                                       const crdt::View& view, const Rival& chosen,
                                       const Turn& turn) {
    const ConflictChoice& choice = ask.choice;
    const ConflictRule rule = rules_.policy().conflict_rule(ask.key);
    const Contest contest = contest_of(view);
    const auto conflict =
        contest.type == KeyType::last_writer ? conflict_at(ask.key, turn) : std::nullopt;
    const auto record = conflict ? current_of(*conflict, turn).record : std::nullopt;
    const bool is_decided =
        record && record->shown.state == EscalationState::resolved && !record->is_closed;
    if (is_decided) return turn.out.answer(call, conflict_ended(record->shown));
    // A record can take only a delete that is among its values.
    if (!record || !record->is_open() || (chosen.deleted && chosen.overwritten)) {
        Cause found;
        for (const crdt::View& stored : store_.read(ask.key, turn.out)) {
            if (stored.type == view.type && !stored.siblings.empty())
                found = step_of_conflict(stored);
        }
        std::vector<WriteStep> steps = resolving_steps(ask.key, {view}, chosen);
        // As in write_resolution(), the value expires with the last of those that it replaces.
        const auto deadline = store_.values().last_deadline({ask.key, view.type, {}});
        const std::uint64_t now_ms = wall_ms(turn.now.mesh_time());
        if (deadline > now_ms && !chosen.deleted) {
            steps[0].ttl = std::chrono::milliseconds(static_cast<std::int64_t>(deadline - now_ms));
        }
        return resolve_by_write(call, ask, std::move(steps), found, turn);
    }
    auto fault = rules_.foreign_agent(choice.agent, self_.node);
    if (!fault && !is_escalated_to(*record, rule, choice.agent)) {
        fault = rules_.foreign_write(ask.key, choice.agent);
    }
    if (fault) return turn.out.answer(call, Failed{*fault});
    const std::string taken = chosen.overwritten ? "" : chosen.version;
    const auto verdict =
        choosing_verdict({ConflictRung::manual, {}, taken, choice.agent, choice.reason},
                         chosen.value, contest, rules_);
    if (!verdict) return turn.out.answer(call, Failed{verdict.error()});
    resolve_by_record(call, *record, *verdict, turn);
}

// A conflict that is not escalated ends with an ordinary write, which needs no quorum.
void LadderService::resolve_by_write(CallId call, const ConflictResolveAsk& ask,
                                     std::vector<WriteStep> steps, const Cause& conflict,
                                     const Turn& turn) {
    WriteOptions options{ask.choice.agent, ask.choice.reason};
    if (options.reason.empty()) options.reason = "conflict resolved";
    const Cause caller = cause_of_call(turn);
    const Cause cause = caller.step == 0 ? conflict : caller;
    const Cause own = cause_after(cause, causes_.fresh_id());
    options.trace = carried_trace(caller.step == 0 ? std::string() : caller.trace.hex(), own);
    resolving_.insert(call);
    const auto then = [this, call, ask, cause, own, conflict](const Result<Written>& written,
                                                              const Turn& later) {
        if (written) {
            counts_.on_resolved_by_write();
            causes_.record({.kind = StepKind::resolve,
                            .id = own.step,
                            .cause = cause,
                            .agent = ask.choice.agent,
                            .subject = ask.key,
                            .reason = ask.choice.reason,
                            .also = {&conflict, cause.step == conflict.step ? 0U : 1U}},
                           later.now);
        }
        if (resolving_.erase(call) == 0) return;
        if (written) return later.out.answer(call, Ok{*written});
        later.out.answer(call, Failed{written.error()});
    };
    calls_.ask(WriteAsk{.steps = std::move(steps), .options = std::move(options), .resolves = true},
               then);
}

void LadderService::resolve_by_record(CallId call, const LadderRecord& record,
                                      const RungVerdict& verdict, const Turn& turn) {
    const auto then = [this, call, verdict, caller = cause_of_call(turn)](
                          const Result<LadderRecord>& ended, const Turn& later) {
        const bool is_own = ended && ended->driver == self_ && ended->shown.rung == verdict.rung &&
                            ended->shown.by == verdict.by && ended->shown.taken == verdict.taken &&
                            (!verdict.taken.empty() || ended->shown.value == verdict.value);
        const auto version = is_own ? write_resolution(*ended, later, caller) : std::nullopt;
        if (resolving_.erase(call) == 0) return;
        if (!ended) return later.out.answer(call, Failed{ended.error()});
        if (version) return later.out.answer(call, Ok{Written{*version}});
        Failed refusal = conflict_ended(ended->shown);
        if (is_own) {
            refusal.error.message = "the choice is recorded, but '" + ended->shown.key +
                                    "' was written again before it could take effect";
            refusal.error.changed = Changed::yes;
        }
        later.out.answer(call, refusal);
    };
    resolving_.insert(call);
    edit(record.shown.id, deciding(record.shown.key, verdict, turn), then, turn);
}

}  // namespace starling::node
