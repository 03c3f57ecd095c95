// The calls that Node also has as methods, as values for Node::ask and Ctx::ask (streams: follow).
// Each has the arguments, the response and the errors of the method of the same name in node.hpp.
//
//   c.ask(calls::history("plan"), [](Result<HistoryPage> page) {..});
//
// Other features declare their calls in their own headers.
//
// Pure functions, thread safe.
#pragma once

#include <starling/decision.hpp>
#include <starling/event.hpp>
#include <starling/export.hpp>
#include <starling/group.hpp>
#include <starling/member.hpp>
#include <starling/register.hpp>
#include <starling/request.hpp>
#include <starling/session.hpp>
#include <starling/state.hpp>
#include <starling/status.hpp>
#include <starling/task.hpp>

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace starling::calls {

inline constexpr std::chrono::nanoseconds quorum_timeout = std::chrono::seconds(4);

// ---- the node and its mesh

[[nodiscard]] STARLING_EXPORT Request<Status> status();
[[nodiscard]] STARLING_EXPORT Request<Status> when_ready(
    std::chrono::nanoseconds timeout = std::chrono::minutes(1));
[[nodiscard]] STARLING_EXPORT Request<Metrics> metrics();
[[nodiscard]] STARLING_EXPORT Request<MemberPage> members(const std::string& after = {},
                                                          std::uint32_t max = 1000);
[[nodiscard]] STARLING_EXPORT Stream<MemberEvent> watch_members();
[[nodiscard]] STARLING_EXPORT Stream<Unit> attach(const std::string& agent,
                                                  const std::string& session = {});
[[nodiscard]] STARLING_EXPORT Request<AgentPage> agents(const std::string& after = {});
// Only the agents that serve this skill. The newest of its workers at each node that has a
// WorkerInfo::schema comes with it.
[[nodiscard]] STARLING_EXPORT Request<AgentPage> agents_of_skill(const std::string& skill,
                                                                 const std::string& after = {});
[[nodiscard]] STARLING_EXPORT Request<Unit> drain();
// Drains a node that will be closed after `within` at the latest. A voter keeps voting while other
// seats are handed over, and an ephemeral node leaves for ever.
[[nodiscard]] STARLING_EXPORT Request<Unit> drain_to_stop(std::chrono::nanoseconds within);
[[nodiscard]] STARLING_EXPORT Request<Unit> leave();
[[nodiscard]] STARLING_EXPORT Request<Unit> admit(const std::string& certificate,
                                                  const std::vector<std::string>& addresses);

// ---- state, policy and events

[[nodiscard]] STARLING_EXPORT Request<Written> write(const std::vector<WriteStep>& steps,
                                                     const WriteOptions& options = {});
[[nodiscard]] STARLING_EXPORT Request<Written> set(const std::string& key, const Value& value,
                                                   const WriteOptions& options = {});
[[nodiscard]] STARLING_EXPORT Request<Written> del(const std::string& key,
                                                   const WriteOptions& options = {});
[[nodiscard]] STARLING_EXPORT Request<Written> add(const std::string& key, std::int64_t amount,
                                                   const WriteOptions& options = {});
[[nodiscard]] STARLING_EXPORT Request<Written> insert(const std::string& key, const Value& element,
                                                      const WriteOptions& options = {});
[[nodiscard]] STARLING_EXPORT Request<Written> remove(const std::string& key, const Value& element,
                                                      const WriteOptions& options = {});
[[nodiscard]] STARLING_EXPORT Request<Unit> check_policy(const Value& policy,
                                                         const WriteOptions& options = {});
[[nodiscard]] STARLING_EXPORT Request<EntryPage> get(const std::string& key,
                                                     std::optional<KeyType> type = {});
[[nodiscard]] STARLING_EXPORT Request<EntryPage> latest(
    const std::string& key, std::chrono::nanoseconds timeout = quorum_timeout);
[[nodiscard]] STARLING_EXPORT Request<EntryPage> list(const std::string& prefix,
                                                      const std::string& after = {},
                                                      std::uint32_t max = 996,
                                                      const ListOptions& options = {});
[[nodiscard]] STARLING_EXPORT Request<ContestPage> contests(const std::string& prefix = {},
                                                            const std::string& after = {},
                                                            std::uint32_t max = 32);
[[nodiscard]] STARLING_EXPORT Request<HistoryPage> history(const std::string& key,
                                                           const std::string& after = {},
                                                           std::uint32_t max = 1000);
[[nodiscard]] STARLING_EXPORT Stream<StateChange> watch(const std::string& prefix,
                                                        WatchFrom from = WatchFrom::current);
[[nodiscard]] STARLING_EXPORT Request<Published> publish(const Publication& event,
                                                         const WriteOptions& options = {});
[[nodiscard]] STARLING_EXPORT Request<EventPage> events(const EventQuery& query);
// Error: event_rejected, if one of the groups has dead-lettered the event.
[[nodiscard]] STARLING_EXPORT Request<GroupsUnseen> seen_by(const SeenQuery& query);

// ---- registers, leases and decisions

[[nodiscard]] STARLING_EXPORT Request<RegisterState> register_get(
    const std::string& name, std::chrono::nanoseconds timeout = quorum_timeout);
[[nodiscard]] STARLING_EXPORT Request<RegisterState> register_cas(const std::string& name,
                                                                  const std::optional<Value>& value,
                                                                  const CasOptions& options = {});
[[nodiscard]] STARLING_EXPORT Request<RegisterState> register_settle(
    const std::string& name, const std::string& operation,
    std::chrono::nanoseconds timeout = quorum_timeout);
[[nodiscard]] STARLING_EXPORT Stream<RegisterState> watch_register(const std::string& name);
[[nodiscard]] STARLING_EXPORT Request<NamePage> registers(const NameQuery& query = {});
[[nodiscard]] STARLING_EXPORT Request<Lease> lease_acquire(
    const std::string& name, const std::string& holder, std::chrono::nanoseconds term,
    std::chrono::nanoseconds timeout = quorum_timeout);
[[nodiscard]] STARLING_EXPORT Request<Lease> lease_await(const std::string& name,
                                                         const LeaseOptions& options);
[[nodiscard]] STARLING_EXPORT Stream<Lease> lease_hold(const std::string& name,
                                                       const LeaseOptions& options = {});
[[nodiscard]] STARLING_EXPORT Request<Lease> lease_renew(
    const std::string& name, std::uint64_t fence, std::chrono::nanoseconds term = {},
    std::chrono::nanoseconds timeout = quorum_timeout);
[[nodiscard]] STARLING_EXPORT Request<Lease> lease_release(
    const std::string& name, std::uint64_t fence,
    std::chrono::nanoseconds timeout = quorum_timeout);
[[nodiscard]] STARLING_EXPORT Request<Lease> lease_show(
    const std::string& name, std::chrono::nanoseconds timeout = quorum_timeout);
[[nodiscard]] STARLING_EXPORT Stream<Lease> watch_lease(const std::string& name);
[[nodiscard]] STARLING_EXPORT Request<NamePage> leases(const NameQuery& query = {});
[[nodiscard]] STARLING_EXPORT Request<Decision> propose(
    const Proposal& proposal, std::chrono::nanoseconds timeout = quorum_timeout);
[[nodiscard]] STARLING_EXPORT Request<Decision> vote(
    const std::string& name, const Ballot& ballot,
    std::chrono::nanoseconds timeout = quorum_timeout);
[[nodiscard]] STARLING_EXPORT Request<Decision> decision(
    const std::string& name, std::chrono::nanoseconds timeout = quorum_timeout,
    Until until = Until::read);
[[nodiscard]] STARLING_EXPORT Request<NamePage> decisions(
    const NameQuery& query = {}, DecisionScope scope = DecisionScope::recent);

// ---- tasks

[[nodiscard]] STARLING_EXPORT Request<TaskInfo> offer(const TaskOffer& task);
// The first item is the acknowledgement of the offer, and the second is the ended task.
[[nodiscard]] STARLING_EXPORT Stream<TaskInfo> offer_and_wait(const TaskOffer& task,
                                                              std::chrono::nanoseconds wait = {});
[[nodiscard]] STARLING_EXPORT Request<TaskReport> finish(const Award& award, const Value& result);
[[nodiscard]] STARLING_EXPORT Request<TaskReport> fail(const Award& award,
                                                       const std::string& reason,
                                                       bool retry = true);
[[nodiscard]] STARLING_EXPORT Request<TaskReport> fail(const Award& award,
                                                       const std::string& reason,
                                                       std::chrono::nanoseconds retry_after);
[[nodiscard]] STARLING_EXPORT Request<TaskReport> progress(const Award& award,
                                                           const std::string& note);
[[nodiscard]] STARLING_EXPORT Request<TaskInfo> task(const std::string& id);
[[nodiscard]] STARLING_EXPORT Request<TaskPage> tasks(const TaskQuery& query = {});
[[nodiscard]] STARLING_EXPORT Request<TaskInfo> cancel(const std::string& id,
                                                       const std::string& reason = {});
[[nodiscard]] STARLING_EXPORT Request<TaskPage> dead_letters(const std::string& after = {},
                                                             std::uint32_t max = 256);
[[nodiscard]] STARLING_EXPORT Request<TaskInfo> dead_letter(const std::string& id);
[[nodiscard]] STARLING_EXPORT Request<TaskInfo> requeue_dead_letter(const std::string& id);
[[nodiscard]] STARLING_EXPORT Request<TaskInfo> drop_dead_letter(const std::string& id);

}  // namespace starling::calls
