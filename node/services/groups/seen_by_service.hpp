// Writes with WriteOptions::seen_by: publishes the event, then waits for the consumer groups.
//
// Invariants:
//   I1  Once the event is published, every error says Changed::yes.
//
// Errors: not_seen, event_rejected, and those of a write. Not thread safe.
#pragma once

#include "node/calls/groups.hpp"
#include "node/calls/state.hpp"
#include "node/kit/service.hpp"

#include <map>

namespace starling::node {

class SeenByService final : public Service {
public:
    explicit SeenByService(const Cores& cores)
        : calls_(cores.calls), store_(cores.store), hooks_(cores.hooks) {}

    void write(CallId call, const WriteAsk& ask, const Turn& turn);
    void on_call_ended(CallId call) override;

    [[nodiscard]] WakeOn wakes_on() const override { return WakeOn::own_input; }

private:
    void await(CallId call, GroupSeenAsk seen, const Written& written);

    ServiceCalls& calls_;
    crdt::Store& store_;
    const WriteHooks& hooks_;
    std::map<CallId, CallId> inner_;  // the write or the wait, by the client's call
};

}  // namespace starling::node
