#include "features/listings/service/find_service.hpp"

#include "auction/listing/search.hpp"
#include "crdt/store.hpp"
#include "features/causes/calls.hpp"
#include "features/questions/calls.hpp"
#include "node/kit/reserved.hpp"
#include "node/kit/service_type.hpp"
#include "node/policy/standing_rules.hpp"
#include "node/services/groups/management/group_survey.hpp"
#include "node/services/limits/limit_record.hpp"
#include "node/services/state/key_walk.hpp"

#include <algorithm>
#include <array>
#include <utility>

namespace starling::node {
namespace {

constexpr std::uint32_t matches_per_kind_max = 50;
constexpr std::size_t find_scan_budget = 160'000;  // 20,000 keys
constexpr std::size_t find_roots_max = 100;
constexpr std::size_t find_pages_max = 8;

// The first levels of the keys, such as "order/".
std::vector<std::string> key_roots(KeyWalk& walk) {
    std::vector<std::string> roots;
    std::string from;
    for (bool has_more = true; has_more && roots.size() < find_roots_max;) {
        has_more = false;
        walk.each({}, from, [&](std::string_view key) {
            const std::size_t slash = key.find('/');
            has_more = slash != std::string_view::npos;
            if (has_more) from = roots.emplace_back(key.substr(0, slash + 1)) + '\xff';
            return !has_more;
        });
    }
    return roots;
}

// A key that has the text at its start or after its first slash is found among any number of keys.
void find_keys(MatchCollector& found, const crdt::Values& values, const Policy& policy,
               WallTime now) {
    KeyWalk walk{values, policy, {}, find_scan_budget, wall_ms(now)};
    bool has_room = true;
    const auto add = [&](std::string_view key) {
        if (key.starts_with(reserved_prefix) || !found.is_in(key)) return true;
        const std::string name(key);
        has_room = found.add(
            {MatchKind::key, name, name, needs_voters(policy.storage_of(key)) ? "strict" : ""});
        return has_room;
    };
    walk.each(found.text, {}, add);
    KeyWalk root_walk{values, policy, {}, find_scan_budget / 8};
    for (const std::string& root : key_roots(root_walk)) {
        if (has_room) walk.each(root + found.text, {}, add);
    }
    if (has_room && !walk.each({}, {}, add)) found.list.partial = true;
}

void find_limits(MatchCollector& found, const crdt::Values& values, const Policy& policy) {
    KeyWalk walk{values, policy, limit_prefix, find_scan_budget / 2};
    const bool is_complete = walk.each(limit_prefix, {}, [&](std::string_view key) {
        const std::string name(key.substr(limit_prefix.size()));
        return !found.is_in(name) || found.add({MatchKind::limit, name, name});
    });
    found.list.partial = found.list.partial || !is_complete;
}

void take_found_nodes(MatchCollector& found, const MemberPage& page) {
    for (const Member& member : page.members) {
        if (!found.is_in(member.name) && !member.id.starts_with(found.text)) continue;
        found.add({MatchKind::node, member.id, member.name.empty() ? member.id : member.name,
                   std::string(name_of(member.state))});
    }
    found.list.partial = found.list.partial || page.more;
}

void take_found_tasks(MatchCollector& found, const TaskPage& page) {
    for (const TaskInfo& task : page.tasks) {
        const std::string title = task.key.empty() ? task.skill : task.skill + ' ' + task.key;
        found.add({MatchKind::task, task.id, title, std::string(name_of(task.state))});
        if (!task.trace.starts_with(found.text)) continue;
        found.add({MatchKind::trace, task.trace, task.trace, title});
    }
    found.list.more = found.list.more || page.more;
    found.list.partial = found.list.partial || page.partial;
}

void take_found_agents(MatchCollector& found, const AgentPage& page) {
    for (const AttachedAgent& agent : page.agents) {
        std::string skills;
        bool matches = found.is_in(agent.agent);
        for (const std::string& skill : agent.skills) {
            skills += (skills.empty() ? "" : ", ") + skill;
            matches = matches || found.is_in(skill);
        }
        if (!matches || agent.agent.empty()) continue;
        found.add({MatchKind::agent, agent.agent, agent.agent, skills});
    }
    found.list.partial = found.list.partial || page.partial;
}

void take_found_groups(MatchCollector& found, const GroupList& list) {
    for (const GroupInfo& group : list.groups) {
        if (!found.is_in(group.group) && !found.is_in(group.type)) continue;
        found.add({MatchKind::group, group.group, group.group, group.type});
    }
}

void take_found_questions(MatchCollector& found, const QuestionPage& page) {
    for (const HumanQuestion& question : page.questions) {
        if (!found.is_in(question.text) && !question.id.starts_with(found.text)) continue;
        found.add({MatchKind::question, question.id, question.text, question.agent});
    }
}

// The text may be the id of a trace or a step, or of something that no other kind of match covers.
void take_found_story(MatchCollector& found, const Explanation& story) {
    constexpr std::array without_own_kind{StepKind::publish,  StepKind::handle,  StepKind::send,
                                          StepKind::receive,  StepKind::vote,    StepKind::ballot,
                                          StepKind::decision, StepKind::reserve, StepKind::settle,
                                          StepKind::release};
    if (story.steps.empty()) return;
    const CauseStep& step = story.steps.front();
    const bool is_subject =
        step.subject == found.text || std::ranges::count(step.others, found.text) > 0;
    if (is_subject && std::ranges::count(without_own_kind, step.kind) == 0) return;
    found.add({MatchKind::trace, found.text, found.text, step.what});
}

std::optional<Error> fault_in_find(const FindAsk& ask) {
    if (ask.text.empty() || ask.text.size() > limits::name_bytes) {
        return Error{ErrorCode::invalid, "invalid",
                     "the text to find has " + std::to_string(ask.text.size()) + " bytes",
                     "use 1 to 256 bytes", Changed::no};
    }
    if (ask.max >= 1 && ask.max <= matches_per_kind_max) return std::nullopt;
    return Error{ErrorCode::invalid, "invalid", "max is " + std::to_string(ask.max),
                 "ask for 1 to 50 matches of each kind", Changed::no};
}

}  // namespace

bool MatchCollector::add(Match match) {
    std::size_t of_kind = 0;
    for (const Match& each : list.matches) {
        if (each.kind != match.kind) continue;
        if (each.id == match.id) return true;
        ++of_kind;
    }
    if (of_kind >= max) {
        list.more = true;
        return false;
    }
    match.title = auction::cut_text(std::move(match.title));
    match.detail = auction::cut_text(std::move(match.detail));
    list.matches.push_back(std::move(match));
    return true;
}

bool MatchCollector::is_in(std::string_view name) const {
    return auction::contains_folded(name, text);
}

template <class Ask, class Take>
void FindService::consult(CallId call, Ask ask, Take take) {
    const auto then = [this, call, take](const Result<typename Ask::Answer>& part,
                                         const Turn& turn) {
        const auto known = finds_.find(call);
        if (known == finds_.end()) return;
        Find& find = known->second;
        if (part) take(find.found, *part);
        if (!part && part.error().name != "scope_missing") find.found.list.partial = true;
        if (++find.answered == find.asked.size()) answer(call, turn);
    };
    Find& search = finds_.at(call);
    search.asked.push_back(calls_.ask_for(search.rights, std::move(ask), then));
}

void FindService::on(CallId call, const FindAsk& ask, const Turn& turn) {
    if (const auto fault = fault_in_find(ask)) return turn.out.answer(call, Failed{*fault});
    if (finds_.size() >= finds_max) {
        return turn.out.answer(call,
                               Failed{Error{ErrorCode::overloaded, "overloaded",
                                            "64 searches are open at this node, which is its limit",
                                            "wait, then retry", Changed::no}});
    }
    Find& find =
        finds_[call] = {{ask.text, ask.max}, turn.now.boot_time + answer_within, turn.rights};
    rules_.refresh(store_, turn.out);
    find.found.list.partial = store_.is_joining();
    find_keys(find.found, store_.values(), rules_.policy(), turn.now.mesh_time());
    find_limits(find.found, store_.values(), rules_.policy());
    take_found_groups(find.found, groups_without_lags(store_, gossip_, turn.out));
    consult(call, MembersAsk{}, take_found_nodes);
    consult(call, TaskSearchAsk{{.max = ask.max, .newest = true, .text = ask.text}},
            take_found_tasks);
    consult(call, WhyAsk{{.thing = ask.text, .limit = 1}}, take_found_story);
    find_agents(call, {}, find_pages_max);
    find_questions(call, {}, find_pages_max);
}

void FindService::find_agents(CallId call, const std::string& after, std::size_t pages_left) {
    const auto take = [this, call, pages_left](MatchCollector& found, const AgentPage& page) {
        take_found_agents(found, page);
        if (page.more && pages_left == 1) found.list.partial = true;
        if (page.more && pages_left > 1) find_agents(call, page.last, pages_left - 1);
    };
    consult(call, AgentsAsk{after}, take);
}

void FindService::find_questions(CallId call, const std::string& after, std::size_t pages_left) {
    const auto take = [this, call, pages_left](MatchCollector& found, const QuestionPage& page) {
        take_found_questions(found, page);
        if (page.more && pages_left == 1) found.list.partial = true;
        if (page.more && pages_left > 1) find_questions(call, page.last, pages_left - 1);
    };
    consult(call, QuestionListAsk{{.after = after}}, take);
}

void FindService::answer(CallId call, const Turn& turn) {
    Find& find = finds_.at(call);
    MatchList list = std::move(find.found.list);
    list.partial = list.partial || find.answered < find.asked.size();
    std::stable_sort(list.matches.begin(), list.matches.end(),
                     [](const Match& a, const Match& b) { return a.kind < b.kind; });
    std::size_t bytes = 0;
    const auto is_too_much = [&](const Match& match) {
        bytes += match.id.size() + match.title.size() + match.detail.size() + 16;
        return bytes > limits::page_bytes;
    };
    const auto end = std::find_if(list.matches.begin(), list.matches.end(), is_too_much);
    list.more = list.more || end != list.matches.end();
    list.matches.erase(end, list.matches.end());
    on_call_ended(call);
    turn.out.answer(call, Ok{std::move(list)});
}

void FindService::on_call_ended(CallId call) {
    const auto find = finds_.extract(call);
    if (!find || find.mapped().answered == find.mapped().asked.size()) return;
    for (const CallId asked : find.mapped().asked) calls_.end(asked);
}

void FindService::on_tick(const Turn& turn) {
    std::vector<CallId> due;
    for (const auto& [call, find] : finds_) {
        if (find.until <= turn.now.boot_time) due.push_back(call);
    }
    for (const CallId call : due) answer(call, turn);
}

std::optional<BootTime> FindService::next_deadline() const {
    std::optional<BootTime> next;
    for (const auto& [call, find] : finds_) next = earlier(next, find.until);
    return next;
}

STARLING_REGISTER_SERVICE(FindService)

}  // namespace starling::node
