#include "auction/interfaces/duties.hpp"

#include "auction/auctions_step.hpp"

#include <algorithm>
#include <utility>

namespace starling::auction {
namespace {

// The coordinator may be outbid without this voter hearing of it.
constexpr Duration wakeup_repeated_after = std::chrono::seconds{5};
constexpr Duration wakeup_postponed_by = std::chrono::milliseconds{2};

}  // namespace

Duties::Duties(Auctions& core)
    : core_(core),
      members_(core.members_),
      custodian_(core.custodian_),
      announcer_(core.announcer_) {}

void Duties::rouse(const TaskId& task, const Epoch& epoch, Effects& out) const {
    std::vector<NodeId> voters = members_.custodians_of_key(task);
    std::erase_if(voters, [&](const NodeId& node) { return !members_.is_alive(node); });
    out.send_all(voters, Progress{{{task, epoch, DutyNote::roused}}});
}

void Duties::wake(Custody custody, Wakeup wakeup, Moment now, Effects& out) {
    const TaskId& task = custody.record.id;
    if (!custodian_.is_suspended_under(task, custody.highest)) return;
    custody.deadline = custodian_.deadline_of(task);  // a time jump may have moved it since
    core_.step(now, out, [&] {
        const bool has_begun = announcer_.wake(custody, std::move(wakeup), now, out);
        const Work* busy = has_begun ? nullptr : announcer_.work_of(task);
        // This node's coordinator is usually about to finish its write, but may lack a majority.
        const Duration rest = busy == nullptr
                                  ? wakeup_repeated_after
                                  : std::clamp(now.boot_time - busy->since, wakeup_postponed_by,
                                               wakeup_repeated_after);
        alarms().look_at(task, now.boot_time + rest);
    });
}

void Duties::copy_task(const TaskId& task, Moment now, Effects& out) {
    if (votes()) core_.copying_.request(task, std::nullopt, now.boot_time, out);
}

}  // namespace starling::auction
