#include "node/strict_keys.hpp"

#include "base/hash.hpp"
#include "base/mutant.hpp"
#include "base/probes.hpp"
#include "base/value_codec.hpp"
#include "node/agreement_service.hpp"
#include "node/public_values.hpp"
#include "node/state_values.hpp"

#include <algorithm>
#include <charconv>
#include <set>
#include <utility>

namespace starling::node {
namespace {

using namespace std::chrono_literals;
using quorum::Outcome;
using quorum::Question;
using quorum::Reason;

constexpr std::uint64_t own_calls = 1ULL << 62U;  // apart from those of programs and of holds
constexpr Duration copy_awaited = 100ms;          // it is on its way here
constexpr Duration copy_missed = 500ms;           // from then on a voter sees to it
constexpr Duration look_within = 4s;
constexpr std::size_t looks_per_turn = 16;
constexpr std::size_t act_id_max = 200;
constexpr Duration empty_copy_kept = 10min;  // a late copy of the old value must not count

// The same for the same write, wherever it is repeated.  One that expects another version is
// another attempt: whoever shows that version has the id of the write that made it.
std::optional<quorum::Receipt> operation_of(const std::string& id, const WriteStep& step) {
    if (id.empty()) return std::nullopt;
    const Hash256 hash = Hasher("starling/v1/strict-write")
                             .add(std::string_view(id))
                             .add(std::string_view(step.key))
                             .add(std::string_view(step.if_version.value_or("any")))
                             .finish();
    return quorum::receipt_of(view_of(hash.hex()));
}

quorum::ActStep act_step_of(WriteAction action) {
    if (action == WriteAction::begin) return quorum::ActStep::begin;
    if (action == WriteAction::end) return quorum::ActStep::end;
    return action == WriteAction::fail ? quorum::ActStep::fail : quorum::ActStep::none;
}

std::optional<std::uint64_t> version_in(const std::string& text) {
    if (text.empty()) return 0;
    std::uint64_t version = 0;
    const char* last = text.data() + text.size();
    const auto [end, error] = std::from_chars(text.data(), last, version);
    if (error != std::errc() || end != last) return std::nullopt;
    return version;
}

Failed refused(std::string name, std::string message, std::string hint) {
    return {Error{ErrorCode::invalid, std::move(name), std::move(message), std::move(hint),
                  Changed::no}};
}

const Bytes* record_in(const quorum::Snapshot& snapshot) {
    return std::get_if<Bytes>(&snapshot.contents);
}

}  // namespace

Error conflict_about(const std::string& key, const std::vector<crdt::View>& views, WallTime now) {
    const auto newest =
        std::ranges::max_element(views, {}, [](const crdt::View& view) { return view.time; });
    std::string what = "'" + key + "' has no value here";
    if (newest != views.end()) {
        const auto& [agent, reason, trace] = newest->author;
        const auto age =
            std::chrono::duration_cast<std::chrono::milliseconds>(age_of(newest->time, now));
        what = "'" + key + "' was written" + (agent.empty() ? "" : " by " + agent) + " " +
               std::to_string(age.count()) + " ms ago" +
               (reason.empty() ? "" : " (" + reason + ")") + ": " + version_text(*newest);
    }
    return {ErrorCode::conflict, "conflict", what, "read it again, then decide", Changed::no};
}

Error condition_false(const std::string& key, const std::vector<crdt::View>& views, WallTime now) {
    Error error = conflict_about(key, views, now);
    error.name = "condition_false";
    error.message = "the condition does not hold; " + error.message;
    return error;
}

StrictKeys::StrictKeys(quorum::Quorum& quorum, crdt::Store& store, const StandingRules& rules)
    : quorum_(quorum), store_(store), rules_(rules) {
    quorum_.judge_by(rules_);
}

quorum::Caller StrictKeys::caller(Asked asked, Duration within, BootTime now) {
    const CallId call{own_calls | ++calls_};
    const quorum::Caller caller{call, asked.key, now + within};
    asked_.emplace(call, std::move(asked));
    return caller;
}

void StrictKeys::write(CallId program, const WriteAsk& ask, const Turn& turn) {
    const WriteStep& step = ask.steps.front();
    const quorum::ActStep act = act_step_of(step.action);
    const bool acts = act != quorum::ActStep::none;
    const bool removes = step.action == WriteAction::erase;
    const bool merges = step.action == WriteAction::patch || acts;
    WriteOptions options = ask.options;
    if (acts && options.id.empty()) options.id = step.act + '/' + std::string(name_of(act));
    if (ask.steps.size() > 1 || (!removes && !merges && step.action != WriteAction::put)) {
        return turn.out.answer(program, refused("strict_key",
                                                "'" + step.key +
                                                    "' is strict: it holds one value, which "
                                                    "is set, patched or removed by itself",
                                                "make one write for each strict key"));
    }
    if (acts && (step.act.empty() || step.act.size() > act_id_max)) {
        return turn.out.answer(program, refused("act_malformed", "this names no act",
                                                "its program gives it an id of 1 to 200 bytes"));
    }
    quorum::Edit edit{.condition = step.condition.value_or(""),
                      .merges = merges,
                      .step = act,
                      .act = step.act,
                      .began_ms = wall_ms(turn.now.wall),
                      .key = step.key,
                      .agent = options.agent,
                      .waited = std::max<Duration>(options.waited, Duration{}),
                      .node = store_.origin().node,
                      .rules = &rules_};
    if (step.if_version) {
        edit.expected = version_in(*step.if_version);
        if (!edit.expected) {
            return turn.out.answer(
                program, refused("version_malformed",
                                 "'" + *step.if_version + "' is no version of a strict key",
                                 "give the version that get shows"));
        }
    }
    if (!removes)
        edit.next = {step.value, options.agent, options.reason, options.trace, options.id};
    const crdt::WriteInfo info{options.agent, options.reason, options.trace, options.id, 1};
    const auto copy = crdt::Operation::agree(step.key, 0, edit.next ? edit.next->bytes() : Bytes());
    const auto first = merges ? store_.first_write(options.id, {copy}) : std::nullopt;
    const auto known = first ? first : store_.known_write({copy}, info, turn.now);
    if (!known) return turn.out.answer(program, Failed{known.error()});
    if (*known) {
        const std::uint64_t version = store_.agreed_version(step.key, turn.out);
        return turn.out.answer(program, Ok{Written{std::to_string(version), 1}});
    }
    const std::uint64_t here = store_.agreed_version(step.key, turn.out);
    Asked asked{step.key, program, options, here, removes};
    if (rules_.guard(step.key)) asked.edit = edit;
    if (edit.next) edit.next->position = STARLING_MUTANT(221, position_.here(turn), Bytes());
    if (!options.id.empty() && !merges && !removes) asked.sets = step.value;
    const quorum::Caller from = caller(std::move(asked), options.within, turn.now.boot_time);
    quorum_.edit(from, {std::move(edit), operation_of(options.id, step), false}, turn.now,
                 turn.out);
}

void StrictKeys::read(CallId program, const LatestAsk& ask, const Turn& turn) {
    const Duration within =
        std::clamp<Duration>(ask.within, Duration{}, limits::operation_lifetime);
    Asked asked{ask.key, program, {}, store_.agreed_version(ask.key, turn.out)};
    quorum_.look(caller(std::move(asked), within, turn.now.boot_time), turn.now, turn.out);
}

bool StrictKeys::is_behind(ByteView record) {
    const auto copy = quorum::Record::without_value(record);
    return copy && !position_.is_reached(copy->position);
}

void StrictKeys::on_call_ended(CallId program) {
    for (Held& held : held_) {
        if (held.asked.program == program) held.asked.program.reset();
    }
    for (auto& [call, asked] : asked_) {
        if (asked.program == program) asked.program.reset();
    }
    for (AgreedCopy& copy : copies_) {
        if (copy.program == program) copy.program.reset();
    }
    std::erase_if(told_, [&](const Told& told) { return told.program == program; });
}

std::vector<AgreedCopy> StrictKeys::on_tick(const Turn& turn) {
    look_after_copies(turn);
    end_removed(turn);
    spread_for_others(turn);
    for (const quorum::CallEnded& ended : quorum_.take_edits()) take(ended, turn);
    release_held(turn);
    tell(turn);
    return std::exchange(copies_, {});
}

std::optional<BootTime> StrictKeys::next_deadline() const {
    std::optional<BootTime> next = earlier(accepted_.first(), removed_.first());
    for (const Told& told : told_) next = earlier(next, told.until);
    return earlier(next, held_due_);
}

void StrictKeys::take(const quorum::CallEnded& ended, const Turn& turn) {
    const auto found = asked_.find(ended.call);
    if (found == asked_.end()) return;
    Asked asked = std::move(found->second);
    asked_.erase(found);
    const bool applied = ended.outcome == Outcome::applied;
    if (ended.question == Question::look) return take_looked(ended, std::move(asked), turn);
    if (applied) return take_applied(ended, std::move(asked), turn);
    if (!asked.program) return;
    const bool shows = ended.outcome == Outcome::not_applied && shows_contents(ended);
    const BootTime until = turn.now.boot_time + (shows ? copy_awaited : Duration{});
    told_.push_back({*asked.program, asked.key, asked.options.agent,
                     shows ? ended.snapshot.version : 0, until, ended, std::move(asked.edit)});
}

// The id made another value, of which no copy had come here.
bool StrictKeys::is_of_another(const quorum::CallEnded& ended, const Asked& asked) {
    const Bytes* bytes = asked.sets ? record_in(ended.snapshot) : nullptr;
    const auto record = bytes == nullptr ? std::nullopt : quorum::Record::from(*bytes);
    return record && ended.version == ended.snapshot.version && record->id == asked.options.id &&
           record->value != *asked.sets;
}

void StrictKeys::take_applied(const quorum::CallEnded& ended, Asked asked, const Turn& turn) {
    if (asked.program && is_of_another(ended, asked)) {
        turn.out.answer(*asked.program, Failed{crdt::id_differs(asked.options.id, asked.key)});
        asked.program.reset();
    }
    const bool is_new = !store_.has_agreed(asked.key, ended.version, turn.out);
    const bool comes = ended.is_elsewhere && asked.options.copies <= 1;
    if (is_new && ended.version != 0 && !comes) {  // I1
        held_.push_back({ended.snapshot, std::move(asked), {}, {}, turn.now.boot_time});
        return;
    }
    if (!asked.program) return;
    if (is_new && comes) {
        told_.push_back({*asked.program, asked.key, asked.options.agent, ended.version,
                         turn.now.boot_time + copy_awaited, ended});
        return;
    }
    if (!asked.removes || ended.version > asked.here) {
        return turn.out.answer(*asked.program, Ok{Written{std::to_string(ended.version), 1}});
    }
    turn.out.answer(*asked.program, Failed{Error{ErrorCode::not_found, "key_missing",
                                                 "there is no value under '" + asked.key + "'",
                                                 "starling ls shows keys", Changed::no}});
}

// A program reads, or a voter missed a copy, or has one of a name that it does not know.
void StrictKeys::take_looked(const quorum::CallEnded& ended, Asked asked, const Turn& turn) {
    const auto reader = std::exchange(asked.program, std::nullopt);
    if (ended.outcome != Outcome::applied) {
        if (!reader) return;
        return turn.out.answer(*reader, Failed{node::error_of(ended.reason, ended.outcome,
                                                              asked.key, quorum_.registers())});
    }
    if (reader) readers_.emplace_back(*reader, asked.key);
    const std::uint64_t here = store_.agreed_version(asked.key, turn.out);
    const std::uint64_t agreed = ended.snapshot.version;
    if (agreed > here) return spread(ended.snapshot, std::move(asked));
    if (agreed != 0 || here != asked.here || here == 0) return;
    STARLING_PROBE(stale_copy_ended);  // it came after the removal had been forgotten
    copies_.push_back({asked.key, 0, {}, true, std::nullopt, {}});
}

void StrictKeys::spread_for_others(const Turn& turn) {
    for (quorum::AgreedHere& agreed : quorum_.take_agreed()) {
        const Bytes* bytes = record_in(agreed.snapshot);
        auto record = bytes == nullptr ? std::nullopt : quorum::Record::without_value(*bytes);
        held_.push_back({std::move(agreed.snapshot),
                         {std::move(agreed.name), std::nullopt, {}},
                         record ? std::move(record->position) : Bytes(),
                         agreed.asker,
                         turn.now.boot_time});
    }
}

// I4
void StrictKeys::release_held(const Turn& turn) {
    held_due_.reset();
    std::set<std::string> waiting;  // keys
    for (Held& held : std::exchange(held_, {})) {
        const std::string& key = held.asked.key;
        if (position_.look(held.position, held.asker, held.since, turn) == Sight::early) {
            waiting.insert(key);
            held_due_ = earlier(held_due_, Position::next_look(held.since, turn.now.boot_time));
        }
        if (waiting.contains(key)) {
            held_.push_back(std::move(held));
        } else if (held.asked.program || !store_.has_agreed(key, held.snapshot.version, turn.out)) {
            spread(held.snapshot, std::move(held.asked));
        }
    }
}

// I2: what the register showed right after this version was made.
void StrictKeys::spread(const quorum::Snapshot& snapshot, Asked asked) {
    const Bytes* record = record_in(snapshot);
    AgreedCopy copy{asked.key, snapshot.version, {},
                    false,     asked.program,    std::move(asked.options)};
    if (record != nullptr) {
        copy.record = *record;
        if (const auto author = quorum::Record::without_value(*record)) {
            if (!author->position.empty() && position_.is_reached(author->position)) {
                author->cut_position(copy.record);  // the batch of the copy depends on it
            }
            copy.options.agent = author->agent;
            copy.options.reason = author->reason;
            copy.options.trace = author->trace;
            copy.options.id = author->id;
        }
    }
    copies_.push_back(std::move(copy));
}

// I1
void StrictKeys::tell(const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    std::erase_if(told_, [&](Told& told) {
        const bool is_here = store_.agreed_version(told.key, turn.out) >= told.version;
        if (!is_here && now < told.until) return false;
        if (!is_here && !told.is_spread) {
            STARLING_PROBE(agreed_copy_missed);
            spread(told.ended.snapshot, {told.key, std::nullopt, {}});
            told.is_spread = true;  // it is here in the next turn, which comes at once
            return false;
        }
        if (told.ended.outcome == Outcome::applied) {
            turn.out.answer(told.program, Ok{Written{std::to_string(told.version), 1}});
        } else {
            turn.out.answer(told.program, Failed{error_of(told, turn)});
        }
        return true;
    });
}

// What the rules say, from what stood there when they were asked.
Error StrictKeys::refusal_by_rules(const Told& told) const {
    if (auto fault = rules_.foreign_agent(told.agent, store_.origin().node)) return *fault;
    const std::string key = "'" + told.key + "'";
    const Bytes* stands = record_in(told.ended.snapshot);
    const auto record = stands == nullptr ? std::nullopt : quorum::Record::from(*stands);
    const Value value = record ? record->value : Value();
    Error error{ErrorCode::conflict, std::string(quorum::name_of(told.ended.reason)),
                key + ": the rules of the mesh refuse it", "starling policy show", Changed::no};
    if (told.ended.reason == Reason::deferred) {
        const auto* rule = rules_.policy().deferral(told.key, told.agent, value);
        if (rule == nullptr) return error;  // they changed meanwhile
        error.message = key + ": it is the turn of " + rule->to + " while " + rule->text;
        error.hint = "try again when that has ended: starling watch " + told.key;
        error.agent = rule->to;
        error.rule = rule->text;
    } else if (told.ended.reason == Reason::broken_contract) {
        const auto after = told.edit ? quorum::value_after(value, *told.edit) : Value();
        error.message = key + ": who had to judge it has no copy of its contract yet";
        error.hint = "try again";
        return rules_.fault_in(Governed::records, told.key, after).value_or(error);
    } else if (told.edit) {
        const auto foreign = rules_.policy().foreign_change(told.key, told.agent, value,
                                                            quorum::value_after(value, *told.edit));
        if (!foreign) return error;
        const auto& [field, owner] = *foreign;
        error.message = key + ": " + (field.empty() ? "it" : field) + " belongs to " + owner;
        error.hint = "ask " + owner + " to change it";
        error.agent = owner;
        error.rule = field;
    }
    return error;
}

Error StrictKeys::error_of(const Told& told, const Turn& turn) {
    const Reason reason = told.ended.reason;
    if (reason == Reason::deferred || reason == Reason::not_owner ||
        reason == Reason::broken_contract) {
        return refusal_by_rules(told);
    }
    if (reason == Reason::act_over) {
        return {ErrorCode::conflict, "act_over",
                "'" + told.key + "': the act is over: its agent was cut off for too long",
                "read the record, then begin again", Changed::no};
    }
    if (told.ended.outcome == Outcome::unknown && reason != Reason::no_quorum) {
        return {ErrorCode::unknown, "unknown",
                "it is not known whether '" + told.key + "' was changed",
                "repeat the write under the same id, or read the key", Changed::unknown};
    }
    const bool conflicts = reason == Reason::version_mismatch ||
                           reason == Reason::condition_false || reason == Reason::cancelled;
    if (!conflicts) {
        return node::error_of(reason, told.ended.outcome, told.key, quorum_.registers());
    }
    const auto views = store_.read(told.key, turn.out);
    return reason == Reason::condition_false ? condition_false(told.key, views, turn.now.wall)
                                             : conflict_about(told.key, views, turn.now.wall);
}

void StrictKeys::on_copy(const std::string& key, BootTime now) {
    const bool is_voter = quorum_.registers().acceptor() != nullptr;
    if (is_voter && !accepted_.has(key)) accepted_.set(key, now + copy_missed);
}

bool StrictKeys::is_live(const std::string& key, Effects& out) {
    return std::ranges::any_of(store_.read(key, out), [](const crdt::View& view) {
        return view.type == crdt::Type::agreed;
    });
}

// A node can die between the agreement and its copy, and one that was away can bring back a copy of
// what is removed: then a voter sees to it.
void StrictKeys::look_after_copies(const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    for (const std::string& name : quorum_.take_accepted()) {
        if (rules_.policy().is_strict(name)) on_copy(name, now);
    }
    for (std::size_t looks = 0; looks < looks_per_turn;) {
        const auto name = accepted_.due(now);
        if (!name) return;
        const std::uint64_t version = quorum_.accepted_version(*name);
        const std::uint64_t here = store_.agreed_version(*name, turn.out);
        if (version == here) {
            if (!is_live(*name, turn.out)) removed_.set(*name, now + empty_copy_kept);
            continue;
        }
        if (version < here && (version != 0 || !is_live(*name, turn.out))) continue;
        if (STARLING_MUTANT(151, false, true)) continue;
        ++looks;
        STARLING_PROBE(agreed_copy_looked_for);
        quorum_.look(caller({*name, std::nullopt, {}, here}, look_within, now), turn.now, turn.out);
    }
}

void StrictKeys::end_removed(const Turn& turn) {
    while (const auto name = removed_.due(turn.now.boot_time)) {
        const bool is_there = store_.agreed_version(*name, turn.out) != 0;
        if (!is_there || is_live(*name, turn.out)) continue;
        copies_.push_back({*name, 0, {}, true, std::nullopt, {}});
    }
}

}  // namespace starling::node
