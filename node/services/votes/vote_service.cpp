#include "node/services/votes/vote_service.hpp"

#include "base/limits.hpp"
#include "base/mutant.hpp"
#include "node/kit/decision_metrics.hpp"
#include "node/kit/reserved.hpp"
#include "node/kit/service_type.hpp"
#include "node/kit/undecodable.hpp"
#include "node/policy/standing_rules.hpp"
#include "node/services/agreement/lock_ids.hpp"
#include "node/services/votes/sealed_votes.hpp"
#include "node/services/votes/vote_input.hpp"
#include "node/services/votes/vote_steps.hpp"
#include "node/services/votes/vote_views.hpp"
#include "quorum/quorum.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

constexpr std::size_t open_votes_max = 10'000;
constexpr std::size_t votes_deleted_per_vote = 4;
constexpr std::size_t vote_name_digits = 16;

Error vote_id_differs(const std::string& id) {
    return {ErrorCode::conflict, "id_differs",
            "the id '" + id + "' belongs to a vote with another question, electors or rules",
            "repeat the request unchanged, or use another id", Changed::no};
}

Error vote_id_is_proposed(const std::string& id) {
    return {ErrorCode::conflict, "id_differs",
            "the id '" + id + "' is the name of a proposed decision",
            "hold the vote under another id", Changed::no};
}

Error too_many_votes(bool is_full) {
    return {ErrorCode::overloaded, "overloaded",
            is_full ? "the votes of this mesh take 96 MiB" : "this mesh has 10,000 open votes",
            "try again when older votes have closed or expired", Changed::no};
}

Error vote_is_gone(const std::string& id) {
    return {ErrorCode::not_found, "not_found", id + ": the vote has been deleted",
            "starling decide ls --all lists the stored decisions", Changed::no};
}

bool has_vote_terms(const Value& stored, const VoteTerms& terms) {
    const auto record = vote_record_in(stored);
    return record && encoded(record->terms) == encoded(terms);
}

bool reopens_votes() {
    return STARLING_MUTANT(308, false, true);
}

bool is_no_proposal(const Result<Decision>& decision) {
    return !decision &&
           (decision.error().name == "not_found" || decision.error().name == "wrong_content");
}

}  // namespace

VoteService::VoteService(const Cores& cores)
    : setup_(cores.setup),
      quorum_(cores.quorum),
      rules_(cores.rules),
      calls_(cores.calls),
      metrics_(cores.decisions),
      causes_(cores.causes),
      self_(cores.gossip.id()),
      position_(cores.store),
      records_(cores, vote_prefix, is_record<VoteRecord>,
               [this](const StrictRecord& stored, bool is_live, const Turn& turn) {
                   on_record(stored, is_live, turn);
               }),
      coordinator_(cores, records_, ballots_) {}

void VoteService::on(CallId call, const VoteAsk& ask, const Turn& turn) {
    const Motion& motion = ask.motion;
    auto terms = vote_terms_of(motion);
    if (!terms) return turn.out.answer(call, Failed{terms.error()});
    if (auto foreign = rules_.foreign_agent(motion.agent, self_)) {
        return turn.out.answer(call, Failed{std::move(*foreign)});
    }
    const std::string id =
        motion.id.empty() ? fresh_lock_id(setup_, call).substr(0, vote_name_digits) : motion.id;
    callers_[call] = {id};
    // The terms never change, so a replica is enough, and a restarted asker needs no quorum.
    if (const Value stored = records_.read(id, turn).value; is_record<VoteRecord>(stored)) {
        if (!has_vote_terms(stored, *terms)) {
            return answer(call, tl::unexpected(vote_id_differs(id)), turn);
        }
        if (!reopens_votes()) return wait(call, std::nullopt, turn);
    }
    delete_expired(turn);
    if (index_.is_full() || coordinator_.open_count() >= open_votes_max) {
        return answer(call, tl::unexpected(too_many_votes(index_.is_full())), turn);
    }
    metrics_.begin(call, DecisionKind::vote, motion.agent, turn.now.boot_time);
    VoteRecord record = new_record(call, motion, std::move(*terms), turn);
    if (motion.id.empty() || is_question_of_wait(id)) {  // no client has chosen the id
        return begin(call, id, std::move(record), motion.timeout, turn);
    }
    const auto then = [this, call, id, record = std::move(record),
                       deadline =
                           turn.now.boot_time + quorum_.registers().time_allowed(motion.timeout)](
                          const Result<Decision>& proposed, const Turn& at) {
        callers_.at(call).inner.reset();
        if (is_no_proposal(proposed))
            return begin(call, id, record, deadline - at.now.boot_time, at);
        Error error = proposed ? vote_id_is_proposed(id) : proposed.error();  // I2
        error.changed = Changed::no;
        answer(call, tl::unexpected(std::move(error)), at);
    };
    callers_.at(call).inner = calls_.ask(DecideShowAsk{id, false, motion.timeout}, then);
}

