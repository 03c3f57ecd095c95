// Tasks and errors about them between the auctions and the public API.
//
// Pure functions, thread safe.
#pragma once

#include "auction/news.hpp"
#include "gossip/gossip.hpp"
#include "node/calls/work.hpp"

#include <string>
#include <vector>

namespace starling::node {

[[nodiscard]] Failed task_failure(ErrorCode code, std::string name, std::string message,
                                  std::string hint, Changed changed = Changed::no);
[[nodiscard]] Failed no_such_task(const std::string& word);
// Whether a task that a lookup has not found may be at a node that did not respond.
[[nodiscard]] bool may_exist(const auction::Shown& shown);
// `no_quorum` if the lookup is in doubt, and otherwise as no_such_task(). Both name the offline
// members, which may be a task's only replicas.
[[nodiscard]] Failed task_not_shown(const std::string& word, bool is_in_doubt,
                                    const gossip::Gossip& gossip);
[[nodiscard]] Failed invalid_offer(auction::SpecFault fault);
// The error for a task that is done and has no result here. `cause` is what the auctions said.
[[nodiscard]] std::optional<Failed> missing_result(const TaskInfo& info, const std::string& cause);

// It is known, and no dead letter.
[[nodiscard]] inline auction::Retries retries_in(const TaskRetries& given) {
    return {given.attempts, given.retry_for, given.backoff_min, given.backoff_max};
}

[[nodiscard]] Failed not_given_up(const TaskId& task, TaskState state);
[[nodiscard]] Failed too_many_calls();
[[nodiscard]] Failed key_differs(const std::string& key, const TaskId& task);

// A task that did not end while its offer waited: `served` are the skills that have workers.
[[nodiscard]] Failed not_ended(const auction::TaskView& view,
                               const std::vector<std::string>& served);

// Whether the same call may succeed later.
[[nodiscard]] bool may_pass(const Error& error);

// The task with this id, or else with this key.
[[nodiscard]] TaskId task_named(const std::string& word);
// The word for a key that looks like an id.
[[nodiscard]] std::string word_for_key(const std::string& key);

[[nodiscard]] Award award_text(const TaskId& task, const auction::Epoch& epoch);
// award_malformed, task_malformed.
[[nodiscard]] Result<auction::Award> award_of(const Award& award);

// Without its result, which listings leave out.
[[nodiscard]] TaskInfo info_of(const auction::TaskView& view);
// With its result and its offer. REQUIRES: `shown` has a view.
[[nodiscard]] TaskInfo shown_info(const auction::Shown& shown);
[[nodiscard]] auction::QuoteTable latest_bids(const auction::TaskView& view);
[[nodiscard]] BidTable public_table(const auction::QuoteTable& table);
// The known part of a task whose record is elsewhere.
[[nodiscard]] TaskInfo info_of(const TaskId& task, TaskState state);
[[nodiscard]] TaskInfo finished_info(const TaskId& task, const auction::Outcome& outcome);

// The value in a result as auctions carry it (node/kit/position.hpp).
[[nodiscard]] Value result_in(const Bytes& result);

// Errors: condition_malformed, prefer_malformed, duration_out_of_range, needs_key, invalid.
[[nodiscard]] Result<auction::TaskSpec> spec_of(const TaskOffer& ask);
// The other way round: what can be offered again.
[[nodiscard]] TaskOffer offer_of(const auction::TaskSpec& spec);

}  // namespace starling::node
