#include "node/services/state/state_steps.hpp"

#include "base/value_codec.hpp"
#include "crdt/ancestry.hpp"
#include "node/kit/carried_causes.hpp"
#include "node/kit/key_records.hpp"
#include "node/kit/public_values.hpp"
#include "node/kit/reserved.hpp"
#include "node/services/state/state_values.hpp"
#include "quorum/record.hpp"
#include <starling/mail.hpp>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

namespace starling::node {
namespace {

constexpr std::size_t described_value_bytes = 1024;  // a longer value is not decoded for its step

std::string stored_value_in_brief(const Bytes& bytes) {
    if (bytes.size() > described_value_bytes) return std::to_string(bytes.size()) + " bytes";
    return value_in_brief(detail::unpacked(bytes));
}

struct WriteSummary {
    StepKind kind = StepKind::write;
    std::string detail{};
};

WriteSummary summary_of_strict(const Bytes& bytes) {
    const bool is_short = bytes.size() <= described_value_bytes;
    const auto record =
        is_short ? quorum::Record::from(bytes) : quorum::Record::without_value(bytes);
    if (!record) return {};
    if (record->step == quorum::ActStep::fail) return {StepKind::act_end, "it failed"};
    if (record->value_version && record->step == quorum::ActStep::end) return {StepKind::act_end};
    const bool begins = record->step == quorum::ActStep::begin;
    return {begins ? StepKind::act : StepKind::write,
            is_short && !begins ? value_in_brief(record->value) : std::string()};
}

WriteSummary summary_of_change(const crdt::Change& change) {
    if (change.type == crdt::Type::set && !change.element.empty()) {
        return {StepKind::write,
                (change.after ? "with " : "without ") + stored_value_in_brief(change.element)};
    }
    if (!change.after) return {StepKind::erase};
    if (change.type == crdt::Type::agreed) return summary_of_strict(*change.after);
    return {StepKind::write, stored_value_in_brief(*change.after)};
}

// It names no trace, so that a search for the transaction's sequels finds the step.
struct TransactionLink {
    Cause cause;

    explicit TransactionLink(StepId transaction) : cause{{}, transaction} {}