void VoteService::begin(CallId call, const std::string& id, VoteRecord record, Duration timeout,
                        const Turn& turn) {
    const auto store = [this, call, id, timeout](VoteRecord draft, const Turn& at) {
        open(call, id, std::move(draft), timeout, at);
    };
    record_vote_opened(causes_, id, record, turn.now);
    coordinator_.begin(id, std::move(record), store, turn);
}

VoteRecord VoteService::new_record(CallId call, const Motion& motion, VoteTerms terms,
                                   const Turn& turn) {
    const std::uint64_t now_ms = wall_ms(turn.now.wall);
    return {.terms = std::move(terms),
            .asker = motion.agent,
            .trace = motion.trace,
            .position = position_.here(turn),
            .question_id = "vote-" + fresh_lock_id(setup_, call).substr(0, vote_name_digits),
            .opened_ms = now_ms,
            .coordinator = self_,
            .epoch_ms = now_ms};
}

void VoteService::open(CallId call, const std::string& id, VoteRecord record, Duration timeout,
                       const Turn& turn) {
    const auto create = [id, record = std::move(record)](const Value& current,
                                                         const Turn& /*at*/) -> Result<Value> {
        if (current.is_null() || reopens_votes()) return packed_record(record);  // I1
        if (has_vote_terms(current, record.terms)) return current;
        return tl::unexpected(vote_id_differs(id));
    };
    const auto then = [this, call, id](const Result<Value>& stored, const Turn& at) {
        if (!stored) coordinator_.drop_draft(id);
        if (!callers_.contains(call)) return;
        if (!stored) return answer(call, tl::unexpected(stored.error()), at);
        wait(call, std::nullopt, at);
    };
    records_.change(id, create, then, turn, timeout);
}

void VoteService::delete_expired(const Turn& turn) {
    for (const std::string& id : index_.expired(wall_ms(turn.now.wall), votes_deleted_per_vote)) {
        if (records_.is_changing(id)) continue;
        // The id may have been deleted and used again meanwhile.
        const auto remove = [expired = records_.read(id, turn).value](
                                const Value& current, const Turn& /*at*/) -> Result<Value> {
            return value_bytes(current) == value_bytes(expired) ? Value() : current;
        };
        records_.change(id, remove, {}, turn);
    }
}

void VoteService::on_record(const StrictRecord& stored, bool is_live, const Turn& turn) {
    const std::string& id = stored.name;
    const auto record = vote_record_in(stored.value);
    const auto* bytes = stored.value.as<Value::Bytes>();
    if (!record || record->phase != VotePhase::voting) {
        const bool is_own = record && is_live && record->coordinator == self_;
        if (is_own) ballots_.on_counted(id, *record, turn.now);
        ballots_.forget(id);
    }
    coordinator_.store_draft(id, turn);  // another request was first: the draft's caller joins it
    if (!record || bytes == nullptr) {
        index_.erase(id);
    } else if (record->phase == VotePhase::closed) {
        index_.put(id, record->closed_ms, bytes->size());
        if (is_live && record->coordinator == self_)
            record_vote_closed(causes_, id, *record, turn.now);
    } else {
        index_.put(id, std::nullopt, bytes->size());
        if (record->phase == VotePhase::human && waiting_.contains(id)) {
            for (const CallId call : waiting_.at(id)) metrics_.end(call, turn.now.boot_time);
        }
        return coordinator_.follow(id, *record, turn.now.boot_time);
    }
    coordinator_.forget(id);
    const auto waiting = waiting_.extract(id);
    if (waiting.empty()) return;
    for (const CallId call : waiting.mapped()) wait(call, turn.now.boot_time, turn);
}

