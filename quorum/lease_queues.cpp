#include "quorum/lease_queues.hpp"

#include "base/limits.hpp"
#include "quorum/names.hpp"

#include <algorithm>
#include <utility>

namespace starling::quorum {
LeaseQueues::Queue* LeaseQueues::current(std::string_view name, BootTime now) {
    const auto found = queues_.find(name);
    if (found == queues_.end()) return nullptr;
    std::erase_if(found->second, [&](const auto& each) { return each.second.until <= now; });
    if (!found->second.empty() && registers_.acceptor() != nullptr) return &found->second;
    queues_.erase(found);
    return nullptr;
}

std::optional<NodeId> LeaseQueues::first_of(const Queue* queue) {
    if (queue == nullptr) return std::nullopt;
    const auto place = [](const auto& each) { return each.second.place; };
    return std::ranges::min_element(*queue, {}, place)->first;
}

void LeaseQueues::on_wanted(const NodeId& from, const LeaseWanted& message, BootTime now,
                            Effects& out) {
    if (registers_.acceptor() == nullptr) return;
    const std::string& name = message.name;
    const Waiter waiter{message.place, message.place == 0 ? now : now + place_kept};
    const auto before = first_of(current(name, now));
    if (!before && queues_.size() >= limits::leases_observed) {
        std::erase_if(queues_, [&](const auto& each) {
            return std::ranges::all_of(each.second,
                                       [&](const auto& one) { return one.second.until <= now; });
        });
        // Without room for its queue, each waiter for a lease counts as the first.
        if (queues_.size() >= limits::leases_observed) {
            return tell(from, name, {{from, waiter}}, now, out);
        }
    }
    queues_[name][from] = waiter;
    const Queue* queue = current(name, now);
    if (queue == nullptr) return;
    if (message.place != 0) tell(from, name, *queue, now, out);
    const NodeId first = *first_of(queue);
    if (first != before && first != from) tell(first, name, *queue, now, out);
}

void LeaseQueues::before_prepare(const NodeId& from, const std::string& register_name, BootTime now,
                                 Effects& out) {
    const std::string_view name = leased_name(register_name);
    if (const Queue* queue = current(name, now)) tell(from, name, *queue, now, out);
}

void LeaseQueues::after_accept(const NodeId& from, const std::string& register_name, BootTime now,
                               Effects& out) {
    const std::string_view name = leased_name(register_name);
    const Queue* queue = current(name, now);
    if (queue == nullptr) return;
    tell(from, name, *queue, now, out);
    if (const NodeId first = *first_of(queue); first != from) tell(first, name, *queue, now, out);
}

void LeaseQueues::tell(const NodeId& node, std::string_view name, const Queue& queue, BootTime now,
                       Effects& out) const {
    LeaseQueue message{.name = std::string(name), .is_first = first_of(&queue) == node};
    for (const auto& [other, waiter] : queue) {
        if (other == node) message.place = waiter.place;
        if (other != node) message.last = std::max(message.last, waiter.place);
    }
    const Acceptor& acceptor = *registers_.acceptor();
    const std::string register_name = lease_name(message.name);
    message.round = acceptor.promised(register_name).round;
    const auto [lease, since] = acceptor.lease_under(register_name);
    if (lease != nullptr && !lease->released) {
        message.left = std::max(taken_after(lease->term) - (now - since), Duration{});
        if (lease->holder.node == node) message.session = lease->holder.session;
    }
    out.send(node, message);
}

}  // namespace starling::quorum
