#include "node/services/state/strict_keys.hpp"

#include "base/hash.hpp"
#include "base/mutant.hpp"
#include "base/probes.hpp"
#include "base/value_codec.hpp"
#include "crdt/stamped_id.hpp"
#include "node/kit/act_marks.hpp"
#include "node/kit/carried_causes.hpp"
#include "node/kit/key_records.hpp"
#include "node/kit/public_values.hpp"
#include "node/kit/reserved.hpp"
#include "node/services/agreement/agreement_answers.hpp"
#include "node/services/state/expiry.hpp"
#include "node/services/state/state_operations.hpp"
#include "node/services/state/strict_edits.hpp"
#include "quorum/names.hpp"

#include <algorithm>
#include <set>
#include <utility>

namespace starling::node {
namespace {

using namespace std::chrono_literals;
using quorum::Outcome;
using quorum::Question;

constexpr Duration copy_awaited = 100ms;  // it is on its way here
constexpr Duration copy_missed = 500ms;   // from then on a voter sees to it
constexpr Duration look_within = 4s;
constexpr Duration look_again = 2s;  // after a read that found no quorum
constexpr std::size_t looks_per_turn = 16;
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

const Bytes* record_in(const quorum::Snapshot& snapshot) {
    return std::get_if<Bytes>(&snapshot.contents);
}

// Whether a copy that is ahead of a voter's own version may come from the other side of a recovery.
bool may_be_void(std::uint64_t copy, std::uint64_t own, const quorum::Registers& registers) {
    const quorum::Acceptor* acceptor = registers.acceptor();
    if (acceptor == nullptr) return false;
    if (registers.electorate().recovery().floor == 0) {
        return copy > acceptor->ceiling() + quorum::floor_leap;
    }
    return own != 0 || copy > acceptor->ceiling();
}

// On a slow link, the copy of a long value waits behind that value's requests to the other voters.
// A voter that replaced it too early would send the value over that link up to four more times.
Duration copy_delay(const std::string& key, const quorum::Registers& registers,
                    Duration round_trip) {
    constexpr int round_trips_per_kib = 8;
    const quorum::Acceptor* acceptor = registers.acceptor();
    const auto kib = acceptor == nullptr ? 0 : acceptor->bytes_of(quorum::plain_name(key)) / 1024;
    return std::min(static_cast<std::int64_t>(kib) * round_trips_per_kib * round_trip, look_within);
}

// A recovery spreads old writes under new versions, all of which are above floor_leap. Readers
// must still see the time of the write.
void keep_time_of_write(AgreedCopy& copy, std::uint64_t agreed_ms) {
    if (copy.version < quorum::floor_leap || copy.record.empty()) return;
    ShownTrace shown = shown_trace(copy.options.trace, agreed_ms);
    KeyRecord original;
    original.trace = std::move(shown.carried);
    original.written_ms = shown.written_ms;
    copy.options.trace = stamped_trace(original);
}

}  // namespace

StrictKeys::StrictKeys(const Cores& cores, StateSteps& steps)
    : quorum_(cores.quorum),
      calls_(cores.calls),
      store_(cores.store),
      rules_(cores.rules),
      steps_(steps) {
    quorum_.judge_by(rules_);
}

quorum::Caller StrictKeys::caller(Asked asked, Duration within, BootTime now) {
    const CallId call = calls_.next_id();
    const quorum::Caller caller{call, asked.key, now + quorum_.registers().time_allowed(within)};
    asked.deadline = caller.deadline;
    asked_.emplace(call, std::move(asked));
    return caller;
}

void StrictKeys::write(CallId program, const WriteAsk& ask, const Turn& turn) {
    const WriteStep& step = ask.steps.front();
    const auto fault =
        ask.steps.size() > 1 ? strict_key_in_batch(step.key) : fault_in_strict_step(step);
    if (fault) return turn.out.answer(program, Failed{*fault});
    const quorum::ActStep act = act_step_of(step.action);
    const bool acts = act != quorum::ActStep::none;
    const bool removes = step.action == WriteAction::erase;
    const bool merges = step.action == WriteAction::patch || acts;
    WriteOptions options = ask.options;
    if (acts && options.id.empty()) options.id = step.act + '/' + std::string(name_of(act));
    const auto receipt = operation_of(options.id, step);
    // The writes of 6ab1d7b have ids without a stamp.
    const auto unstamped =
        store_.first_write(options.id, {crdt::Operation::agree(step.key, 0, Bytes())});
    if (!unstamped) options.id = stamped_id(options.id, ask.steps);
    quorum::Edit edit = strict_edit_of(step, options, store_, rules_, turn);
    edit.marks = acts ? ask.act_marks : marks_of_write(turn);
    edit.marks.resize(std::min(edit.marks.size(), quorum::act_marks_max));
    const crdt::WriteInfo info{options.agent, options.reason, options.trace, options.id, 1};
    const auto copy = crdt::Operation::agree(step.key, 0, edit.next ? edit.next->bytes() : Bytes());
    const auto first = merges || step.derived ? unstamped : std::nullopt;
    const auto known = first ? first : store_.known_write({copy}, info, turn.now);
    if (!known) return turn.out.answer(program, Failed{known.error()});
    const std::uint64_t here = store_.agreed_version(step.key, turn.out);
    if (*known) {  // I5; 6ab1d7b stored no version with an id
        const std::uint64_t made = store_.first_agreed(options.id, copy);
        return turn.out.answer(program, Ok{Written{std::to_string(made == 0 ? here : made), 1}});
    }
    Asked asked{step.key, program, options, here, removes};
    if (acts || rules_.guard(step.key)) asked.edit = edit;
    if (edit.next) edit.next->position = STARLING_MUTANT(221, position_.stored_here(turn), Bytes());
    const quorum::Caller from = caller(std::move(asked), options.within, turn.now.boot_time);
    quorum_.edit(from, {std::move(edit), receipt, false}, turn.now, turn.out);
}

bool StrictKeys::can_reclaim(BootTime now) {
    while (reclaims_.take_due(now)) continue;
    return reclaims_.size() < reclaims_max;
}

bool StrictKeys::reclaim(const std::string& key, std::uint64_t version, const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    if (!can_reclaim(now) || reclaims_.has(key)) return false;
    reclaims_.set(key, now + look_within + look_again);
    quorum::Edit edit{.expected = version,
                      .began_ms = wall_ms(turn.now.mesh_time()),
                      .key = key,
                      .node = store_.origin().node,
                      .rules = &rules_,
                      .reclaims = true};
    Asked asked{key, std::nullopt, {}, version};
    asked.reclaims = true;
    quorum_.edit(caller(std::move(asked), look_within, now), {std::move(edit), std::nullopt, false},
                 turn.now, turn.out);
    return true;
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

std::vector<AgreedCopy> StrictKeys::on_tick(Duration round_trip, const Turn& turn) {
    look_after_copies(round_trip, turn);
    end_removed(turn);
    spread_for_others(turn);
    take_in_order(turn);
    release_held(turn);
    tell(turn);
    return std::exchange(copies_, {});
}

std::optional<BootTime> StrictKeys::next_deadline() const {
    std::optional<BootTime> next = earlier(accepted_.next(), removed_.next());
    for (const Told& told : told_) next = earlier(next, told.until);
    return earlier(earlier(next, held_due_), early_due_);
}

// I6
void StrictKeys::take_in_order(const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    for (quorum::CallEnded& ended : quorum_.take_edits())
        early_.emplace_back(std::move(ended), now);
    std::erase_if(early_, [&](std::pair<quorum::CallEnded, BootTime>& each) {
        auto& [ended, since] = each;
        if (!position_.seek(ended.snapshot.batch, quorum_.registers().voter_nodes(), since, turn)) {
            if (now < asked_.at(ended.call).deadline) return false;
            // The voters replicate a write that this node cannot show.
            const bool wrote =
                ended.question == Question::edit && ended.outcome != Outcome::not_applied;
            ended = quorum::refused(ended.call, ended.question, quorum::Reason::deadline);
            if (wrote) ended.outcome = Outcome::unknown;
        }
        take(ended, turn);
        return true;
    });
    early_due_ = early_.empty() ? std::nullopt : std::optional(now + Position::asks_after);
}

void StrictKeys::refuse(CallId program, const quorum::Edit& edit, quorum::CallEnded ended,
                        const Turn& turn) {
    ended.outcome = Outcome::not_applied;
    const std::uint64_t version = shows_contents(ended) ? ended.snapshot.version : 0;
    told_.push_back({program, edit.key, edit.agent, version, turn.now.boot_time + copy_awaited,
                     std::move(ended), edit});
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

// The id made another write, of which no copy had come here.
bool StrictKeys::is_of_another(const quorum::CallEnded& ended, const Asked& asked) {
    const Bytes* bytes = asked.options.id.empty() ? nullptr : record_in(ended.snapshot);
    const auto record = bytes == nullptr ? std::nullopt : quorum::Record::without_value(*bytes);
    return record && ended.version == ended.snapshot.version && crdt::is_stamped(record->id) &&
           record->id != asked.options.id &&
           crdt::without_stamp(record->id) == crdt::without_stamp(asked.options.id);
}

void StrictKeys::take_applied(const quorum::CallEnded& ended, Asked asked, const Turn& turn) {
    if (asked.program && is_of_another(ended, asked)) {
        turn.out.answer(*asked.program, Failed{crdt::id_differs(asked.options.id, asked.key)});
        asked.program.reset();
        asked.removes = false;
    }
    asked.made = ended.version;
    if (asked.removes && ended.version > asked.here) {
        steps_.on_strict_erase(asked.key, ended.version, asked.options, turn.now);
    }
    // A removal leaves no record to carry its id, so only this node's copy can make the id known.
    const bool names_removal = asked.removes && !asked.options.id.empty() &&
                               ended.version == ended.snapshot.version &&
                               ended.version > asked.here;
    const bool is_new = !store_.has_agreed(asked.key, ended.version, turn.out);
    const bool comes = ended.is_elsewhere && asked.options.copies <= 1;
    if (names_removal || (is_new && ended.version != 0 && !comes)) {  // I1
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
        if (!reader) return accepted_.set(asked.key, turn.now.boot_time + look_again);
        return turn.out.answer(*reader, Failed{node::error_of(ended.reason, ended.outcome,
                                                              asked.key, quorum_.registers())});
    }
    if (reader) readers_.emplace_back(*reader, asked.key);
    const std::uint64_t here = store_.agreed_version(asked.key, turn.out);
    const std::uint64_t agreed = ended.snapshot.version;
    if (agreed > here) {
        spread(ended.snapshot, std::move(asked), turn);
        return keep_time_of_write(copies_.back(), ended.snapshot.wall_ms);
    }
    if (asked.key == policy_key && quorum_.accepted_version(asked.key) > agreed) {
        accepted_.set(asked.key, turn.now.boot_time + look_again);  // the read has not replaced it
    }
    if (agreed == here || here != asked.here) return;
    // It came after the removal had been forgotten, or from voters that a recovery has replaced.
    STARLING_PROBE(stale_copy_ended);
    if (agreed != 0) on_copy(asked.key, turn.now.boot_time);
    copies_.push_back({asked.key, 0, {}, true, std::nullopt, {}});
}

void StrictKeys::spread_for_others(const Turn& turn) {
    for (quorum::AgreedHere& agreed : quorum_.take_agreed()) {
        // I6: otherwise the asker spreads it.
        if (!position_.seek(agreed.snapshot.batch, {}, turn.now.boot_time, turn)) continue;
        const Bytes* bytes = record_in(agreed.snapshot);
        auto record = bytes == nullptr ? std::nullopt : quorum::Record::without_value(*bytes);
        Asked asked{std::move(agreed.name), std::nullopt, {}};
        asked.reclaims = agreed.reclaims;
        held_.push_back({std::move(agreed.snapshot), std::move(asked),
                         record ? std::move(record->position) : Bytes(), agreed.asker,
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
            spread(held.snapshot, std::move(held.asked), turn);
        }
    }
}

// I2: what the register showed right after this version was made.
void StrictKeys::spread(const quorum::Snapshot& snapshot, Asked asked, const Turn& turn) {
    const Bytes* record = record_in(snapshot);
    AgreedCopy copy{asked.key,     snapshot.version,         {},        false,
                    asked.program, std::move(asked.options), asked.made};
    const std::uint64_t floor = quorum_.registers().electorate().recovery().floor;
    copy.is_recovered = floor != 0 && snapshot.version == quorum::version_after(floor);
    copy.is_expiry = asked.reclaims;
    // I5: a repeated edit is answered with the register's newest record, which may be another's.
    const bool is_own = asked.made == snapshot.version;
    if (!is_own) copy.options = {.copies = copy.options.copies, .within = copy.options.within};
    if (copy.is_expiry) copy.options.reason = ttl_ended_reason;
    if (record != nullptr) {
        copy.record = *record;
        if (const auto author = quorum::Record::without_value(*record)) {
            if (!author->position.empty() && position_.is_reached(author->position)) {
                author->cut_position(copy.record);  // the batch of the copy depends on it
            }
            copy.options.agent = author->agent;
            copy.options.reason = author->reason;
            copy.options.trace = author->trace;
            if (!is_own || !asked.removes) copy.options.id = author->id;
        }
    }
    drop_spent_id(copy, turn);
    copies_.push_back(std::move(copy));
}

// The store skips or refuses a write under an id that it knows, but an agreed version is final.
void StrictKeys::drop_spent_id(AgreedCopy& copy, const Turn& turn) {
    if (copy.options.id.empty()) return;
    const auto operation = crdt::Operation::agree(copy.key, copy.version, copy.record);
    const auto known = store_.known_write({operation}, {{}, {}, {}, copy.options.id, 1}, turn.now);
    const bool is_missing = copy.version > store_.agreed_version(copy.key, turn.out);
    if (!known || (*known && is_missing)) copy.options.id.clear();
}

// I1
void StrictKeys::tell(const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    std::erase_if(told_, [&](Told& told) {
        const bool is_here = store_.agreed_version(told.key, turn.out) >= told.version;
        if (!is_here && now < told.until) return false;
        if (!is_here && !told.is_spread) {
            STARLING_PROBE(agreed_copy_missed);
            spread(told.ended.snapshot, {told.key, std::nullopt, {}}, turn);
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

void StrictKeys::on_copy(const std::string& key, BootTime now) {
    reclaims_.set(key, std::nullopt);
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
void StrictKeys::look_after_copies(Duration round_trip, const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    for (const std::string& name : quorum_.take_accepted()) {
        if (!needs_voters(rules_.policy().storage_of(name))) continue;
        on_copy(name, now + copy_delay(name, quorum_.registers(), round_trip));
    }
    for (std::size_t looks = 0; looks < looks_per_turn;) {
        const auto name = accepted_.take_due(now);
        if (!name) return;
        const std::uint64_t version = quorum_.accepted_version(*name);
        const std::uint64_t here = store_.agreed_version(*name, turn.out);
        if (version == here) {
            if (!is_live(*name, turn.out)) removed_.set(*name, now + empty_copy_kept);
            continue;
        }
        const bool lags = version < here && (version != 0 || !is_live(*name, turn.out));
        if (lags && !may_be_void(here, version, quorum_.registers())) continue;
        if (STARLING_MUTANT(151, false, true)) continue;
        ++looks;
        // A request of this node brings the copy itself, and each response would repeat the value.
        if (std::ranges::any_of(asked_,
                                [&](const auto& each) { return each.second.key == *name; })) {
            on_copy(*name, now);
            continue;
        }
        STARLING_PROBE(agreed_copy_looked_for);
        quorum_.look(caller({*name, std::nullopt, {}, here}, look_within, now), turn.now, turn.out);
    }
}

void StrictKeys::end_removed(const Turn& turn) {
    while (const auto name = removed_.take_due(turn.now.boot_time)) {
        const bool is_there = store_.agreed_version(*name, turn.out) != 0;
        if (!is_there || is_live(*name, turn.out)) continue;
        copies_.push_back({*name, 0, {}, true, std::nullopt, {}});
    }
}

}  // namespace starling::node
