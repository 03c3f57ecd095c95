#include "node/services/members/agent_service.hpp"

#include "auction/auctions.hpp"
#include "auction/bidding/bid_values.hpp"
#include "base/limits.hpp"
#include "node/kit/service_type.hpp"
#include "node/policy/standing_rules.hpp"

#include <algorithm>
#include <span>
#include <utility>

namespace starling::node {
namespace {

std::size_t listed_agent_bytes(const AttachedAgent& agent) {
    std::size_t size = agent.agent.size() + agent.node.size() + agent.session.size() + 16;
    for (const std::string& skill : agent.skills) size += skill.size() + 4;
    Bytes workers;
    Writer out(workers);
    write_field(out, agent.workers);
    return size + workers.size();
}

bool lacks_skill(const std::vector<std::string>& skills, const std::string& wanted) {
    return !wanted.empty() && std::ranges::find(skills, wanted) == skills.end();
}

Failed too_long() {
    return {Error{ErrorCode::invalid, "text_too_long", "the agent's name or session is too long",
                  "use at most 256 bytes for each", Changed::no}};
}

}  // namespace

void AgentsTold::encode(Writer& out) const {
    const bool has_workers = std::ranges::any_of(
        agents, [](const AttachedAgent& each) { return !each.workers.empty(); });
    out.list(has_workers ? 4 : 3);
    out.uint(survey);
    out.list(agents.size());
    for (const AttachedAgent& each : agents)
        write_fields(out, each.agent, each.node, each.skills, each.session);
    out.boolean(partial);
    if (!has_workers) return;
    out.list(agents.size());
    for (const AttachedAgent& each : agents) write_field(out, each.workers);
}

bool AgentsTold::decode(Reader& in, AgentsTold& told) {
    told.survey = in.uint();
    for (Reader agents = in.list(limits::page_items); agents.remaining() > 0;) {
        AttachedAgent& each = told.agents.emplace_back();
        Reader fields = agents.list();
        read_fields(fields, each.agent, each.node, each.skills, each.session);
    }
    told.partial = in.boolean();
    if (in.remaining() == 0) return in.ok();
    Reader workers = in.list(limits::page_items);
    for (AttachedAgent& each : told.agents) read_field(workers, each.workers);
    return in.ok();
}

AgentService::AgentService(const Cores& cores)
    : gossip_(cores.gossip), roster_(cores.auctions.workers().roster()), rules_(cores.rules) {
    cores.decisions.activity().list_presence_with([this](auto& all) { list_presence(all); });
}

// The skills of one call share its slots.
void AgentService::list_presence(std::vector<AgentPresence>& all) const {
    for (const auto& [call, attached] : attached_) {
        all.push_back({attached.agent, attached.session, 0, 0, attached.is_handler});
        if (attached.skills.empty()) continue;
        const auto* worker = roster_.find(attached.skills.front(), auction::AgentId{call.value});
        if (worker == nullptr) continue;
        all.back().slots = worker->slots.total;
        all.back().busy = worker->slots.running;
    }
}

void AgentService::on(CallId call, const AgentAttachAsk& ask, const Turn& turn) {
    if (ask.agent.size() > limits::name_bytes || ask.session.size() > limits::name_bytes) {
        turn.out.answer(call, too_long());
        return;
    }
    const bool is_handler = (call.value & internal_calls) != 0 && ask.session.empty();
    attached_[call] = {ask.agent, ask.session, {}, {}, is_handler};
}

void AgentService::on_serving(CallId call, const WorkerOptions& options) {
    attached_[call] = {options.agent,       options.session, options.skills,
                       options.description, false,           options.schema};
}

void AgentService::on_call_ended(CallId call) {
    attached_.erase(call);
    std::erase_if(surveys_, [&](const auto& each) { return each.second.call == call; });
}

void AgentService::add_workers(AttachedAgent& agent, CallId call, const Attached& attached,
                               BootTime now) const {
    const auto contract = [&](Governed what, const std::string& skill) {
        const std::string* name = rules_.policy().contract_of(what, skill);
        return name == nullptr ? std::string() : *name;
    };
    for (const std::string& skill : std::set(attached.skills.begin(), attached.skills.end())) {
        const auto* worker = roster_.find(skill, auction::AgentId{call.value});
        if (worker == nullptr) continue;
        const auction::Profile& profile = worker->profile;
        const auto& fixed = profile.fixed_bid;
        agent.workers.push_back(
            {skill, attached.description, profile.labels,
             fixed ? std::optional(auction::public_bid(*fixed)) : std::nullopt,
             profile.has_bid_function, worker->slots.total, worker->slots.running,
             auction::from_millionths(worker->record.reliability(now)),
             std::string(name_of(worker->record.breaker(now))), contract(Governed::tasks, skill),
             contract(Governed::results, skill)});
        if (!profile.owns_tasks) continue;
        WorkerInfo& info = agent.workers.back();
        info.build = profile.code.build;
        info.revision = profile.code.revision;
        info.attached_ms = worker->is_draining ? 0 : profile.attached_ms;
    }
}

// A handler without a session is taken for a part of another program of its agent, if there is one.
bool AgentService::has_other_entry(CallId call, const Attached& handler) const {
    return std::ranges::any_of(attached_, [&](const auto& each) {
        return each.second.agent == handler.agent && (!each.second.is_handler || each.first < call);
    });
}

// One schema for each node keeps a response within its limit.
std::optional<CallId> AgentService::source_of_schema(const std::string& skill) const {
    std::optional<CallId> newest;
    if (skill.empty()) return newest;
    for (const auto& [call, attached] : attached_) {
        if (!attached.schema.is_null() && !lacks_skill(attached.skills, skill)) newest = call;
    }
    return newest;
}

// The calls of one session are one agent.
AgentsTold AgentService::told_here(const std::string& skill, BootTime now) const {
    const std::optional<CallId> with_schema = source_of_schema(skill);
    std::vector<std::pair<std::string, AttachedAgent>> agents;
    for (const auto& entry : attached_) {
        const Attached& attached = entry.second;
        if (attached.is_handler && has_other_entry(entry.first, attached)) continue;
        auto known = std::ranges::find_if(agents, [&](const auto& each) {
            return !attached.session.empty() && each.first == attached.session;
        });
        if (known == agents.end()) {
            agents.push_back(
                {attached.session, {attached.agent, gossip_.id().hex(), {}, attached.session}});
            known = agents.end() - 1;
        }
        std::vector<std::string>& skills = known->second.skills;
        skills.insert(skills.end(), attached.skills.begin(), attached.skills.end());
        std::vector<WorkerInfo>& workers = known->second.workers;
        const std::size_t earlier_workers = workers.size();
        add_workers(known->second, entry.first, attached, now);
        if (entry.first != with_schema) continue;
        for (WorkerInfo& worker : std::span(workers).subspan(earlier_workers)) {
            if (worker.skill == skill) worker.schema = attached.schema;
        }
    }
    std::erase_if(agents, [&](const auto& each) { return lacks_skill(each.second.skills, skill); });
    AgentsTold told;
    std::size_t size = 0;
    for (auto& [session, agent] : agents) {
        std::ranges::sort(agent.skills);
        agent.skills.erase(std::unique(agent.skills.begin(), agent.skills.end()),
                           agent.skills.end());
        std::stable_sort(
            agent.workers.begin(), agent.workers.end(),
            [](const WorkerInfo& a, const WorkerInfo& b) { return a.skill < b.skill; });
        size += listed_agent_bytes(agent);
        told.partial = told.partial || size > told_bytes;
        if (!told.partial) told.agents.push_back(std::move(agent));
    }
    std::ranges::sort(told.agents, {}, [](const AttachedAgent& agent) {
        return std::pair(agent.agent, agent.session);
    });
    return told;
}

void AgentService::on(CallId call, const AgentsAsk& ask, const Turn& turn) {
    const auto after = ask.after.empty() ? std::optional(NodeId{}) : NodeId::from_hex(ask.after);
    if (!after) {
        turn.out.answer(call, Failed{Error{ErrorCode::invalid, "node_malformed",
                                           "`after` is not a valid node id",
                                           "pass the `last` of the previous page", Changed::no}});
        return;
    }
    if (ask.skill.size() > limits::name_bytes) return turn.out.answer(call, Ok{AgentPage{}});
    Survey survey;
    survey.call = call;
    survey.skill = ask.skill;
    std::set<NodeId> others;
    for (const gossip::MemberView& member : gossip_.members()) {
        if (member.id <= *after || !gossip_.is_present(member.id)) continue;
        survey.more = others.size() + survey.told.size() == asked_at_once;
        if (survey.more) break;
        survey.last = member.id;
        if (member.id == gossip_.id()) {
            survey.told[member.id] = told_here(ask.skill, turn.now.boot_time);
        } else {
            others.insert(member.id);
        }
    }
    survey.members = {
        gossip_, std::move(others), {answer_within, answer_within / 3}, turn.now.boot_time};
    surveys_[++last_survey_] = std::move(survey);
}

void AgentService::on(const NodeId& from, const AgentsAsked& asked, const Turn& turn) const {
    AgentsTold told = told_here(asked.skill, turn.now.boot_time);
    told.survey = asked.survey;
    turn.out.send(from, told);
}

void AgentService::on(const NodeId& from, const AgentsTold& told, const Turn& /*turn*/) {
    const auto survey = surveys_.find(told.survey);
    if (survey == surveys_.end() || !survey->second.members.accepts(from)) return;
    AgentsTold& kept = survey->second.told[from] = told;
    std::erase_if(kept.agents, [&](const AttachedAgent& agent) {
        return lacks_skill(agent.skills, survey->second.skill);
    });
    for (AttachedAgent& agent : kept.agents) agent.node = from.hex();
}

// Nodes that do not fit any more are left to the next page.
AgentPage AgentService::page_of(const Survey& survey) {
    AgentPage page;
    page.partial = !survey.members.silent().empty();
    page.last = survey.last.is_zero() ? "" : survey.last.hex();
    page.more = survey.more;
    std::size_t size = 0;
    for (const auto& [node, told] : survey.told) {
        for (const AttachedAgent& agent : told.agents) size += listed_agent_bytes(agent);
        const std::size_t count = page.agents.size() + told.agents.size();
        if (size > limits::page_bytes || count > limits::page_items) {
            page.more = true;
            return page;
        }
        page.agents.insert(page.agents.end(), told.agents.begin(), told.agents.end());
        page.partial = page.partial || told.partial;
        page.last = node.hex();
    }
    if (!survey.last.is_zero()) page.last = survey.last.hex();
    return page;
}

void AgentService::on_tick(const Turn& turn) {
    std::erase_if(surveys_, [&](const auto& each) {
        const Survey& survey = each.second;
        const bool ends = survey.members.is_over(turn.now.boot_time);
        if (ends) turn.out.answer(survey.call, Ok{page_of(survey)});
        return ends;
    });
    for (auto& [number, survey] : surveys_)
        survey.members.send_due(AgentsAsked{number, survey.skill}, turn);
}

std::optional<BootTime> AgentService::next_deadline() const {
    std::optional<BootTime> next;
    for (const auto& [number, survey] : surveys_)
        next = earlier(next, survey.members.next_deadline());
    return next;
}

STARLING_REGISTER_SERVICE(AgentService)

}  // namespace starling::node
