#include "runtime/transport/disturbances.hpp"

namespace starling::io {

void Disturbances::set(const NodeId& peer, const LinkRule& rule) {
    const std::scoped_lock held(lock_);
    if (rule.is_nothing())
        rules_.erase(peer);
    else
        rules_.insert_or_assign(peer, rule);
    count_ = rules_.size();
}

LinkRule Disturbances::of(const NodeId& peer, BootTime now) const {
    if (count_ == 0) return {};
    const std::scoped_lock held(lock_);
    const auto rule = rules_.find(peer);
    const bool over = rule == rules_.end() || (rule->second.until && now >= *rule->second.until);
    return over ? LinkRule{} : rule->second;
}

}  // namespace starling::io
