#include "auction/participant/roster.hpp"

#include "auction/bidding/bid_values.hpp"
#include "auction/messages/quote_messages.hpp"
#include "auction/task/task.hpp"
#include "base/mutant.hpp"

#include <algorithm>

namespace starling::auction {

Requirement::Requirement(const std::string& text, const NodeId& self) : text_(text) {
    if (text.empty()) return;
    if (auto parsed = Condition::parse(text)) condition_ = std::move(*parsed);
    node_id_ = self.hex();
}

// A condition may name a node by its name or by its id.
Value::Map Requirement::facts_of(const Profile& profile) const {
    Value::Map facts = profile.labels;
    const bool by_id = profile.node_name.empty() || text_.find(node_id_) != std::string::npos;
    facts["agent"] = profile.agent;
    facts["node"] = by_id ? node_id_ : profile.node_name;
    return facts;
}

std::optional<std::string> Requirement::unmet_before_bid(const Profile& profile) const {
    if (!profile.has_bid_function || !condition_) return unmet(profile, profile.fixed_bid);
    const auto term = condition_->unmet_term(facts_of(profile), "bid");
    return term ? std::optional(cut_text(*term)) : std::nullopt;
}

std::optional<std::string> Requirement::unmet(const Profile& profile,
                                              const std::optional<Price>& price) const {
    if (STARLING_MUTANT(272, text_.empty(), true)) return std::nullopt;
    if (!condition_) return cut_text(text_);
    Value::Map facts = facts_of(profile);
    if (price) facts["bid"] = value_of(*price);
    const auto term = condition_->unmet_term(std::move(facts));
    return term ? std::optional(cut_text(*term)) : std::nullopt;
}

void Roster::add(const std::string& skill, AgentId id, const Profile& profile) {
    Workers& workers = skills_[skill].workers;
    if (workers.contains(id)) return;
    workers.emplace(id, RosterEntry{profile});
    mark_changed(skill);
}

void Roster::remove(const std::string& skill, AgentId id) {
    Workers* workers = workers_of(skill);
    if (workers == nullptr || workers->erase(id) == 0) return;
    mark_changed(skill);
    if (workers->empty()) skills_.erase(skill);
}

std::set<std::string> Roster::drain(AgentId id) {
    std::set<std::string> drained;
    for (auto& [name, skill] : skills_) {
        const auto worker = skill.workers.find(id);
        if (worker == skill.workers.end() || worker->second.is_draining) continue;
        worker->second.is_draining = true;
        mark_changed(name);
        drained.insert(name);
    }
    return drained;
}

void Roster::mark_changed(const std::string& skill) {
    Skill& changed = skills_.at(skill);
    changed.marks = {++last_version_};
    for (const auto& [id, worker] : changed.workers) {
        if (worker.is_draining) continue;
        changed.marks.has_bids = changed.marks.has_bids || worker.profile.bids();
        changed.marks.has_open_breaker =
            changed.marks.has_open_breaker || !worker.record.is_closed();
    }
}

const RosterEntry* Roster::find(const std::string& skill, AgentId id) const {
    const auto known = skills_.find(skill);
    if (known == skills_.end()) return nullptr;
    const auto worker = known->second.workers.find(id);
    return worker == known->second.workers.end() ? nullptr : &worker->second;
}

RosterEntry* Roster::find(const std::string& skill, AgentId id) {
    Workers* workers = workers_of(skill);
    if (workers == nullptr) return nullptr;
    const auto worker = workers->find(id);
    return worker == workers->end() ? nullptr : &worker->second;
}

Roster::Workers* Roster::workers_of(const std::string& skill) {
    const auto known = skills_.find(skill);
    return known == skills_.end() ? nullptr : &known->second.workers;
}

WorkerMarks Roster::marks_of(const std::string& skill) const {
    const auto known = skills_.find(skill);
    return known == skills_.end() ? WorkerMarks{} : known->second.marks;
}

void Roster::set_acceptances(Acceptances acceptances) {
    const std::string skill = acceptances.skill;
    acceptances_[skill] = std::move(acceptances);
    if (has(skill)) mark_changed(skill);
}

const Acceptances& Roster::acceptances_of(const std::string& skill) const {
    static const Acceptances none;
    const auto known = acceptances_.find(skill);
    return known == acceptances_.end() ? none : known->second;
}

// A worker without a build could not own what it records, so it never starts afresh.
CodeVerdict Roster::verdict_on(const Profile& worker, const std::string& skill,
                               const BoundTask& bound) const {
    const Ownership& ownership = bound.binding.ownership;
    const WorkerCode& code = worker.code;
    const auto afresh_if = [&](bool may) -> CodeVerdict {
        if (may && worker.owns_tasks) return {.starts_afresh = true};
        const Obstacle obstacle{Obstacle::other_build, code.build};
        return {.objection = obstacle.reason(), .obstacle = obstacle};
    };
    const Acceptances& accepted = acceptances_of(skill);
    const RecordSet records{bound.offered_ms, ownership.fresh_starts};
    if (const AcceptanceEntry* ordered = accepted.fresh_start_of(bound.task, records)) {
        const WorkerCode& to = ordered->to;
        return afresh_if((to.build.empty() || to.build == code.build) &&
                         (to.agent.empty() || to.agent == code.agent));
    }
    if (bound.binding.is_open_to_all()) return {};
    const bool is_allowed = accepted.allows(bound.task, ownership, code);
    // One program may run with two models. An acceptance lifts the limit of fresh starts.
    if (ownership.is_repeatable && ownership.owner.agent != code.agent) {
        CodeVerdict verdict = afresh_if(true);
        verdict.is_over_limit = verdict.starts_afresh && !ownership.may_start_afresh() &&
                                (!is_allowed || ownership.owner.build == code.build);
        return verdict;
    }
    if (!is_allowed) return afresh_if(ownership.may_start_afresh());
    const bool has_stopped = std::ranges::any_of(bound.binding.stopped_by, [&](std::uint64_t each) {
        return each == worker.build || each == stop_of_agent(worker.build, code.agent);
    });
    if (!has_stopped || accepted.lifts_stop(bound.task, ownership, code)) return {};
    return {"its build has stopped this task"};
}

}  // namespace starling::auction
