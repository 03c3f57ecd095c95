#include "node/services/state/act_service.hpp"

#include "base/hash.hpp"
#include "base/mutant.hpp"
#include "node/kit/act_marks.hpp"
#include "node/kit/carried_causes.hpp"
#include "node/kit/service_type.hpp"
#include "node/kit/step_ids.hpp"
#include "node/policy/standing_rules.hpp"
#include "node/services/agreement/lock_ids.hpp"
#include "node/services/state/state_operations.hpp"
#include "quorum/record.hpp"

#include <algorithm>
#include <chrono>

namespace starling::node {
namespace {

constexpr std::size_t lost_acts_kept = 1024;
constexpr Duration act_released_within = std::chrono::seconds{1};

std::string act_lease(const std::string& key) {
    return "act/" + key;
}

Error act_lost(const std::string& key, bool may_have_ended) {
    return {ErrorCode::conflict, "lease_lost",
            "the act on '" + key + "' is lost: its lease expired or was released, so " +
                (may_have_ended ? "its end may or may not have been written" : "it wrote nothing"),
            "read the record, then begin a new act",
            may_have_ended ? Changed::unknown : Changed::no};
}

Error act_unknown(const std::string& key, const std::string& id) {
    return {ErrorCode::conflict, "lease_lost",
            "no act with the id '" + id + "' is running on '" + key + "', so nothing was written",
            "check the key and the id; if the act has ended or was lost, begin a new one",
            Changed::no};
}

Error act_taken(const std::string& key, const Lease& lease) {
    const std::string holder = lease.holder.empty() ? "another agent" : lease.holder;
    return {ErrorCode::conflict,
            "not_applied",
            "cannot begin an act on '" + key + "': " + holder + " holds it",
            "wait longer, or try again when that act has ended",
            Changed::no,
            lease.holder};
}

std::optional<Error> fault_in_act(const std::string& id, const Value& fields) {
    if (id.empty() || id.size() > lock_id_bytes) {
        return Error{ErrorCode::invalid, "act_malformed",
                     "invalid act id: " + std::to_string(id.size()) + " bytes, expected 1 to 200",
                     "pass the id that the act began with", Changed::no};
    }
    if (fields.is_null() || fields.as<Value::Map>() != nullptr) return std::nullopt;
    return Error{ErrorCode::invalid, "invalid", "the changes of an act must be a map of fields",
                 "pass a map such as {\"called\": true}", Changed::no};
}

WriteOptions act_write_options(const ActOptions& act) {
    return {.agent = act.agent, .reason = act.what, .trace = act.trace, .within = act.timeout};
}

const Act* running_act(const Result<EntryPage>& page, const std::string& id) {
    if (!page || page->entries.empty()) return nullptr;
    const auto& acts = page->entries.front().acts;
    const auto found = std::ranges::find(acts, id, &Act::id);
    return found != acts.end() && found->runs ? &*found : nullptr;
}

// Whether the caller can still end the act by repeating the call, or by correcting its changes.
bool is_worth_repeating(const Error& error) {
    return error.changed == Changed::unknown || error.code == ErrorCode::no_quorum ||
           error.code == ErrorCode::overloaded || error.name == "timed_out" ||
           error.name == "not_owner" || error.name == "broken_contract";
}

}  // namespace

void ActService::on(CallId call, const ActAsk& ask, const Turn& turn) {
    ActOptions options = ask.options;
    if (options.id.empty() && options.fence == 0) options.id = fresh_lock_id(setup_, call);
    if (auto fault = fault_in_act(options.id, options.fields)) {
        return turn.out.answer(call, Failed{std::move(*fault)});
    }
    const Name name{ask.key, options.id};
    if (const auto known = acts_.find(name); known != acts_.end()) {
        const Section& act = known->second;
        const bool is_same = options.fence == std::max(act.fence, act.options.fence);
        if (options.fence != 0 && is_same && act.caller) return replace_caller(name, call, turn);
        return turn.out.answer(
            call, Failed{Error{ErrorCode::invalid, "act_malformed",
                               "the act id '" + options.id + "' is in use on '" + ask.key + "'",
                               "generate a random id for each act", Changed::no}});
    }
    if (const auto lost = std::ranges::find(lost_, name, &Lost::name); lost != lost_.end()) {
        return turn.out.answer(call, Failed{act_lost(ask.key, lost->may_have_ended)});
    }
    if (options.fence == 0)
        decisions_.begin(call, DecisionKind::act, options.agent, turn.now.boot_time);
    const LeaseOptions lease{options.agent, lock_term,      options.wait, lock_session(options.id),
                             options.fence, options.timeout};
    const CallId hold = calls_.ask(LeaseHoldAsk{act_lease(ask.key), lease},
                                   [this, name](const Result<LeaseAnswer>& answer, const Turn& at) {
                                       on_lease(name, answer, at);
                                   });
    Section& act = acts_.emplace(name, Section{std::move(options), call, hold}).first->second;
    act.step = causes_.fresh_id();
    if (const auto scopes = marks_of_scopes(turn); !scopes.empty())
        act.marks = {scopes[0], act.step};
    streams_.emplace(call, name);
}

template <class Body>
void ActService::finish_stream(Section& act, const Body& body, const Turn& turn) {
    if (!act.caller) return;
    turn.out.answer(*act.caller, body);
    streams_.erase(*act.caller);
    act.caller.reset();
}

void ActService::replace_caller(const Name& name, CallId call, const Turn& turn) {
    Section& act = acts_.at(name);
    finish_stream(act, Failed{act_lost(name.first, true)}, turn);
    act.caller = call;
    streams_.emplace(call, name);
    report_renewal(name, act, turn);
}

void ActService::report_renewal(const Name& name, const Section& act, const Turn& turn) const {
    if (act.stage != Stage::running || !act.caller || act.until == Duration{}) return;
    const ActState state{.phase = LockPhase::renewed,
                         .id = name.second,
                         .fence = act.fence,
                         .traceparent = parent_traceparent(act.options.trace)};
    turn.out.stream(*act.caller, Ok{ActAnswer{state, act.until}});
}

void ActService::on_lease(const Name& name, const Result<LeaseAnswer>& answer, const Turn& turn) {
    Section& act = acts_.at(name);
    const bool resumes = act.options.fence != 0;
    if (answer && answer->lease.mine) {
        act.fence = answer->lease.fence;
        act.until = answer->until;
        if (act.stage == Stage::waiting) {
            act.stage = resumes ? Stage::running : Stage::beginning;
            if (!resumes) begin(name, act, turn);
        }
        return report_renewal(name, act, turn);
    }
    act.until = {};
    if (act.stage == Stage::beginning || act.ends_in_flight > 0) return;  // I2
    if (answer && is_held_elsewhere(answer->lease, setup_) && answer->lease.fence == act.fence) {
        // It goes on at another node, and may return, so it is not remembered as lost.
        finish_stream(act, Failed{act_lost(name.first, true)}, turn);
        return close(name);
    }
    if (act.stage == Stage::running || resumes) return lose(name, turn);
    if (answer) {
        const ActState state{.id = name.second, .refusal = act_taken(name.first, answer->lease)};
        finish_stream(act, Ok{ActAnswer{state}}, turn);
    } else {
        finish_stream(act, Failed{answer.error()}, turn);
    }
    close(name);
}

void ActService::begin(const Name& name, Section& act, const Turn& turn) {
    const auto views =
        causes_.is_on() ? store_.read(name.first, turn.out) : std::vector<crdt::View>();
    for (const crdt::View& view : views) {
        const auto record = view.type == crdt::Type::agreed
                                ? quorum::Record::without_value(view.value)
                                : std::nullopt;
        if (record) act.lacked = position_.lacked(record->position);
    }
    WriteStep step = WriteStep::begin(name.first, name.second);
    step.value = act.options.fields;
    step.replace = true;
    WriteOptions options = act_write_options(act.options);
    options.id = std::string(quorum::node_act_prefix) + name.second;
    calls_.ask(WriteAsk{{std::move(step)}, std::move(options), false, act.marks},
               [this, name](const Result<Written>& written, const Turn&) {
                   calls_.ask(GetAsk{name.first, KeyType::strict, true},
                              [this, name, written](const Result<EntryPage>& page, const Turn& at) {
                                  on_begun(name, written, page, at);
                              });
               });
}

void ActService::on_begun(const Name& name, const Result<Written>& written,
                          const Result<EntryPage>& page, const Turn& turn) {
    Section& act = acts_.at(name);
    ActState state{.id = name.second, .owners = rules_.policy().owners_of(name.first)};
    if (page && !page->entries.empty()) {
        state.record = page->entries.front().value();
        for (const Act& each : page->entries.front().acts) {
            if (!each.runs) state.unfinished.push_back(each);
        }
    }
    const bool has_lease = Duration(turn.now.boot_time.time_since_epoch()) < act.until;
    if (written && has_lease && act.caller && running_act(page, name.second) != nullptr) {
        act.stage = Stage::running;
        act.begun = written->version;
        state.phase = LockPhase::acquired;
        state.fence = act.fence;
        state.traceparent = record_read(act, page->entries.front(), turn);
        return turn.out.stream(*act.caller, Ok{ActAnswer{std::move(state), act.until}});
    }
    if (!written && written.error().code == ErrorCode::conflict) {
        state.refusal = written.error();
        finish_stream(act, Ok{ActAnswer{std::move(state)}}, turn);
    } else {
        const Error why = !written ? written.error()
                          : !page  ? page.error()
                                   : act_lost(name.first, false);
        finish_stream(act, Failed{why}, turn);
    }
    if (!written && written.error().changed == Changed::no) return close(name);
    withdraw(name);  // I3
}

std::string ActService::record_read(Section& act, const Entry& entry, const Turn& turn) {
    const Cause begun = cause_in(entry.traceparent);
    const Cause asked = cause_in(act.options.trace);
    // Another write may have followed the beginning of the act.
    const bool is_own = asked.trace.is_zero() || asked.trace == begun.trace;
    const Cause cause = is_own ? begun : asked;
    const Cause read = cause_after(cause, act.step);
    act.options.trace = carried_trace(act.options.trace, read);
    if (!causes_.is_on() || !has_steps(entry.key)) return traceparent_of(read);
    causes_.record({.kind = StepKind::read,
                    .id = read.step,
                    .cause = cause,
                    .agent = act.options.agent,
                    .subject = entry.key,
                    .detail = entry.value().is_null() ? "no value" : value_in_brief(entry.value()),
                    .behind = entry.behind || !act.lacked.empty(),
                    .lacked = act.lacked},
                   turn.now);
    return traceparent_of(read);
}

void ActService::withdraw(const Name& name) {
    const WriteOptions options = act_write_options(acts_.at(name).options);
    calls_.ask(WriteAsk{{WriteStep::fail(name.first, name.second)}, options},
               [this, name](const Result<Written>&, const Turn&) { close(name); });
}

void ActService::on_call_ended(CallId call) {
    const auto stream = streams_.extract(call);
    if (!stream) return;
    const Name& name = stream.mapped();
    Section& act = acts_.at(name);
    act.caller.reset();
    if (act.stage == Stage::beginning || act.ends_in_flight > 0) return;
    if (act.stage == Stage::running) return close_unfinished(name);
    close(name);
}

void ActService::lose(const Name& name, const Turn& turn) {
    Section& act = acts_.at(name);
    finish_stream(act, Failed{act_lost(name.first, act.may_have_ended)}, turn);
    close_unfinished(name);
}

void ActService::release(const Name& name, const Turn& turn) {
    Section& act = acts_.at(name);
    finish_stream(act, Ok{ActAnswer{{LockPhase::released, name.second, act.fence}}}, turn);
    close(name);
}

void ActService::close_unfinished(const Name& name) {
    decisions_.count_rollbacks(Rollback::act, 1);
    if (lost_.size() >= lost_acts_kept) lost_.pop_front();
    lost_.push_back({name, acts_.at(name).may_have_ended});
    close(name);
}

void ActService::close(const Name& name) {
    calls_.end(acts_.at(name).hold);
    acts_.erase(name);
}

// ---- the end of an act

void ActService::on(CallId call, const ActEndAsk& ask, const Turn& turn) {
    auto fault = fault_in_act(ask.id, ask.end.changes);
    if (!fault && ask.end.failed && !ask.end.changes.is_null()) {
        fault = Error{ErrorCode::invalid, "invalid", "a failed act cannot write changes",
                      "omit either the changes or failed", Changed::no};
    }
    if (fault) return turn.out.answer(call, Failed{std::move(*fault)});
    Ending ending{.caller = call, .ask = ask, .step = step_of_call(turn)};
    ending.may_have_moved = turn.rights != nullptr;
    end(std::move(ending), turn);
}

void ActService::end(Ending ending, const Turn& turn) {
    const Name name = ending.name();
    const auto found = acts_.find(name);
    if (found != acts_.end() && found->second.stage == Stage::running) {
        Section& act = found->second;
        ending.options = act_write_options(act.options);
        if (Duration(turn.now.boot_time.time_since_epoch()) < act.until) ending.fence = act.fence;
        ending.is_counted = true;
        ++act.ends_in_flight;
        return identify_and_write(std::move(ending), turn);
    }
    if (std::ranges::find(lost_, name, &Lost::name) == lost_.end()) return check_lease(ending);
    identify_and_write(std::move(ending), turn);
}

// The changes are no part of a derived id, so that a repeated act without a receipt writes nothing.
void ActService::identify_and_write(Ending ending, const Turn& turn) {
    auto& [key, id, end] = ending.ask;
    const bool is_chosen = !end.write_id.empty();
    if (is_chosen)
        ending.write_id = derived_id(Hasher("starling/v1/act-id").add(end.write_id).finish());
    if (!ending.step || end.failed) return write_end(ending);
    Hasher described("starling/v1/step-act");
    described.add(key);
    Hasher changes = described;
    changes.add(ByteView(value_bytes(end.changes))).add(std::uint64_t{end.merge});
    const auto arguments = described.add(is_chosen ? "" : ending.options.reason).finish64();
    const auto hash =
        is_chosen ? std::nullopt
                  : step_ids_.derive(ending.caller, *ending.step, arguments, id + ' ' + key);
    if (end.changes.is_null()) return write_end(ending);
    if (hash) ending.write_id = derived_id(*hash);
    ReceiptBook& receipts = step_ids_.receipts();
    ReceiptVerdict recalled = receipts.recall(ending.caller, *ending.step,
                                              {.id = ending.write_id,
                                               .is_chosen = is_chosen,
                                               .arguments = arguments,
                                               .keys = {touched(Touched::key, key)},
                                               .shape = ActEndAsk::call.number,
                                               .label = "act on '" + cut_label(key) + "'",
                                               .changes = changes.finish64()},
                                              turn);
    if (recalled.is_held) {
        return receipts.on_release(
            ending.caller, [this, ending](const std::optional<Error>& error, const Turn& at) {
                end_after_hold(ending, error, at);
            });
    }
    if (!recalled.id.empty()) ending.write_id = recalled.id;
    if (recalled.refusal || recalled.is_done) end.changes = {};  // I4
    ending.refusal = std::move(recalled.refusal);
    write_end(ending);
}

// The act may have lost its lease meanwhile.
void ActService::end_after_hold(const Ending& ending, const std::optional<Error>& error,
                                const Turn& turn) {
    if (error) return on_end_written(ending, tl::unexpected(*error), turn);
    const auto act = acts_.find(ending.name());
    if (ending.is_counted && act != acts_.end() && act->second.ends_in_flight > 0)
        --act->second.ends_in_flight;
    end({.caller = ending.caller,
         .ask = ending.ask,
         .may_have_moved = ending.may_have_moved,
         .step = ending.step},
        turn);
}

// The act has ended already, or this node restarted and the caller has not resumed the act.
void ActService::check_lease(const Ending& ending) {
    const auto on_shown = [this](Ending next, const Result<LeaseAnswer>& shown, const Turn& turn) {
        if (!shown) return turn.out.answer(next.caller, Failed{shown.error()});
        const Lease& lease = shown->lease;
        const bool is_in_reach =
            next.may_have_moved ? !lease.node.empty() : lease.node == setup_.key.id().hex();
        const bool is_own = lease.session == lock_session(next.ask.id) && is_in_reach;
        const bool is_lost = std::ranges::find(lost_, next.name(), &Lost::name) != lost_.end();
        if (lease.held && is_own && !is_lost) next.fence = lease.fence;
        identify_and_write(std::move(next), turn);
    };
    calls_.ask(GetAsk{ending.ask.key, KeyType::strict, true},
               [this, ending, on_shown](const Result<EntryPage>& page, const Turn& turn) {
                   const Act* act = running_act(page, ending.ask.id);
                   Ending next = ending;
                   if (act == nullptr) return identify_and_write(std::move(next), turn);
                   next.options = {.agent = act->agent, .reason = act->what};
                   calls_.ask(LeaseShowAsk{act_lease(ending.ask.key), ending.ask.end.timeout},
                              [next, on_shown](const Result<LeaseAnswer>& shown, const Turn& at) {
                                  on_shown(next, shown, at);
                              });
               });
}

void ActService::write_end(const Ending& ending) {
    const auto& [key, id, end] = ending.ask;
    WriteStep step = end.failed ? WriteStep::fail(key, id) : WriteStep::end(key, id, end.changes);
    step.replace = !end.failed && !end.merge;
    if (STARLING_MUTANT(251, ending.fence == 0, false))
        step.condition = impossible_condition;  // I1
    WriteOptions options = ending.options;
    options.within = end.timeout;
    if (!end.changes.is_null()) options.id = ending.write_id;
    const auto then = [this, ending, is_derived = !options.id.empty()](
                          const Result<Written>& written, const Turn& turn) {
        if (!is_derived || !repeats_earlier_act(ending.name(), written)) {
            return on_end_written(ending, written, turn);
        }
        Ending unchanged = ending;  // I4
        unchanged.ask.end.changes = {};
        write_end(unchanged);
    };
    calls_.ask(WriteAsk{{std::move(step)}, std::move(options)}, then);
}

// If only the voters remember the id of the write, they respond with the version that it made.
bool ActService::repeats_earlier_act(const Name& name, const Result<Written>& written) const {
    if (!written) return written.error().name == "id_differs";
    const auto act = acts_.find(name);
    if (act == acts_.end()) return false;
    const std::string& begun = act->second.begun;
    return std::pair(written->version.size(), written->version) < std::pair(begun.size(), begun);
}

void ActService::on_end_written(const Ending& ending, Result<Written> written, const Turn& turn) {
    const Name name = ending.name();
    const auto found = acts_.find(name);
    const bool is_counted =
        ending.is_counted && found != acts_.end() && found->second.ends_in_flight > 0;
    Section* act = is_counted ? &found->second : nullptr;
    const auto lost = std::ranges::find(lost_, name, &Lost::name);
    const bool may_have_ended =
        act != nullptr ? act->may_have_ended : lost != lost_.end() && lost->may_have_ended;
    const bool is_known_lost = ending.fence == 0 && !may_have_ended &&
                               (act != nullptr ? act->ends_in_flight == 1 : lost != lost_.end());
    const bool is_lost = !written && (is_known_lost || written.error().name == "condition_false" ||
                                      written.error().name == "act_over");
    if (is_lost) {
        const bool is_unknown = found == acts_.end() && lost == lost_.end();
        written = tl::unexpected(is_unknown ? act_unknown(name.first, name.second)
                                            : act_lost(name.first, may_have_ended));
    }
    const bool may_repeat = !written && !is_lost && is_worth_repeating(written.error());
    if (act != nullptr) {
        if (may_repeat && written.error().changed != Changed::no) act->may_have_ended = true;
        --act->ends_in_flight;
        if (!may_repeat && !is_lost) {
            release(name, turn);
        } else if (act->ends_in_flight == 0 &&
                   (is_lost || act->until == Duration{} || !act->caller)) {
            lose(name, turn);
        }
    } else if (written && found != acts_.end() && found->second.options.fence != 0) {
        release(name, turn);  // it was resumed meanwhile
    }
    if (ending.refusal) written = tl::unexpected(*ending.refusal);
    const auto respond = [caller = ending.caller, written](const Turn& at) {
        if (written) return at.out.answer(caller, Ok{*written});
        at.out.answer(caller, Failed{written.error()});
    };
    if (may_repeat || ending.fence == 0) return respond(turn);
    // An act that begins after this response must find the lease free.
    calls_.ask(LeaseReleaseAsk{act_lease(name.first), ending.fence, act_released_within},
               [respond](const Result<LeaseAnswer>&, const Turn& at) { respond(at); });
}

STARLING_REGISTER_SERVICE(ActService)

}  // namespace starling::node