void VoteService::wait(CallId call, std::optional<BootTime> deadline, const Turn& turn) {
    const std::string id = callers_.at(call).id;
    const Value stored = records_.read(id, turn).value;
    if (stored.is_null()) return answer(call, tl::unexpected(vote_is_gone(id)), turn);
    const auto record = vote_record_in(stored);
    if (!record) {
        return answer(call, tl::unexpected(record_undecodable(std::string(vote_prefix) + id)),
                      turn);
    }
    if (record->phase == VotePhase::closed || (deadline && *deadline <= turn.now.boot_time)) {
        return answer(call, vote_decision(id, *record, wall_ms(turn.now.wall)), turn);
    }
    if (record->phase == VotePhase::human) metrics_.end(call, turn.now.boot_time);
    waiting_[id].insert(call);
    deadlines_.set(call, deadline);
}

void VoteService::answer(CallId call, const Result<Decision>& decision, const Turn& turn) {
    if (decision) {
        turn.out.answer(call, Ok{*decision});
    } else {
        turn.out.answer(call, Failed{decision.error()});
    }
    on_call_ended(call);
}

void VoteService::show(CallId call, const DecideShowAsk& ask, const Turn& turn) {
    const BootTime deadline = turn.now.boot_time + quorum_.registers().time_allowed(ask.timeout);
    const auto then = [this, call, waits = ask.wait, deadline](const Result<Decision>& proposed,
                                                               const Turn& at) {
        callers_.at(call).inner.reset();
        if (!is_no_proposal(proposed)) return answer(call, proposed, at);
        show_vote(call, waits, deadline, proposed.error(), at);
    };
    callers_[call] = {ask.name, calls_.ask(ask, then)};
}

void VoteService::show_vote(CallId call, bool waits, BootTime deadline, Error missing,
                            const Turn& turn) {
    const std::string id = callers_.at(call).id;
    if (id.size() > vote_id_bytes || !crdt::is_key(id)) {
        return answer(call, tl::unexpected(std::move(missing)), turn);
    }
    const auto then = [this, call, waits, deadline, missing = std::move(missing)](
                          const Result<Value>& stored, const Turn& at) {
        if (!callers_.contains(call)) return;
        if (!stored) return answer(call, tl::unexpected(stored.error()), at);
        if (stored->is_null()) return answer(call, tl::unexpected(missing), at);
        wait(call, waits ? deadline : at.now.boot_time, at);
    };
    coordinator_.store_draft(id, turn);
    records_.latest(id, then, turn, deadline - turn.now.boot_time);
}

void VoteService::list(CallId call, const DecideListAsk& ask) {
    const auto then = [this, call, ask](const Result<NamePage>& page, const Turn& at) {
        callers_.erase(call);
        if (!page) return at.out.answer(call, Failed{page.error()});
        if (records_.refuses_listing(call, {}, at)) return;
        at.out.answer(call, Ok{index_.merged(*page, ask, wall_ms(at.now.wall))});
    };
    callers_[call] = {{}, calls_.ask(ask, then)};
}

void VoteService::cast(CallId call, const DecideVoteAsk& ask) {
    const auto then = [this, call, name = ask.name](const Result<Decision>& cast, const Turn& at) {
        callers_.at(call).inner.reset();
        if (!is_no_proposal(cast)) return answer(call, cast, at);
        const Error asked{ErrorCode::invalid, "invalid",
                          name + ": this vote asks its electors, and accepts no other votes",
                          "register an elector with @mesh.vote or starling run --vote",
                          Changed::no};
        answer(call, tl::unexpected(asked), at);
    };
    callers_[call] = {ask.name, calls_.ask(ask, then)};
}

bool VoteService::is_sealed(std::string_view key, const Turn& turn) {
    return key.starts_with(vote_prefix) &&
           is_sealed_vote(key, records_.read(key.substr(vote_prefix.size()), turn).value);
}

void VoteService::on_call_ended(CallId call) {
    const auto ended = callers_.extract(call);
    if (ended.empty()) return;
    const Caller& caller = ended.mapped();
    if (caller.inner) calls_.end(*caller.inner);
    deadlines_.set(call, std::nullopt);
    const auto waiting = waiting_.find(caller.id);
    if (waiting == waiting_.end()) return;
    waiting->second.erase(call);
    if (waiting->second.empty()) waiting_.erase(waiting);
}

void VoteService::on_tick(const Turn& turn) {
    records_.on_tick(turn);
    coordinator_.on_tick(turn);
    while (const auto call = deadlines_.take_due(turn.now.boot_time)) {
        wait(*call, turn.now.boot_time, turn);
    }
}

std::optional<BootTime> VoteService::next_deadline() const {
    return earlier(records_.next_deadline(),
                   earlier(coordinator_.next_deadline(), deadlines_.next()));
}

STARLING_REGISTER_SERVICE(VoteService)

}  // namespace starling::node
