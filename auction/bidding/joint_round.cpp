#include "auction/bidding/joint_round.hpp"

#include "auction/bidding/matching.hpp"

#include <algorithm>
#include <map>

namespace starling::auction {
namespace {

constexpr std::size_t task_digits_shown = 8;

void explain_losers(JointTask& task, const std::map<WorkerKey, TaskId>& won) {
    for (std::size_t index = 0; index < task.ranking.choices; ++index) {
        Quote& row = task.ranking.table.rows[index];
        const auto other = won.find(row.key());
        if (other == won.end()) continue;
        if (other->second == task.id) return;  // the others rank lower anyway
        row.note = "it won task " + other->second.hex().substr(0, task_digits_shown) +
                   " instead, which was best for the joint round";
    }
}

}  // namespace

std::set<WorkerKey> assign_jointly(std::vector<JointTask>& tasks) {
    std::map<WorkerKey, std::size_t> columns;
    std::vector<std::vector<Pairing>> rows;
    for (const JointTask& task : tasks) {
        const auto age = static_cast<std::int64_t>(rows.size());
        std::vector<Pairing>& row = rows.emplace_back();
        // The other tasks cannot take all of so many choices, so a later one never helps.
        while (row.size() < std::min(task.ranking.choices, tasks.size())) {
            const Quote& quote = task.ranking.table.rows[row.size()];
            const auto place = static_cast<std::int64_t>(row.size());
            row.push_back({columns.try_emplace(quote.key(), columns.size()).first->second,
                           {task.turn, quote.score ? 0 : 1, quote.score.value_or(0), age, place}});
        }
    }
    const auto matched = cheapest_matching(rows, columns.size());
    std::vector<std::optional<std::size_t>> choices(tasks.size());
    std::map<WorkerKey, TaskId> won;
    std::set<WorkerKey> winners;
    for (std::size_t index = 0; index < tasks.size(); ++index) {
        if (!matched[index]) continue;
        const auto pairing = std::ranges::find(rows[index], *matched[index], &Pairing::column);
        choices[index] = static_cast<std::size_t>(pairing - rows[index].begin());
        const WorkerKey worker = tasks[index].ranking.table.rows[*choices[index]].key();
        won.emplace(worker, tasks[index].id);
        winners.insert(worker);
    }
    for (std::size_t index = 0; index < tasks.size(); ++index) {
        Ranking& ranking = tasks[index].ranking;
        explain_losers(tasks[index], won);
        ranking.withhold();
        if (!choices[index]) continue;
        // Any higher bid could change the best assignment.
        ranking.choose(*choices[index], ranking.table.rows[*choices[index]].score);
    }
    return winners;
}

}  // namespace starling::auction
