// State service: from a request to the operations that the store writes.
#include "base/blob_ref.hpp"
#include "base/mutant.hpp"
#include "crdt/twin_events.hpp"
#include "node/kit/far_members.hpp"
#include "node/kit/public_values.hpp"
#include "node/kit/reserved.hpp"
#include "node/services/state/policy_writes.hpp"
#include "node/services/state/shared_errors.hpp"
#include "node/services/state/state_operations.hpp"
#include "node/services/state/state_service.hpp"
#include "node/services/state/state_values.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

namespace starling::node {
namespace {

bool publishes(const WriteStep& step) {
    return step.action == WriteAction::publish;
}

bool merges_policy(const WriteAsk& ask) {
    return ask.steps.size() == 1 && ask.steps[0].action == WriteAction::patch &&
           ask.steps[0].key == policy_key;
}

// A node that had an older policy or contract would check its writes against that.
bool must_reach_all(std::string_view key) {
    return key == policy_key || key.starts_with(contract_prefix);
}

}  // namespace

void StateService::on(CallId call, const WriteAsk& ask, const Turn& turn) {
    const Policy& rules = policy(turn);
    if (const auto refused = refusal_of(ask, turn)) return turn.out.answer(call, Failed{*refused});
    if (!ask.is_transaction && volatile_.concerns(ask)) return volatile_.write(call, ask, turn);
    auto rounded = with_rounded_vectors(rules, ask.steps);
    if (!rounded) return turn.out.answer(call, Failed{rounded.error()});
    if (!rounded->empty())
        return on(call,
                  WriteAsk{std::move(*rounded), ask.options, ask.is_transaction, ask.act_marks,
                           ask.resolves, ask.adds_type},
                  turn);
    if (ask.is_transaction) return transactions_.write(call, ask, turn);
    if (merges_policy(ask)) return merge_into_policy(calls_, call, ask);
    hold_id_of(ask.options.id, ask.steps, hooks_, turn);
    const auto is_strict = [&](const WriteStep& step) {
        return !publishes(step) && needs_voters(rules.storage_of(step.key));
    };
    if (std::ranges::any_of(ask.steps, is_strict)) {
        WriteAsk strict = ask;
        WriteStep& first = strict.steps.front();
        const bool is_contract = first.key.starts_with(contract_prefix);
        const auto fault =
            is_contract ? fault_in_contract(first, turn) : fault_in_policy(strict, turn);
        if (fault) return turn.out.answer(call, Failed{*fault});
        if (must_reach_all(first.key)) {
            strict.options.copies = static_cast<std::uint32_t>(gossip_.alive_count());
        }
        if (!first.key.starts_with(reserved_prefix)) {
            decisions_.begin(call, DecisionKind::strict_write, ask.options.agent,
                             turn.now.boot_time);
        }
        return strict_.write(call, strict, turn);
    }
    if (!turns_.holds(call, ask, turn)) write_shared(call, ask, turn);
}

Result<crdt::Operation> StateService::operation_for(const WriteStep& step,
                                                    std::span<const crdt::Operation> earlier,
                                                    const Turn& turn) {
    if (publishes(step)) {
        if (auto fault = hooks_.no_room_for_event(step.key)) return tl::unexpected(*fault);
        return operation_of(step);
    }
    const WallTime now = turn.now.mesh_time();
    const crdt::Values& values = store_.values(step.key, turn.out);
    Result<crdt::Operation> operation;
    if (reads_its_key(step)) {
        auto views = read(step.key, turn);
        if (auto fault = disk_.insert_values(step, views)) return tl::unexpected(*fault);
        StepSetting setting{store_.next_dot(), now};
        const auto rows =
            views.empty() ? values.find({step.key, crdt::Type::lww, {}}) : crdt::PackedSlot();
        if (!rows.empty() && crdt::winner_of(rows).is_tombstone)
            setting.tombstone = crdt::winner_of(rows).value;
        operation = operation_on(step, views, earlier, setting);
        if (!operation) return operation;
    } else {
        operation = operation_of(step);
    }
    const bool leaves_tombstone =
        step.action == WriteAction::erase && !step.key.starts_with(reserved_prefix);
    if (STARLING_MUTANT(540, leaves_tombstone, false)) {
        const bool is_plain = values.types_of(step.key).contains(crdt::Type::lww);
        const auto views = is_plain ? read(step.key, turn) : std::vector<crdt::View>();
        operation->value = tombstone_of(views.empty() ? nullptr : views.data(), store_.next_dot());
    }
    const std::uint64_t deadline =
        accumulates(step) ? collection_deadline(step, values, earlier, rules_.policy(), now)
                          : deadline_of(step, rules_.policy(), now, operation->expires_ms);
    if (deadline != 0) operation->expires_ms = deadline;
    return operation;
}

Result<std::vector<crdt::Operation>> StateService::operations_of(const WriteAsk& ask,
                                                                 const Turn& turn) {
    std::vector<crdt::Operation> operations;
    for (const WriteStep& step : ask.steps) {
        auto operation = operation_for(step, operations, turn);
        if (!operation) return tl::unexpected(operation.error());
        // A resolution deletes the types of its key one by one.
        if (ask.resolves && step.action == WriteAction::erase) operation->type = type_of(step.type);
        operation->adds_type = ask.adds_type;
        operations.push_back(std::move(*operation));
    }
    auto fault = changed_meanwhile(ask.steps, turn);
    if (!fault) fault = broken_contract(ask.steps, operations);
    if (fault) return tl::unexpected(std::move(*fault));
    return operations;
}

bool StateService::uses_disk(const WriteAsk& ask, const Turn& turn) {
    (void)policy(turn);  // the newest counts
    return !ask.is_transaction && std::ranges::any_of(ask.steps, [&](const WriteStep& step) {
        return disk_.concerns(step, turn.out);
    });
}

BlobWrites::Needs StateService::prepare(const WriteAsk& ask, bool may_store, const Turn& turn) {
    BlobWrites::Needs needs;
    if (!uses_disk(ask, turn) || refusal_of(ask, turn)) return needs;
    for (const WriteStep& step : ask.steps)
        std::ranges::copy(disk_.reads_of(step, turn.out), std::back_inserter(needs.reads));
    const auto operations = operations_of(ask, turn);
    if (operations && may_store) needs.blobs = disk_.store(ask.steps, *operations, turn);
    return needs;
}

void StateService::write_shared(CallId call, const WriteAsk& ask, const Turn& turn) {
    if (ask.resolves && ask.steps.back().action == WriteAction::erase &&
        read(ask.steps[0].key, turn).empty()) {  // the key stays absent
        const crdt::Dot first = store_.next_dot();
        overwritten_.drop(ask.steps[0].key, turn);
        return turn.out.answer(call, Ok{Written{version_text(first), 1}});
    }
    WriteOptions options = ask.options;
    std::vector<crdt::Operation> plain;
    for (const WriteStep& step : ask.steps) {
        if (!options.id.empty()) plain.push_back(operation_of(step));
    }
    // Events and the writes of 6ab1d7b have ids without a stamp.
    const auto unstamped = store_.first_write(options.id, plain);
    const bool is_relative = std::ranges::any_of(ask.steps, [](const WriteStep& step) {
        return step.action == WriteAction::patch || step.derived;
    });
    if (unstamped && is_relative) {  // it made another value of what was there then
        return turn.out.answer(call, Ok{Written{version_text(*unstamped), 1}});
    }
    if (!unstamped && !std::ranges::all_of(ask.steps, publishes)) {
        options.id = stamped_id(options.id, ask.steps);
    }
    if (options.copies != 1 && std::ranges::any_of(ask.steps, publishes)) {
        options.copies = std::max(options.copies, copies_of_events());
    }
    if (store_.first_write(options.id, plain)) {  // the store returns its version, or id_differs
        return write(call, std::move(plain), options, {}, turn);
    }
    auto operations = operations_of(ask, turn);
    const auto fault =
        operations ? disk_.insert_references(ask.steps, *operations) : operations.error();
    if (fault) return turn.out.answer(call, Failed{*fault});
    for (const WriteStep& step : ask.steps) {
        if (!publishes(step)) reclaimer_.make_way(step.key, turn);
    }
    if (!ask.resolves) {
        const bool is_conditional = std::ranges::any_of(
            ask.steps, [](const WriteStep& step) { return step.if_version || step.condition; });
        const auto kept = overwritten_.keep(*operations, is_conditional, rules_.policy(), turn);
        if (!kept) return turn.out.answer(call, Failed{kept.error()});
    }
    const crdt::Dot first = store_.next_dot();
    write(call, std::move(*operations), options, {}, turn);
    steps_.on_written(ask, first, turn);
    turns_.on_written(call);
    if (ask.resolves && store_.next_dot() != first) overwritten_.drop(ask.steps[0].key, turn);
}

// An event is told to others: it is to outlive this node's disk.
std::uint32_t StateService::copies_of_events() const {
    return gossip_.belonging_count() > 1 ? 2 : 1;
}

void StateService::write(std::optional<CallId> call, std::vector<crdt::Operation> operations,
                         const WriteOptions& options, const std::string& agreed, const Turn& turn) {
    const crdt::WriteInfo info{.agent = options.agent,
                               .reason = options.reason,
                               .trace = options.trace,
                               .idempotency_key = options.id,
                               .copies = std::max<std::uint64_t>(1, options.copies)};
    const bool awaits_all = !agreed.empty() && must_reach_all(operations.back().key);
    crdt::add_spreads(operations, options.id);
    auto seen = notice_of(operations);
    pack_vectors(rules_.policy(), operations);
    const auto written =
        store_.write(std::move(operations), info, turn.neighbours, turn.now, turn.out);
    if (!call) return;
    if (!written) {
        Error error = written.error();
        if (!agreed.empty()) error.changed = Changed::yes;  // the voters have committed it
        return turn.out.answer(*call, Failed{std::move(error)});
    }
    Waiting writer{
        *call, agreed.empty() ? version_text(*written) : agreed, info.copies,
        turn.now.boot_time + std::max(options.within, registers_.time_allowed(options.within)),
        std::move(seen)};
    // A write that was repeated here, but made on another node, is on two.
    const bool is_own = written->origin == store_.origin();
    if (STARLING_MUTANT(65, info.copies == 1 || !is_own, true)) {
        return tell_written(writer, is_own ? info.copies : std::min<std::uint64_t>(info.copies, 2),
                            turn);
    }
    if (awaits_all) store_.await_copies(written->counter, live_peers(gossip_));
    waiting_.emplace(written->counter, std::move(writer));
}

// The version of a write names its last operation.
std::optional<GroupSeenAsk> StateService::notice_of(
    const std::vector<crdt::Operation>& operations) const {
    if (operations.empty() || operations.back().type != crdt::Type::event) return std::nullopt;
    const Policy::Notice* notice = rules_.policy().notice_of(operations.back().key);
    if (notice == nullptr) return std::nullopt;
    const Bytes& event = operations.back().value;
    Value contents = detail::unpacked(event);
    if (const auto* attributes = contents.as<Value::Map>()) {
        Value::Map typed = *attributes;  // the wait needs the event's type
        typed["type"] = Value(operations.back().key);
        contents = Value(std::move(typed));
    }
    return {{notice->groups, std::move(contents), {}, notice->within, crdt::spread_in(event)}};
}

void StateService::tell_written(const Waiting& writer, std::uint64_t copies, const Turn& turn) {
    Written written{writer.version, static_cast<std::uint32_t>(copies)};
    if (!writer.seen) return turn.out.answer(writer.call, Ok{std::move(written)});
    GroupSeenAsk seen = *writer.seen;
    seen.version = writer.version;
    notifying_[writer.call] = calls_.ask(
        std::move(seen),
        [this, call = writer.call, written](const Result<GroupsUnseen>& unseen, const Turn& later) {
            notifying_.erase(call);
            if (unseen && unseen->groups.empty()) return later.out.answer(call, Ok{written});
            later.out.answer(
                call, Failed{unseen ? not_seen(written.version, unseen->groups) : unseen.error()});
        });
}

void StateService::write_agreed(AgreedCopy copy, const Turn& turn) {
    if (copy.is_last) {
        return write(std::nullopt, {crdt::Operation::clear(copy.key, crdt::Type::agreed)}, {}, {},
                     turn);
    }
    std::optional<std::vector<crdt::Operation>> operations(std::in_place);
    for (const CopyHook& hook : hooks_.copies) {
        if (copy.key.starts_with(hook.prefix)) operations = hook.operations(copy, turn);
    }
    if (!operations) {
        strict_.on_copy(copy.key, turn.now.boot_time);  // a voter looks again
        if (copy.program) turn.out.answer(*copy.program, not_enough_copies(copy.version, 2));
        return;
    }
    for (crdt::Operation& each : *operations) {  // the values that a handler has committed
        if (each.verb != crdt::Verb::assign || !crdt::is_register(each.type)) continue;
        each.expires_ms =
            deadline_of(WriteStep::set(each.key, {}), rules_.policy(), turn.now.mesh_time());
    }
    // The write below reports an error.
    static_cast<void>(overwritten_.keep(*operations, false, rules_.policy(), turn));
    const auto record =
        copy.record.empty() ? std::nullopt : quorum::Record::without_value(copy.record);
    operations->push_back(crdt::Operation::agree(copy.key, copy.version, std::move(copy.record)));
    operations->back().expires_ms = record ? record->expires_ms : 0;
    operations->back().is_expiry = copy.is_expiry && (!record || record->is_hidden());
    write(copy.program, std::move(*operations), copy.options, std::to_string(copy.made), turn);
}

std::optional<Error> StateService::changed_meanwhile(const std::vector<WriteStep>& steps,
                                                     const Turn& turn) {
    for (const WriteStep& step : steps) {
        if (!step.if_version || publishes(step)) continue;
        const auto views = read(step.key, turn);
        const bool is_there = std::ranges::any_of(
            views, [&](const crdt::View& view) { return version_text(view) == *step.if_version; });
        if (is_there || (views.empty() && step.if_version->empty())) continue;
        const bool is_number =
            step.if_version->find_first_not_of("0123456789") == std::string::npos;
        if (is_number && !step.if_version->empty()) return version_needs_strict(step);
        return conflict_about(step.key, views, turn.now.mesh_time());
    }
    return std::nullopt;
}

}  // namespace starling::node
