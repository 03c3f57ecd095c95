// The requests of a rolling upgrade.
#include "node/calls/upgrade.hpp"
#include "node/client/questions.hpp"
#include <starling/upgrade.hpp>

namespace starling::calls {

Request<UpgradeStatus> upgrade_status() {
    return detail::request_of(node::UpgradeStatusAsk{});
}

Request<UpgradeStatus> finish_upgrade(const UpgradeOptions& options) {
    return detail::request_of(node::UpgradeFinishAsk{options});
}

Request<UpgradeStatus> cancel_upgrade(std::chrono::nanoseconds timeout) {
    return detail::request_of(node::UpgradeCancelAsk{timeout});
}

}  // namespace starling::calls
