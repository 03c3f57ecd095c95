#include "features/asking/load.hpp"

#include <algorithm>
#include <utility>

namespace starling::sim {
namespace {

using namespace std::chrono_literals;

constexpr const char* answers_are_distinct = "answers_are_distinct";
constexpr const char* partial_is_flagged = "partial_is_flagged";
constexpr const char* asks_end_in_time = "asks_end_in_time";
constexpr const char* budgets_shrink = "budgets_shrink";
constexpr const char* sources_are_true = "sources_are_true";
constexpr const char* asks_leave_no_letters = "asks_leave_no_letters";

constexpr std::uint64_t ask_pace_stream = 0x61736b00ULL << 32U;
constexpr std::uint64_t ask_choice_stream = 0x61736b01ULL << 32U;
constexpr std::uint64_t ask_conduct_stream = 0x61736b02ULL << 32U;
constexpr const char* asked_skill = "advise";
constexpr const char* inner_payload = "inner";
constexpr const char* ask_fallback = "nobody";
constexpr Duration ask_budget_max = 2s;
constexpr Duration cached_answer_age = 1s;
constexpr std::uint32_t advisers = 3;

std::string adviser_on(std::uint32_t host) {
    return "adviser-" + std::to_string(host % advisers);
}

}  // namespace

AskLoad::AskLoad(const LoadSetup& setup, Findings& findings)
    : PacedLoad(setup, findings, Pace(setup, ask_pace_stream)),
      conduct_(setup.seed, ask_conduct_stream),
      next_round_(setup.from) {
    if (setup.rate == 0) return;
    expect({answers_are_distinct, partial_is_flagged, asks_end_in_time, budgets_shrink,
            sources_are_true, asks_leave_no_letters});
}

void AskLoad::work(Duration now, Clients& clients) {
    while (!actions_.empty() && actions_.begin()->first <= now) {
        Action action = std::move(actions_.extract(actions_.begin()).mapped());
        if (!workers_.contains(action.worker)) continue;
        const std::uint32_t host = action.worker.first;
        const auto call = clients.call(host, std::move(action.request));
        if (!call || action.then.empty()) continue;
        asks_[{host, *call}] = {now + ask_budget_max, 0,
                                Action{action.worker, std::move(action.then)}};
    }
    if (next_round_ <= now) {
        next_round_ = now + 500ms;
        serve_everywhere(clients);
    }
    while (is_due(now)) ask(now, clients);
}

void AskLoad::serve_everywhere(Clients& clients) {
    std::set<std::uint32_t> serving;
    for (const CallKey& worker : workers_) serving.insert(worker.first);
    for (std::uint32_t host = 0; host < clients.hosts(); ++host) {
        if (serving.contains(host) || clients.state_of(host) != ProcessState::running) continue;
        const node::TaskServeAsk serve{{{asked_skill}, 2, adviser_on(host)}};
        if (const auto call = clients.call(host, node::request_bytes(serve))) {
            workers_.emplace(host, *call);
        }
    }
}

void AskLoad::ask(Duration now, Clients& clients) {
    const std::uint64_t number = pace_.take();
    Rng choice(setup_.seed, ask_choice_stream + number);
    const auto host = static_cast<std::uint32_t>(choice.below(clients.hosts()));
    const Duration within = choice.between(100ms, ask_budget_max);
    const std::string id = choice.chance(1, 5) ? "ask-" + std::to_string(number) : "";
    const auto wanted = static_cast<std::uint32_t>(choice.chance(1, 2) ? 0 : 2 + choice.below(3));
    AskAllOptions several{.n = wanted, .within = within, .merge = AnswerMerge::majority, .id = id};
    if (choice.chance(1, 3)) {
        several.n = 0;
        for (std::uint32_t i = 0; i < wanted; ++i) {
            several.agents.push_back("adviser-" + std::to_string(i));
        }
    }
    const AskOptions one{
        .within = within, .max_age = cached_answer_age, .fallback = ask_fallback, .id = id};
    const auto call = clients.call(
        host, wanted == 0
                  ? node::request_bytes(node::OneAnswerAsk{asked_skill, "outer", one})
                  : node::request_bytes(node::AllAnswersAsk{asked_skill, "outer", several}));
    if (call) asks_[{host, *call}] = {now + within, wanted};
}

void AskLoad::on_assignment(const CallKey& worker, const Assignment& assignment, Duration now) {
    const bool is_inner = assignment.payload == Value(inner_payload);
    const Award& award = assignment.award;
    if (is_inner) {
        check(budgets_shrink, assignment.deadline > 0s && assignment.deadline < ask_budget_max,
              {now, worker.first, "task " + award.task});
    }
    const Value answer = Value::Map{{"by", adviser_on(worker.first)}};
    Action action{worker, node::request_bytes(node::TaskFinishAsk{award, answer})};
    const std::uint64_t conduct = conduct_.below(8);
    if (conduct == 0) action.request = node::request_bytes(node::TaskFailAsk{award, "broken"});
    if (conduct == 1 && !is_inner) {
        const AskOptions options{.within = 1h, .fallback = ask_fallback, .parent = award.task};
        action.then = std::exchange(action.request, node::request_bytes(node::OneAnswerAsk{
                                                        asked_skill, inner_payload, options}));
    }
    const Duration longest = conduct == 2 || conduct == 3 ? 2 * ask_budget_max : Duration{30ms};
    actions_.emplace(now + conduct_.between(1ms, longest), std::move(action));
}

void AskLoad::check(const char* invariant, bool holds, const Violation& violation) {
    findings_.looked(invariant);
    if (!holds) findings_.violated(invariant, violation);
}

void AskLoad::check_one(const AskResult& result, const Violation& violation) {
    const bool is_of_agent = result.value["by"] == Value(result.agent);
    const bool is_young = result.age && *result.age <= cached_answer_age;
    const bool is_true = result.source == AnswerSource::fallback
                             ? result.value == Value(ask_fallback)
                             : is_of_agent && is_young;
    const bool is_live = result.source == AnswerSource::live;
    check(sources_are_true, is_true && is_live == result.reason.empty(), violation);
}

void AskLoad::check_all(const AskAllResult& result, std::uint32_t wanted,
                        const Violation& violation) {
    std::set<std::string> agents;
    for (const AgentAnswer& answer : result.answers) {
        const bool is_new = agents.insert(answer.agent).second;
        check(answers_are_distinct, is_new && answer.value["by"] == Value(answer.agent), violation);
    }
    for (const MissingAnswer& missing : result.missing) {
        check(answers_are_distinct, agents.insert(missing.agent).second, violation);
        check(partial_is_flagged, !missing.reason.empty(), violation);
    }
    const bool lacks = result.answers.size() < wanted;
    check(partial_is_flagged, result.partial == lacks && result.reason.empty() != lacks, violation);
}

// A response waits for the disk, so it gets the same allowance as any call on a healed mesh.
void AskLoad::check_time(const Asked& asked, const Violation& violation) {
    check(asks_end_in_time, violation.at < std::max(asked.due, setup_.healed_at) + 6s, violation);
}

void AskLoad::on_answer(std::uint32_t host, CallId call, ByteView body, bool last, Duration now) {
    const CallKey key{host, call};
    if (workers_.contains(key)) {
        const auto told = node::answer_from<node::AssignmentNews>(decoder_, body);
        if (told && told->stop == TaskStop::none) on_assignment(key, told->assignment, now);
        if (last) workers_.erase(key);
    } else if (listings_.erase(key) > 0) {
        const auto page = node::answer_from<TaskPage>(decoder_, body).value_or(TaskPage{});
        check(asks_leave_no_letters,
              std::ranges::count(page.tasks, asked_skill, &TaskInfo::skill) == 0,
              {now, host, "a dead letter has the skill of the asks"});
    } else if (auto asked = asks_.extract(key)) {
        const Violation violation{now, host, "ask " + std::to_string(call.value)};
        Asked& ask = asked.mapped();
        check_time(ask, violation);
        if (ask.afterwards) actions_.emplace(now, std::move(*ask.afterwards));
        if (ask.wanted == 0) {
            const auto result = node::answer_from<AskResult>(decoder_, body);
            if (result) check_one(*result, violation);
        } else if (const auto result = node::answer_from<AskAllResult>(decoder_, body)) {
            check_all(*result, ask.wanted, violation);
        }
    }
}

void AskLoad::on_crash(std::uint32_t host) {
    drop_calls(workers_, host);
    drop_calls(asks_, host);
    drop_calls(listings_, host);
}

void AskLoad::survey(Duration /*now*/, Clients& clients) {
    const auto call = clients.call(0, node::request_bytes(node::DeadLetterListAsk{}));
    if (call) listings_.emplace(0, *call);
}

void AskLoad::conclude(Duration now) {
    for (const auto& [key, asked] : asks_) {
        check_time(asked, {now, key.first, "ask " + std::to_string(key.second.value) + " is open"});
    }
}

}  // namespace starling::sim
