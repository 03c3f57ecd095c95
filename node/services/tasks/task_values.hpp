// Tasks and errors about them between the auctions and the public API.
//
// Pure functions, thread safe.
#pragma once

#include "auction/news.hpp"
#include "node/calls/work.hpp"

#include <string>
#include <vector>

namespace starling::node {

[[nodiscard]] Failed task_failure(ErrorCode code, std::string name, std::string message,
                                  std::string hint, Changed changed = Changed::no);
[[nodiscard]] Failed no_such_task(const TaskId& task, bool partial);
// It is known, and no dead letter.
[[nodiscard]] Failed not_given_up(const TaskId& task, TaskState state);
[[nodiscard]] Failed too_many_calls();
[[nodiscard]] Failed key_differs(const std::string& key, const TaskId& task);

// A task that did not end while its offer waited: `served` are the skills that have workers.
[[nodiscard]] Failed not_ended(const auction::TaskView& view,
                               const std::vector<std::string>& served);

[[nodiscard]] Award award_text(const TaskId& task, const auction::Epoch& epoch);
// award_malformed, task_malformed.
[[nodiscard]] Result<auction::Award> award_of(const Award& award);

// Without its result, which listings leave out.
[[nodiscard]] TaskInfo info_of(const auction::TaskView& view);
// The known part of a task whose record is elsewhere.
[[nodiscard]] TaskInfo info_of(const TaskId& task, TaskState state);
[[nodiscard]] TaskInfo finished_info(const TaskId& task, const auction::Outcome& outcome);

// The value in a result as auctions carry it (node/kit/position.hpp).
[[nodiscard]] Value result_in(const Bytes& result);

[[nodiscard]] auction::TaskSpec spec_of(const TaskOffer& ask);
// The other way round: what can be offered again.
[[nodiscard]] TaskOffer offer_of(const auction::TaskSpec& spec);

}  // namespace starling::node
