// Chooses the custodians that a coordinator asks at each stage of a task, and builds the requests.
// It never changes the task.
//
// Not thread safe.
#pragma once

#include "auction/announcer/work.hpp"
#include "auction/task/members.hpp"
#include "base/effects.hpp"

#include <vector>

namespace starling::auction {

class CustodianRequests {
public:
    explicit CustodianRequests(const Members& members) : members_(members) {}

    void ask_self_once(bool once) { asks_self_once_ = once; }

    [[nodiscard]] static bool is_thrifty(const Work& work);
    [[nodiscard]] std::vector<NodeId> audience(const Work& work, BootTime now) const;
    void send_one(const Work& work, const NodeId& to, BootTime now, Effects& out) const;
    void send_record(const Work& work, const NodeId& to, BootTime now, Effects& out) const;
    void withdraw(const Work& work, Effects& out) const;
    void spread_accepted(const Work& work, const Held& held, Effects& out) const;

private:
    const Members& members_;
    bool asks_self_once_ = false;
};

}  // namespace starling::auction
