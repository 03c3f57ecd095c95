#include "cli/task_steps/slot_loan.hpp"

#include "cli/client/remote.hpp"
#include "server/common/json.hpp"
#include "server/documents/fields.hpp"
#include "server/http/client.hpp"

namespace starling::cli {

Result<std::string> path_of_award(const Value& award) {
    constexpr std::string_view local = "unix:";
    const std::string node = text_at(award, "node");
    if (node.starts_with(local)) return node.substr(local.size());
    return open_url(node);
}

// A pinned program holds a lease, for which the task in its slot might wait.
void SlotLoan::lend_if_due() {
    if (is_lent_ || std::chrono::steady_clock::now() - since_ < std::chrono::seconds(1)) return;
    if (log_.is_held(RunLog::Mark::step) || log_.is_held(RunLog::Mark::pin)) return;
    is_lent_ = true;
    static_cast<void>(tell_node(true));
}

// A node that has restarted has forgotten the loan.
bool SlotLoan::reclaim() {
    if (!is_lent_) return true;
    const auto report = tell_node(false);
    is_lent_ = report && !flag_at(*report, "counts");
    return !is_lent_;
}

Result<Value> SlotLoan::tell_node(bool yields) {
    const Value award = log_.last("award");
    const auto path = path_of_award(award);
    if (!path) return tl::unexpected(path.error());
    return HttpClient(*path, std::chrono::seconds(5))
        .post("/v1/tasks/" + text_at(award, "id") + "/yield",
              Value::Map{{"epoch", at(award, "epoch")}, {"yields", yields}, {"slot", true}});
}

}  // namespace starling::cli
