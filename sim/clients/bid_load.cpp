#include "sim/clients/bid_load.hpp"

#include "auction/bidding/bid_values.hpp"
#include "node/calls/state.hpp"
#include "node/policy/policy.hpp"
#include "sim/world/voter_policy.hpp"

#include <algorithm>
#include <array>
#include <limits>

namespace starling::sim {
namespace {

using namespace std::chrono_literals;

constexpr const char* workers_meet_require = "workers_meet_require";
constexpr const char* only_valid_bids_win = "only_valid_bids_win";
constexpr const char* bids_are_fresh = "bids_are_fresh";
constexpr const char* only_failures_cost = "only_failures_cost";
constexpr const char* tasks_with_bids_end = "tasks_with_bids_end";

constexpr std::uint64_t bid_pace_stream = 0x62696400ULL << 32U;
constexpr std::uint64_t bid_offer_stream = 0x62696401ULL << 32U;
constexpr std::uint64_t bid_cost_stream = 0x62696402ULL << 32U;
constexpr std::uint64_t bid_conduct_stream = 0x62696403ULL << 32U;
constexpr Duration bid_round = 300ms;
constexpr Duration bids_within = 100ms;
constexpr std::uint32_t bid_attempts = 3;
constexpr std::int64_t cost_ceiling = 50;
constexpr std::uint64_t burst = 3;  // tasks that one node is sometimes offered at once
constexpr std::uint64_t joint_burst = 8;
constexpr std::size_t price_levels = 3;  // through which a worker goes as it wins tasks

struct Terms {
    const char* require;
    bool (*holds)(std::uint32_t host, std::int64_t cost);  // for the worker with a bid function
};

constexpr std::array<Terms, 4> requirements{{
    {"", [](std::uint32_t, std::int64_t) { return true; }},
    {R"(.region in ["eu", "ch"])", [](std::uint32_t host, std::int64_t) { return host % 2 == 0; }},
    {".gpu >= 40", [](std::uint32_t, std::int64_t) { return false; }},
    {".bid.cost <= 50", [](std::uint32_t, std::int64_t cost) { return cost <= cost_ceiling; }},
}};

Bid bid_of(std::int64_t cost) {
    const std::int64_t seconds = 100 - cost;
    return auction::public_bid({cost * auction::one_whole, seconds * auction::one_whole});
}

std::int64_t fixed_cost(std::uint32_t host) {
    return cost_ceiling - host % 10;
}

node::TaskServeAsk worker_on(std::uint32_t host, bool has_function) {
    node::WorkerOptions options({bidding_skill}, has_function ? 1 + host % 3 : 4,
                                has_function ? "thinker" : "steady");
    if (has_function) {
        options.labels = Value::Map{{"region", host % 2 == 0 ? "ch" : "us"}};
        options.bidders = 1;
    } else {
        options.labels = Value::Map{{"region", "eu"}, {"gpu", 80}};
        options.bid = bid_of(fixed_cost(host));
    }
    return {options};
}

}  // namespace

BidLoad::BidLoad(const LoadSetup& setup, const Plan& plan, const TaskCheck& moves,
                 Findings& findings)
    : PacedLoad(setup, findings, Pace(setup, bid_pace_stream)),
      moves_(moves),
      is_joint_(plan.load.joint),
      conduct_(setup.seed, bid_conduct_stream),
      next_round_(setup.from) {
    if (setup.rate > 0) expect({workers_meet_require, only_valid_bids_win, tasks_with_bids_end});
}

std::optional<Duration> BidLoad::next_timer() const {
    return soonest({next_round_, first_of(actions_)});
}

void BidLoad::work(Duration now, Clients& clients) {
    while (!actions_.empty() && actions_.begin()->first <= now) {
        Action action = std::move(actions_.extract(actions_.begin()).mapped());
        if (!workers_.contains(action.worker)) continue;
        const auto [host, call] = action.worker;
        if (!action.request.empty()) clients.call(host, std::move(action.request));
        if (!action.disconnects) continue;
        workers_.erase(action.worker);
        clients.end_call(host, call);
    }
    if (next_round_ <= now) {
        next_round_ = now + bid_round;
        if (is_joint_ && !has_policy_) apply_policy(now, clients);
        serve_everywhere(clients);
    }
    while (is_due(now)) offer(now, clients);
}

// If the plan changes its voters, that policy has the same rules, and replaces this one.
void BidLoad::apply_policy(Duration now, Clients& clients) {
    if (now >= setup_.until) return;
    WriteStep step = WriteStep::set(std::string(node::policy_key), joint_policy());
    step.if_version = "";
    const auto host = static_cast<std::uint32_t>(conduct_.below(clients.hosts()));
    const auto call = clients.call(host, node::request_bytes(node::WriteAsk{{step}}));
    if (call) policy_writes_.emplace(host, *call);
}

void BidLoad::serve_everywhere(Clients& clients) {
    std::set<std::pair<std::uint32_t, bool>> serving;
    for (const auto& [key, worker] : workers_) serving.emplace(key.first, worker.has_function);
    for (std::uint32_t host = 0; host < clients.hosts(); ++host) {
        if (clients.state_of(host) != ProcessState::running) continue;
        for (const bool has_function : {false, true}) {
            if (serving.contains({host, has_function})) continue;
            const auto call =
                clients.call(host, node::request_bytes(worker_on(host, has_function)));
            if (call) workers_[{host, *call}] = {has_function};
        }
    }
}

void BidLoad::offer(Duration now, Clients& clients) {
    Rng choice(setup_.seed, bid_offer_stream + pace_.take());
    const auto host = static_cast<std::uint32_t>(choice.below(clients.hosts()));
    const std::uint64_t most = is_joint_ ? joint_burst : burst;
    for (std::uint64_t left = choice.chance(1, 4) ? most : 1; left > 0; --left) {
        const std::size_t number = tasks_.size();
        const Task& task = tasks_.emplace_back(Task{choice.below(requirements.size()), now});
        TaskOffer offer{.skill = bidding_skill, .payload = number, .attempts = bid_attempts};
        if (choice.chance(1, 2)) offer.key = "haul-" + std::to_string(number);
        if (choice.chance(1, 3)) offer.prefer = "fastest";
        offer.require = requirements.at(task.requirement).require;
        offer.bid_within = bids_within;
        offer.backoff_max = 200ms;
        const auto call = clients.call(host, node::request_bytes(node::TaskOfferAsk{offer, false}));
        if (!call) continue;
        offers_[{host, *call}] = number;
        ++counts_.tasks;
    }
}

std::optional<std::size_t> BidLoad::task_in(const Value& payload) const {
    const auto* number = payload.as<std::int64_t>();
    if (number == nullptr || static_cast<std::size_t>(*number) >= tasks_.size())
        return std::nullopt;
    return static_cast<std::size_t>(*number);
}

std::optional<std::int64_t> BidLoad::cost_of(std::uint32_t host, std::size_t task,
                                             std::size_t assigned) const {
    const std::uint64_t drawn = draw(setup_.seed, bid_cost_stream + task, host) % 120;
    if (drawn >= 100) return std::nullopt;
    return static_cast<std::int64_t>((drawn + 10 * (assigned % price_levels)) % 100) + 1;
}

void BidLoad::on_bid_request(const CallKey& worker, const BidRequest& request, Duration now) {
    const auto task = task_in(request.payload);
    if (!task) return;
    Worker& bidder = workers_.at(worker);
    bidder.priced.insert(*task);
    const auto cost = cost_of(worker.first, *task, bidder.assigned);
    node::BidAnswerAsk answer{request.id, cost ? bid_of(*cost) : Bid::decline("too far")};
    Duration at = now + conduct_.between(0ms, 5ms);
    const std::uint64_t mishap = now < setup_.healed_at ? conduct_.below(40) : 40;
    if (mishap == 0) {
        actions_.emplace(at, Action{worker, {}, true});
        return;
    }
    using Number = decltype(Bid::cost)::value_type;
    if (mishap == 1) answer.failed = true;
    if (mishap == 2) answer.bid.cost = std::numeric_limits<Number>::quiet_NaN();
    if (mishap == 3) answer.bid.cost = -1;
    if (mishap == 4 || mishap == 5) at += 2 * bids_within;
    actions_.emplace(at, Action{worker, node::request_bytes(answer)});
}

void BidLoad::check_assignment(std::uint32_t host, const Worker& worker,
                               const Assignment& assignment, Duration now) {
    const std::size_t task = *task_in(assignment.payload);
    const Violation violation{now, host, "task " + std::to_string(task)};
    std::optional<std::int64_t> cost;
    for (std::size_t level = 0; level < price_levels; ++level) {
        const auto each = worker.has_function ? cost_of(host, task, level) : fixed_cost(host);
        if (each && assignment.bid == bid_of(*each)) cost = each;
    }
    findings_.looked(only_valid_bids_win);
    if (!cost) return findings_.violated(only_valid_bids_win, violation);
    if (worker.has_function) {
        findings_.looked(bids_are_fresh);
        if (!worker.priced.contains(task) || cost != cost_of(host, task, worker.assigned))
            findings_.violated(bids_are_fresh, violation);
    }
    findings_.looked(workers_meet_require);
    if (worker.has_function && !requirements.at(tasks_[task].requirement).holds(host, *cost)) {
        findings_.violated(workers_meet_require, violation);
    }
}

void BidLoad::on_assignment(const CallKey& worker, const Assignment& assignment, Duration now) {
    const auto task = task_in(assignment.payload);
    if (!task) return;
    Worker& winner = workers_.at(worker);
    check_assignment(worker.first, winner, assignment, now);
    ++winner.assigned;
    winner.priced.clear();
    const bool is_faulty = now < setup_.healed_at;
    // Some runs are long, so that their runner dies meanwhile.
    const Duration longest = is_faulty && conduct_.chance(1, 4) ? Duration{3s} : Duration{50ms};
    const Award& award = assignment.award;
    Action action{worker, node::request_bytes(node::TaskFinishAsk{award, assignment.payload})};
    const std::uint64_t mishap = is_faulty && winner.has_function ? conduct_.below(12) : 12;
    if (mishap == 0 || (mishap < 12 && worker.first % 3 == 1)) {
        ++tasks_[*task].failures;
        action.request = node::request_bytes(node::TaskFailAsk{award, "broken"});
    } else if (mishap == 1) {
        action.request = node::request_bytes(node::TaskDeclineAsk{award, "changed its mind"});
    } else if (mishap == 2) {
        action.request = node::request_bytes(node::TaskFailAsk{award, "not now", true, 10ms});
    } else if (mishap == 3) {
        action = {worker, node::request_bytes(node::TaskHandBackAsk{award}), true};
    }
    actions_.emplace(now + conduct_.between(1ms, longest), std::move(action));
}

void BidLoad::on_answer(std::uint32_t host, CallId call, ByteView body, bool last, Duration now) {
    const CallKey key{host, call};
    if (const auto worker = workers_.find(key); worker != workers_.end()) {
        const auto told = node::answer_from<node::AssignmentNews>(decoder_, body);
        if (told && told->bid_request) return on_bid_request(key, *told->bid_request, now);
        if (told && told->stop == TaskStop::none) {
            on_assignment(key, told->assignment, now);
        }
        if (last) workers_.erase(worker);
    } else if (policy_writes_.erase(key) > 0) {
        const auto written = node::answer_from<Written>(decoder_, body);
        has_policy_ = has_policy_ || written || written.error().name == "conflict";
    } else if (const auto offer = offers_.extract(key)) {
        const auto info = node::answer_from<TaskInfo>(decoder_, body);
        ++(info ? counts_.answered : counts_.failed);
        if (info) tasks_[offer.mapped()].id = TaskId::from_hex(info->id);
    } else if (const auto question = questions_.extract(key)) {
        auto info = node::answer_from<TaskInfo>(decoder_, body);
        if (info) tasks_[question.mapped()].shown = std::move(*info);
    }
}

void BidLoad::on_crash(std::uint32_t host) {
    drop_calls(workers_, host);
    counts_.lost += drop_calls(offers_, host);
    drop_calls(questions_, host);
    drop_calls(policy_writes_, host);
}

void BidLoad::survey(Duration /*now*/, Clients& clients) {
    for (std::size_t task = 0; task < tasks_.size(); ++task) {
        if (!tasks_[task].id) continue;
        const auto host = static_cast<std::uint32_t>(task % clients.hosts());
        const node::TaskShowAsk ask{tasks_[task].id->hex()};
        if (const auto call = clients.call(host, node::request_bytes(ask))) {
            questions_[{host, *call}] = task;
        }
    }
}

void BidLoad::conclude(Duration now) {
    for (const Task& task : tasks_) {
        if (!task.id || moves_.may_be_gone(*task.id)) continue;
        const std::string name = "task " + task.id->hex();
        const TaskState state = task.shown ? task.shown->state : TaskState::waiting;
        const std::string why = task.shown ? task.shown->why : "nobody showed it";
        findings_.looked(only_failures_cost);
        if (state == TaskState::dead && task_cause(why) == TaskCause::attempts &&
            task.failures < bid_attempts) {
            findings_.violated(only_failures_cost, {now, 0, name + " is dead: " + why});
        }
        if (!setup_.must_be_handled(task.offered)) continue;
        findings_.looked(tasks_with_bids_end);
        if (state == TaskState::done || state == TaskState::dead) continue;
        findings_.violated(tasks_with_bids_end,
                           {now, 0, name + " is " + std::string(name_of(state)) + ": " + why});
    }
}

}  // namespace starling::sim
