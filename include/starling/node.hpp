// A node of a mesh inside this program, or a connection to one on this machine (connect.hpp).
//
//   open ──> joining ──> ready ──leave or close──> gone
//
// The node talks to the others in a thread of its own: they see it alive whatever this program
// does.  Calls return a Pending: wait for it, or give it a handler.  Handlers run only inside
// poll() and run().
//
// Every call may give these errors: node_closed (close was called, or the node closed by itself:
// Options::on_closed), calls_waiting (too many calls wait), timed_out (see Pending).  Nothing
// throws but your own handlers (see poll()).
//
// The node leaves the program alone: it ends, limits and logs nothing, and its threads take no
// signals.  A child of fork() has no node: calls end there with node_closed.
//
// Thread safe: any thread may call every method, but only one thread at a time poll(), run() and
// next_event().
#pragma once

#include <starling/calls.hpp>
#include <starling/decision.hpp>
#include <starling/error.hpp>
#include <starling/event.hpp>
#include <starling/export.hpp>
#include <starling/group.hpp>
#include <starling/mail.hpp>
#include <starling/member.hpp>
#include <starling/options.hpp>
#include <starling/pending.hpp>
#include <starling/register.hpp>
#include <starling/request.hpp>
#include <starling/session.hpp>
#include <starling/state.hpp>
#include <starling/status.hpp>
#include <starling/task.hpp>
#include <starling/trace.hpp>

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <variant>
#include <vector>

namespace starling {

namespace detail {
class AgentRun;
struct NodeAccess;
}  // namespace detail

// An item of a Watch that has no handler.
struct NodeEvent {
    std::uint64_t watch = 0;
    std::variant<MemberEvent, StateChange> what;
};

// A disturbed link from this node to another, to try a partition on one machine.
struct Disturbance {
    bool cut = false;                  // nothing passes
    std::chrono::nanoseconds delay{};  // of each frame that this node sends to the other
    std::chrono::nanoseconds lasts{};  // from now on; zero: until the next call
};

class STARLING_EXPORT Node {
public:
    using Time = std::chrono::nanoseconds;
    using MemberHandler = std::function<void(const MemberEvent&)>;
    using StateHandler = std::function<void(const StateChange&)>;
    using EventHandler = std::function<void(const CloudEvent&)>;
    using WorkHandler = std::function<void(const Result<GroupWork>&)>;
    using GroupHandler = std::function<WorkReport(const GroupWork&)>;
    using MailHandler = std::function<MailReport(const MailDelivery&)>;
    using TaskHandler = std::function<void(Task&&)>;
    using ErrorHandler = std::function<void(const Error&)>;
    using StopHandler = std::function<void(const Award& award, TaskStop why)>;
    using LeaseHandler = std::function<void(const Result<Lease>& lease)>;
    using RegisterHandler = std::function<void(const Result<RegisterState>& state)>;
    static constexpr Time agreement_timeout = std::chrono::seconds(4);

    // Starts a node.  It is not ready yet: see ready().  On failure nothing runs, but a fresh
    // identity may have been made.  Errors: journal_locked, bad_mesh_file, not_a_member,
    // address_in_use, journal_failed, system_failed and others; each names the file or address.
    [[nodiscard]] static Result<Node> open(Options options);

    Node(Node&& other) noexcept;
    Node& operator=(Node&& other) noexcept;
    ~Node();  // as close(), ignoring its result

    // Makes any call of namespace starling::calls: see request.hpp.
    template <class T>
    [[nodiscard]] Pending<T> ask(calls::Request<T> request) const {
        return Pending<T>(start_call(std::move(request.call)), std::move(request.read));
    }

    // Gives each answer of the stream to `handler`, as a Result<T>, until the Watch ends.
    // Error lagged: 10,000 items were waiting, which ends the stream. Watches of keys and members
    // get an item with Phase::lagged instead, and start again.
    template <class T, class Handler>
    [[nodiscard]] Result<Watch> follow(calls::Stream<T> stream, Handler handler) const {
        return open_stream(
            std::move(stream.call),
            [read = std::move(stream.read), handler = std::move(handler),
             opener = current_context()](std::span<const std::uint8_t> body) mutable {
                Result<T> item = read(body, detail::since_boot());
                const TraceScope scope(item ? detail::context_for(*item, opener) : opener);
                handler(std::move(item));
            });
    }

    // Takes no new work, and is answered once what was taken on is done: tasks have their results
    // accepted, events of consumer groups are handled.  The others see this node as draining; calls
    // go on.  Close the node next.
    [[nodiscard]] Pending<Unit> drain();

