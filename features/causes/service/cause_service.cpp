#include "features/causes/service/cause_service.hpp"

#include "base/characters.hpp"
#include "base/fetch_tags.hpp"
#include "base/mutant.hpp"
#include "node/calls/state.hpp"
#include "node/kit/public_values.hpp"
#include "node/kit/service_type.hpp"
#include "node/policy/standing_rules.hpp"

#include <algorithm>
#include <string>
#include <utility>

namespace starling::node {
namespace {

// The tags of the searches follow that of the audit.
constexpr std::uint64_t audit_fetch_tag = first_tag(Fetcher::causes);
constexpr std::size_t silent_shown_max = 64;
constexpr std::size_t flush_bytes = StepStore::chunk_bytes * 7 / 8;  // usually one chunk

void refuse_cause_call(CallId call, std::string message, std::string hint, const Turn& turn) {
    turn.out.answer(call, Failed{Error{ErrorCode::invalid, "invalid", std::move(message),
                                       std::move(hint), Changed::no}});
}

// The longest run of whole steps at the start of `rest` that fits into a chunk.
ByteView take_chunk_of_steps(ByteView& rest) {
    const ByteView all = rest;
    ByteView fitting = all.first(std::min(all.size(), StepStore::chunk_bytes));
    std::size_t size = 0;
    for (StepHead head; take_step(fitting, head);) size += head.bytes.size();
    rest = all.subspan(size);
    return all.first(size);
}

// The neighbour that follows this node in the order of ids keeps its copies.
std::optional<NodeId> keeper_of_copies(const gossip::Gossip& members, const Turn& turn) {
    std::optional<NodeId> first;
    for (const NodeId& neighbour : turn.neighbours) {
        if (!members.is_alive(neighbour)) continue;
        if (members.id() < neighbour) return neighbour;
        if (!first) first = neighbour;
    }
    return first;
}

bool is_reachable_for_steps(const gossip::MemberView& member) {
    return member.state == gossip::MemberState::alive ||
           member.state == gossip::MemberState::suspect;
}

}  // namespace

CauseService::CauseService(const Cores& cores)
    : gossip_(cores.gossip),
      state_(cores.store),
      rules_(cores.rules),
      verifier_(cores.verifier),
      log_(cores.causes),
      calls_(cores.calls),
      store_(cores.records, cores.setup.causes_bytes, cores.setup.causes_age),
      last_round_(cores.setup.boot.value << 20U),
      last_tag_(audit_fetch_tag) {}

// ---- recording

void CauseService::on(CallId call, const TraceBeginAsk& ask, const Turn& turn) {
    const TraceStart& start = ask.start;
    const std::size_t longest =
        std::max({start.agent.size(), start.reason.size(), start.trace.size()});
    if (start.reason.empty() || longest > limits::name_bytes) {
        return refuse_cause_call(
            call, "the reason of the trace is empty, or its agent, reason or trace id is too long",
            "give a reason, and at most 256 bytes for each", turn);
    }
    const Bytes digits = from_hex(ask.step).value_or(Bytes{});
    const StepId chosen = digits.size() == sizeof(StepId) ? load_u64(digits) : 0;
    if (chosen == 0 && !ask.step.empty()) {
        return refuse_cause_call(call,
                                 "'" + printable(ask.step.substr(0, 64)) + "' is not a step id",
                                 "give 16 hexadecimal digits that are not all zero", turn);
    }
    const Cause cause = cause_in(start.trace);
    const Cause root = cause_after(cause, chosen == 0 ? log_.fresh_id() : chosen);
    log_.record({.kind = StepKind::trace,
                 .id = root.step,
                 .cause = cause,
                 .agent = start.agent,
                 .reason = start.reason},
                turn.now);
    turn.out.answer(call,
                    Ok{TraceContext{root.trace.hex(), step_hex(root.step), traceparent_of(root)}},
                    Gate::open);
}

void CauseService::flush(const Turn& turn) {
    if (log_.buffered().empty()) return;
    const auto keeper =
        STARLING_MUTANT(387, keeper_of_copies(gossip_, turn), std::optional<NodeId>());
    ByteView rest = log_.buffered();
    while (!rest.empty()) {
        const bool fits = rest.size() <= StepStore::chunk_bytes;
        const ByteView steps = fits ? std::exchange(rest, ByteView()) : take_chunk_of_steps(rest);
        if (steps.empty()) break;
        if (!log_.is_disk_low()) store_.append(gossip_.id(), steps, turn.now.wall, turn.out);
        if (keeper) turn.out.send(*keeper, StepsCopied{copy_of(steps)});
    }
    log_.clear();
}

void CauseService::on(const NodeId& from, const StepsCopied& copied, const Turn& turn) {
    if (!log_.is_on() || log_.is_disk_low()) return;
    ByteView rest = copied.steps;
    const ByteView steps = take_chunk_of_steps(rest);
    if (!steps.empty()) store_.append(from, steps, turn.now.wall, turn.out);
}

// ---- queries

void CauseService::on(CallId call, const WhyAsk& ask, const Turn& turn) {
    const WhyQuery& query = ask.query;
    if (query.thing.empty() || query.thing.size() > StepNote::subject_bytes) {
        return refuse_cause_call(call, "the thing to explain must have 1 to 1,024 bytes",
                                 "give a key, or the id of a task, an event or a trace", turn);
    }
    if (query.limit == 0 || query.limit > limits::page_items) {
        return refuse_cause_call(call,
                                 "the limit " + std::to_string(query.limit) + " is out of range",
                                 "give a limit from 1 to 1,000", turn);
    }
    const auto version = detail::version_of(query.version);
    if (!version && !query.version.empty()) {
        return refuse_cause_call(
            call,
            "'" + printable(query.version.substr(0, 128)) + "' is not the version of a shared key",
            "give a version from `starling history --json`, or the id of a step as the thing",
            turn);
    }
    const StepId write =
        version ? write_step_id({{version->node, version->boot}, version->counter}) : 0;
    WhyInquiry inquiry(query, state_.read(query.thing, turn.out), write);
    if (inquiry.needs_history()) return read_history(call, std::move(inquiry), query.thing);
    waiting_.emplace_back(call, std::move(inquiry));
}

void CauseService::read_history(CallId call, WhyInquiry inquiry, const std::string& key) {
    auto then = [this, call, why = std::move(inquiry)](const Result<HistoryPage>& page,
                                                       const Turn& turn) {
        histories_.erase(call);
        WhyInquiry informed = why;
        if (page) informed.take_history(*page);
        waiting_.emplace_back(call, std::move(informed));
        begin_waiting(turn);
    };
    histories_[call] = calls_.ask(HistoryAsk{key, {}}, std::move(then));
}

void CauseService::on(CallId call, const CauseMapAsk& ask, const Turn& turn) {
    if (ask.query.window < std::chrono::milliseconds{1}) {
        return refuse_cause_call(call, "the window of the map is shorter than 1 ms",
                                 "give a window such as one hour", turn);
    }
    std::vector<NodeId> absent;
    for (const gossip::MemberView& member : gossip_.members()) {
        if (!is_reachable_for_steps(member) && absent.size() < limits::list_entries) {
            absent.push_back(member.id);
        }
    }
    const std::uint64_t since_us = wall_us(turn.now.wall - bounded(ask.query.window));
    waiting_.emplace_back(call,
                          MapInquiry(std::max<std::uint64_t>(since_us, 1), std::move(absent)));
}

void CauseService::begin_waiting(const Turn& turn) {
    while (!waiting_.empty() && queries_.size() < queries_max) {
        const CallId call = waiting_.front().first;
        begin_query(call, std::move(waiting_.front().second), turn);
        waiting_.pop_front();
        if (advance(call, queries_.at(call), turn)) queries_.erase(call);
    }
}

// In a large mesh the members that have a connection to this node are asked first.
void CauseService::begin_query(CallId call, Inquiry&& inquiry, const Turn& turn) {
    Query& query = queries_.try_emplace(call, std::move(inquiry)).first->second;
    query.members.insert(gossip_.id());
    std::vector<gossip::MemberView> members = gossip_.members();
    std::stable_partition(members.begin(), members.end(), [&](const gossip::MemberView& member) {
        return std::ranges::binary_search(turn.links, member.id);
    });
    for (const gossip::MemberView& member : members) {
        if (member.id == gossip_.id() || member.state == gossip::MemberState::left ||
            gossip_.is_removed(member.id)) {
            continue;
        }
        const bool is_asked =
            is_reachable_for_steps(member) && query.members.size() < members_asked_max;
        (is_asked ? query.members : query.silent).insert(member.id);
    }
}

// Returns true when it has answered the call.
bool CauseService::advance(CallId call, Query& query, const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    while (query.survey.is_over(now)) {
        for (const NodeId& member : query.survey.silent()) {
            query.members.erase(member);
            query.silent.insert(member);
        }
        query.round = {
            ++last_round_,
            std::visit([&](auto& inquiry) { return inquiry.next(query.gathered); }, query.inquiry)};
        if (query.round.query.is_empty()) {
            answer(call, query, turn);
            return true;
        }
        query.survey = {gossip_, query.members, {patience, resend_after}, now};
    }
    std::vector<NodeId> due = query.survey.take_due(now);
    const bool asks_self = std::erase(due, gossip_.id()) > 0;
    for (const NodeId& member : due) turn.out.send(member, query.round);
    if (asks_self) on(gossip_.id(), query.round, turn);
    return false;
}

void CauseService::answer(CallId call, const Query& query, const Turn& turn) const {
    std::vector<SilentMember> silent;
    for (const NodeId& member : query.silent) {
        if (silent.size() == silent_shown_max) break;
        silent.push_back({member.hex(), member_name_of(gossip_, member)});
    }
    if (const auto* why = std::get_if<WhyInquiry>(&query.inquiry)) {
        if (const auto& refusal = why->refusal()) return turn.out.answer(call, Failed{*refusal});
        Explanation explanation = why->answer(query.gathered, gossip_);
        explanation.unanswered = std::move(silent);
        return turn.out.answer(call, Ok{std::move(explanation)});
    }
    CauseMap map = std::get<MapInquiry>(query.inquiry)
                       .answer(query.gathered, rules_.policy(), state_.values());
    map.unanswered = std::move(silent);
    turn.out.answer(call, Ok{std::move(map)});
}

void CauseService::on(const NodeId& from, const StepsGiven& given, const Turn& /*turn*/) {
    for (auto& [call, query] : queries_) {
        if (query.round.round == given.round && query.survey.accepts(from)) {
            query.gathered.take(from, given);
        }
    }
}

// ---- searches for this node and others

void CauseService::on(const NodeId& from, const StepsWanted& wanted, const Turn& turn) {
    const bool is_running = std::ranges::any_of(searches_, [&](const auto& each) {
        return each.second.asker == from && each.second.round == wanted.round;
    });
    if (is_running || searches_.size() >= searches_max) return;  // the asker sends it again
    flush(turn);
    StepSearch search(store_, gossip_.id(), wanted.query, turn.now.boot_time + search_within);
    searches_.emplace(++last_tag_, Search{from, wanted.round, std::move(search)});
    advance_search(last_tag_, {}, turn);
}

void CauseService::advance_search(std::uint64_t tag, std::span<const FetchedRecord> records,
                                  const Turn& turn) {
    const auto found = searches_.find(tag);
    if (found == searches_.end() || !found->second.search.advance(records, tag, turn)) return;
    const NodeId asker = found->second.asker;
    const StepsGiven given = found->second.search.result(found->second.round);
    searches_.erase(found);
    if (asker == gossip_.id()) return on(asker, given, turn);
    turn.out.send(asker, given);
}

// ---- the audit

void CauseService::on(CallId call, const AuditAsk& /*ask*/, const Turn& /*turn*/) {
    next_auditors_.push_back(call);
}

void CauseService::advance_audit(std::span<const FetchedRecord> records, const Turn& turn) {
    if (audit_ == nullptr) return;
    if (!auditors_.empty() && !audit_->advance(records, turn.out)) return;
    for (const CallId call : std::exchange(auditors_, {})) {
        turn.out.answer(call, Ok{audit_->report()});
    }
    audit_.reset();
}

// ---- the turn

bool CauseService::on_fetched(std::uint64_t tag, std::span<const FetchedRecord> records,
                              const Turn& turn) {
    if (fetcher_of(tag) != Fetcher::causes) return false;
    if (tag == audit_fetch_tag) {
        advance_audit(records, turn);
    } else {
        advance_search(tag, records, turn);
    }
    return true;
}

void CauseService::on_call_ended(CallId call) {
    if (const auto history = histories_.extract(call)) calls_.end(history.mapped());
    queries_.erase(call);
    std::erase_if(waiting_, [&](const auto& each) { return each.first == call; });
    std::erase(auditors_, call);
    std::erase(next_auditors_, call);
}

void CauseService::on_tick(const Turn& turn) {
    if (log_.buffered().size() >= flush_bytes ||
        turn.now.boot_time >= log_.buffered_since() + flush_after) {
        flush(turn);
    }
    store_.expire(turn.now.wall, turn.out);
    for (auto each = queries_.begin(); each != queries_.end();) {
        each = advance(each->first, each->second, turn) ? queries_.erase(each) : std::next(each);
    }
    begin_waiting(turn);
    if (audit_ != nullptr || next_auditors_.empty()) return;
    flush(turn);
    auditors_ = std::exchange(next_auditors_, {});
    audit_ = std::make_unique<Audit>(Audit::Sources{state_, store_, verifier_, gossip_},
                                     audit_fetch_tag, turn.out);
}

std::optional<BootTime> CauseService::next_deadline() const {
    std::optional<BootTime> next;
    if (!log_.buffered().empty()) next = log_.buffered_since() + flush_after;
    for (const auto& [call, query] : queries_) next = earlier(next, query.survey.next_deadline());
    return next;
}

STARLING_REGISTER_SERVICE(CauseService)

}  // namespace starling::node
