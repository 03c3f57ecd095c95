#include "node/calls/policy.hpp"
#include "node/calls/state.hpp"
#include "runtime/api/node_inside.hpp"

namespace starling {
Pending<Written> Node::write(const std::vector<WriteStep>& steps, const WriteOptions& options) {
    return inside_->ask(node::WriteAsk{steps, options});
}

Pending<Written> Node::set(const std::string& key, const Value& value,
                           const WriteOptions& options) {
    return write({WriteStep::set(key, value)}, options);
}

Pending<Written> Node::del(const std::string& key, const WriteOptions& options) {
    return write({WriteStep::del(key)}, options);
}

Pending<Written> Node::add(const std::string& key, std::int64_t amount,
                           const WriteOptions& options) {
    return write({WriteStep::add(key, amount)}, options);
}

Pending<Written> Node::insert(const std::string& key, const Value& element,
                              const WriteOptions& options) {
    return write({WriteStep::insert(key, element)}, options);
}

Pending<Written> Node::remove(const std::string& key, const Value& element,
                              const WriteOptions& options) {
    return write({WriteStep::remove(key, element)}, options);
}

Pending<Unit> Node::check_policy(const Value& policy, const WriteOptions& options) const {
    return inside_->ask(node::PolicyCheckAsk{policy, options},
                        [](const node::Done&) { return Unit{}; });
}

Pending<EntryPage> Node::get(const std::string& key, std::optional<KeyType> type) const {
    return inside_->ask(node::GetAsk{key, type});
}

Pending<EntryPage> Node::latest(const std::string& key, Time timeout) const {
    return inside_->ask(node::LatestAsk{key, timeout});
}

Pending<EntryPage> Node::list(const std::string& prefix, const std::string& after,
                              std::uint32_t max) const {
    return inside_->ask(node::ListAsk{prefix, after, max});
}

Pending<ContestPage> Node::contests(const std::string& prefix, const std::string& after,
                                    std::uint32_t max) const {
    return inside_->ask(node::ContestsAsk{prefix, after, max});
}

Pending<HistoryPage> Node::history(const std::string& key, const std::string& after,
                                   std::uint32_t max) const {
    return inside_->ask(node::HistoryAsk{key, after, max});
}

Result<Watch> Node::watch(const std::string& prefix, StateHandler handler, WatchFrom from) {
    const node::WatchAsk ask{prefix, from == WatchFrom::now};
    return inside_->subscribe(node::request_bytes(ask), detail::event_of<StateChange>,
                              detail::deliver_to<StateChange>(std::move(handler)));
}

}  // namespace starling
