#include "node/services/state/commits.hpp"

#include "base/hash.hpp"
#include "crdt/lasting_id.hpp"
#include "node/kit/public_values.hpp"
#include "node/policy/standing_rules.hpp"
#include "node/policy/vector_rule.hpp"

#include <algorithm>

namespace starling::node {
namespace {

// The store remembers an id with the keys of its write, and a retry may change other keys. So the
// id has a section of its own, which changes nothing.
crdt::Operation commit_marker(std::uint64_t version) {
    auto marker =
        crdt::Operation::agree(std::string(quorum::slot_prefix).append("ids"), version, {});
    marker.verb = crdt::Verb::tell;
    return marker;
}

std::uint64_t last_version_in(const Commits::Ends& locked) {
    std::uint64_t version = 0;
    for (const quorum::CallEnded& each : locked) {
        if (each.snapshot.is_being_written()) version = each.snapshot.intent->version;
    }
    return version;
}

Written written_as(std::uint64_t version) {
    return {version == 0 ? std::string() : std::to_string(version), 1};
}

std::string committed_event_id(const quorum::AttemptId& attempt, std::uint64_t place) {
    const Bytes name = encoded(attempt);
    return std::string(crdt::lasting_id_prefix) +
           Hasher("starling/v1/committed-event").add(name).add(place).finish().hex().substr(0, 32);
}

}  // namespace

Commits::Commits(const Cores& cores, IntentCalls& calls, StateSteps& steps)
    : store_(cores.store),
      registers_(cores.quorum.registers()),
      rules_(cores.rules),
      calls_(calls),
      steps_(steps) {}

void Commits::follow(const Ends& registers, BootTime deadline, Then then, const Turn& turn) {
    std::vector<Bytes> batches;
    for (const quorum::CallEnded& each : registers) batches.push_back(each.snapshot.batch);
    const auto has_all = [this, batches, since = turn.now.boot_time](const Turn& later) {
        return std::ranges::all_of(batches, [&](const Bytes& batch) {
            return position_.seek(batch, registers_.voter_nodes(), since, later);
        });
    };
    calls_.when(has_all, deadline, std::move(then));
}

Written Commits::written(const Ends& locked) {
    return written_as(last_version_in(locked));
}

Result<std::optional<Written>> Commits::earlier(const quorum::Commit& commit, Moment now) {
    if (commit.id.empty()) return std::nullopt;
    const auto known = store_.known_write({commit_marker(0)}, {{}, {}, {}, commit.id}, now);
    if (!known) return tl::unexpected(known.error());
    if (!*known) return std::nullopt;
    Written first = written_as(store_.first_agreed(commit.id, commit_marker(0)));
    first.node = (*known)->origin.node.hex();
    first.sequence = (*known)->counter;
    return first;
}

std::vector<crdt::Operation> Commits::values_of(const quorum::Commit& commit, const Ends& locked,
                                                StepId step, Moment now) {
    std::vector<crdt::Operation> values;
    for (std::size_t place = 0; place < locked.size(); ++place) {
        const quorum::Intent& intent = *locked[place].snapshot.intent;
        if (intent.version == 0) continue;
        const std::string& key = commit.keys[place].key;
        values.push_back(crdt::Operation::agree(key, intent.version, intent.record));
        const auto notes = quorum::Record::without_value(intent.record);
        if (!notes) {
            steps_.on_strict_erase(key, intent.version, {commit.agent, commit.reason, commit.trace},
                                   now, step);
            continue;
        }
        values.back().expires_ms = notes->expires_ms;
        if (!notes->position.empty() && position_.is_reached(notes->position)) {
            notes->cut_position(values.back().value);  // the batch depends on it
        }
    }
    pack_vectors(rules_.policy(), values);
    return values;
}

Result<crdt::Dot> Commits::write(std::vector<crdt::Operation> operations,
                                 const quorum::Commit& commit, std::string id, const Turn& turn) {
    // With two copies, every receiver acknowledges the batch.
    crdt::WriteInfo info{commit.agent, commit.reason, commit.trace, std::move(id), 2};
    info.bytes_max = limits::body_bytes;  // the coordinator has checked a lower limit
    auto dot = store_.write(std::move(operations), info, turn.neighbours, turn.now, turn.out);
    if (dot && dot->origin == store_.origin()) store_.forget_copies(dot->counter);
    return dot;
}

Result<crdt::Dot> Commits::replicate(const quorum::Commit& commit, const Ends& locked,
                                     const Turn& turn) {
    std::vector<std::string> keys;
    for (std::size_t place = 0; place < locked.size(); ++place) {
        if (locked[place].snapshot.intent->version != 0) keys.push_back(commit.keys[place].key);
    }
    const StepId transaction = steps_.on_transaction(commit, keys, turn.now);
    auto values = values_of(commit, locked, transaction, turn.now);
    if (values.empty() && commit.events.empty() && commit.id.empty()) return crdt::Dot{};
    // I2 needs a write of this node, even if the store already knows the id and every event.
    if (values.empty() || !commit.id.empty()) {
        const std::vector marker{commit_marker(last_version_in(locked))};
        const bool is_known = store_.first_write(commit.id, marker).has_value();
        if (auto dot = write(marker, commit, is_known ? "" : commit.id, turn); !dot) return dot;
    }
    if (!values.empty()) {
        const crdt::Dot first = store_.next_dot();
        if (auto dot = write(std::move(values), commit, {}, turn); !dot) return dot;
        steps_.on_committed(transaction, first);
    }
    // The store recognizes a repeated event only as the last operation of its section.
    std::uint64_t place = 0;
    for (const auto& [type, contents] : commit.events) {
        const crdt::Dot first = store_.next_dot();
        auto dot = write({crdt::Operation::publish(type, contents)}, commit,
                         committed_event_id(commit.attempt, place++), turn);
        if (!dot) return dot;
        const WriteStep step{type, WriteAction::publish, detail::unpacked(contents)};
        steps_.on_written({{step}, {commit.agent, commit.reason, commit.trace}}, first, turn,
                          transaction);
    }
    return crdt::Dot{store_.origin(), store_.next_dot().counter - 1};
}

std::vector<NodeId> Commits::voters_without(const crdt::Dot& batch) const {
    std::vector<NodeId> lacking;
    for (const NodeId& voter : registers_.electorate().seated()) {
        const bool has_it = voter == batch.origin.node || store_.held_by(voter) >= batch.counter;
        if (!has_it) lacking.push_back(voter);
    }
    return lacking;
}

void Commits::complete(const quorum::Commit& commit, const crdt::Dot& batch, Then then,
                       const Turn& turn) {
    if (batch.counter == 0) return release(commit, {}, std::move(then), turn);
    std::vector<NodeId> far = voters_without(batch);
    std::erase_if(far, [&](const NodeId& voter) {
        return std::ranges::find(turn.neighbours, voter) != turn.neighbours.end();
    });
    store_.ask_holders(far, turn.now, turn.out);
    const auto is_stored = [this, batch, asked = turn.now.boot_time](const Turn& later) mutable {
        const std::vector<NodeId> lacking = voters_without(batch);
        if (later.now.boot_time >= asked + registers_.patience() / 2) {
            asked = later.now.boot_time;
            store_.ask_holders(lacking, later.now, later.out);
        }
        return registers_.electorate().seated().size() - lacking.size() >= registers_.needed();
    };
    calls_.when(is_stored, turn.now.boot_time + registers_.time_allowed(step_within),
                [this, commit, batch, then = std::move(then)](bool stored, const Turn& later) {
                    if (!stored) return then(false, later);
                    release(commit, position_of({&batch, 1}), then, later);
                });
}

void Commits::release(const quorum::Commit& commit, const Bytes& batch, Then then,
                      const Turn& turn) {
    IntentCalls::Changes releases;
    for (const auto& [key, round] : commit.keys) {
        const quorum::IntentEdit part{
            quorum::IntentStep::release, {.attempt = commit.attempt, .round = round}, batch};
        releases.emplace_back(key, quorum::Edit{.key = key, .transaction = part});
    }
    if (releases.empty()) return then(true, turn);
    const auto on_ended = [then = std::move(then)](const Ends& ends, const Turn& later) {
        then(IntentCalls::are_applied(ends), later);
    };
    calls_.ask(std::move(releases), turn.now.boot_time + registers_.time_allowed(step_within),
               on_ended, turn);
}

}  // namespace starling::node
