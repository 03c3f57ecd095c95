#include "node/services/tasks/task_values.hpp"

#include "auction/bidding/bid_values.hpp"
#include "auction/task/retry.hpp"
#include "auction/task/view.hpp"
#include "base/characters.hpp"
#include "base/condition.hpp"
#include "base/limits.hpp"
#include "base/nearest.hpp"
#include "base/value_codec.hpp"
#include "node/kit/carried_causes.hpp"
#include "node/kit/position.hpp"
#include "node/kit/public_values.hpp"
#include "node/services/tasks/log_values.hpp"

#include <algorithm>
#include <string_view>
#include <utility>

namespace starling::node {
namespace {

std::string epoch_text(const auction::Epoch& epoch) {
    return detail::text_of({epoch.round, epoch.granter, epoch.boot, epoch.term});
}

TaskAttempt shown_attempt(const auction::Attempt& attempt) {
    TaskAttempt shown;
    shown.epoch = epoch_text(attempt.epoch);
    shown.node = attempt.node.hex();
    shown.outcome = attempt.refused ? "refused_stale" : std::string(name_of(attempt.end));
    shown.reason = attempt.reason;
    shown.worker = attempt.worker.agent;
    shown.tag = attempt.worker.tag;
    shown.executed = attempt.executed;
    shown.awarded_ms = attempt.started_ms;
    if (attempt.ended_ms > attempt.started_ms) {
        shown.took = std::chrono::milliseconds(attempt.ended_ms - attempt.started_ms);
    }
    return shown;
}

std::string why_of(const auction::TaskView& view) {
    if (!view.text.empty()) return view.text;
    if (view.reason == auction::WaitReason::none) return {};
    return std::string(name_of(view.reason));
}

// The reason why a task waits, as a sentence.
std::string reason_text(const auction::TaskView& view, const std::vector<std::string>& served) {
    const std::string skill = "\"" + view.skill + "\"";
    switch (view.reason) {
        case auction::WaitReason::none:
            return "it runs at node " + view.winner.hex().substr(0, 8);
        case auction::WaitReason::no_agent: {
            const auto near = nearest(view.skill, served);
            return "no node has a worker for " + skill +
                   (near ? "; did you mean " + *near + "?" : "");
        }
        case auction::WaitReason::no_worker:
            return "no free worker for " + skill + ": all of them are busy";
        case auction::WaitReason::all_declined:
            return "no worker for " + skill + " took it; starling task bids shows why";
        case auction::WaitReason::no_bid:
            return "no worker for " + skill +
                   " made a valid bid in time; starling task bids shows why";
        case auction::WaitReason::no_match:
            return "no worker for " + skill +
                   " meets its requirement; starling task bids shows why";
        case auction::WaitReason::max_running:
            return "it waits for a permit, because the policy limits max_running of " + skill;
        case auction::WaitReason::rate:
            return "it waits for a permit, because the policy limits the rate of " + skill;
        case auction::WaitReason::paused:
            return "the skill " + skill + " is paused; starling skill pauses shows why";
        case auction::WaitReason::sleep:
            return "it sleeps";
        case auction::WaitReason::event:
            return "it waits for an event";
        case auction::WaitReason::human:
            return "it waits for an answer; starling inbox ls shows the question";
        case auction::WaitReason::subtask:
            return "it waits for a subtask";
        case auction::WaitReason::dependency:
            return "it waits for the tasks that must end before it";
        case auction::WaitReason::check:
            return "its result waits for the acceptance check";
        case auction::WaitReason::lock:
            return "it waits for a lock; starling task locks shows the holder";
        case auction::WaitReason::reservation:
            return "it waits for a node that has the rest of a limit; see starling limit show";
        case auction::WaitReason::order:
            return "it waits for the earlier tasks with its order key";
        case auction::WaitReason::diverged:
            return "no attached build may continue it; starling task show gives the command";
        case auction::WaitReason::vote:
            return "it waits for a vote";
        case auction::WaitReason::backoff:
            return "it is tried again later" +
                   (view.attempts.empty() ? "" : ", after: " + view.attempts.back().reason);
        case auction::WaitReason::recording:
        case auction::WaitReason::no_majority:
            return "too few of its replicas can be reached";
        case auction::WaitReason::settling:
            return "its replicas are being asked";
    }
    return std::string(name_of(view.reason));
}

// Finds a term such as `.bid.cots <= 5`, which no worker can satisfy.
std::optional<Error> fault_in_bid_terms(std::string_view require) {
    constexpr std::string_view prefix = ".bid.";
    const std::vector<std::string> fields{"cost", "seconds", "confidence", "reason"};
    bool in_string = false;
    bool is_escaped = false;
    for (std::size_t at = 0; at < require.size(); ++at) {
        if (require[at] == '"' && !is_escaped) in_string = !in_string;
        is_escaped = in_string && require[at] == '\\' && !is_escaped;
        const bool begins_term = !in_string && (at == 0 || require[at - 1] == ' ');
        if (!begins_term || !require.substr(at).starts_with(prefix)) continue;
        const std::string_view rest = require.substr(at + prefix.size());
        const std::string name(rest.substr(0, rest.find_first_of(" <>=!\"")));
        if (name.empty() || std::ranges::find(fields, name) != fields.end()) continue;
        return Error{ErrorCode::invalid, "condition_malformed",
                     "require: a bid has no field " + auction::cut_text(name),
                     "use .bid.cost, .bid.seconds, .bid.confidence or .bid.reason", Changed::no};
    }
    return std::nullopt;
}

std::optional<Error> fault_in_terms(const TaskOffer& offer) {
    if (offer.bid_within < Duration{0} || offer.bid_within > limits::bid_within_max) {
        return Error{ErrorCode::invalid, "duration_out_of_range",
                     "bid_within is " + std::to_string(count_ms(offer.bid_within)) + " ms",
                     "use at most 30 s", Changed::no};
    }
    if (offer.require.size() > limits::require_bytes) {
        return Error{ErrorCode::invalid, "condition_malformed",
                     "require has " + std::to_string(offer.require.size()) + " bytes",
                     "shorten it to 1,024 bytes", Changed::no};
    }
    if (offer.require.empty()) return std::nullopt;
    const auto condition = Condition::parse(offer.require);
    if (condition) return fault_in_bid_terms(offer.require);
    Error error = condition.error();
    error.message = "require: " + error.message;
    error.hint = R"(write it like .region in ["eu", "ch"] and .bid.cost <= 5)";
    return error;
}

std::optional<Error> add_waits(auction::TaskSpec& spec, const TaskOffer& offer) {
    const auto invalid = [](std::string message, std::string hint) {
        return Error{ErrorCode::invalid, "invalid", std::move(message), std::move(hint),
                     Changed::no};
    };
    if (offer.after.size() > limits::task_predecessors) {
        return invalid("`after` names " + std::to_string(offer.after.size()) + " tasks",
                       "name at most 256, and join more through tasks in between");
    }
    if (offer.order_key.size() > limits::name_bytes) {
        return invalid("`order_key` has " + std::to_string(offer.order_key.size()) + " bytes",
                       "shorten it to 256 bytes");
    }
    if (offer.after.empty() && offer.when != TaskWhen::done) {
        return invalid("`when` has no effect without `after`",
                       "name the tasks that must end first");
    }
    for (const std::string& name : offer.after) {
        const TaskId task = task_named(name);
        if (std::ranges::count(spec.after, task, &auction::Predecessor::task) > 0) continue;
        spec.after.push_back({task, !TaskId::from_hex(name).has_value()});
    }
    // Every task without a key starts over, so "restart" asks nothing of it.
    const bool has_if_dead = offer.if_dead == IfDead::resume || offer.if_dead == IfDead::keep;
    if (!offer.quorum) {
        const bool needs_voters = !offer.after.empty() || offer.at_ms != 0 ||
                                  !offer.check.empty() || has_if_dead || !offer.source.empty() ||
                                  !offer.order_key.empty() || auction::parent_in(spec.key);
        spec.local_key = std::exchange(spec.key, {});
        if (!needs_voters) return std::nullopt;
        return invalid(
            "a task without a quorum is no subtask, and takes none of `at`, `after`, "
            "`check`, `order_key`, `if_dead` and `source`",
            "omit them, or offer the task with a quorum");
    }
    spec.when = offer.when;
    spec.at_ms = offer.at_ms;
    spec.check = offer.check;
    spec.order_key = offer.order_key;
    if (!spec.order_key.empty() && spec.key.empty()) return needs_key("`order_key`");
    if (spec.has_waits() && spec.key.empty()) return needs_key("`at`, `after` or `check`");
    if (has_if_dead && spec.key.empty()) return needs_key("`if_dead`");
    if (!offer.source.empty() && spec.key.empty()) return needs_key("`source`");
    if ((has_if_dead || !offer.source.empty()) && auction::parent_in(spec.key)) {
        return invalid("a subtask takes neither `if_dead` nor `source`",
                       "requeue its parent to resume it");
    }
    return std::nullopt;
}

// An ephemeral node refuses tasks without a quorum, and is expected to vanish.
std::string offline_members_text(const gossip::Gossip& gossip) {
    constexpr std::size_t named_max = 5;
    std::string names;
    std::size_t count = 0;
    for (const gossip::MemberView& member : gossip.members()) {
        if (member.state == gossip::MemberState::alive || member.is_ephemeral()) continue;
        if (member.id == gossip.id() || ++count > named_max) continue;
        const bool has_name = member.claim && !member.claim->name.empty();
        names += count > 1 ? ", " : "";
        names += has_name ? printable(member.claim->name) : member.id.brief();
    }
    return count > named_max ? names + " and " + std::to_string(count - named_max) + " more"
                             : names;
}

}  // namespace

bool may_pass(const Error& error) {
    return error.code == ErrorCode::no_quorum || error.code == ErrorCode::unknown ||
           error.code == ErrorCode::overloaded;
}

TaskId task_named(const std::string& word) {
    const bool is_marked = word.starts_with('\0') && TaskId::from_hex(word.substr(1));
    return TaskId::from_hex(word).value_or(auction::keyed_id(word.substr(is_marked ? 1 : 0)));
}

std::string word_for_key(const std::string& key) {
    return '\0' + key;
}

Failed task_failure(ErrorCode code, std::string name, std::string message, std::string hint,
                    Changed changed) {
    return {Error{code, std::move(name), std::move(message), std::move(hint), changed}};
}

Failed no_such_task(const std::string& word) {
    return task_failure(ErrorCode::not_found, "task_not_found", "no task has the id or key " + word,
                        "list tasks with starling task ls; a finished task goes after 24 h by "
                        "default, or when its pool is full");
}

bool may_exist(const auction::Shown& shown) {
    return shown.partial && !shown.by_majority;
}

Failed task_not_shown(const std::string& word, bool is_in_doubt, const gossip::Gossip& gossip) {
    Failed failed = is_in_doubt ? task_failure(ErrorCode::no_quorum, "no_quorum", "",
                                               "some task replicas did not respond: check starling "
                                               "members, and try again")
                                : no_such_task(word);
    Error& error = failed.error;
    const std::string offline = offline_members_text(gossip);
    if (is_in_doubt || !offline.empty())
        error.message = "no node that responded has a task with the id or key " + word;
    if (!offline.empty()) {
        error.message += "; these members are offline and may have it: " + offline;
        error.hint =
            "try again when they are back; a task without a quorum is stored only at the "
            "node that offered it, and can still run then";
    }
    if (!TaskId::from_hex(word) && !offline.empty())
        error.hint += "; other nodes find it by its id, and not by its key";
    return failed;
}

Failed invalid_offer(auction::SpecFault fault) {
    const std::string name(name_of(fault));
    return task_failure(ErrorCode::invalid, name, "the node rejected the task: " + name,
                        "see starling help task offer for the limits");
}

std::optional<Failed> missing_result(const TaskInfo& info, const std::string& cause) {
    if (info.state != TaskState::done || info.result) return std::nullopt;
    if (!cause.empty()) {
        return task_failure(ErrorCode::no_quorum, "no_quorum",
                            "task " + info.id + " is done, but " + cause,
                            "check starling members, and retry later", Changed::yes);
    }
    return task_failure(
        ErrorCode::not_found, "result_gone",
        "task " + info.id + " is done, but its result was dropped to make room for newer ones",
        "offer it with another key to run it again");
}

Failed not_given_up(const TaskId& task, TaskState state) {
    const std::string name(state == TaskState::dead ? "dropped" : name_of(state));
    return task_failure(ErrorCode::not_found, "task_not_found",
                        "task " + task.hex() + " is not dead-lettered: it is " + name,
                        "starling task show " + task.hex());
}

Failed too_many_calls() {
    return task_failure(ErrorCode::overloaded, "overloaded",
                        "too many requests about tasks are open at this node", "wait, then retry");
}

Failed key_differs(const std::string& key, const TaskId& task) {
    return task_failure(
        ErrorCode::conflict, "key_differs",
        "the key \"" + key + "\" was already used with a different payload or skill: task " +
            task.hex(),
        "use a different key for each distinct task; after, when, check and order_key count too");
}

Failed not_ended(const auction::TaskView& view, const std::vector<std::string>& served) {
    return task_failure(
        ErrorCode::unknown, "timed_out",
        "task " + view.id.hex() + " has not ended: " + reason_text(view, served),
        "the task continues; starling task show " + view.id.hex() + " shows its state",
        Changed::yes);
}

Award award_text(const TaskId& task, const auction::Epoch& epoch) {
    return {task.hex(), epoch_text(epoch)};
}

Result<auction::Award> award_of(const Award& award) {
    auto task = detail::task_of(award.task);
    const auto epoch = detail::epoch_of(award.epoch);
    const bool may_be_key = !award.task.empty() && award.task.size() <= limits::name_bytes;
    if (!task && epoch && may_be_key) task = auction::keyed_id(award.task);
    if (!task) return tl::unexpected<Error>(task.error());
    if (!epoch) return tl::unexpected<Error>(epoch.error());
    return auction::Award{*task, {epoch->round, epoch->granter, epoch->boot, epoch->term}};
}

TaskInfo info_of(const auction::TaskView& view) {
    TaskInfo info;
    info.id = view.id.hex();
    info.skill = view.skill;
    info.key = view.key;
    info.state = view.state;
    info.why = why_of(view);
    info.announcer = detail::text_or_nothing(view.announcer);
    for (const NodeId& custodian : view.custodians) info.custodians.push_back(custodian.hex());
    info.generation = view.generation;
    info.epoch = epoch_text(view.epoch);
    info.winner = detail::text_or_nothing(view.winner);
    for (const auto& attempt : view.attempts) info.attempts.push_back(shown_attempt(attempt));
    info.executions = view.executions;
    info.stale_refused = view.refused;
    info.offered_ms = view.offered_ms;
    info.agent = view.agent;
    info.trace = plain_trace(view.trace);
    info.deadline_left = view.deadline_left;
    info.worker = view.worker;
    if (auction::is_final(view.state)) info.finished_ms = view.finished_ms;
    if (view.state == TaskState::running) info.note = view.text;
    info.stuck = view.is_stuck;
    info.resumable = view.is_shelved;
    for (const auction::Wait& wait : view.waits) {
        const bool is_task = !wait.task.is_zero();
        info.waits.push_back({wait.name, wait.kind, wait.until_ms, is_task ? wait.task.hex() : "",
                              is_task ? "" : wait.subject, std::string(name_of(wait.owned))});
    }
    info.step_count = view.log.steps;
    if (view.log.binding.has_owner() && view.state != TaskState::done) {
        info.owner = view.log.binding.ownership.owner;
        info.requeued = view.log.binding.ownership.is_requeued;
        info.repeatable = view.log.binding.ownership.may_start_afresh();
    }
    info.fresh_starts = view.log.binding.ownership.fresh_starts;
    if (const auto parent = auction::parent_in(view.key)) info.parent = parent->task.hex();
    for (const auction::Predecessor& each : view.after) info.after.push_back(each.task.hex());
    return info;
}

BidTable public_table(const auction::QuoteTable& table) {
    constexpr std::size_t entry_bytes = 128;  // besides its texts
    BidTable shown{{}, table.omitted};
    std::size_t bytes = 0;
    for (const auction::Quote& row : table.rows) {
        bytes += entry_bytes + row.worker.agent.size() + row.price.reason.size();
        if (bytes > limits::page_bytes || shown.bids.size() == limits::page_items) {
            ++shown.omitted;
        } else {
            shown.bids.push_back(auction::public_entry(row));
        }
    }
    return shown;
}

auction::QuoteTable latest_bids(const auction::TaskView& view) {
    ByteView stored = view.bids;
    for (const auction::Attempt& attempt : view.attempts) {
        if (stored.empty()) stored = attempt.bids;
    }
    return auction::table_from(stored);
}

TaskInfo shown_info(const auction::Shown& shown) {
    const auction::TaskView& view = *shown.view;
    TaskInfo info = info_of(view);
    if (!view.result.empty()) info.result = result_in(view.result);
    const bool is_result_gone = info.state == TaskState::done && !info.result;
    if (is_result_gone && info.why.empty()) info.why = "its result is not kept any more";
    info.partial = shown.partial;
    if (shown.record) info.offer = offer_of(shown.record->spec);
    if (info.offer) info.key = info.offer->key;
    info.payload_gone = shown.record && shown.record->spec.payload.empty();
    BidTable table = public_table(latest_bids(view));
    info.bids = std::move(table.bids);
    info.bids_omitted = table.omitted;
    return info;
}

TaskInfo info_of(const TaskId& task, TaskState state) {
    TaskInfo info;
    info.id = task.hex();
    info.state = state;
    info.epoch = epoch_text({});
    return info;
}

TaskInfo finished_info(const TaskId& task, const auction::Outcome& outcome) {
    TaskInfo info = info_of(task, auction::state_of(outcome));
    info.resumable = outcome.is_shelved;
    info.why = outcome.reason;
    info.epoch = epoch_text(outcome.origin);
    info.winner = detail::text_or_nothing(outcome.executor);
    info.worker = outcome.worker;
    if (!outcome.result.empty()) info.result = result_in(outcome.result);
    return info;
}

Value result_in(const Bytes& result) {
    return detail::unpacked(copy_of(placed_in(result).value));
}

Result<auction::TaskSpec> spec_of(const TaskOffer& ask) {
    auction::TaskSpec spec;
    spec.skill = ask.skill;
    spec.payload = value_bytes(ask.payload);
    spec.estimate = ask.estimate;
    spec.deadline = ask.deadline;
    if (ask.run_limit > Duration{0}) spec.run_limit = ask.run_limit;
    spec.priority = ask.priority;
    if (ask.attempts > 0) {
        spec.attempts_max = static_cast<std::uint8_t>(std::min<std::uint32_t>(ask.attempts, 255));
    }
    spec.key = ask.key;
    spec.agent = auction::cut_text(ask.agent);
    spec.trace = auction::cut_text(ask.trace);
    spec.backoff_min = ask.backoff_min;
    spec.backoff_max = ask.backoff_max;
    spec.retry_for = ask.retry_for;
    spec.has_attempts = ask.attempts == auction::attempts_default;
    spec.within = auction::cut_text(ask.within);
    if (auto fault = fault_in_terms(ask)) return tl::unexpected(std::move(*fault));
    if (auto fault = add_waits(spec, ask)) return tl::unexpected(std::move(*fault));
    spec.require = ask.require;
    spec.bid_within = ask.bid_within;
    if (ask.prefer.is_null()) return spec;
    const auto preference = auction::preference_of(ask.prefer);
    if (!preference) return tl::unexpected(preference.error());
    spec.prefer = *preference;
    return spec;
}

TaskOffer offer_of(const auction::TaskSpec& spec) {
    TaskOffer offer;
    offer.skill = spec.skill;
    if (!spec.payload.empty()) offer.payload = detail::unpacked(spec.payload);
    offer.key = spec.local_key.value_or(spec.key);
    offer.quorum = !spec.local_key;
    // The choice is not stored.
    offer.if_dead = spec.key.empty() ? IfDead::restart : IfDead::keep;
    offer.estimate = spec.estimate;
    offer.priority = spec.priority;
    offer.deadline = spec.deadline;
    if (spec.run_limit < limits::task_duration_max) offer.run_limit = spec.run_limit;
    offer.retry_for = spec.retry_for;
    offer.attempts = auction::limits_in({}, spec).attempts;
    offer.order_key = spec.order_key;
    offer.agent = spec.agent;
    offer.trace = plain_trace(spec.trace);
    offer.backoff_min = spec.backoff_min;
    offer.backoff_max = spec.backoff_max;
    offer.within = spec.within;
    offer.require = spec.require;
    if (spec.prefer) offer.prefer = auction::value_of(*spec.prefer);
    offer.bid_within = spec.bid_within;
    offer.at_ms = spec.at_ms;
    for (const auction::Predecessor& each : spec.after) offer.after.push_back(each.task.hex());
    offer.when = spec.when;
    offer.check = spec.check;
    return offer;
}

}  // namespace starling::node
