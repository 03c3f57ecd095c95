#include "node/services/state/transactions.hpp"

#include "base/mutant.hpp"
#include "crdt/twin_events.hpp"
#include "node/services/agreement/agreement_answers.hpp"
#include "node/services/state/strict_edits.hpp"
#include "node/services/state/transaction_rules.hpp"
#include <starling/transaction.hpp>

#include <algorithm>

namespace starling::node {
namespace {

using namespace std::chrono_literals;

constexpr Duration intent_patience_min = 700ms;
constexpr Duration intent_awaited = 20ms;  // if this voter sees one, before the key is asked
constexpr Duration decided_within = 1s;    // at least, so that a late commit is not `unknown`
constexpr Duration conflict_delayed = 1s;  // at most, for a client that retries
constexpr Duration retry_awaited = 20ms;
constexpr unsigned try_doublings_max = 5;

std::uint64_t live_version_in(const quorum::Snapshot& snapshot) {
    return std::holds_alternative<Bytes>(snapshot.contents) ? snapshot.version : 0;
}

// No key of a transaction has this prefix.
std::string line_of_retries(const quorum::Commit& commit) {
    return std::string(quorum::slot_prefix) + commit.id;
}

std::size_t bytes_to_write(const IntentCalls::Ends& locked) {
    std::size_t bytes = 0;
    for (const quorum::CallEnded& each : locked) {
        const Bytes& record = each.snapshot.intent->record;
        const auto notes = quorum::Record::without_value(record);
        // Acts count, because they can be large. The author and the position do not.
        bytes += record.size();
        if (notes && notes->acts.empty()) bytes -= std::min(record.size(), notes->bytes().size());
    }
    return bytes;
}

// Each node that completes the transaction publishes its events, so they can have twins.
void add_committed_spreads(quorum::Commit& commit, const crdt::Origin& origin, CallId call) {
    if (commit.events.empty()) return;
    const std::string name = origin.node.hex() + std::to_string(call.value);
    std::uint64_t position = 0;
    for (quorum::CommittedEvent& event : commit.events) {
        crdt::add_spread(event.contents, crdt::spread_of(name, position++));
    }
}

}  // namespace

Transactions::Transactions(const Cores& cores, StrictKeys& strict, StateSteps& steps)
    : store_(cores.store),
      registers_(cores.quorum.registers()),
      rules_(cores.rules),
      hooks_(cores.hooks),
      services_(cores.calls),
      strict_(strict),
      calls_(cores),
      commits_(cores, calls_, steps),
      abandoned_(cores, calls_, commits_) {}

void Transactions::on_tick(const Turn& turn) {
    abandoned_.on_tick(turn);
    calls_.on_tick(turn);
}

std::optional<BootTime> Transactions::next_deadline() const {
    return earlier(calls_.next_deadline(), abandoned_.next_deadline());
}

// -------------------------------------------------------------------------------------- responses

template <class T>
void Transactions::answer(CallId call, const Result<T>& result, const Turn& turn) {
    if (unanswered_.erase(call) == 0) return;
    if (!result) return turn.out.answer(call, Failed{result.error()});
    turn.out.answer(call, Ok{*result});
}

void Transactions::fail(const Run& run, Error error, const Turn& turn) {
    answer<Written>(run.call, tl::unexpected(std::move(error)), turn);
}

Error Transactions::error_of(const Run& run, quorum::Reason reason) const {
    return node::error_of(reason, quorum::Outcome::not_applied, run.commit.keys[0].key, registers_);
}

// --------------------------------------------------------------------------------------- requests

void Transactions::write(CallId call, const WriteAsk& ask, const Turn& turn) {
    auto commit = commit_of(ask, rules_, hooks_);
    if (!commit) return turn.out.answer(call, Failed{commit.error()});
    add_committed_spreads(*commit, store_.origin(), call);
    WriteOptions options = ask.options;
    const std::vector marker{crdt::Operation::clear(std::string(quorum::slot_prefix) + "ids")};
    const auto fits = store_.known_write(
        marker, {options.agent, options.reason, options.trace, options.id}, turn.now);
    if (!fits) return turn.out.answer(call, Failed{fits.error()});
    if (!commit->id.empty()) hooks_.hold_id(crdt::IdentifiedWrite::of(commit->id, marker), turn);
    const Duration waited = std::clamp<Duration>(std::exchange(options.waited, {}), {}, 1h);
    const auto run = std::make_shared<Run>(
        Run{call, std::move(*commit), turn.now.boot_time + registers_.time_allowed(options.within),
            wall_ms(turn.now.mesh_time() - waited)});
    run->id = std::exchange(options.id, {});
    const Bytes position = Position(store_).stored_here(turn);
    for (const WriteStep& step : ask.steps) {
        if (step.action == WriteAction::publish) continue;
        quorum::Edit edit = strict_edit_of(step, options, store_, rules_, turn);
        if (edit.next) edit.next->position = position;
        edit.transaction = quorum::IntentEdit{step.only_checks ? quorum::IntentStep::check
                                                               : quorum::IntentStep::lock};
        if (STARLING_MUTANT(502, false, step.only_checks)) edit.expected.reset();
        run->edits.push_back(std::move(edit));
    }
    if (waited > Duration{} && !run->id.empty() && runs_ < runs_max) {
        lines_[line_of_retries(run->commit)].emplace(0, call);
    }
    unanswered_.insert(call);
    begin(run, turn);
}

std::uint64_t Transactions::live_version(const std::string& key, const Turn& turn) {
    const auto views = store_.read(key, turn.out);
    const auto copy = std::ranges::find(views, crdt::Type::agreed, &crdt::View::type);
    return copy == views.end() ? 0 : copy->agreed;
}

// Versions that this node had at the start, and that the voters still have, were all current at the
// start. Only if one differs does the read lock its keys.
void Transactions::read(CallId call, const GetManyAsk& ask, Read local, const Turn& turn) {
    if (auto fault = fault_in_keys(ask.keys, rules_.policy())) {
        return turn.out.answer(call, Failed{*fault});
    }
    const auto run =
        std::make_shared<Run>(Run{call,
                                  {},
                                  turn.now.boot_time + registers_.time_allowed(ask.within),
                                  wall_ms(turn.now.mesh_time())});
    run->local = std::move(local);
    IntentCalls::Changes reads;
    std::vector<std::pair<std::uint64_t, bool>> copies;  // the version, and whether it has a record
    for (const std::string& key : ask.keys) {
        run->commit.keys.push_back({key});
        run->edits.push_back(
            {.key = key, .transaction = quorum::IntentEdit{quorum::IntentStep::check}});
        reads.emplace_back(key, quorum::Identity{});
        copies.emplace_back(store_.agreed_version(key, turn.out), live_version(key, turn) != 0);
    }
    const auto on_read = [this, run, copies, page = run->local(turn), since = turn.now.boot_time](
                             const Ends& ends, const Turn& later) {
        --unlocked_reads_;
        // A name that is free now was absent at the start, unless it had time to come free.
        const bool is_quick = later.now.boot_time < since + limits::ended_name_kept / 5;
        const auto is_current = [&](const quorum::CallEnded& key, const auto& copy) {
            const std::uint64_t version = key.snapshot.version;
            return !key.snapshot.is_being_written() &&
                   (version == 0 ? is_quick && !copy.second : version == copy.first);
        };
        for (const quorum::CallEnded& each : ends) {
            if (each.outcome != quorum::Outcome::applied)
                return fail(*run, error_of(*run, each.reason), later);
        }
        if (std::ranges::equal(ends, copies, is_current)) return answer(run->call, page, later);
        begin(run, later);
    };
    unanswered_.insert(call);
    ++unlocked_reads_;
    calls_.ask(std::move(reads), run->deadline, on_read, turn);
}

// ---------------------------------------------------------------------------------------- in line

void Transactions::begin(const RunPtr& run, const Turn& turn) {
    if (runs_ == runs_max) return fail(*run, error_of(*run, quorum::Reason::overloaded), turn);
    ++runs_;
    for (const quorum::Edit& edit : run->edits) lines_[edit.key].emplace(run->since_ms, run->call);
    line_up(run, turn);
}

void Transactions::end(const Run& run) {
    --runs_;
    const auto leave = [&](const std::string& name) {
        std::set<Place>& line = lines_[name];
        line.erase({0, run.call});
        line.erase({run.since_ms, run.call});
        if (line.empty()) lines_.erase(name);
    };
    for (const quorum::Edit& edit : run.edits) leave(edit.key);
    leave(line_of_retries(run.commit));
}

// Local transactions that share a key run one after the other, which costs the voters nothing. A
// client that retries gets its conflict only when it is first, and keeps that place for a moment.
// Otherwise each commit would make all of them read and compute again.
void Transactions::line_up(const RunPtr& run, const Turn& turn) {
    const BootTime since = turn.now.boot_time;
    const std::string retries = line_of_retries(run->commit);
    const BootTime delayed_until =
        lines_.contains(retries) ? since + std::min(conflict_delayed, (run->deadline - since) / 2)
                                 : since;
    const auto is_next = [this, run, delayed_until, waited = since](const Turn& later) mutable {
        const BootTime now = later.now.boot_time;
        if (!unanswered_.contains(run->call)) return true;
        if (now >= delayed_until && ends_locally(*run, later)) return true;
        const bool is_first = std::ranges::all_of(run->edits, [&](const quorum::Edit& edit) {
            return lines_[edit.key].begin()->second == run->call;
        });
        if (!is_first) waited = now;
        const auto is_free = [&](const auto& edit) {
            return calls_.intent_here(edit.key) == nullptr;
        };
        return is_first &&
               (now >= waited + intent_awaited || std::ranges::all_of(run->edits, is_free));
    };
    calls_.when(is_next, run->deadline, [this, run, retries](bool /*is_first*/, const Turn& later) {
        if (later.now.boot_time >= run->deadline) {
            fail(*run, error_of(*run, quorum::Reason::deadline), later);
        }
        if (!unanswered_.contains(run->call)) return end(*run);
        for (const quorum::Edit& edit : run->edits) lines_[edit.key].emplace(0, run->call);
        if (!ends_locally(*run, later)) return take_slot(run, later);
        calls_.when([this, retries](const Turn& /*at*/) { return lines_[retries].size() != 1; },
                    later.now.boot_time + retry_awaited,
                    [this, run](bool /*has_retried*/, const Turn& /*at*/) { end(*run); });
    });
}

// Versions only rise, so a newer copy proves a conflict. Returns whether the call is answered.
bool Transactions::ends_locally(const Run& run, const Turn& turn) {
    for (const quorum::Edit& edit : run.edits) {
        const std::uint64_t expected = edit.expected.value_or(0);
        const std::uint64_t here = store_.agreed_version(edit.key, turn.out);
        if (expected == 0 || here <= expected || quorum::is_removal(expected)) continue;
        const auto views = store_.read(edit.key, turn.out, wall_ms(turn.now.mesh_time()));
        if (!views.empty() && quorum::is_unchanged_since(views.back().value, here, expected))
            continue;
        if (!is_repeated(run, turn))
            fail(run, conflict_about(edit.key, views, turn.now.mesh_time()), turn);
        return true;
    }
    return false;
}

bool Transactions::is_repeated(const Run& run, const Turn& turn) {
    const auto first = commits_.earlier(run.commit, turn.now);
    if (!first) {
        const bool differs = first.error().name == "id_differs";
        fail(run, differs ? crdt::id_differs(run.id, run.edits[0].key) : first.error(), turn);
        return true;
    }
    const std::optional<Written>& written = *first;
    if (written) answer<Written>(run.call, *written, turn);
    return written.has_value();
}

// ------------------------------------------------------------------------------------- an attempt

void Transactions::take_slot(const RunPtr& run, const Turn& turn) {
    if (is_repeated(*run, turn)) return end(*run);
    std::erase_if(slots_, [&](const Slot& slot) {
        return turn.now.boot_time > slot.written + AbandonedIntents::slot_kept / 2;
    });
    if (!slots_.empty()) {
        const Slot slot = std::move(slots_.back());
        slots_.pop_back();
        return lock(run, slot, turn);
    }
    const crdt::Origin& self = store_.origin();
    const std::string name = std::string(quorum::slot_prefix) + self.node.hex().substr(0, 16) +
                             '-' + std::to_string(self.boot.value) + '-' +
                             std::to_string(++last_slot_);
    const auto on_created = [this, run, name](const Ends& ends, const Turn& later) {
        if (IntentCalls::are_applied(ends)) {
            return lock(run, {{name, ends[0].version}, later.now.boot_time}, later);
        }
        fail(*run, error_of(*run, ends[0].reason), later);
        end(*run);
    };
    calls_.ask({{name, quorum::Put{0, encoded(quorum::Commit{})}}}, run->deadline, on_created,
               turn);
}

void Transactions::lock(const RunPtr& run, const Slot& slot, const Turn& turn) {
    run->commit.attempt = slot.last;
    ++run->commit.attempt.number;
    const Duration patience = std::max(intent_patience_min, 2 * registers_.patience()) *
                              (1U << std::min(run->aborts, try_doublings_max));
    IntentCalls::Changes locks;
    for (quorum::Edit edit : run->edits) {
        if (edit.transaction)
            edit.transaction->intent = {run->commit.attempt, run->since_ms, patience};
        locks.emplace_back(edit.key, edit);
    }
    const auto on_followed = [this, run, slot](bool has_earlier, const Turn& later) {
        if (!has_earlier) return give_up(run, slot, later);
        on_locked(run, slot, later);
    };
    const auto on_ended = [this, run, on_followed](const Ends& ends, const Turn& later) {
        run->locked = ends;
        commits_.follow(ends, run->deadline, on_followed, later);
    };
    calls_.ask(std::move(locks), run->deadline, on_ended, turn);
}

void Transactions::on_locked(const RunPtr& run, const Slot& slot, const Turn& turn) {
    // The holder of a key may be an earlier try under this id, so no other refusal is final yet.
    const Ends& locked = run->locked;
    const bool is_held =
        std::ranges::find(locked, quorum::Reason::held, &quorum::CallEnded::reason) != locked.end();
    if (!unanswered_.contains(run->call) || is_repeated(*run, turn) || is_held) {  // I3
        return give_up(run, slot, turn);
    }
    for (std::size_t place = 0; place < locked.size(); ++place) {
        if (locked[place].outcome == quorum::Outcome::applied) continue;
        unanswered_.erase(run->call);
        strict_.refuse(run->call, run->edits[place], locked[place], turn);
        return give_up(run, slot, turn);
    }
    if (const std::size_t bytes = bytes_to_write(locked); bytes > transaction_bytes_max) {
        fail(*run, transaction_too_large(bytes, transaction_bytes_max, "bytes of values"), turn);
        return give_up(run, slot, turn);
    }
    return run->local ? read_locked(run, slot, turn) : decide(run, turn);
}

void Transactions::read_locked(const RunPtr& run, const Slot& slot, const Turn& turn) {
    const auto stale_keys = [this, run](const Turn& at) {
        std::vector<std::string> keys;
        for (std::size_t place = 0; place < run->edits.size(); ++place) {
            const std::string& key = run->edits[place].key;
            const std::uint64_t locked = live_version_in(run->locked[place].snapshot);
            if (live_version(key, at) != locked) keys.push_back(key);
        }
        return keys;
    };
    for (const std::string& key : stale_keys(turn))
        services_.ask(LatestAsk{key, Commits::step_within});
    calls_.when([stale_keys](const Turn& later) { return stale_keys(later).empty(); },
                std::min(run->deadline, turn.now.boot_time + registers_.patience()),
                [this, run, slot](bool is_current, const Turn& later) {
                    if (!is_current) return give_up(run, slot, later);
                    run->page = run->local(later);
                    decide(run, later);
                });
}

void Transactions::decide(const RunPtr& run, const Turn& turn) {
    quorum::Commit& commit = run->commit;
    for (std::size_t place = 0; place < commit.keys.size(); ++place) {
        commit.keys[place].round = run->locked[place].snapshot.intent->round;
    }
    calls_.ask(
        {{commit.attempt.slot, quorum::Put{commit.attempt.base, encoded(commit)}}},
        std::max(run->deadline, turn.now.boot_time + decided_within),
        [this, run](const Ends& ends, const Turn& later) { on_decided(run, ends[0], later); },
        turn);
}

// Whatever this node cannot complete, it leaves to the voters, together with the slot (I2).
void Transactions::on_decided(const RunPtr& run, const quorum::CallEnded& decided,
                              const Turn& turn) {
    if (decided.outcome == quorum::Outcome::not_applied) {
        const bool is_aborted = decided.reason == quorum::Reason::version_mismatch;
        if (!is_aborted) fail(*run, error_of(*run, decided.reason), turn);
        ++run->aborts;
        return give_up(run, std::nullopt, turn);
    }
    if (decided.outcome == quorum::Outcome::unknown) {
        const Error unknown{ErrorCode::unknown, "unknown",
                            "it is not known whether the transaction has committed",
                            "repeat it under the same id, or read its keys", Changed::unknown};
        fail(*run, run->local ? error_of(*run, decided.reason) : unknown, turn);
        return end(*run);
    }
    auto batch = commits_.replicate(run->commit, run->locked, turn);
    if (!batch) {
        batch.error().changed = Changed::yes;
        fail(*run, batch.error(), turn);
        return end(*run);
    }
    if (const auto& page = run->page) answer(run->call, *page, turn);
    answer<Written>(run->call, Commits::written(run->locked), turn);
    const Slot next{{run->commit.attempt.slot, decided.version}, turn.now.boot_time};
    const auto on_complete = [this, run, next](bool is_complete, const Turn& /*later*/) {
        if (is_complete) slots_.push_back(next);
        end(*run);
    };
    commits_.complete(run->commit, *batch, on_complete, turn);
}

// Drops the intents of an attempt that will never commit. An unanswered call tries again.
void Transactions::give_up(const RunPtr& run, const std::optional<Slot>& slot, const Turn& turn) {
    quorum::Commit dropped{run->commit.attempt};
    for (std::size_t place = 0; place < run->locked.size(); ++place) {
        if (run->locked[place].outcome == quorum::Outcome::not_applied) continue;
        dropped.keys.push_back({run->edits[place].key});
    }
    const auto on_released = [this, run, slot](bool is_released, const Turn& later) {
        if (slot && is_released) slots_.push_back({run->commit.attempt, slot->written});
        for (const quorum::Edit& edit : run->edits) lines_[edit.key].erase({0, run->call});
        const auto is_over = [this, run](const Turn& at) {
            return !unanswered_.contains(run->call) || ends_locally(*run, at);
        };
        const Duration rest =
            doubled(registers_.patience() / 100, std::min(run->tries++, try_doublings_max));
        calls_.when(is_over, std::min(run->deadline, later.now.boot_time + rest),
                    [this, run](bool /*is_over*/, const Turn& at) { line_up(run, at); });
    };
    commits_.release(dropped, {}, on_released, turn);
}

// ---------------------------------------------------------------------------------------- checks

void Transactions::check(Invariants& found) const {
    std::map<CallId, bool> is_running;  // of each call that is in the line of a key
    for (const auto& [key, line] : lines_) {
        found.require(!line.empty(), "Transactions: no line is empty");
        if (key.starts_with(quorum::slot_prefix)) continue;  // a line of retries
        std::size_t running = 0;
        for (const auto& [since_ms, call] : line) {
            if (since_ms == 0) {
                ++running;
                continue;
            }
            const bool runs = line.contains({0, call});
            found.require(is_running.try_emplace(call, runs).first->second == runs,
                          "Transactions: a transaction is first in all of its lines, or in none");
        }
        found.require(running <= 1, "Transactions: those that share a key run one at a time");
    }
    found.require(runs_ == is_running.size(), "Transactions: it counts those that are in line");
    for (const auto& [key, line] : lines_) {
        found.require(line.empty() || is_running.contains(line.begin()->second),
                      "Transactions: no line waits for a transaction that has ended");
    }
    const auto is_outside = [&](CallId call) { return !is_running.contains(call); };
    found.require(
        std::cmp_less_equal(std::ranges::count_if(unanswered_, is_outside), unlocked_reads_),
        "Transactions: an unanswered call is in line, or reads without locks (I4)");
    std::set<std::string_view> names;
    for (const Slot& slot : slots_) {
        found.require(names.insert(slot.last.slot).second,
                      "Transactions: no slot is listed as free twice (I2)");
    }
}

}  // namespace starling::node
