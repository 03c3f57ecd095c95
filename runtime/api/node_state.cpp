#include "runtime/api/node_inside.hpp"

namespace starling {
Pending<Written> Node::write(const std::vector<WriteStep>& steps, const WriteOptions& options) {
    return ask(calls::write(steps, options));
}

Pending<Written> Node::set(const std::string& key, const Value& value,
                           const WriteOptions& options) {
    return ask(calls::set(key, value, options));
}

Pending<Written> Node::del(const std::string& key, const WriteOptions& options) {
    return ask(calls::del(key, options));
}

Pending<Written> Node::add(const std::string& key, std::int64_t amount,
                           const WriteOptions& options) {
    return ask(calls::add(key, amount, options));
}

Pending<Written> Node::insert(const std::string& key, const Value& element,
                              const WriteOptions& options) {
    return ask(calls::insert(key, element, options));
}

Pending<Written> Node::remove(const std::string& key, const Value& element,
                              const WriteOptions& options) {
    return ask(calls::remove(key, element, options));
}

Pending<Unit> Node::check_policy(const Value& policy, const WriteOptions& options) const {
    return ask(calls::check_policy(policy, options));
}

Pending<EntryPage> Node::get(const std::string& key, std::optional<KeyType> type) const {
    return ask(calls::get(key, type));
}

Pending<EntryPage> Node::latest(const std::string& key, Time timeout) const {
    return ask(calls::latest(key, timeout));
}

Pending<EntryPage> Node::list(const std::string& prefix, const std::string& after,
                              std::uint32_t max, const ListOptions& options) const {
    return ask(calls::list(prefix, after, max, options));
}

Pending<ContestPage> Node::contests(const std::string& prefix, const std::string& after,
                                    std::uint32_t max) const {
    return ask(calls::contests(prefix, after, max));
}

Pending<HistoryPage> Node::history(const std::string& key, const std::string& after,
                                   std::uint32_t max) const {
    return ask(calls::history(key, after, max));
}

Result<Watch> Node::watch(const std::string& prefix, StateHandler handler, WatchFrom from) {
    return inside_->watch(calls::watch(prefix, from), std::move(handler));
}

}  // namespace starling
