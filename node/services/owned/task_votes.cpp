#include "node/services/owned/task_votes.hpp"

#include "features/questions/calls.hpp"
#include "node/services/votes/vote_input.hpp"
#include "node/services/votes/vote_rules.hpp"
#include "node/services/votes/vote_views.hpp"

#include <charconv>
#include <utility>

namespace starling::node {
namespace {

constexpr std::string_view task_vote_prefix = "starling/vote/task-";
constexpr std::string_view task_vote_start = task_vote_prefix.substr(vote_prefix.size());
constexpr std::size_t task_vote_suffix_bytes = 17;
constexpr std::string_view vote_abandoned = "its task has ended, or no longer waits for it";

std::string task_vote_name(const std::string& id) {
    return id.substr(std::min(id.size(), task_vote_start.size()));
}

// Nothing: a client has chosen the id, which only begins like that of a task's vote.
std::optional<Possession> owner_in_vote(const std::string& name) {
    constexpr std::size_t digits = 2 * TaskId::size;
    if (name.size() <= digits + 1 + task_vote_suffix_bytes) return std::nullopt;
    const auto task = TaskId::from_hex(name.substr(0, digits));
    const std::string_view suffix =
        std::string_view(name).substr(name.size() - task_vote_suffix_bytes);
    std::uint32_t life = 0;
    const auto read = std::from_chars(&name[digits + 1], suffix.data(), life);
    if (!task || read.ptr != suffix.data() || !from_hex(suffix.substr(1))) return std::nullopt;
    return Possession{*task, life, auction::Owned::vote, std::string(task_vote_start) + name};
}

Result<Value> outcome_of_vote(const std::string& id, const Result<Value>& stored) {
    if (!stored) return stored;
    const auto record = vote_record_in(*stored);
    if (!record || record->why == vote_abandoned ||
        (record->by.empty() && record->human_reason == vote_abandoned)) {
        return failure(ErrorCode::not_found, "not_found", id + ": the vote has no outcome");
    }
    if (record->phase != VotePhase::closed) return Value();
    Bytes decision;
    Writer out(decision);
    write_field(out, vote_decision(id, *record, record->closed_ms));
    return Value(Value::Map{{"id", id},
                            {"decided", record->decided.empty() ? Value() : Value(record->decided)},
                            {"ended_ms", static_cast<std::int64_t>(record->closed_ms)},
                            {"value", Value(std::move(decision))}});
}

}  // namespace

TaskVotes::TaskVotes(const Cores& cores, Owners& owners, std::vector<std::uint64_t>& news)
    : owners_(owners),
      news_(news),
      calls_(cores.calls),
      records_(cores, task_vote_prefix, is_record<VoteRecord>,
               [this](const StrictRecord& stored, bool /*is_live*/, const Turn& turn) {
                   on_record(stored, turn.now.boot_time);
               }) {}

void TaskVotes::on_record(const StrictRecord& stored, BootTime now) {
    const auto owned = owner_in_vote(stored.name);
    if (!owned) return;
    if (openings_.contains(owned->record)) arrived_.insert(owned->record);
    const auto record = vote_record_in(stored.value);
    if (record && record->phase != VotePhase::closed) return owners_.add(*owned, now);
    owners_.remove(*owned);
    news_.push_back(auction::topic_of_question(owned->record));
}

// The vote service responds only when the vote has closed, so the replica shows that it is open.
void TaskVotes::open(const Motion& motion, const OwnedThen& then, const Turn& turn) {
    const std::string& id = motion.id;
    if (!records_.read(task_vote_name(id), turn).value.is_null()) return probe(id, then, turn);
    const auto on_answer = [this, id](const Result<Decision>& closed, const Turn& at) {
        // If an earlier run has used other arguments, its vote is the one that counts.
        if (closed || closed.error().name == "id_differs") {
            return static_cast<void>(arrived_.insert(id));
        }
        while (const auto opening = openings_.extract(id)) {
            calls_.end(opening.mapped().call);
            opening.mapped().then(tl::unexpected(closed.error()), at);
        }
    };
    openings_.emplace(id, Opening{calls_.ask(VoteAsk{motion}, on_answer), then});
}

void TaskVotes::probe(const std::string& id, const OwnedThen& then, const Turn& turn) {
    const auto on_read = [id, then](const Result<Value>& stored, const Turn& at) {
        then(outcome_of_vote(id, stored), at);
    };
    const Value replica = records_.read(task_vote_name(id), turn).value;
    if (!replica.is_null()) return on_read(replica, turn);
    records_.latest(task_vote_name(id), on_read, turn);
}

void TaskVotes::abandon(const std::string& id, const OwnedDone& done, const Turn& turn) {
    if (openings_.contains(id)) return done(false, turn);
    const auto replica = vote_record_in(records_.read(task_vote_name(id), turn).value);
    if (replica && replica->phase == VotePhase::closed) return done(true, turn);
    const auto close = [](const Value& current, const Turn& at) -> Result<Value> {
        auto record = vote_record_in(current);
        if (!record || record->phase != VotePhase::voting) return current;
        abandon_vote(*record, vote_abandoned, wall_ms(at.now.wall));
        return packed_record(*record);
    };
    const auto on_stored = [this, done](const Result<Value>& stored, const Turn& at) {
        const auto record = vote_record_in(stored.value_or(Value()));
        if (!record || record->phase != VotePhase::human) return done(stored.has_value(), at);
        calls_.ask(QuestionWithdrawAsk{record->question_id, {}, std::string(vote_abandoned)},
                   [done](const Result<HumanQuestion>& ended, const Turn& later) {
                       done(ended.has_value(), later);
                   });
    };
    records_.change(task_vote_name(id), close, on_stored, turn);
}

bool TaskVotes::visit(const Possession& owned, OwnerState owner, const Turn& turn) {
    if (owner.has_ended)
        abandon(
            owned.record, [](bool /*is_done*/, const Turn& /*at*/) {}, turn);
    return owner.has_ended;
}

void TaskVotes::on_tick(const Turn& turn) {
    records_.on_tick(turn);
    for (const std::string& id : std::exchange(arrived_, {})) {
        while (const auto opening = openings_.extract(id)) {
            calls_.end(opening.mapped().call);
            probe(id, opening.mapped().then, turn);
        }
    }
}

std::optional<BootTime> TaskVotes::next_deadline() const {
    return arrived_.empty() ? records_.next_deadline() : BootTime{};
}

}  // namespace starling::node
