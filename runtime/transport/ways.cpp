#include "runtime/transport/ways.hpp"

#include <algorithm>
#include <cerrno>
#include <utility>

namespace starling::io {

Ways::Ways(std::vector<Endpoint> all, bool is_remembered)
    : left_(std::move(all)), is_remembered_(is_remembered) {
    std::ranges::reverse(left_);
}

std::optional<Endpoint> Ways::next() {
    if (left_.empty()) return std::nullopt;
    const Endpoint next = left_.back();
    left_.pop_back();
    return next;
}

void Ways::note(Probe::Outcome failed) {
    if (is_remembered_ && failed.news == node::LinkNews::refused) {
        failed.news = node::LinkNews::unreachable;  // I2
    }
    const bool tells_more = !worst_ || worst_->news == node::LinkNews::refused;  // I1
    if (tells_more) worst_ = failed;
}

Probe::Outcome Ways::verdict() const {
    return worst_.value_or(Probe::Outcome{node::LinkNews::unreachable, EHOSTUNREACH});
}

}  // namespace starling::io