    // Leaves the mesh, syncs, and ends the node's threads; takes at most 2 s, after the time of
    // Options::drain_within.  Waiting calls and later ones end with node_closed.  Errors:
    // timed_out: the others may see this node as dead instead of left; close_late: the disk did not
    // finish; or that for which the node had closed by itself.
    Result<void> close();

    [[nodiscard]] const std::string& id() const;     // 64 hexadecimal digits
    [[nodiscard]] const std::string& bound() const;  // host:port it listens on

    // True once the node has joined its mesh and has the state that its neighbours had then, or is
    // alone by choice.  Before that, a key that is missing here may exist.
    [[nodiscard]] bool ready() const;

    // Answered once the node is ready().  Error not_ready: it was not within `timeout` (at most a
    // day); ask again.
    [[nodiscard]] Pending<Status> when_ready(Time timeout = std::chrono::minutes(1)) const;

    // Whether the node's loop turned within the last seconds; false for good once the node closed.
    [[nodiscard]] bool healthy() const;

    [[nodiscard]] Pending<Status> status() const;
    [[nodiscard]] Pending<Metrics> metrics() const;

    // Returns up to `max` members (at most 1,000) whose ids come after `after`, in the order of
    // ids.
    [[nodiscard]] Pending<MemberPage> members(const std::string& after = {},
                                              std::uint32_t max = 1000) const;

    // Delivers every current member, then one `caught_up`, then every change.  A reader that falls
    // 10,000 items behind gets `lagged`, then the current members again.
    [[nodiscard]] Result<Watch> watch_members(MemberHandler handler = {});

    // Attaches an agent until the Watch ends: agents() lists it, on every node.  Name a session to
    // say that it also serves tasks (ServeOptions::session).  At most 256 bytes each.
    [[nodiscard]] Result<Watch> attach(const std::string& agent, const std::string& session = {});

    // Returns agents that are attached to nodes whose ids come after `after`, which is
    // AgentPage::last of the page before.  The nodes are asked, for a second at most.
    [[nodiscard]] Pending<AgentPage> agents(const std::string& after = {}) const;

    // Copies what this node keeps to a new file, while it runs: a whole journal.db, with everything
    // that was durable when this was called.  Errors: file_exists, file_unwritable.
    [[nodiscard]] Pending<Unit> backup(const std::string& file) const;

    // Says goodbye to the others: they see this node as left, not dead.  The node goes on running;
    // close it next.
    [[nodiscard]] Pending<Unit> leave();

    // Spreads the certificate of a newcomer (see certify() in mesh.hpp), given in hexadecimal.
    // Answered once it is durable here.  Error certificate_refused: this mesh's root did not sign
    // it; nothing changed.
    [[nodiscard]] Pending<Unit> admit(const std::string& certificate,
                                      const std::vector<std::string>& addresses);

    // Returns the text of a mesh file with the genesis and some living members, voters first.
    [[nodiscard]] Pending<std::string> mesh_file() const;

    // ---- state: state.hpp.  A write is answered once it is durable here.  On failure nothing
    // changed, unless the error's `changed` says otherwise: copies_missing, timed_out.

    // Makes all steps (at most 256) or none.  Errors: key_invalid, value_too_long, type_mismatch,
    // batch_too_large and others.
    [[nodiscard]] Pending<Written> write(const std::vector<WriteStep>& steps,
                                         const WriteOptions& options = {});
    [[nodiscard]] Pending<Written> set(const std::string& key, const Value& value,
                                       const WriteOptions& options = {});
    [[nodiscard]] Pending<Written> del(const std::string& key, const WriteOptions& options = {});
    [[nodiscard]] Pending<Written> add(const std::string& key, std::int64_t amount,
                                       const WriteOptions& options = {});
    [[nodiscard]] Pending<Written> insert(const std::string& key, const Value& element,
                                          const WriteOptions& options = {});
    [[nodiscard]] Pending<Written> remove(const std::string& key, const Value& element,
                                          const WriteOptions& options = {});

    // Validates a policy as calls::apply_policy() with `force` would, and writes nothing.
    [[nodiscard]] Pending<Unit> check_policy(const Value& policy,
                                             const WriteOptions& options = {}) const;

    // Returns the entries that this node holds under a key: one for each type, none when the key
    // does not exist.
    [[nodiscard]] Pending<EntryPage> get(const std::string& key,
                                         std::optional<KeyType> type = {}) const;

