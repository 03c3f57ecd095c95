#include "node/services/votes/vote_coordinator.hpp"

#include "base/mutant.hpp"
#include "features/consults/calls.hpp"
#include "features/questions/calls.hpp"
#include "node/kit/carried_causes.hpp"
#include "node/policy/standing_rules.hpp"
#include "node/services/votes/vote_input.hpp"
#include "node/services/votes/vote_rules.hpp"
#include "node/services/votes/vote_steps.hpp"
#include "node/services/votes/vote_views.hpp"
#include "quorum/quorum.hpp"

#include <algorithm>
#include <memory>
#include <utility>

namespace starling::node {
namespace {

constexpr Duration draft_written_after = std::chrono::milliseconds{5};
constexpr Duration answers_written_after = std::chrono::milliseconds{50};
// Once the outcome is certain, the other electors get this long, so that the record is complete.
constexpr Duration late_electors_awaited = std::chrono::milliseconds{100};
constexpr Duration vote_step_retry = std::chrono::milliseconds{500};
// A coordinator is overdue this long after its round. The time doubles with each takeover, so that
// a successor gets enough of it on any network.
constexpr Duration coordinator_grace = std::chrono::seconds{2};
constexpr std::uint32_t grace_doublings_max = 5;

bool is_final_refusal(const Error& error) {
    return error.code == ErrorCode::invalid || error.name == "id_differs";
}

}  // namespace

VoteCoordinator::VoteCoordinator(const Cores& cores, StrictRecords& records, BallotSteps& ballots)
    : gossip_(cores.gossip),
      quorum_(cores.quorum),
      rules_(cores.rules),
      calls_(cores.calls),
      records_(records),
      ballots_(ballots),
      position_(cores.store),
      takeovers_(cores.gossip) {}

void VoteCoordinator::begin(const std::string& id, VoteRecord record, Store store,
                            const Turn& turn) {
    // No elector is asked in advance for a vote that probably exists, or cannot be stored.
    const bool has_quorum = quorum_.registers().reachable() >= quorum_.registers().needed();
    if (!has_quorum || !records_.is_loaded() || open_.contains(id) || records_.is_changing(id)) {
        store_draft(id, turn);
        return store(std::move(record), turn);
    }
    OpenVote vote{record.epoch, record.coordinator, turn.now.boot_time};
    vote.draft = std::move(record);
    vote.store = std::move(store);
    schedule(id, open_.emplace(id, std::move(vote)).first->second);
}

void VoteCoordinator::store_draft(const std::string& id, const Turn& turn) {
    const auto found = open_.find(id);
    if (found == open_.end() || !found->second.store) return;
    write(
        id, [](VoteRecord& /*record*/, std::uint64_t /*now_ms*/) {}, turn);
}

void VoteCoordinator::drop_draft(const std::string& id) {
    const auto found = open_.find(id);
    if (found == open_.end() || !found->second.draft || found->second.store) return;
    forget(id);
    ballots_.forget(id);
}

void VoteCoordinator::follow(const std::string& id, const VoteRecord& record, BootTime now) {
    bool was_replaced = false;
    if (const auto known = open_.find(id); known != open_.end()) {
        OpenVote& before = known->second;
        const bool is_same_epoch = before.epoch == record.epoch;
        if (!before.draft) {
            if (is_same_epoch) return;
            was_replaced =
                before.was_replaced || (before.has_started && record.coordinator != gossip_.id());
        } else if (is_same_epoch && before.draft->question_id == record.question_id) {  // I3
            before.draft.reset();
            before.is_writing = false;
            return steps_.set(id, now);
        }
        forget(id);
    }
    const Duration grace =
        doubled(coordinator_grace, std::min(record.takeovers, grace_doublings_max));
    const OpenVote vote{record.epoch, record.coordinator, now, now + record.step_time() + grace,
                        was_replaced};
    open_.emplace(id, vote);
    schedule(id, vote);
}

void VoteCoordinator::forget(const std::string& id) {
    const auto vote = open_.extract(id);
    if (vote.empty()) return;
    for (const CallId call : vote.mapped().calls) calls_.end(call);
    steps_.set(id, std::nullopt);
    takeovers_.clear(id);
}

void VoteCoordinator::schedule(const std::string& id, const OpenVote& vote) {
    if (vote.coordinator == gossip_.id()) return steps_.set(id, vote.since);
    const bool is_dead = !vote.was_replaced && !gossip_.is_present(vote.coordinator);  // I2
    takeovers_.set(id, is_dead ? vote.since : vote.overdue);
}

void VoteCoordinator::on_member(const NodeId& member) {
    if (member == gossip_.id()) return;
    for (const auto& [id, vote] : open_) {
        if (vote.coordinator == member) schedule(id, vote);
    }
}

void VoteCoordinator::on_tick(const Turn& turn) {
    while (const auto id = steps_.take_due(turn.now.boot_time)) step(*id, turn);
    for (const std::string& id : takeovers_.take_due(turn.now.boot_time)) take_over(id, turn);
}

std::optional<BootTime> VoteCoordinator::next_deadline() const {
    return earlier(steps_.next(), takeovers_.next_deadline());
}

void VoteCoordinator::take_over(const std::string& id, const Turn& turn) {
    if (open_.at(id).is_writing || !records_.is_loaded()) return;
    const auto become_coordinator = [self = gossip_.id()](VoteRecord& record,
                                                          std::uint64_t now_ms) {
        record.coordinator = self;
        ++record.epoch;
        ++record.takeovers;
        if (record.phase == VotePhase::voting) record.epoch_ms = now_ms;
    };
    write(id, become_coordinator, turn);
}

void VoteCoordinator::step(const std::string& id, const Turn& turn) {
    OpenVote& vote = open_.at(id);
    if (vote.is_writing) return;
    // A node that has just started may hold the old replica of a vote that has closed.
    if (!records_.is_loaded()) return steps_.set(id, turn.now.boot_time + answers_written_after);
    auto record = vote.draft ? vote.draft : vote_record_in(records_.read(id, turn).value);
    if (!record || record->epoch != vote.epoch) return;  // follow() or forget() comes next
    const bool starts = !std::exchange(vote.has_started, true);
    if (record->phase == VotePhase::voting) {
        if (starts) consult(id, *record);
        return count(id, std::move(*record), turn);
    }
    if (starts) ask_human(id, *record);
    if (!vote.question) return;
    if (STARLING_MUTANT(307, false, true)) return;
    write(
        id,
        [ended = *vote.question](VoteRecord& stored, std::uint64_t now_ms) {
            end_human_phase(stored, ended, now_ms);
        },
        turn);
}

// The callbacks of these calls do not run after forget(), so they find their vote.
void VoteCoordinator::consult(const std::string& id, const VoteRecord& record) {
    const auto asked = std::make_shared<const VoteRecord>(record);
    ConsultAsk ask{.agent = {},
                   .topic = std::string(vote_topic),
                   .data = elector_request(id, record),
                   .within = record.terms.within,
                   .trace = carried_trace(record.trace, step_of_vote(id, record)),
                   .behind = !record.position.empty() && !position_.is_reached(record.position)};
    for (const std::uint32_t elector : pending_electors(record)) {
        const auto on_end = [this, id, asked, elector](const Result<Consulted>& end,
                                                       const Turn& at) {
            const Consulted consulted =
                end ? *end : Consulted{ConsultEnd::failed, {}, end.error().message};
            open_.at(id).answers.push_back(vote_answer_of(*asked, elector, consulted));
            ballots_.on_cast(id, *asked, open_.at(id).answers.back(), at.now);
            steps_.set(id, at.now.boot_time);
        };
        ask.agent = record.terms.electors[elector];
        open_.at(id).calls.push_back(calls_.ask(ask, on_end));
    }
}

void VoteCoordinator::count(const std::string& id, VoteRecord record, const Turn& turn) {
    OpenVote& vote = open_.at(id);
    const BootTime now = turn.now.boot_time;
    if (!add_vote_answers(record, vote.answers)) {
        vote.write_at.reset();
    } else if (!vote.write_at) {
        vote.write_at = now + answers_written_after;
    }
    if (pending_electors(record).empty()) {
        vote.close_at = now;
    } else if (!may_close_early(record)) {
        vote.close_at.reset();
    } else if (!vote.close_at) {
        vote.close_at = now + late_electors_awaited;
    }
    if (vote.draft) vote.write_at = vote.since + draft_written_after;
    const auto due = earlier(vote.write_at, vote.close_at);
    if (!due || *due > now) return steps_.set(id, due);
    const bool may_close = vote.close_at.value_or(BootTime::max()) <= now;
    vote.write_at.reset();
    const auto add = [answers = vote.answers, may_close](VoteRecord& stored, std::uint64_t now_ms) {
        add_vote_answers(stored, answers);
        const bool ends =
            pending_electors(stored).empty() || (may_close && may_close_early(stored));
        if (ends) end_vote_round(stored, now_ms);
    };
    write(id, add, turn);
}

void VoteCoordinator::ask_human(const std::string& id, const VoteRecord& record) {
    const auto on_answer = [this, id](const Result<HumanQuestion>& question, const Turn& at) {
        on_question(id, question, at.now.boot_time);
    };
    QuestionOpenAsk ask{vote_question(id, record), traceparent_of(step_of_vote(id, record))};
    // The policy may not let a successor speak for the asker.
    if (rules_.foreign_agent(record.asker, gossip_.id())) ask.request.agent.clear();
    open_.at(id).calls = {calls_.ask(std::move(ask), on_answer)};
}

void VoteCoordinator::on_question(const std::string& id, const Result<HumanQuestion>& question,
                                  BootTime now) {
    OpenVote& vote = open_.at(id);
    if (question && question->state == QuestionState::open) {
        const auto on_end = [this, id](const Result<HumanQuestion>& ended, const Turn& at) {
            on_question(id, ended, at.now.boot_time);
        };
        vote.calls = {calls_.ask(QuestionWaitAsk{question->id}, on_end)};
    } else if (question || is_final_refusal(question.error())) {
        vote.question = question;
        steps_.set(id, now);
    } else {
        vote.has_started = false;
        steps_.set(id, now + vote_step_retry);
    }
}

void VoteCoordinator::write(const std::string& id, Edit edit, const Turn& turn) {
    OpenVote& vote = open_.at(id);
    vote.is_writing = true;
    if (vote.draft) {
        VoteRecord record = *vote.draft;
        edit(record, wall_ms(turn.now.wall));
        return std::exchange(vote.store, nullptr)(std::move(record), turn);
    }
    const std::uint64_t epoch = vote.epoch;
    const auto change = [epoch, edit = std::move(edit)](const Value& current,
                                                        const Turn& at) -> Result<Value> {
        auto record = vote_record_in(current);
        if (!record || record->epoch != epoch) return current;  // I1
        edit(*record, wall_ms(at.now.wall));
        return packed_record(*record);
    };
    const auto then = [this, id, epoch](const Result<Value>& written, const Turn& at) {
        const auto found = open_.find(id);
        if (found == open_.end() || found->second.epoch != epoch) return;
        found->second.is_writing = false;
        if (found->second.coordinator != gossip_.id()) return;  // its takeover timer repeats
        steps_.set(id, at.now.boot_time + (written ? Duration{} : vote_step_retry));
    };
    records_.change(id, change, then, turn);
}

}  // namespace starling::node
