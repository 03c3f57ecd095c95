// The handlers of the requests that need several services or the whole node, and whatever else
// requests.cpp needs from a service. requests.cpp itself includes no service.
//
// A request with an overload of on() comes here. Any other goes to the service that lists it.
//
// Included in node/core only. Not thread safe.
#pragma once

#include "node/calls/all_asks.hpp"
#include "node/core/call_steps.hpp"
#include "node/core/parts.hpp"

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace starling::node {

// One call with everything its handler may need.
struct Serving {
    NodeCore::Parts& parts;
    CallId call;
    const Turn& turn;
};

void refuse_with(const Serving& request, const Error& error);
void refuse(const Serving& request, std::string name, std::string message, std::string hint);

// ---- member_requests.cpp

void on(const Serving& request, const MembersAsk& ask);
void on(const Serving& request, const MemberEventsAsk& ask);
void on(const Serving& request, const AdmitAsk& ask);
void on(const Serving& request, const StatusAsk& ask);
void on(const Serving& request, const ReadyAsk& ask);
void on(const Serving& request, const MeshAsk& ask);
void on(const Serving& request, const LeaveAsk& ask);
void on(const Serving& request, const DrainAsk& ask);
void on(const Serving& request, const StopAsk& ask);
void on(const Serving& request, const MetricsAsk& ask);
void on(const Serving& request, const DiagnoseAsk& ask);

// Nothing if the node serves no request, because it is leaving its mesh for ever.
[[nodiscard]] std::optional<Place> place_of(const Serving& request);

// ---- decision_requests.cpp

void on(const Serving& request, const DecideProposeAsk& ask);
void on(const Serving& request, const QuestionOpenAsk& ask);
void on(const Serving& request, const DecideShowAsk& ask);
void on(const Serving& request, const DecideListAsk& ask);
void on(const Serving& request, const DecideVoteAsk& ask);

template <class Ask>
concept MayReadVotes = OneOfAsks<Ask, GetAsk, LatestAsk, GetManyAsk, HistoryAsk, ListAsk,
                                 PrefixesAsk, WatchAsk, RegisterGetAsk, RegisterWatchAsk>;

// Serves a client's read that could reveal a sealed vote. Returns false for any other.
template <MayReadVotes Ask>
[[nodiscard]] bool serve_read_of_votes(const Serving& request, const Ask& ask);

// ---- write_requests.cpp

void on(const Serving& request, const WriteAsk& ask);
void on(const Serving& request, const GroupReportAsk& ask);
void on(const Serving& request, const RegisterCasAsk& ask);

[[nodiscard]] bool uses_disk(const Serving& request, const WriteAsk& ask);
[[nodiscard]] BlobWrites::Prepare preparation_of(NodeCore::Parts& parts,
                                                 std::shared_ptr<WriteAsk> held);

// The value that each key has after this write, or none if one is not known.
[[nodiscard]] std::vector<Value> values_after(const Serving& request, const WriteAsk& ask);

// The value of a key at this node, or null.
[[nodiscard]] Value value_here(const Serving& request, const std::string& key);

// Reads the step's key, a strict one from a quorum. Calls `then` with the error that the step would
// get, if the key does not meet its version or condition.
void if_refused(const Serving& request, const WriteStep& step,
                std::function<void(const Error& error, const Turn& turn)> then);

// Null if this node has no such delivery.
[[nodiscard]] const std::string* agent_of_delivery(const NodeCore::Parts& parts,
                                                   const std::string& id);

// ---- task_requests.cpp

void on(const Serving& request, const OneAnswerAsk& ask);
void on(const Serving& request, const AllAnswersAsk& ask);
void on(const Serving& request, const SubtaskResumeAsk& ask);
void on(const Serving& request, const TaskOfferAsk& ask);
void on(const Serving& request, const TaskSuspendAsk& ask);
void on(const Serving& request, const TaskFinishAsk& ask);
void on(const Serving& request, const TaskFailAsk& ask);
void on(const Serving& request, const TaskFailAndPauseAsk& ask);
void on(const Serving& request, const TaskDeclineAsk& ask);
void on(const Serving& request, const TaskHandBackAsk& ask);
void on(const Serving& request, const TaskServeAsk& ask);

// Serves an offer that an earlier execution of its step has made, unless the mesh has forgotten
// that task, so that it would run again.
void offer_again(const Serving& request, const TaskOfferAsk& ask);
void answer_forgotten_offer(const Serving& request, const TaskOfferAsk& ask, const TaskId& task);
// Responds with the task of an earlier execution's offer, whose contents were not those of `ask`.
void answer_other_offer(const Serving& request, const TaskOfferAsk& ask, const TaskId& task);

// Serves a client's report once the settlements of its task are done.
void serve_report(const Serving& request, TaskFinishAsk ask);
void serve_report(const Serving& request, TaskFailAsk ask);

// A run's output must enter its log before the run's other requests, which are those with choices.
template <class Ask>
void write_output_before(const Serving& request, const Ask& ask);

// Drops the derived ids of the tasks that no longer run at this node.
void forget_ended_steps(NodeCore::Parts& parts);

// Null if this node has no such run.
[[nodiscard]] const std::string* agent_of_run(const NodeCore::Parts& parts, const Award& named);

}  // namespace starling::node
