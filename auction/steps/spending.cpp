#include "auction/steps/spending.hpp"

#include <algorithm>

namespace starling::auction {
namespace {

// A line is counted with its longest numbers, so that it still fits when they have grown.
constexpr std::size_t model_line_bytes = 52;
constexpr std::size_t limit_line_bytes = 25;
constexpr std::size_t recent_ids_max = 32;
constexpr std::size_t spending_frame_bytes = 24 + 9 * recent_ids_max;

bool has_room_for(const Spending& totals, std::size_t bytes) {
    for (const ModelSpending& line : totals.models)
        bytes += model_line_bytes + line.agent.size() + line.model.size();
    for (const LimitSpending& line : totals.limits)
        bytes += limit_line_bytes + line.agent.size() + line.limit.size();
    return spending_frame_bytes + bytes <= spending_bytes_max;
}

// Returns false if the line does not fit. Requests without tokens have a line of their own, so that
// a reader can tell that the totals lack them.
bool add_tokens(Spending& totals, const ModelSpending& more) {
    const auto has_tokens = [](const ModelSpending& each) {
        return each.input_tokens > 0 || each.output_tokens > 0;
    };
    auto line = std::ranges::find_if(totals.models, [&](const ModelSpending& each) {
        return each.agent == more.agent && each.model == more.model &&
               has_tokens(each) == has_tokens(more);
    });
    if (line == totals.models.end()) {
        if (!has_room_for(totals, model_line_bytes + more.agent.size() + more.model.size()))
            return false;
        line = totals.models.insert(line, {more.agent, more.model});
    }
    for (const auto field :
         {&ModelSpending::requests, &ModelSpending::input_tokens, &ModelSpending::output_tokens,
          &ModelSpending::cached_tokens, &ModelSpending::took_ms}) {
        (*line).*field = bounded_sum((*line).*field, more.*field);
    }
    return true;
}

// I1. An agent that continues a task may settle the reservation of another one, so the part of a
// reduction that its own line lacks comes from the other lines of the limit.
bool add_amounts(Spending& totals, const LimitSpending& more) {
    auto own = std::ranges::find_if(totals.limits, [&](const LimitSpending& each) {
        return each.agent == more.agent && each.limit == more.limit;
    });
    if (own == totals.limits.end()) {
        if (!has_room_for(totals, limit_line_bytes + more.agent.size() + more.limit.size()))
            return false;
        own = totals.limits.insert(own, {more.agent, more.limit});
    }
    for (const auto field : {&LimitSpending::settled, &LimitSpending::unsettled}) {
        std::int64_t left = more.*field;
        const auto apply = [&](std::int64_t& amount) {
            const std::int64_t sum = std::clamp<std::int64_t>(amount, 0, spending_sum_max) + left;
            amount = std::clamp<std::int64_t>(sum, 0, spending_sum_max);
            left = std::min<std::int64_t>(sum, 0);
        };
        apply((*own).*field);
        for (LimitSpending& other : totals.limits) {
            if (other.limit == more.limit) apply(other.*field);
        }
    }
    return true;
}

}  // namespace

std::uint64_t bounded_sum(std::uint64_t a, std::uint64_t b) {
    constexpr std::uint64_t most = spending_sum_max;
    return std::min(std::min(a, most) + std::min(b, most), most);
}

void Spending::set_agent(const std::string& agent) {
    for (ModelSpending& line : models) line.agent = agent;
    for (LimitSpending& line : limits) line.agent = agent;
}

void Spending::add(const Spending& change) {
    for (const ModelSpending& line : change.models) is_cut = !add_tokens(*this, line) || is_cut;
    for (const LimitSpending& line : change.limits) is_cut = !add_amounts(*this, line) || is_cut;
    subtasks = bounded_sum(subtasks, change.subtasks);
    recent.insert(recent.end(), change.recent.begin(), change.recent.end());
    if (recent.size() > recent_ids_max) recent.erase(recent.begin(), recent.end() - recent_ids_max);
}

}  // namespace starling::auction
