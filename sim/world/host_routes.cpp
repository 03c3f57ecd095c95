// How a host passes frames to its router and from it, and shows them to the watcher.
#include "node/links/envelope.hpp"
#include "sim/world/host.hpp"

namespace starling::sim {

bool Host::route(const HeldFrame& frame, Duration now) {
    if (!core_->route(frame.to, frame.kind, around_.bodies.view(frame.body), moment(now))) {
        return false;
    }
    wake_at(next_deadline(), now);
    return true;
}

void Host::take_routed(Duration now) {
    for (const node::RoutedFrame& inner : core_->take_routed()) {
        if (!core_->is_removed(inner.from)) {
            const Bodies::Handle body = around_.bodies.add(node::body_of(inner.frame));
            around_.watcher.on_heard(told(inner.from, Kind{inner.frame[1]}, body, now));
            around_.bodies.release(body);
        }
        core_->on_frame(inner.from, inner.frame, moment(now), effects_);
    }
}

Told Host::told(const NodeId& peer, Kind kind, Bodies::Handle body, Duration now) const {
    return {.host = setup_.number,
            .peer = peer,
            .kind = kind,
            .body = around_.bodies.view(body),
            .number = around_.bodies.number_of(body),
            .batch = disk_.written(),
            .durable = disk_.durable(),
            .now = now,
            .made = now};
}

}  // namespace starling::sim