    // The same of a strict key, with every change that was agreed on before this call: a majority
    // is asked.  Errors: key_not_strict, no_quorum.
    [[nodiscard]] Pending<EntryPage> latest(const std::string& key,
                                            Time timeout = agreement_timeout) const;

    // Returns up to `max` entries (at most 996) of keys that begin with `prefix` and come after
    // `after` in the order of the listing.
    [[nodiscard]] Pending<EntryPage> list(const std::string& prefix, const std::string& after = {},
                                          std::uint32_t max = 996,
                                          const ListOptions& options = {}) const;

    // Returns up to `max` shared keys (at most 32) that hold concurrent values, with a prefix and
    // behind `after`.
    [[nodiscard]] Pending<ContestPage> contests(const std::string& prefix = {},
                                                const std::string& after = {},
                                                std::uint32_t max = 32) const;

    // Returns who changed a key, how, when and why, the newest change first: up to `max` changes
    // (at most 1,000) behind `after`, which is HistoryPage::last of the page before.  A page may
    // end earlier, and `more` says whether others follow.  The changes come from this node's log.
    [[nodiscard]] Pending<HistoryPage> history(const std::string& key,
                                               const std::string& after = {},
                                               std::uint32_t max = 1000) const;

    // Delivers the current entries of all keys with this prefix, then one `caught_up`, then every
    // change; `lagged` as with members.  WatchFrom::now delivers changes only.  After `lagged` it
    // goes on with new changes: list the keys, a page at a time, to see what was missed.
    [[nodiscard]] Result<Watch> watch(const std::string& prefix, StateHandler handler = {},
                                      WatchFrom from = WatchFrom::current);

    // ---- events: event.hpp

    // Answered once the event is durable on two nodes, if the mesh has as many.  Error
    // copies_missing: it is kept here, and spreads once the others are back.  It also waits for the
    // groups that the policy names under `notify`.
    [[nodiscard]] Pending<Published> publish(const Publication& event,
                                             const WriteOptions& options = {});

    [[nodiscard]] Pending<EventPage> events(const EventQuery& query) const;

    // Hands every event that fits the query to the handler, page after page, as fast as it takes
    // them.  EventQuery::wait does not matter.
    [[nodiscard]] Result<Watch> on_event(const EventQuery& query, EventHandler handler);

    // The same, and calls `on_gap` if the node has deleted events before the handler got them.
    [[nodiscard]] Result<Watch> on_event(const EventQuery& query, EventHandler handler,
                                         std::function<void()> on_gap);

    // ---- consumer groups: group.hpp

    // Makes this program a member of a group until the Watch ends.  The handler gets work, which it
    // or anybody reports on later; an error ends it.
    [[nodiscard]] Result<Watch> serve_group(const GroupOptions& options, WorkHandler handler);
    [[nodiscard]] Pending<WorkReported> report(const WorkReport& report);

    // Both in one: the handler returns its report, without an id. An exception is a failed attempt,
    // and leaves poll(). A slow handler checks is_delivery_stopped(). Handlers run one at a time,
    // so with a `limit` the consumer takes one delivery at a time. Ending the Watch is a clean
    // stop. `refused` receives the errors of the consumer and of its reports.
    [[nodiscard]] Result<Watch> on(const GroupOptions& options, GroupHandler handler,
                                   ErrorHandler refused = {});

    // Waits until a member of each group has done an event.
    [[nodiscard]] Pending<GroupsUnseen> seen_by(const SeenQuery& query) const;

    // Returns how far every group is.
    [[nodiscard]] Pending<GroupList> groups() const;

    // Lets a group begin anew, with events published at this time or later: milliseconds since
    // 1970.  What it gives out then is new, too.  Error group_missing.
    [[nodiscard]] Pending<GroupChanged> reset_group(const std::string& group,
                                                    std::uint64_t since_ms);

    // Returns the dead letters of all groups that this node still has, behind RejectedPage::last.
    [[nodiscard]] Pending<RejectedPage> dead_events(const std::string& after = {}) const;

    // Has a group handle its rejected events again.  Error group_missing.
    [[nodiscard]] Pending<GroupChanged> requeue_events(const std::string& group);

    // Has an event count as handled by a group, whoever has it in hand (`place`:
    // CloudEvent::place).
    // Errors event_gone, no_quorum.
    [[nodiscard]] Pending<GroupChanged> finish_event(const std::string& group,
                                                     const std::string& type,
                                                     const std::string& place);

    // ---- messages: mail.hpp

    // Sends a message in the name of options.agent.  It is answered once two nodes have it; error
    // copies_missing: this node is alone, and keeps it.
    [[nodiscard]] Pending<Published> send(const Letter& letter, const WriteOptions& options);

