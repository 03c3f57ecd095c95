// Tasks and results that break their contracts.
#include "node/kit/public_values.hpp"
#include "node/services/tasks/worker_service.hpp"

#include <utility>

namespace starling::node {
namespace {

constexpr Duration contract_comes_within = std::chrono::seconds{1};

}  // namespace

// I5. Its node did not check it, or had other rules.
bool WorkerService::refuses_assignment(const auction::Assignment& assignment, const Turn& turn) {
    const auction::Record& task = assignment.record;
    if (rules_.policy().contract_of(Governed::tasks, task.spec.skill) == nullptr) return false;
    const auto fault =
        rules_.fault_in(Governed::tasks, task.spec.skill, detail::unpacked(task.spec.payload));
    if (!fault) return false;
    auction::Fault why{fault->message, false, std::nullopt};
    if (fault->name == "contract_missing") why.retry_after = contract_comes_within;
    auctions_.fail({task.id, assignment.epoch}, why, free_slot({task.id, assignment.epoch}),
                   turn.now, turn.out);
    return true;
}

// I5. Another attempt may do better.
bool WorkerService::refuses_result(CallId call, const auction::Award& award, const Value& result,
                                   const Turn& turn) {
    const auto busy = slot_of(award);
    if (busy == busy_.end()) return false;
    auto fault = rules_.fault_in(Governed::results, busy->second.skill, result);
    if (!fault) return false;
    auctions_.fail(award, {fault->message, true, std::nullopt}, free_slot(award), turn.now,
                   turn.out);
    fault->changed = Changed::yes;
    turn.out.answer(call, Failed{std::move(*fault)});
    return true;
}

}  // namespace starling::node
