#include "node/services/tasks/offer_rules.hpp"

#include "auction/task/subtasks.hpp"

#include <algorithm>

namespace starling::node {
namespace {

// A custodian that had missed the end of the task has recorded this very request.
bool is_repeated_offer(const auction::TaskSpec& offered, const auction::TaskSpec& stored) {
    if (offered.sources.empty()) return false;
    const auction::OfferSource& own = offered.sources.front();
    const auto known = std::ranges::find(stored.sources, own.hash, &auction::OfferSource::hash);
    return known != stored.sources.end() && known->offered_ms != own.offered_ms;
}

OfferAction action_of_parent(const OfferTerms& terms, const auction::Shown& shown) {
    const auction::TaskView& view = *shown.view;
    const auction::TaskSpec& stored = shown.record->spec;
    const auto parent = auction::parent_of(stored);
    if (!parent || view.state == TaskState::done) return OfferAction::follow;
    if (parent->life >= *terms.parent_life) {  // I2
        return view.is_shelved ? OfferAction::requeue : OfferAction::follow;
    }
    const bool is_unwanted =
        view.dropped || (view.state == TaskState::cancelled && !view.is_shelved);
    if (terms.spec && (is_unwanted || is_other_work(stored, *terms.spec)))
        return OfferAction::refuse;
    return auction::is_final(view.state) && !is_unwanted ? OfferAction::requeue
                                                         : OfferAction::follow;
}

// The old options may be why it failed. Its deadline also depended on that of its parent.
void renew_subtask_options(auction::TaskSpec& stored, const auction::TaskSpec& offered) {
    stored.deadline = offered.deadline;
    stored.estimate = offered.estimate;
    stored.run_limit = offered.run_limit;
    stored.attempts_max = offered.attempts_max;
    stored.has_attempts = offered.has_attempts;
    stored.retry_for = offered.retry_for;
    stored.backoff_min = offered.backoff_min;
    stored.backoff_max = offered.backoff_max;
    stored.keep_worker = offered.keep_worker;
    stored.require = offered.require;
    stored.bid_within = offered.bid_within;
    if (offered.prefer) stored.prefer = offered.prefer;
    if (offered.priority != 0) stored.priority = offered.priority;
}

}  // namespace

OfferAction action_for(const OfferTerms& terms, const auction::Shown& shown) {
    if (terms.parent_life) return action_of_parent(terms, shown);
    const auction::TaskView& view = *shown.view;
    const auction::TaskSpec& stored = shown.record->spec;
    if (is_other_work(stored, *terms.spec)) return OfferAction::refuse;
    if (!auction::is_final(view.state)) return OfferAction::join;
    if (view.state != TaskState::dead || terms.if_dead == IfDead::keep) return OfferAction::follow;
    const bool is_repeated = is_repeated_offer(*terms.spec, stored);
    if (view.dropped) return is_repeated ? OfferAction::follow : OfferAction::restart;
    const bool is_foreign = terms.spares_steps && terms.spec->agent != stored.agent;
    const bool spares_steps = is_repeated || is_foreign || terms.if_dead == IfDead::not_given;
    if (view.log.has_calls() && spares_steps) return OfferAction::follow;  // I1
    // A restart would change the key of a step that was in flight.
    const bool resumes = is_repeated || terms.if_dead == IfDead::resume;
    return resumes && !stored.payload.empty() ? OfferAction::requeue : OfferAction::restart;
}

auction::TaskSpec spec_for(const OfferTerms& terms, const auction::Shown& shown) {
    const auction::Record& record = *shown.record;
    auction::TaskSpec spec = *terms.spec;
    spec.sources = record.spec.sources;
    add_sources(spec, terms.spec->sources);
    // A step may have had its effect without being recorded, so only a deliberate restart may
    // change its key.
    if (spec.key_scope && terms.if_dead == IfDead::not_given && !shown.view->dropped)
        spec.key_scope = record.key_scope();
    return spec;
}

auction::DeadLetter letter_for(const OfferTerms& terms, const auction::Shown& shown) {
    auction::DeadLetter letter{*shown.record, shown.view->epoch, shown.view->attempts,
                               shown.view->text};
    auction::TaskSpec& spec = letter.record.spec;
    if (terms.spec) add_sources(spec, terms.spec->sources);
    if (terms.spec && terms.parent_life) renew_subtask_options(spec, *terms.spec);
    spec.parent_life = std::max(spec.parent_life, terms.parent_life.value_or(0));
    spec.is_requeued_alone = false;
    return letter;
}

}  // namespace starling::node