    // Handles an agent's messages, one at a time, until the Watch ends. An exception is a failed
    // attempt, and leaves poll(). A report that the node refuses, such as a reply that is too long,
    // is a failed attempt too. `refused` receives the errors of the reader and of its reports.
    [[nodiscard]] Result<Watch> on_mail(const std::string& agent, MailHandler handler,
                                        const MailOptions& options = {}, ErrorHandler refused = {});

    // ---- agreement: register.hpp, decision.hpp.  Error no_quorum: too few voters were reached
    // within `timeout` (at most 60 s).  When the outcome is `unknown`, or the error says
    // Changed::unknown, the call MAY have had its effect.

    [[nodiscard]] Pending<RegisterState> register_get(const std::string& name,
                                                      Time timeout = agreement_timeout) const;

    // Writes `value` if the version is as expected; without a value it removes the one there.
    [[nodiscard]] Pending<RegisterState> register_cas(const std::string& name,
                                                      const std::optional<Value>& value,
                                                      const CasOptions& options = {});

    // Finds out whether an operation with an unknown outcome was applied.  The answer is final.
    [[nodiscard]] Pending<RegisterState> register_settle(const std::string& name,
                                                         const std::string& operation,
                                                         Time timeout = agreement_timeout);

    // Acquires the lease for whoever makes this call; `term` is 100 ms to 1 h.  not_applied:
    // somebody holds it, perhaps an earlier call of the same program.
    [[nodiscard]] Pending<Lease> lease_acquire(const std::string& name, const std::string& holder,
                                               Time term, Time timeout = agreement_timeout);
    // The same, and waits for it to come free if `options` say so.
    [[nodiscard]] Pending<Lease> lease_await(const std::string& name, const LeaseOptions& options);

    // Holds the lease until the Watch ends: acquires it, renews it, releases it then.  `handler`
    // gets the lease when it is granted and after each renewal.  A lease that is not `mine`, or an
    // error, ends it: the lease was not granted, or it is lost.
    [[nodiscard]] Result<Watch> lease_hold(const std::string& name, LeaseHandler handler,
                                           const LeaseOptions& options = {});

    // Renews the lease; a zero term keeps the last one.  A restart of this node changes nothing.
    // not_applied: no program of this node holds the lease under this fence.
    [[nodiscard]] Pending<Lease> lease_renew(const std::string& name, std::uint64_t fence,
                                             Time term = {}, Time timeout = agreement_timeout);
    [[nodiscard]] Pending<Lease> lease_release(const std::string& name, std::uint64_t fence,
                                               Time timeout = agreement_timeout);
    [[nodiscard]] Pending<Lease> lease_show(const std::string& name,
                                            Time timeout = agreement_timeout) const;

    // Opens a decision.  not_applied: a decision of this name exists; the answer shows it.
    [[nodiscard]] Pending<Decision> propose(const Proposal& proposal,
                                            Time timeout = agreement_timeout);

    // Casts this node's vote, or that of an agent which is an elector by name.  not_applied: the
    // elector voted before, perhaps by another agent of this node, or the decision is closed.
    [[nodiscard]] Pending<Decision> vote(const std::string& name, const Ballot& ballot,
                                         Time timeout = agreement_timeout);

    // Tells what a register or a lease is, and every change that is seen: the voters are asked
    // twice a second, so that of several changes in between the last one is told.  While no
    // majority answers nothing comes.  An error ends it.
    [[nodiscard]] Result<Watch> watch_register(const std::string& name, RegisterHandler handler);
    [[nodiscard]] Result<Watch> watch_lease(const std::string& name, LeaseHandler handler);

    // Return which names there are, a page at a time: each that stood during the whole call.  One
    // that has just ended may still be among them.  Strict keys are state, see list().  Leases of
    // acts and claims are told if the prefix begins with act/ or claim/.
    [[nodiscard]] Pending<NamePage> registers(const NameQuery& query = {}) const;
    [[nodiscard]] Pending<NamePage> leases(const NameQuery& query = {}) const;
    [[nodiscard]] Pending<NamePage> decisions(const NameQuery& query = {}) const;
    [[nodiscard]] Pending<NamePage> decisions(const NameQuery& query, DecisionScope scope) const;

    // Returns the decision.  With Until::closed it waits until the decision is closed or `timeout`
    // has passed.
    [[nodiscard]] Pending<Decision> decision(const std::string& name,
                                             Time timeout = agreement_timeout,
                                             Until until = Until::read) const;

