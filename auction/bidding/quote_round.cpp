#include "auction/bidding/quote_round.hpp"

#include "auction/task/retry.hpp"
#include "base/mutant.hpp"
#include "base/rng.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

namespace starling::auction {
namespace {

constexpr Duration decline_lasts = std::chrono::minutes{1};
constexpr Duration last_attempt_waits = std::chrono::minutes{1};

// The clock that wrote the attempt may be ahead of this one. A time in the future counts as far as
// one in the past, so that a clock that is hours off does not exclude a worker for hours.
Duration age_of(const Attempt& attempt, Moment now) {
    const std::uint64_t time = wall_ms(now.wall);
    const std::uint64_t apart = std::max(time, attempt.ended_ms) - std::min(time, attempt.ended_ms);
    const auto most = static_cast<std::uint64_t>(count_ms(Duration{limits::task_duration_max}));
    return std::chrono::milliseconds{std::min(apart, most)};
}

bool could_take_it(const Quote& quote) {
    return quote.outcome == BidOutcome::lost || quote.outcome == BidOutcome::busy;
}

bool is_bidding(const Quote& quote) {
    return could_take_it(quote) || quote.is_resting;
}

// It stays a candidate, because the reason does not hold for the other tasks of the lane.
void exclude(Quote& quote, std::string_view reason) {
    quote.outcome = BidOutcome::unmatched;
    quote.price.reason = reason;
    quote.obstacle.emplace();
    quote.is_resting = false;
}

void exclude(Quote& quote, const Obstacle& obstacle) {
    exclude(quote, obstacle.reason());
    quote.obstacle = obstacle;
}

bool is_same_worker(const Attempt& attempt, const Quote& quote) {
    return WorkerKey{attempt.node, attempt.worker.id} == quote.key();
}

// The workers of one agent name have the same model, so they meet the same outages and refusals.
bool is_same_agent(const Attempt& attempt, const Quote& quote) {
    const std::string& agent = attempt.worker.agent;
    return agent.empty() ? is_same_worker(attempt, quote) : agent == quote.worker.agent;
}

// I2. Workers with a lower value go first, whatever their bids.
auto handicap_of(const Quote& quote, const PastAttempts& past) {
    std::size_t of_agent = 0;
    std::size_t of_worker = 0;
    for (std::size_t number = 1; number <= past.postponed.size(); ++number) {
        if (is_same_agent(past.postponed[number - 1], quote)) of_agent = number;
        if (is_same_worker(past.postponed[number - 1], quote)) of_worker = number;
    }
    const bool was_last =
        past.last_run == AttemptEnd::postponed && of_agent > 0 && of_agent == past.postponed.size();
    const bool has_failed =
        past.failed.contains(quote.key()) || past.rejected.contains(quote.worker.agent);
    return std::tuple(was_last, has_failed, of_agent, of_worker, quote.starts_afresh);
}

// I5
void keep_for_owner(std::vector<Quote>& rows) {
    const auto continues = [](const Quote& each) {
        return could_take_it(each) && !each.starts_afresh;
    };
    if (std::ranges::none_of(rows, continues)) return;
    for (Quote& quote : rows) {
        if (could_take_it(quote) && quote.starts_afresh)
            exclude(quote, "another worker can continue the task's records");
    }
}

// I7
void limit_fresh_starts(std::vector<Quote>& rows, const PastAttempts& past) {
    const auto has_declined = [&](const Quote& quote) {
        return past.decliners.contains(quote.worker.agent);
    };
    const bool is_unwanted = past.decliners.contains(past.ownership.owner.agent);
    for (Quote& quote : rows) {
        if (quote.is_candidate && quote.is_over_limit && (!is_unwanted || has_declined(quote)))
            exclude(quote, Obstacle{Obstacle::over_limit});
    }
    const auto is_willing = [&](const Quote& each) {
        return is_bidding(each) && !has_declined(each);
    };
    if (std::ranges::none_of(rows, is_willing)) return;
    for (Quote& quote : rows) {
        if (is_bidding(quote) && quote.starts_afresh && has_declined(quote))
            exclude(quote, "its agent has declined this task, and another one has not");
    }
}

// Returns when the first of the resting workers may take the task.
std::optional<Duration> hold_back_outages(std::vector<Quote>& rows, const PastAttempts& past) {
    std::optional<Duration> first;
    for (Quote& quote : rows) {
        Duration left{};
        for (const Attempt& attempt : past.postponed) {
            if (is_same_agent(attempt, quote)) left = attempt.rest;
        }
        if (quote.outcome != BidOutcome::lost || left <= Duration{0}) continue;
        exclude(quote, "its agent waits for the end of an outage");
        quote.is_resting = true;
        first = std::min(left, first.value_or(left));
    }
    return first;
}

// If a later run was lost, its worker may come back.
std::optional<std::string> refusal_in(const QuoteTable& table, const PastAttempts& past) {
    const bool was_declined =
        past.last_run == AttemptEnd::unable || past.last_run == AttemptEnd::unwanted;
    if (past.unable.empty() || !was_declined || table.nodes_unasked > 0) return std::nullopt;
    const bool has_bidder = std::ranges::any_of(table.rows, [](const Quote& quote) {
        return quote.is_resting ||
               (quote.outcome != BidOutcome::declined && quote.outcome != BidOutcome::unmatched);
    });
    return has_bidder ? std::nullopt : std::optional(past.unable.back().reason);
}

}  // namespace

PastAttempts PastAttempts::of(const Record& record, const Attempts& attempts, Moment now,
                              const Ownership& ownership) {
    PastAttempts past;
    past.ownership = ownership;
    const bool has_effects = !ownership.owner.build.empty() && !ownership.is_repeatable;
    Duration since_failure{};
    for (const Attempt& attempt : attempts) {
        const std::string& agent = attempt.worker.agent;
        if (is_decline(attempt.end) && agent == ownership.owner.agent)
            past.has_owner_declined = true;
        if (attempt.epoch.life() < record.home.life) continue;
        if (is_decline(attempt.end)) past.decliners.insert(agent);
        const bool is_rejected =
            !has_effects && attempt.end == AttemptEnd::suspended && !attempt.reason.empty();
        if (is_rejected) past.rejected.insert(agent);
        if (attempt.executed) past.was_rejected = is_rejected;
        const WorkerKey worker{attempt.node, attempt.worker.id};
        if (attempt.end == AttemptEnd::failed || attempt.end == AttemptEnd::run_limit) {
            past.failed.insert(worker);
            since_failure = age_of(attempt, now);
        }
        if (attempt.end == AttemptEnd::unwanted && age_of(attempt, now) < decline_lasts) {
            past.declined[worker] = attempt.reason;
        }
        if (attempt.executed) past.last_run = attempt.end;
        if (attempt.end != AttemptEnd::postponed && attempt.end != AttemptEnd::unable) continue;
        auto& list = attempt.end == AttemptEnd::unable ? past.unable : past.postponed;
        list.push_back(
            {.epoch = attempt.epoch,
             .node = attempt.node,
             .reason = attempt.reason,
             .rest = attempt.retry.is_outage ? attempt.rest - age_of(attempt, now) : Duration{0},
             .worker = attempt.worker});
    }
    if (past.failed.empty()) return past;
    const Attempts of_life = attempts_since(attempts, record.home.life);
    const std::size_t most = limits_in(of_life, record.spec).attempts;
    if (most > 0 && failures_in(of_life) + 1 >= most) {
        past.waits_for_another = std::max(Duration{0}, last_attempt_waits - since_failure);
    }
    return past;
}

void Ranking::choose(std::size_t row, std::optional<std::int64_t> ceiling) {
    const auto chosen = table.rows.begin() + static_cast<std::ptrdiff_t>(row);
    std::rotate(table.rows.begin(), chosen, chosen + 1);
    Quote& best = table.rows.front();
    best.outcome = BidOutcome::won;
    best.note.clear();
    const auto price = best.bids ? std::optional(best.price) : std::nullopt;
    winner = {best.node, best.boot, Standing::able, best.worker,
              Chosen{best.worker.id, price, despite_breaker}};
    if (best.workload != 0) winner->chosen.basis = {best.workload, best.reliability, ceiling};
}

void Ranking::withhold() {
    if (winner) table.rows.front().outcome = BidOutcome::lost;
    winner.reset();
}

QuoteRound::QuoteRound(std::span<const NodeId> asked, std::size_t unasked,
                       const Preference& preference, std::uint64_t tie_seed)
    : preference_(preference),
      tie_seed_(tie_seed),
      silent_(asked.begin(), asked.end()),
      table_{{}, 0, asked.size(), unasked} {}

bool QuoteRound::on_quotes(const NodeId& from, const Quotes& answer) {
    if (silent_.erase(from) == 0) return false;
    if (STARLING_MUTANT(273, answer.standing != Standing::able, false))
        holders_[from] = answer.standing;
    table_.omitted += answer.omitted;
    for (const Quote& quote : answer.quotes) {
        Quote& row = table_.rows.emplace_back(quote);
        row.node = from;
        row.boot = answer.boot;
    }
    return true;
}

bool QuoteRound::has_holder() const {
    return !holders_.empty();
}

void QuoteRound::on_gone(const NodeId& node) {
    if (silent_.erase(node) > 0) table_.rows.push_back({.worker = {}, .node = node});
    holders_.erase(node);
    for (Quote& quote : table_.rows) {
        if (quote.node != node) continue;
        quote = {.worker = quote.worker,
                 .outcome = BidOutcome::failed,
                 .price = {.reason = "its node is gone"},
                 .node = node};
    }
}

bool QuoteRound::has_taker() const {
    return std::ranges::any_of(table_.rows, could_take_it);
}

void QuoteRound::adjust(Quote& quote, const PastAttempts& past) const {
    const auto awarded = awarded_.find(quote.key());
    if (STARLING_MUTANT(274, awarded != awarded_.end(), false)) {  // I3
        quote.free -= std::min(quote.free, awarded->second);
        if (quote.breaker == Breaker::half_open) quote.breaker = Breaker::open;
    }
    if (quote.outcome == BidOutcome::lost) {
        quote.score = score_of(quote.price, quote.reliability, preference_);
    }
    if (holders_.contains(quote.node)) {
        quote.outcome = BidOutcome::lost;
        quote.breaker = Breaker::closed;
        return;
    }
    if (quote.outcome == BidOutcome::lost && quote.free == 0) quote.outcome = BidOutcome::busy;
    const auto declined = past.declined.find(quote.key());
    if (declined != past.declined.end() && could_take_it(quote)) {
        quote.outcome = BidOutcome::declined;
        quote.price.reason = declined->second;
    }
    for (const Attempt& attempt : past.unable) {
        if (!quote.is_candidate || !is_same_agent(attempt, quote)) continue;
        quote.outcome = BidOutcome::declined;
        quote.price.reason = attempt.reason;
    }
}

// I6. A node that has not answered may have the owner's worker.
void QuoteRound::keep_answers_apart(const PastAttempts& past) {
    if (!past.ownership.is_mixed()) return;
    const std::string& owner = past.ownership.owner.agent;
    const auto continues = [](const Quote& each) {
        return each.is_candidate && !each.starts_afresh;
    };
    const bool has_owner = std::ranges::any_of(table_.rows, [&](const Quote& quote) {
        return continues(quote) && quote.worker.agent == owner;
    });
    if (!has_owner && !past.has_owner_declined && silent_.empty()) return;
    for (Quote& quote : table_.rows) {
        if (!continues(quote) || quote.worker.agent == owner) continue;
        if (past.has_owner_declined) {
            exclude(quote, Obstacle{Obstacle::declined_records});
        } else {
            exclude(quote, "the task has effects, and stays with the agent whose answers it has");
        }
    }
}

void QuoteRound::sort(const PastAttempts& past) {
    const auto key_of = [&](const Quote& quote) {
        const auto holder = holders_.find(quote.node);
        const Standing standing = holder == holders_.end() ? Standing::able : holder->second;
        const std::int64_t used = quote.slots - std::min(quote.free, quote.slots);
        return std::tuple(-static_cast<int>(standing), quote.outcome, handicap_of(quote, past),
                          !quote.score, quote.score.value_or(0),
                          used * one_whole / std::max<std::int64_t>(quote.slots, 1),
                          draw(tie_seed_, quote.node.prefix(), quote.worker.id.value));
    };
    std::vector<std::pair<decltype(key_of(Quote{})), std::size_t>> order;
    order.reserve(table_.rows.size());
    for (const Quote& quote : table_.rows) order.emplace_back(key_of(quote), order.size());
    std::sort(order.begin(), order.end());
    std::vector<Quote> sorted;
    sorted.reserve(order.size());
    for (const auto& [key, index] : order) sorted.push_back(std::move(table_.rows[index]));
    table_.rows = std::move(sorted);
}

Ranking QuoteRound::rank(const PastAttempts& past) {
    std::vector<Quote>& rows = table_.rows;
    for (Quote& quote : rows) adjust(quote, past);
    // A round ends early for a worker that has the task already, and then nobody is late.
    for (const NodeId& node : silent_) {
        if (has_holder()) break;
        rows.push_back({.worker = {},
                        .outcome = BidOutcome::late,
                        .price = {.reason = "the node did not answer"},
                        .node = node});
    }
    std::optional<Duration> rest;
    if (!has_holder()) {
        keep_answers_apart(past);
        rest = hold_back_outages(rows, past);
        limit_fresh_starts(rows, past);
    }
    const bool has_healthy = std::ranges::any_of(rows, [](const Quote& quote) {
        return could_take_it(quote) && quote.breaker == Breaker::closed;
    });
    for (Quote& quote : rows) {
        if (could_take_it(quote) && has_healthy && quote.breaker == Breaker::open)  // I4
            quote.outcome = BidOutcome::breaker_open;
    }
    if (past.last_run == AttemptEnd::suspended && !past.was_rejected) keep_for_owner(rows);
    const bool has_another = std::ranges::any_of(rows, [&](const Quote& quote) {
        return is_bidding(quote) && !past.failed.contains(quote.key());
    });
    sort(past);
    Ranking ranking{std::move(table_), std::nullopt};
    ranking.despite_breaker = !has_healthy;
    pick_winner(ranking, past, has_another);
    if (rest) ranking.waits = std::min(*rest, ranking.waits.value_or(*rest));
    ranking.refusal = refusal_in(ranking.table, past);
    for (Quote& quote : ranking.table.rows) {
        if (quote.outcome != BidOutcome::lost) continue;
        const auto is_own = [&](const Attempt& each) { return is_same_agent(each, quote); };
        if (past.failed.contains(quote.key())) {
            quote.note = "it has failed this task before";
        } else if (past.rejected.contains(quote.worker.agent)) {
            quote.note = "the check has rejected its agent's result";
        } else if (std::ranges::any_of(past.postponed, is_own)) {
            quote.note = "it has postponed this task before";
        } else if (quote.starts_afresh) {
            quote.note = "it would start the task afresh";
        }
    }
    return ranking;
}

void QuoteRound::pick_winner(Ranking& ranking, const PastAttempts& past, bool has_another) const {
    const std::vector<Quote>& rows = ranking.table.rows;
    if (rows.empty() || rows.front().outcome != BidOutcome::lost) return;
    if (const auto holder = holders_.find(rows.front().node); holder != holders_.end()) {
        ranking.choose(0, std::nullopt);
        ranking.winner->standing = holder->second;
        return;
    }
    const bool has_failed = past.failed.contains(rows.front().key());
    // The worker of the last postponement may be free, and still ranks below this one.
    const auto is_unfailed = [&](const Quote& quote) {
        return quote.outcome == BidOutcome::lost && !past.failed.contains(quote.key());
    };
    if (has_failed && has_another && past.waits_for_another > Duration{0} &&
        std::ranges::none_of(rows, is_unfailed)) {
        ranking.waits = past.waits_for_another;
        return;
    }
    const auto others = std::ranges::find_if(rows, [&](const Quote& quote) {
        return quote.outcome != BidOutcome::lost ||
               handicap_of(quote, past) != handicap_of(rows.front(), past);
    });
    ranking.choices = static_cast<std::size_t>(others - rows.begin());
    const bool has_rival = ranking.choices > 1 && rows[0].score && rows[1].score;
    ranking.choose(
        0, has_rival ? std::optional(std::max(*rows[0].score, *rows[1].score - 1)) : std::nullopt);
}

}  // namespace starling::auction
