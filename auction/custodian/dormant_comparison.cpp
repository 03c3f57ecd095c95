#include "auction/custodian/dormant_comparison.hpp"

#include "auction/messages/messages.hpp"
#include "base/limits.hpp"

namespace starling::auction {
namespace {

constexpr Duration dormant_page_period = std::chrono::milliseconds{500};
constexpr Duration dormant_round_period = std::chrono::minutes{1};

}  // namespace

void DormantComparison::before_put(BootTime now) {
    if (!is_needed()) compare_at_ = std::max(compare_at_, now + dormant_page_period);
}

void DormantComparison::on_tick(BootTime now, Effects& out) {
    if (!is_needed() || now < compare_at_) return;
    Progress page;
    auto row = dormant_.rows().upper_bound(compared_);
    for (; row != dormant_.rows().end() && page.duties.size() < limits::list_entries; ++row) {
        if (!row->second.is_suspended) continue;
        page.duties.push_back({row->first, dormant_.epoch_of(row->second), DutyNote::suspended});
    }
    const bool has_more = row != dormant_.rows().end();
    compared_ = has_more ? page.duties.back().task : TaskId{};
    compare_at_ = now + (has_more ? dormant_page_period : dormant_round_period);
    for (const NodeId& voter : members_.seats().seated) {
        const bool is_asked = voter != members_.self() && members_.is_alive(voter);
        if (is_asked && !page.duties.empty()) out.send(voter, page);
    }
}

bool DormantComparison::is_needed() const {
    return dormant_.suspended_count() > 0 && members_.seats().size > 1;
}

}  // namespace starling::auction
