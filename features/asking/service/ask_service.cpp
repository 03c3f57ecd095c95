#include "features/asking/service/ask_service.hpp"

#include "auction/auctions.hpp"
#include "base/hash.hpp"
#include "base/mutant.hpp"
#include "base/value_codec.hpp"
#include "features/asking/service/ask_reasons.hpp"
#include "features/asking/service/merging.hpp"
#include "node/kit/service_type.hpp"
#include "node/kit/step_context.hpp"

#include <algorithm>
#include <set>

namespace starling::node {
namespace {

constexpr Duration first_search_pause = std::chrono::milliseconds{25};
constexpr Duration longest_search_pause = std::chrono::seconds{1};
constexpr const char* ask_unneeded = "its answer is no longer needed";
constexpr const char* ask_declined = "all workers declined it";
constexpr std::uint32_t part_renewals_max = 32;

Error malformed_ask(std::string message, std::string hint) {
    return {ErrorCode::invalid, "ask_malformed", std::move(message), std::move(hint), Changed::no};
}

std::optional<Error> fault_in_ask(const AskAllOptions& options, std::optional<Duration> max_age) {
    if (options.within <= Duration{0} || options.within > limits::task_duration_max) {
        return malformed_ask("within is " + std::to_string(count_ms(options.within)) + " ms",
                             "use a budget above 0 and of at most 30 days");
    }
    if (max_age && *max_age < Duration{0}) {
        return malformed_ask("max_age is negative", "use 0 or more, or omit it");
    }
    const std::size_t count = std::max<std::size_t>(options.n, options.agents.size());
    if (count > AskService::agents_max) {
        return malformed_ask("cannot ask " + std::to_string(count) + " agents", "ask at most 256");
    }
    if (options.n != 0 && !options.agents.empty()) {
        return malformed_ask("the ask has both a number of agents and their names",
                             "give only one of the two");
    }
    std::set<std::string_view> names;
    for (const std::string& agent : options.agents) {
        if (!agent.empty() && agent.size() <= limits::name_bytes && names.insert(agent).second)
            continue;
        return malformed_ask("the agent '" + agent.substr(0, 64) + "' is invalid or named twice",
                             "name each agent once, with 1 to 256 bytes");
    }
    return fault_in_merge(options);
}

// `require`, and that the worker has this name.
std::string require_agent(const std::string& require, const std::string& agent) {
    std::string condition = require + (require.empty() ? "" : " and ") + ".agent == \"";
    for (const char each : agent) {
        if (each == '"' || each == '\\') condition += '\\';
        condition += each;
    }
    return condition + '"';
}

// Bid functions get a quarter of the time, so that a slow one leaves time for the work.
TaskOffer offer_for(const AllAnswersAsk& ask, Duration left) {
    const AskAllOptions& options = ask.options;
    return {.skill = ask.skill,
            .payload = ask.payload,
            .deadline = left,
            .attempts = 1,
            .agent = options.agent,
            .trace = options.trace,
            .within = options.parent,
            .require = options.require,
            .prefer = options.prefer,
            .bid_within = std::clamp<Duration>(left / 4, Duration{1}, limits::bid_within_default)};
}

std::string part_key(const AllAnswersAsk& ask, const std::optional<std::string>& agent,
                     std::uint32_t renewals) {
    Hasher hash("starling/v1/ask-part");
    hash.add(ask.skill).add(ask.options.id);
    if (agent) hash.add(*agent);
    const std::string suffix = renewals == 0 ? "" : "-" + std::to_string(renewals);
    return "ask-" + hash.finish().hex().substr(0, 32) + suffix;
}

// Whether the task ended because an ask stopped waiting for it, and not by its handler.
bool was_given_up(const TaskInfo& task) {
    return task.state == TaskState::cancelled &&
           (task_cause(task.why) == TaskCause::deadline || task.why == ask_declined);
}

// A handler sees who asks, so two agents may get different answers to one question.
Hash256 answer_key(const AllAnswersAsk& ask) {
    Hasher hash("starling/v1/ask-cache");
    hash.add(ask.skill).add(value_bytes(ask.payload)).add(ask.options.require);
    return hash.add(ask.options.agent).finish();
}

bool is_willing(const BidEntry& bid) {
    return bid.outcome == "won" || bid.outcome == "lost" || bid.outcome == "busy" ||
           bid.outcome == "breaker_open";
}

// Whether the request itself is at fault, so that no other agent could do better.
bool is_callers_fault(const Error& error) {
    return error.code == ErrorCode::invalid || error.code == ErrorCode::conflict;
}

void add_merged_value(AskAllResult& result, const AskAllOptions& options) {
    if (options.merge == AnswerMerge::none) return;
    auto merged = merge_answers(result.answers, result.wanted, options);
    if (merged) {
        result.value = std::move(*merged);
        return;
    }
    result.merge_error = std::move(merged.error());
    result.value = options.fallback;
    if (options.fallback) result.source = AnswerSource::fallback;
}

}  // namespace

std::size_t AskService::Asking::wanted() const {
    if (ask.options.merge == AnswerMerge::first) return 1;
    return std::max<std::size_t>(1, width + unheard);
}

bool AskService::Asking::has_asked(const std::string& agent) const {
    const auto is_for = [&](const Part& part) { return part.agent == agent; };
    return STARLING_MUTANT(327, std::ranges::any_of(parts, is_for), false);
}

void AskService::on(CallId call, const OneAnswerAsk& ask, std::optional<Duration> allowed,
                    const Turn& turn) {
    const AskOptions& one = ask.options;
    const AskAllOptions options{.n = 1,
                                .within = one.within,
                                .merge = AnswerMerge::first,
                                .fallback = one.fallback,
                                .parent = one.parent,
                                .require = one.require,
                                .prefer = one.prefer,
                                .id = one.id,
                                .agent = one.agent,
                                .trace = one.trace};
    begin({call, {ask.skill, ask.payload, options}, true, one.max_age}, allowed, turn);
}

void AskService::on(CallId call, const AllAnswersAsk& ask, std::optional<Duration> allowed,
                    const Turn& turn) {
    begin({call, ask}, allowed, turn);
}

void AskService::begin(Asking fresh, std::optional<Duration> allowed, const Turn& turn) {
    const CallId call = fresh.call;
    if (const auto fault = fault_in_ask(fresh.ask.options, fresh.max_age)) {
        return turn.out.answer(call, Failed{*fault});
    }
    if (asks_.size() >= open_max) {
        return turn.out.answer(call, Failed{Error{ErrorCode::overloaded, "overloaded",
                                                  "this node has 4,096 open asks, its limit",
                                                  "wait, or ask on another node", Changed::no}});
    }
    const BootTime now = turn.now.boot_time;
    Asking& asking = asks_.emplace(call, std::move(fresh)).first->second;
    const AskAllOptions& options = asking.ask.options;
    if (!options.id.empty()) asking.rights = turn.rights;
    decisions_.begin(call, DecisionKind::ask, options.agent, now);
    asking.budget = std::min(options.within, allowed.value_or(options.within));
    asking.until = now + STARLING_MUTANT(329, asking.budget, 30 * asking.budget);
    asking.width = std::max<std::size_t>(options.n, options.agents.size());
    asking.look_at = now;
    asking.pause = first_search_pause;
    if (asking.budget <= Duration{0}) return finish(asking, turn);
    if (asking.is_single) add_part(asking, std::nullopt, now);
    for (const std::string& agent : options.agents) add_part(asking, agent, now);
    advance(asking, turn);
}

void AskService::on_tick(const Turn& turn) {
    while (const auto call = timers_.take_due(turn.now.boot_time)) advance(asks_.at(*call), turn);
}

// It waits for agents to appear until it has asked enough of them. For one that failed, it takes
// only a substitute that is there already.
void AskService::advance(Asking& asking, const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    const BootTime until = asking.until;
    const bool takes_any = asking.ask.options.n != 0;
    if (now >= asking.look_at && now < until) end_declined_parts(asking, now);
    const bool has_open =
        std::ranges::any_of(asking.parts, [](const Part& part) { return part.offer.has_value(); });
    const bool has_asked_enough = asking.width != 0 && asking.parts.size() >= asking.width;
    const bool is_exhausted = !has_open && has_asked_enough && !(takes_any && asking.must_search);
    if (asking.result.answers.size() >= asking.wanted() || is_exhausted || now >= until) {
        return finish(asking, turn);
    }
    const bool may_search = !asking.search && (takes_any || asking.width == 0);
    if ((may_search && asking.must_search) || (!asking.search && now >= asking.look_at)) {
        asking.look_at = now + asking.pause;
        asking.pause = doubled(asking.pause, 1, longest_search_pause);
        if (may_search && (asking.width == 0 || shortage(asking, now) > 0)) search(asking, now);
    }
    timers_.set(asking.call, asking.search ? until : std::min(asking.look_at, until));
}

void AskService::end_declined_parts(Asking& asking, BootTime now) {
    for (Part& part : asking.parts) {
        if (!part.offer) continue;
        const CallId offer = *part.offer;
        const auto task = view_of(part, now);
        if (!task || !is_declined(*task)) continue;
        asking.result.missing.push_back(
            {part.agent.value_or(""),
             unanswered_reason(task, part.agent.has_value(), asking.budget)});
        asking.must_search = asking.must_search || part.agent.has_value();
        part.offer.reset();
        calls_.ask_for(asking.rights, TaskCancelAsk{task->id.hex(), ask_declined});
        calls_.end(offer);
    }
}

std::optional<auction::TaskView> AskService::view_of(const Part& part, BootTime now) const {
    return part.task ? announcer_.view(*part.task, now) : std::nullopt;
}

std::size_t AskService::shortage(const Asking& asking, BootTime now) const {
    std::size_t expected = asking.result.answers.size();
    for (const Part& part : asking.parts) {
        if (!part.offer) continue;
        const auto task = part.agent ? view_of(part, now) : std::nullopt;
        if (!task || !is_stranded(*task)) ++expected;
    }
    return asking.width - std::min(asking.width, expected);
}

void AskService::search(Asking& asking, BootTime now) {
    asking.search =
        calls_.ask(BidsAsk{offer_for(asking.ask, asking.until - now)},
                   [this, call = asking.call](const Result<BidTable>& table, const Turn& turn) {
                       on_found(call, table, turn);
                   });
}

void AskService::on_found(CallId call, const Result<BidTable>& table, const Turn& turn) {
    Asking& asking = asks_.at(call);
    const BootTime now = turn.now.boot_time;
    asking.search.reset();
    asking.must_search = false;
    if (!table && is_callers_fault(table.error())) return refuse(asking, table.error(), turn);
    if (!table || now >= asking.until) return advance(asking, turn);
    if (asking.width == 0) {
        ask_everybody(asking, *table, now);
        return advance(asking, turn);
    }
    std::vector<BidEntry> bids = table->bids;
    // A repeated ask should find the same agents, whatever their load is by then.
    if (!asking.ask.options.id.empty()) std::ranges::stable_sort(bids, {}, &BidEntry::agent);
    std::size_t lacking = shortage(asking, now);
    for (const BidEntry& bid : bids) {
        if (lacking == 0 || asking.parts.size() == 2 * agents_max) break;
        if (!is_willing(bid) || asking.has_asked(bid.agent)) continue;
        add_part(asking, bid.agent, now);
        --lacking;
    }
    advance(asking, turn);
}

// The table is ordered best first, so an agent's first row shows whether it is willing. A node that
// did not respond has a row without an agent.
void AskService::ask_everybody(Asking& asking, const BidTable& table, BootTime now) {
    std::size_t unheard = table.omitted;
    for (const BidEntry& bid : table.bids) {
        if (bid.outcome == "unmatched") continue;
        const bool is_silent = bid.agent.empty() && !is_willing(bid) && bid.outcome != "declined";
        if (!is_silent && asking.has_asked(bid.agent)) continue;
        if (is_silent || asking.parts.size() == agents_max) {
            ++unheard;
        } else if (is_willing(bid)) {
            add_part(asking, bid.agent, now);
        } else {
            asking.parts.push_back({bid.agent});
            asking.result.missing.push_back({bid.agent, unwilling_reason(bid)});
        }
    }
    asking.width = asking.parts.size();
    asking.unheard = unheard;
}

void AskService::add_part(Asking& asking, std::optional<std::string> agent, BootTime now) {
    asking.parts.push_back({std::move(agent)});
    offer_part(asking, asking.parts.size() - 1, now);
}

void AskService::offer_part(Asking& asking, std::size_t place, BootTime now) {
    Part& part = asking.parts.at(place);
    TaskOffer task = offer_for(asking.ask, asking.until - now);
    if (part.agent) task.require = require_agent(task.require, *part.agent);
    if (!asking.ask.options.id.empty()) task.key = part_key(asking.ask, part.agent, part.renewals);
    const PartId id{asking.call, place};
    part.task.reset();
    part.offer = calls_.ask(
        TaskOfferAsk{std::move(task), true, {}, true},
        [this, id](const Result<TaskInfo>& info, const Turn& turn) { on_part(id, info, turn); });
}

void AskService::on_part(const PartId& id, const Result<TaskInfo>& task, const Turn& turn) {
    const bool is_stored = task && task->state == TaskState::open;
    if (const auto unneeded = unneeded_.extract(id)) {
        const auto& [offer, rights] = unneeded.mapped();
        if (is_stored) calls_.ask_for(rights, TaskCancelAsk{task->id, ask_unneeded});
        return calls_.end(offer);
    }
    Asking& asking = asks_.at(id.first);
    Part& part = asking.parts.at(id.second);
    if (is_stored) {
        part.task = TaskId::from_hex(task->id);
        return;
    }
    if (!task && is_callers_fault(task.error())) {
        part.offer.reset();
        return refuse(asking, task.error(), turn);
    }
    const bool may_renew = !asking.ask.options.id.empty() && part.renewals < part_renewals_max &&
                           turn.now.boot_time < asking.until;
    if (may_renew && task && was_given_up(*task)) {
        ++part.renewals;
        return offer_part(asking, id.second, turn.now.boot_time);
    }
    end_part(asking, part, task);
    advance(asking, turn);
}

void AskService::end_part(Asking& asking, Part& part, const Result<TaskInfo>& task) {
    part.offer.reset();
    if (!part.agent && task) part.agent = task->worker;
    const std::string agent = part.agent.value_or("");
    std::string reason = task ? ended_reason(*task) : task.error().message;
    if (task && task->result) {
        const std::size_t bytes = asking.is_single ? 0 : value_bytes(*task->result).size();
        if (asking.answer_bytes + bytes <= answers_bytes_max) {
            asking.answer_bytes += bytes;
            asking.result.answers.push_back({agent, *task->result});
            asking.result.behind = asking.result.behind || task->behind;
            return;
        }
        reason = "its answer has " + std::to_string(bytes) +
                 " bytes, but all answers together may have 4 MiB";
    }
    asking.result.missing.push_back({agent, std::move(reason)});
    asking.must_search = true;
}

void AskService::finish(Asking& asking, const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    const AskAllOptions& options = asking.ask.options;
    AskAllResult& result = asking.result;
    const std::size_t wanted = asking.wanted();
    const bool is_complete = result.answers.size() >= wanted;
    for (const Part& part : asking.parts) {
        if (!part.offer || (is_complete && options.merge == AnswerMerge::first)) continue;
        result.missing.push_back(
            {part.agent.value_or(""),
             unanswered_reason(view_of(part, now), part.agent.has_value(), asking.budget)});
    }
    result.wanted = static_cast<std::uint32_t>(wanted);
    result.partial = STARLING_MUTANT(328, !is_complete, result.answers.empty());  // I3
    if (!is_complete) result.reason = shortfall_of(asking);
    if (asking.is_single) {
        answer_single(asking, turn);
    } else {
        add_merged_value(result, options);
        turn.out.answer(asking.call, Ok{result});
    }
    close(asking, now < asking.until);  // I4
}

std::string AskService::shortfall_of(const Asking& asking) {
    if (asking.budget <= Duration{0}) return "the budget of the parent task is used up";
    std::vector<MissingAnswer> causes = asking.result.missing;
    if (asking.unheard > 0) {
        causes.push_back({"", std::to_string(asking.unheard) +
                                  " of the nodes or workers with the skill were not heard"});
    } else if (asking.parts.empty()) {
        causes.push_back({"", "no agent was found that takes the task"});
    } else if (asking.parts.size() < asking.width) {
        causes.push_back({"", "only " + std::to_string(asking.parts.size()) + " of " +
                                  std::to_string(asking.width) + " agents were found"});
    }
    return missing_summary(causes);
}

void AskService::answer_single(const Asking& asking, const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    const AskAllOptions& options = asking.ask.options;
    const AskAllResult& result = asking.result;
    if (!result.answers.empty()) {
        const AgentAnswer& answer = result.answers.front();
        const Duration age = age_of_repeat(asking.ask, answer.agent, now);
        // The answer to a repeated id may be old.
        if (options.id.empty() || (is_derived_id(options.id) && age == Duration{})) {
            cache_.store(answer_key(asking.ask), answer, now);
        }
        return turn.out.answer(asking.call, Ok{AskResult{answer.value, AnswerSource::live, age,
                                                         answer.agent, "", result.behind}});
    }
    std::optional<AskResult> other;
    if (asking.max_age) other = cache_.find(answer_key(asking.ask), *asking.max_age, now);
    if (!other && options.fallback) other = AskResult{*options.fallback, AnswerSource::fallback};
    if (other) {
        other->reason = result.reason;
        return turn.out.answer(asking.call, Ok{std::move(*other)});
    }
    turn.out.answer(asking.call,
                    Failed{Error{ErrorCode::unknown, "no_answer",
                                 "the ask for '" + asking.ask.skill + "' failed: " + result.reason,
                                 "check starling agents, allow more time, or give a fallback",
                                 asking.parts.empty() ? Changed::no : Changed::unknown}});
}

Duration AskService::age_of_repeat(const AllAnswersAsk& ask, const std::string& agent,
                                   BootTime now) {
    if (ask.options.id.empty()) return {};
    Hasher hash("starling/v1/ask-receipt");
    const Hash256 key = hash.add(ask.skill).add(ask.options.id).add(agent).finish();
    const auto first = receipts_.find(key, std::chrono::hours{24}, now);
    if (first) return first->age.value_or(Duration{});
    receipts_.store(key, AgentAnswer{agent}, now);
    return {};
}

void AskService::refuse(Asking& asking, Error error, const Turn& turn) {
    if (error.name == "key_differs") {
        error.message = "the id '" + asking.ask.options.id.substr(0, limits::name_bytes) +
                        "' was already used with a different payload";
        error.hint = "use a different id for each distinct ask";
    }
    turn.out.answer(asking.call, Failed{std::move(error)});
    close(asking, true);
}

// A caller that gave an id may come back for the answers.
void AskService::on_call_ended(CallId call) {
    const auto found = asks_.find(call);
    if (found != asks_.end()) close(found->second, found->second.ask.options.id.empty());
}

void AskService::close(Asking& asking, bool cancels) {
    const CallId call = asking.call;
    if (asking.search) calls_.end(*asking.search);
    for (std::size_t place = 0; place < asking.parts.size(); ++place) {
        const Part& part = asking.parts[place];
        if (!part.offer) continue;
        if (cancels && !part.task) {
            unneeded_[{call, place}] = {*part.offer, asking.rights};
            continue;
        }
        if (cancels && part.task) {
            calls_.ask_for(asking.rights, TaskCancelAsk{part.task->hex(), ask_unneeded});
        }
        calls_.end(*part.offer);
    }
    timers_.clear(call);
    asks_.erase(call);
}

STARLING_REGISTER_SERVICE(AskService)

}  // namespace starling::node