    // ---- work: task.hpp

    // Answered once a majority of the task's custodians keeps the task.  Error offer_unknown: it
    // MAY be kept; offer it again with the same key.  A key that was offered before is the same
    // task, and a dead letter is tried again.  Error key_differs: with another payload or skill.
    [[nodiscard]] Pending<TaskInfo> offer(const TaskOffer& task);
    [[nodiscard]] AwaitedTask offer_and_wait(const TaskOffer& task);
    // `finished` ends after `wait` at the latest.  Error timed_out: the task goes on; the message
    // says what it waits for.
    [[nodiscard]] AwaitedTask offer_and_wait(const TaskOffer& task, Time wait);

    // Makes this program a worker until the Watch ends; tasks that it still holds then go to other
    // workers.  `refused` is called when the node does not accept this worker.  `stopped` is called
    // when reports under an award no longer count (Task::stopped): end that task, so that the
    // worker becomes free.
    [[nodiscard]] Result<Watch> serve(const ServeOptions& options, TaskHandler handler,
                                      ErrorHandler refused = {}, StopHandler stopped = {});

    // The same as the methods of Task, for an award handed to another thread or process.
    [[nodiscard]] Pending<TaskReport> finish(const Award& award, const Value& result);
    [[nodiscard]] Pending<TaskReport> fail(const Award& award, const std::string& reason,
                                           bool retry = true);
    [[nodiscard]] Pending<TaskReport> fail(const Award& award, const std::string& reason,
                                           Time retry_after);
    [[nodiscard]] Pending<TaskReport> progress(const Award& award, const std::string& note);

    // These ask all custodians.  Error: task_not_found.  `partial` in the answer: some custodians
    // did not answer.
    [[nodiscard]] Pending<TaskInfo> task(const std::string& id) const;
    [[nodiscard]] Pending<TaskPage> tasks(const TaskQuery& query = {}) const;
    [[nodiscard]] Pending<TaskPage> dead_letters(const std::string& after = {},
                                                 std::uint32_t max = 256) const;
    [[nodiscard]] Pending<TaskInfo> dead_letter(const std::string& id) const;

    // Tries a dead letter again, with all its attempts; its id and its history stay.  Answered like
    // an offer.  Errors: task_not_found, payload_missing.
    [[nodiscard]] Pending<TaskInfo> requeue_dead_letter(const std::string& id);

    // Nobody needs this dead letter any more: it is not listed again.
    [[nodiscard]] Pending<TaskInfo> drop_dead_letter(const std::string& id);

    // Cancels a task.  The answer shows how it ended: cancelled, or another way that came first.
    [[nodiscard]] Pending<TaskInfo> cancel(const std::string& id, const std::string& reason = {});

    // ---- trials

    // Cuts or slows the link to the member with this id, in the place of what was ordered before; a
    // Disturbance without anything ends it.  Tell the other node too: each drops or delays what it
    // sends, and a cut one also drops what it receives.  Error node_malformed: nothing changed.
    Result<void> disturb(const std::string& peer, const Disturbance& disturbance);

    // ---- the program's side

    // Waits up to `timeout` for something to do, then runs every handler that is due.  Returns the
    // number of handlers that ran.  Inside a handler it does nothing.  An exception that a handler
    // throws leaves this function; the handlers behind it stay due, so poll again.  A task that it
    // was to run fails, with the exception's text as the reason.
    std::size_t poll(std::chrono::milliseconds timeout);

    // Polls until stop() is called or the node is closed.  Exceptions as in poll(): run again.
    void run();

    // Ends the run(), poll() or next_event() that waits, or else the next one.  Any thread and any
    // handler may call it, and so may a signal handler.
    void stop();

    // Returns the next item of the watches without a handler; nothing when none came in time.
    [[nodiscard]] std::optional<NodeEvent> next_event(std::chrono::milliseconds timeout);

    // Readable (for poll, epoll, asyncio) while poll() or next_event() has something to do; it
    // stays owned by the node.
    [[nodiscard]] int event_fd() const;

private:
    friend class detail::AgentRun;
    friend struct detail::NodeAccess;

    class Inside;

    explicit Node(std::shared_ptr<Inside> inside);

    [[nodiscard]] std::shared_ptr<detail::Call> start_call(Result<detail::EncodedCall> call) const;
    [[nodiscard]] Result<Watch> open_stream(
        Result<detail::EncodedCall> call,
        std::function<void(std::span<const std::uint8_t>)> item) const;

    std::shared_ptr<Inside> inside_;
};

}  // namespace starling
