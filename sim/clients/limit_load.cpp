#include "sim/clients/limit_load.hpp"

#include "sim/plan/deadlines.hpp"

#include <algorithm>
#include <set>

namespace starling::sim {
namespace {

constexpr const char* grants_within_limits = "grants_stay_within_limits";
constexpr const char* limits_remember_grants = "limits_remember_grants";
constexpr const char* periods_follow_clocks = "periods_follow_clocks";

constexpr std::uint64_t limit_pace_stream = 0x6c696d00ULL << 32U;
constexpr std::uint64_t limit_choice_stream = 0x6c696d01ULL << 32U;

constexpr std::int64_t budget_seconds = 10;
constexpr std::int64_t orders_per_budget_min = 20;
constexpr Duration budget_period = std::chrono::seconds{5};
constexpr Duration busy_host_changes = std::chrono::seconds{3};
constexpr Duration order_work_max = std::chrono::milliseconds{400};
constexpr std::int64_t order_step = LimitAmount::one / 4;
constexpr std::uint64_t order_steps_max = 24;
constexpr std::int64_t budget_per_order = 7 * order_step;  // an order counts about 9 steps

std::string order_id(std::uint64_t number) {
    return "order-" + std::to_string(number);
}

// A single clock cannot move a period, unless the electorate is tiny or has lost a voter.
Duration majority_clocks_ahead(const Plan& plan) {
    Duration ahead{};
    Duration jumps{};  // a period that began by a clock that is behind ends early
    std::set<std::uint32_t> hosts;
    for (const Fault& fault : plan.faults) {
        if (fault.kind != FaultKind::step_clock) continue;
        jumps += budget_period;
        if (fault.amount <= 0) continue;
        ahead += Duration{fault.amount};
        hosts.insert(fault.host);
    }
    const bool has_voters = plan.nodes >= 3 + newcomers_of(plan).size() && !forgets_a_disk(plan);
    return jumps + (hosts.size() <= 1 && has_voters ? Duration{} : ahead);
}

}  // namespace

LimitLoad::LimitLoad(const LoadSetup& setup, const Plan& plan, Findings& findings)
    : PacedLoad(setup, findings, Pace(setup, limit_pace_stream)),
      orders_per_budget_(std::max(orders_per_budget_min, budget_seconds * setup.rate / 1000)),
      hidden_by_rollback_(2 * limits::mark_period + 2 * longest_way(plan)),
      clocks_ahead_(majority_clocks_ahead(plan)),
      rng_(setup.seed, limit_choice_stream) {
    if (setup.rate == 0) return;
    expect({grants_within_limits, limits_remember_grants, periods_follow_clocks});
    const auto fault = std::ranges::find(plan.faults, FaultKind::restore_disk, &Fault::kind);
    if (fault != plan.faults.end()) rollback_ = *fault;
    add_budget(budget_period, orders_per_budget_ / 10, setup.from / 2);
    add_budget({}, orders_per_budget_ * 4 / 5, setup.from / 2);
}

void LimitLoad::add_budget(Duration period, std::int64_t orders, Duration now) {
    timers_.emplace(now, Errand{Step::set, budgets_.size()});
    budgets_.push_back(
        {"budget/" + std::to_string(budgets_.size()), orders * budget_per_order, period});
}

void LimitLoad::work(Duration now, Clients& clients) {
    while (!timers_.empty() && timers_.begin()->first <= now) {
        run(timers_.extract(timers_.begin()).mapped(), now, clients);
    }
    while (is_due(now)) add_order(pace_.take(), now, clients);
}

void LimitLoad::add_order(std::uint64_t number, Duration now, Clients& clients) {
    const std::uint64_t current = 1 + number / static_cast<std::uint64_t>(orders_per_budget_);
    if (current + 1 == budgets_.size()) add_budget({}, orders_per_budget_ * 4 / 5, now);
    const std::uint64_t sort = rng_.below(20);
    const std::uint64_t budget = sort < 4 ? 0 : sort < 5 ? 1 + rng_.below(current) : current;
    const auto busy = static_cast<std::uint64_t>(now / busy_host_changes) % clients.hosts();
    const std::uint64_t host = rng_.chance(1, 2) ? busy : rng_.below(clients.hosts());
    const auto steps = static_cast<std::int64_t>(1 + rng_.below(order_steps_max));
    const bool is_named = rng_.chance(1, 2);
    orders_.push_back({static_cast<std::uint32_t>(budget), static_cast<std::uint32_t>(host),
                       steps * order_step, is_named});
    reserve(number, orders_.back().host, clients);
    // The two grants of one id could fall into different periods, of which either may count.
    if (is_named && budget != 0 && rng_.chance(1, 5)) {
        timers_.emplace(now + rng_.between({}, order_work_max), Errand{Step::reserve, number});
    }
}

void LimitLoad::run(const Errand& errand, Duration now, Clients& clients) {
    const auto host = static_cast<std::uint32_t>(rng_.below(clients.hosts()));
    if (errand.step == Step::reserve) return reserve(errand.number, host, clients);
    if (errand.step == Step::finish) return finish(errand.number, clients);
    const Budget& budget = budgets_[errand.number];
    if (!budget.counted.empty()) return;  // it exists
    const node::LimitSetAsk ask{budget.name, {budget.amount}, {"EUR", budget.period}};
    if (const auto call = clients.call(host, node::request_bytes(ask))) {
        calls_.emplace(CallKey{host, *call}, errand);
    }
    timers_.emplace(now + std::chrono::seconds{2}, errand);
}

void LimitLoad::reserve(std::uint64_t number, std::uint32_t host, Clients& clients) {
    const Order& order = orders_[number];
    const node::ReserveAsk ask{budgets_[order.budget].name,
                               {order.amount},
                               {.id = order_id(number),
                                .agent = "buyer",
                                .term = std::chrono::seconds{2},
                                .unique = !order.is_named}};
    if (const auto call = clients.call(host, node::request_bytes(ask))) {
        calls_.emplace(CallKey{host, *call}, Errand{Step::reserve, number});
    }
}

void LimitLoad::finish(std::uint64_t number, Clients& clients) {
    const Order& order = orders_[number];
    Budget& budget = budgets_[order.budget];
    const std::uint64_t sort = rng_.below(20);
    const auto part = order.amount / 4 * static_cast<std::int64_t>(rng_.below(5));
    node::SettleAsk ask{{node::SettlementKind::settle, order_id(number), {order.amount - part}}};
    std::int64_t freed = part;
    if (sort == 0) {
        ask.settlement.amount = {order.amount + part};
        freed = 0;
    } else if (sort == 1) {
        ask.settlement.kind = node::SettlementKind::end_hold;
        freed = 0;
    } else if (sort == 2) {
        ask.settlement = {node::SettlementKind::give_back, order_id(number), {part}, "refund"};
    }
    if (rng_.chance(1, 2)) ask.options.limit = budget.name;
    const bool is_elsewhere = rng_.chance(1, 20);
    const auto host = is_elsewhere ? rng_.below(clients.hosts()) : order.host;
    if (clients.call(static_cast<std::uint32_t>(host), node::request_bytes(ask))) {
        budget.counted[order.period] -= freed;
    }
}

void LimitLoad::survey(Duration /*now*/, Clients& clients) {
    timers_.clear();
    for (std::uint64_t number = 0; number < budgets_.size(); ++number) {
        Budget& budget = budgets_[number];
        budget.counted_at_survey = budget.counted;
        const auto host = static_cast<std::uint32_t>(number % clients.hosts());
        const node::LimitShowAsk ask{budget.name, setup_.last_timeout};
        if (const auto call = clients.call(host, node::request_bytes(ask))) {
            calls_.emplace(CallKey{host, *call}, Errand{Step::show, number});
        }
    }
}

void LimitLoad::on_answer(std::uint32_t host, CallId call, ByteView body, bool /*last*/,
                          Duration now) {
    const auto ended = calls_.extract({host, call});
    if (!ended) return;
    const auto [step, number] = ended.mapped();
    if (step == Step::reserve) {
        const auto outcome = node::answer_from<ReserveOutcome>(decoder_, body);
        if (outcome && !outcome->refusal) on_grant(number, outcome->reservation, host, now);
        return;
    }
    const auto state = node::answer_from<LimitState>(decoder_, body);
    if (!state) return;
    if (step == Step::show) return on_shown(budgets_[number], *state, host, now);
    budgets_[number].counted.try_emplace(0);
}

void LimitLoad::on_grant(std::uint64_t number, const Reservation& reservation, std::uint32_t host,
                         Duration now) {
    Order& order = orders_[number];
    Budget& budget = budgets_[order.budget];
    const bool may_be_hidden = rollback_ && rollback_->host == host && now <= rollback_->at &&
                               now + hidden_by_rollback_ >= rollback_->at;
    if (may_be_hidden) budget.excused += order.amount;
    if (order.is_granted) return;
    order.is_granted = true;
    order.period = reservation.period;
    const std::int64_t counted = budget.counted[order.period] += order.amount;
    findings_.looked(grants_within_limits);
    if (counted > budget.amount + budget.excused) {
        findings_.violated(grants_within_limits, {now, host,
                                                  order_id(number) + " brings " + budget.name +
                                                      " to " + LimitAmount{counted}.text() +
                                                      " of " + LimitAmount{budget.amount}.text()});
    }
    if (budget.period != Duration{}) {
        findings_.looked(periods_follow_clocks);
        const Duration latest = now + now / 10 + clocks_ahead_;  // clocks drift by a tenth at most
        if (order.period > static_cast<std::uint64_t>(latest / budget.period) + 3) {
            findings_.violated(periods_follow_clocks,
                               {now, host, "period " + std::to_string(order.period)});
        }
    }
    if (!surveyed_ && !rng_.chance(1, 5)) {
        timers_.emplace(now + rng_.between({}, order_work_max), Errand{Step::finish, number});
    }
}

void LimitLoad::on_shown(const Budget& budget, const LimitState& state, std::uint32_t host,
                         Duration now) {
    const auto counted = budget.counted_at_survey.find(state.period_number);
    if (state.stale || counted == budget.counted_at_survey.end()) return;
    // A grant that is in flight can merge with one that was counted, or move a share.
    const bool is_quiet = std::ranges::none_of(
        calls_, [](const auto& each) { return each.second.step == Step::reserve; });
    if (!is_quiet || budget.counted != budget.counted_at_survey) return;
    findings_.looked(limits_remember_grants);
    const LimitAmount known{state.spent.millionths + state.held.millionths +
                            state.unreported.millionths};
    if (known.millionths + budget.excused >= counted->second) return;
    findings_.violated(limits_remember_grants,
                       {now, host,
                        budget.name + " counts " + known.text() + " of " +
                            LimitAmount{counted->second}.text() + " granted"});
}

void LimitLoad::on_crash(std::uint32_t host) {
    // Another node may have merged its own grant into one that this host never answered.
    for (const auto& [call, errand] : calls_) {
        const bool is_rolled_back = rollback_ && rollback_->host == host && call.first == host;
        if (!is_rolled_back || errand.step != Step::reserve) continue;
        const Order& order = orders_[errand.number];
        budgets_[order.budget].excused += order.amount;
    }
    drop_calls(calls_, host);
}

}  // namespace starling::sim
