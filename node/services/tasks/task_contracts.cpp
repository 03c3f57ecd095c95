// Tasks and results that break their contracts.
#include "node/kit/public_values.hpp"
#include "node/services/tasks/task_service.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

constexpr Duration contract_comes_within = std::chrono::seconds{1};

}  // namespace

bool TaskService::refuses_offer(CallId call, const std::string& skill, const Value& payload,
                                const Turn& turn) {
    const auto fault = rules_.fault_in(Governed::tasks, skill, payload);
    if (fault) turn.out.answer(call, Failed{*fault});
    return fault.has_value();
}

// I6.  Its node did not check it, or had other rules.
bool TaskService::refuses_assignment(const auction::Assignment& assignment, const Turn& turn) {
    const auction::Record& task = assignment.record;
    if (rules_.policy().contract_of(Governed::tasks, task.spec.skill) == nullptr) return false;
    const auto fault =
        rules_.fault_in(Governed::tasks, task.spec.skill, detail::unpacked(task.spec.payload));
    if (!fault) return false;
    auction::Fault why{fault->message, false, std::nullopt};
    if (fault->name == "contract_missing") why.retry_after = contract_comes_within;
    auctions_.fail({task.id, assignment.epoch}, why, free_worker(task.id), turn.now, turn.out);
    return true;
}

// I6.  Another attempt may do better.
bool TaskService::refuses_result(CallId call, const auction::Award& award, const Value& result,
                                 const Turn& turn) {
    const auto busy = std::ranges::find_if(
        busy_, [&](const auto& each) { return each.second.task == award.task; });
    if (busy == busy_.end()) return false;
    auto fault = rules_.fault_in(Governed::results, busy->second.skill, result);
    if (!fault) return false;
    auctions_.fail(award, {fault->message, true, std::nullopt}, free_worker(award.task), turn.now,
                   turn.out);
    fault->changed = Changed::yes;
    turn.out.answer(call, Failed{std::move(*fault)});
    return true;
}

}  // namespace starling::node
