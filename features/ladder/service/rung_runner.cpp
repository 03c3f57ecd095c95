#include "features/ladder/service/rung_runner.hpp"

#include "features/questions/calls.hpp"
#include "node/kit/carried_causes.hpp"
#include "node/policy/standing_rules.hpp"

#include <algorithm>
#include <set>
#include <utility>

namespace starling::node {
namespace {

Value conflict_request(const Escalation& escalation, const Contest& contest) {
    Value::List values;
    for (const Rival& each : contest.values) {
        Value::Map fields{{"value", each.value},   {"version", each.version},
                          {"node", each.node},     {"agent", each.agent},
                          {"reason", each.reason}, {"written_ms", each.written_ms}};
        if (each.deleted) fields["deleted"] = true;
        values.emplace_back(std::move(fields));
    }
    return Value::Map{{"key", escalation.key},
                      {"role", escalation.rung == ConflictRung::arbiter ? "arbiter" : "writer"},
                      {"values", std::move(values)},
                      {"passed", Value::List(escalation.passed.begin(), escalation.passed.end())}};
}

// The nodes at which the agent is asked: each at which it wrote, if there are several. Otherwise
// one empty name, which stands for any node.
std::set<std::string> proposing_nodes(const std::string& agent, const Contest& contest) {
    std::set<std::string> nodes;
    for (const Rival& each : contest.values) {
        if (each.agent == agent) nodes.insert(each.node);
    }
    if (nodes.size() > 1) return nodes;
    return {std::string()};
}

std::string proposers_text(const std::set<std::string>& agents) {
    std::string text;
    for (const std::string& agent : agents) text.append(text.empty() ? "" : ", ").append(agent);
    return text;
}

}  // namespace

Result<RungVerdict> choosing_verdict(RungVerdict verdict, const Value& value,
                                     const Contest& contest, const StandingRules& rules) {
    const Bytes bytes = value_bytes(value);
    for (const Rival& each : contest.values) {
        if (verdict.taken.empty() && value_bytes(each.value) == bytes) verdict.taken = each.version;
    }
    if (verdict.taken.empty() && bytes.size() > resolution_bytes) {
        return failure(ErrorCode::invalid, "value_too_long",
                       "the new value has " + std::to_string(bytes.size()) +
                           " bytes, but a resolution may have at most 32 KiB",
                       "take one of the concurrent values, or set the key");
    }
    const auto taken = std::ranges::find(contest.values, verdict.taken, &Rival::version);
    if (taken == contest.values.end() || !taken->deleted) {
        if (auto fault = rules.fault_in(Governed::records, contest.key, value))
            return tl::unexpected(std::move(*fault));
    }
    verdict.value = value;
    return verdict;
}

std::optional<RungVerdict> RungRunner::start(const LadderRecord& record, Contest contest,
                                             const ConflictRule& rule, const Cause& cause) {
    const Escalation& shown = record.shown;
    const bool negotiates = shown.rung == ConflictRung::negotiation;
    const auto passing = [&](std::string why) {
        return RungVerdict{.rung = shown.rung, .reason = std::move(why)};
    };
    std::set<std::string> agents;
    if (shown.rung == ConflictRung::arbiter) agents.insert(rule.arbiter);
    for (const Rival& each : contest.values) {
        if (negotiates) agents.insert(each.agent);
    }
    if (negotiates ? rule.negotiate == Duration{0} : agents.contains("")) {
        return passing("the policy no longer has this rung");
    }
    if (agents.contains("")) return passing("a value was written without an agent name");
    runs_[shown.id] = {shown.rung, std::move(contest), cause};
    if (shown.rung == ConflictRung::arbiter) consult(shown, rule.arbiter, {}, rule.arbiter_within);
    if (negotiates) negotiate(shown, agents, rule.negotiate);
    if (shown.rung == ConflictRung::human) ask_human(record);
    return std::nullopt;
}

void RungRunner::stop(const std::string& name) {
    const auto run = runs_.extract(name);
    if (!run) return;
    for (const CallId call : run.mapped().calls) calls_.end(call);
}

void RungRunner::negotiate(const Escalation& escalation, const std::set<std::string>& agents,
                           Duration within) {
    const Contest& contest = runs_.at(escalation.id).contest;
    for (const std::string& agent : agents) {
        for (const std::string& node : proposing_nodes(agent, contest)) {
            consult(escalation, agent, node, within);
        }
    }
}

void RungRunner::consult(const Escalation& escalation, const std::string& agent,
                         const std::string& node, Duration within) {
    Run& run = runs_.at(escalation.id);
    ++run.awaited;
    ConsultAsk ask{agent, "conflict", conflict_request(escalation, run.contest), within};
    ask.waits_for_agent = false;
    ask.node = node;
    ask.trace = carried_trace({}, run.cause);
    const auto then = [this, name = escalation.id, agent](const Result<Consulted>& proposal,
                                                          const Turn& turn) {
        const Consulted failed{ConsultEnd::failed, {}, "its answer cannot be read"};
        on_proposal(name, agent, proposal.value_or(failed), turn);
    };
    run.calls.push_back(calls_.ask(std::move(ask), then));
}

void RungRunner::on_proposal(const std::string& name, const std::string& agent,
                             const Consulted& proposal, const Turn& turn) {
    Run& run = runs_.at(name);
    if (proposal.end != ConsultEnd::answered) {
        return pass(name, agent + ": " + proposal.reason, turn);
    }
    if (proposal.value.is_null()) return pass(name, agent + " chose no value", turn);
    if (!run.by.empty() && value_bytes(run.proposal) != value_bytes(proposal.value)) {
        const std::string who = run.by.contains(agent) ? "two programs named " + agent
                                                       : proposers_text(run.by) + " and " + agent;
        return pass(name, who + " proposed different values", turn);
    }
    run.proposal = proposal.value;
    run.by.insert(agent);
    if (--run.awaited != 0) return;
    choose(name, proposal.value, {.rung = run.rung, .by = proposers_text(run.by)}, turn);
}

void RungRunner::ask_human(const LadderRecord& record) {
    const auto on_ended = [this, shown = record.shown](const Result<HumanQuestion>& question,
                                                       const Turn& turn) {
        on_human(shown, question, turn);
    };
    const auto on_opened = [this, on_ended, name = record.shown.id](
                               const Result<HumanQuestion>& question, const Turn& turn) {
        if (!question || question->state != QuestionState::open) return on_ended(question, turn);
        runs_.at(name).calls = {calls_.ask(QuestionWaitAsk{question->id}, on_ended)};
        listener_.on_asked(name);
    };
    Run& run = runs_.at(record.shown.id);
    run.calls = {calls_.ask(QuestionOpenAsk{conflict_question(record), traceparent_of(run.cause)},
                            on_opened)};
}

void RungRunner::on_human(const Escalation& escalation, const Result<HumanQuestion>& question,
                          const Turn& turn) {
    const std::string& name = escalation.id;
    if (!question) {
        const Error& error = question.error();
        if (error.name == "question_malformed" || error.name == "id_differs") {
            return pass(name, error.message, turn);
        }
        stop(name);
        return listener_.on_end(name, std::nullopt, turn);
    }
    if (question->state != QuestionState::answered) {
        return pass(name, "the question ended as " + std::string(name_of(question->state)), turn);
    }
    const auto* option = question->answer.as<std::string>();
    const auto& options = question->options;
    const auto place = static_cast<std::size_t>(
        std::ranges::find(options, option == nullptr ? "" : *option) - options.begin());
    const std::string taken =
        place < escalation.values.size() ? escalation.values[place].version : "";
    const std::vector<Rival>& values = runs_.at(name).contest.values;
    const auto chosen = std::ranges::find(values, taken, &Rival::version);
    if (chosen == values.end())
        return pass(name, "the chosen value is no longer in conflict", turn);
    choose(name, chosen->value, {ConflictRung::human, {}, taken, question->by, question->reason},
           turn);
}

void RungRunner::choose(const std::string& name, const Value& value, RungVerdict verdict,
                        const Turn& turn) {
    auto chosen = choosing_verdict(std::move(verdict), value, runs_.at(name).contest, rules_);
    if (!chosen) return pass(name, chosen.error().message, turn);
    stop(name);
    listener_.on_end(name, std::move(*chosen), turn);
}

void RungRunner::pass(const std::string& name, std::string reason, const Turn& turn) {
    RungVerdict verdict{.rung = runs_.at(name).rung, .reason = std::move(reason)};
    stop(name);
    listener_.on_end(name, std::move(verdict), turn);
}

}  // namespace starling::node
