#include "features/listings/service/cost_service.hpp"

#include "auction/steps/spending.hpp"
#include "node/kit/service_type.hpp"
#include "node/services/tasks/task_values.hpp"

#include <algorithm>

namespace starling::node {
namespace {

constexpr std::size_t cost_walks_max = 256;
constexpr std::size_t cost_reads_max = 128;
constexpr std::size_t costed_tasks_max = 10'000;
constexpr std::size_t cost_lines_max = 100;
constexpr Duration cost_read_within = std::chrono::seconds{10};

void note_missing(TaskCost& cost, MissingCost missing) {
    cost.partial = true;
    const bool is_noted = std::ranges::any_of(cost.missing, [&](const MissingCost& each) {
        return each.task == missing.task && each.why == missing.why;
    });
    if (!is_noted && cost.missing.size() < cost_lines_max)
        cost.missing.push_back(std::move(missing));
}

template <std::integral Number>
void add_figure(Number& sum, Number more) {
    sum = static_cast<Number>(
        auction::bounded_sum(static_cast<std::uint64_t>(sum), static_cast<std::uint64_t>(more)));
}

void add_figure(Duration& sum, Duration more) {
    auto count = sum.count();
    add_figure(count, more.count());
    sum = Duration{count};
}

void add_line(ModelCost& sum, const ModelCost& more) {
    add_figure(sum.requests, more.requests);
    add_figure(sum.input_tokens, more.input_tokens);
    add_figure(sum.output_tokens, more.output_tokens);
    add_figure(sum.cached_tokens, more.cached_tokens);
    add_figure(sum.took, more.took);
}

void add_line(LimitCost& sum, const LimitCost& more) {
    add_figure(sum.settled.millionths, more.settled.millionths);
    add_figure(sum.unsettled.millionths, more.unsettled.millionths);
}

void add_line(AgentCost& sum, const AgentCost& more) {
    add_figure(sum.runs, more.runs);
    add_figure(sum.took, more.took);
}

// The lines stay in the order of their names. Returns false if one does not fit.
template <class Line, class NamesOf>
bool add_lines(std::vector<Line>& sums, const std::vector<Line>& lines, const NamesOf& names_of) {
    bool fits = true;
    for (const Line& line : lines) {
        const auto place = std::ranges::lower_bound(sums, names_of(line), std::less{}, names_of);
        if (place != sums.end() && names_of(*place) == names_of(line)) {
            add_line(*place, line);
        } else if (sums.size() < cost_lines_max) {
            sums.insert(place, line);
        } else {
            fits = false;
        }
    }
    return fits;
}

void add_cost(TaskCost& sum, const TaskCost& own) {
    ++sum.tasks;
    add_figure(sum.input_tokens, own.input_tokens);
    add_figure(sum.output_tokens, own.output_tokens);
    const bool has_models = add_lines(sum.models, own.models, [](const ModelCost& line) {
        return std::tie(line.agent, line.model);
    });
    const bool has_limits = add_lines(sum.limits, own.limits, [](const LimitCost& line) {
        return std::tie(line.agent, line.limit);
    });
    const bool has_agents = add_lines(sum.agents, own.agents,
                                      [](const AgentCost& line) { return std::tie(line.agent); });
    if (!has_models || !has_limits || !has_agents) note_missing(sum, {sum.id, CostGap::too_large});
    for (const MissingCost& missing : own.missing) note_missing(sum, missing);
}

}  // namespace

void CostService::on(CallId call, const TaskCostAsk& ask, const Turn& turn) {
    if (walks_.size() >= cost_walks_max) return turn.out.answer(call, too_many_calls());
    walks_[call] = {turn.now.boot_time + cost_read_within, {{ask.task}}};
    read_on(call, turn);
}

void CostService::read_on(CallId call, const Turn& turn) {
    Walk& walk = walks_.at(call);
    while (!walk.unread.empty() && (walk.reads == 0 || reads_ < cost_reads_max)) {  // I2
        if (turn.now.boot_time >= walk.until || walk.cost.tasks + walk.reads >= costed_tasks_max) {
            note_missing(walk.cost, {walk.cost.id, CostGap::too_large});
            walk.unread.clear();
            break;
        }
        ++walk.reads;
        ++reads_;
        const Unread read = std::move(walk.unread.front());
        walk.unread.pop_front();
        calls_.ask(SpendingAsk{read.task},
                   [this, call, read](const Result<TaskSpending>& found, const Turn& later) {
                       on_read(call, read, found, later);
                   });
    }
    if (walk.reads == 0)
        turn.out.answer(call, Ok{cost_of(std::move(walks_.extract(call).mapped()))});
}

void CostService::on_read(CallId call, const Unread& read, const Result<TaskSpending>& found,
                          const Turn& turn) {
    --reads_;
    const auto known = walks_.find(call);
    if (known == walks_.end()) return;
    Walk& walk = known->second;
    --walk.reads;
    if (!found && read.parent.empty()) {  // I1
        walks_.erase(known);
        return turn.out.answer(call, Failed{found.error()});
    }
    if (!found) {
        const bool is_gone = found.error().code == ErrorCode::not_found;
        note_missing(walk.cost, is_gone ? MissingCost{read.parent, CostGap::forgotten}
                                        : MissingCost{read.task, CostGap::unreachable});
        return read_on(call, turn);
    }
    const TaskCost& own = found->own;
    if (read.parent.empty()) walk.cost = {own.id, own.state, own.took};
    add_cost(walk.cost, own);
    walk.tasks.emplace(std::pair(read.parent, found->offered_ms), own.tree.at(0))->second.parent =
        read.parent;
    for (ByteView ids = found->subtasks; !ids.empty(); ids = ids.subspan(TaskId::size))
        walk.unread.push_back({to_hex(ids.first(TaskId::size)), own.id});
    read_on(call, turn);
}

TaskCost CostService::cost_of(Walk walk) {
    std::vector<const CostedTask*> left;  // the next one is the last
    const auto add_subtasks = [&](const std::string& parent) {
        const auto first = walk.tasks.lower_bound({parent, 0});
        for (auto each = walk.tasks.upper_bound({parent, UINT64_MAX}); each != first;)
            left.push_back(&(--each)->second);
    };
    for (add_subtasks(""); !left.empty() && walk.cost.tree.size() < cost_lines_max;) {
        walk.cost.tree.push_back(*left.back());
        left.pop_back();
        add_subtasks(walk.cost.tree.back().id);
    }
    return std::move(walk.cost);
}

STARLING_REGISTER_SERVICE(CostService)

}  // namespace starling::node