    [[nodiscard]] std::span<const Cause> causes() const {
        return {&cause, cause.step == 0 ? 0U : 1U};
    }
};

}  // namespace

StepId StateSteps::on_transaction(const quorum::Commit& commit, std::span<const std::string> keys,
                                  Moment now) {
    if (!causes_.is_on() || keys.size() + commit.events.size() < 2) return 0;
    std::string parts;
    for (const std::string& key : keys) parts.append(parts.empty() ? "" : ", ").append(key);
    for (const quorum::CommittedEvent& event : commit.events) {
        parts.append(parts.empty() ? "event " : ", event ").append(event.type);
    }
    const StepId id = step_id(StepKind::trace, ByteView(encoded(commit.attempt)));
    causes_.record({.kind = StepKind::trace,
                    .id = id,
                    .cause = cause_in(commit.trace),
                    .agent = commit.agent,
                    .name = transaction_step_name,
                    .detail = parts},
                   now);
    return id;
}

void StateSteps::on_committed(StepId transaction, const crdt::Dot& first) {
    if (transaction == 0) return;
    const std::uint64_t end = store_.next_dot().counter;
    for (std::uint64_t counter = first.counter; counter < end; ++counter) {
        transactions_[counter] = transaction;
    }
}

// A deletion can take any number of operations, so the dots are counted from the end.
void StateSteps::on_written(const WriteAsk& ask, const crdt::Dot& first, const Turn& turn,
                            StepId transaction) {
    crdt::Dot dot = store_.next_dot();
    if (!causes_.is_on() || dot == first) return;
    const bool is_one_each = dot.counter - first.counter == ask.steps.size();
    for (std::size_t place = ask.steps.size(); place-- > 0;) {
        --dot.counter;
        const WriteStep& step = ask.steps[place];
        if (step.action == WriteAction::publish) {
            record_event(step, ask.options, dot, transaction, turn);
        } else if (!is_one_each) {
            return;
        }
    }
}

void StateSteps::on_strict_erase(const std::string& key, std::uint64_t version,
                                 const WriteOptions& options, Moment now, StepId transaction) {
    if (!has_steps(key)) return;
    const TransactionLink link(transaction);
    causes_.record({.kind = StepKind::erase,
                    .id = step_id(StepKind::erase, std::string_view(key), version),
                    .cause = cause_in(options.trace),
                    .agent = options.agent,
                    .subject = key,
                    .reason = options.reason,
                    .also = link.causes()},
                   now);
}

void StateSteps::record_event(const WriteStep& step, const WriteOptions& options,
                              const crdt::Dot& dot, StepId transaction, const Turn& turn) {
    const bool is_message = step.key.starts_with(mail_types);
    if (!is_message && step.key.starts_with(reserved_prefix)) return;  // I2
    const auto* id = step.value["id"].as<std::string>();
    const auto* subject = step.value["subject"].as<std::string>();
    const std::string version = id == nullptr ? version_text(dot) : std::string();
    StepNote note{.kind = is_message ? StepKind::send : StepKind::publish,
                  .id = write_step_id(dot),
                  .cause = cause_in(options.trace),
                  .agent = acting_agent(options.agent, turn),
                  .subject = id == nullptr ? version : *id,
                  .name = step.key,
                  .reason = options.reason};
    const TransactionLink link(transaction);
    note.also = link.causes();
    std::string recipient;
    if (is_message) {
        CloudEvent event;
        event.type = step.key;
        recipient = mail_of(event).to;
        note.name = recipient;
    } else if (subject != nullptr) {
        note.detail = *subject;
    }
    causes_.record(note, turn.now);
}

void StateSteps::on_change(const crdt::Change& change, const Turn& turn) {
    if (!causes_.is_on() || change.expired) return;
    const Cause handler = handler_of(change);
    const bool is_own = change.cause == crdt::Cause::write;
    if (is_own || handler.step != 0) record_write(change, handler, turn);
    if (is_own) {
        transactions_.erase(transactions_.begin(),
                            transactions_.upper_bound(change.version.counter));
    }
    if (!is_own && change.contest) record_conflict(*change.contest, turn);
}

// The handler of this node that committed the value, unless the write names its cause itself.
Cause StateSteps::handler_of(const crdt::Change& change) const {
    if (hooks_.set_causes.empty() || change.type != crdt::Type::lww || !change.after) return {};
    if (!change.author.trace.empty()) return {};
    const crdt::Ancestry ancestry = crdt::Ancestry::in(*change.after);
    if (ancestry.slot == 0 || !ancestry.clock.empty()) return {};  // not as a group has set it
    const Bytes value = value_bytes(detail::unpacked(*change.after));
    const auto noted = hooks_.set_causes.find(
        CommittedSet::of(ancestry.time_ms, ancestry.commit, change.key, value));
    return noted == hooks_.set_causes.end() ? Cause{} : noted->second;
}

void StateSteps::record_write(const crdt::Change& change, const Cause& handler, const Turn& turn) {
    if (!has_steps(change.key)) return;  // I2
    const bool was_there = change.before || change.type == crdt::Type::set;
    if (!change.after && (!was_there || change.type == crdt::Type::agreed)) return;  // I3
    const WriteSummary summary = summary_of_change(change);
    const bool is_act = summary.kind == StepKind::act || summary.kind == StepKind::act_end;
    StepNote note{.kind = summary.kind,
                  .id = write_step_id(change.version),
                  .cause = cause_in(shown_trace(change.author.trace, 0).carried),
                  .agent = change.author.agent,
                  .subject = change.key,
                  .detail = summary.detail};
    if (is_act)
        note.name = change.author.reason.empty() ? std::string_view("an act")
                                                 : std::string_view(change.author.reason);
    if (!is_act) note.reason = change.author.reason;
    if (handler.step != 0) note.cause = handler;
    const auto committed = transactions_.find(change.version.counter);
    const bool is_committed =
        committed != transactions_.end() && change.version.origin == store_.origin();
    const TransactionLink link(is_committed ? committed->second : 0);
    note.also = link.causes();
    causes_.record(note, turn.now);
}

// Only the writers' nodes record it, so that a large mesh does not repeat the step.
void StateSteps::record_conflict(const crdt::View& view, const Turn& turn) {
    const auto is_own = [&](const crdt::Sibling& each) {
        return each.version.origin.node == store_.origin().node;
    };
    const auto is_same = [&](const crdt::Sibling& each) {
        return each.value == view.siblings.front().value;
    };
    if (std::ranges::none_of(view.siblings, is_own)) return;
    if (std::ranges::all_of(view.siblings, is_same)) return;
    std::vector<Cause> writes;
    std::string writers;
    for (const crdt::Sibling& each : view.siblings) {
        writes.push_back(step_of_write(shown_trace(each.author.trace, 0).carried, each.version));
        writers.append(writers.empty() ? "written concurrently by " : ", ");
        writers.append(each.author.agent.empty() ? each.version.origin.node.brief()
                                                 : each.author.agent);
    }
    const Cause conflict = step_of_conflict(view);
    std::iter_swap(writes.begin(), std::ranges::find(writes, conflict.trace, &Cause::trace));
    causes_.record({.kind = StepKind::conflict,
                    .id = conflict.step,
                    .cause = writes.front(),
                    .subject = view.key,
                    .detail = writers,
                    .also = std::span(writes).subspan(1)},
                   turn.now);
}

}  // namespace starling::node
