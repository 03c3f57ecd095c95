// The relay of a node: it joins callers to the connections that guests have parked with it.
//
//   accept ──> greeting ──┬── guest ──> parked ──call──> echoed ──┬──> splice
//                         └── caller ──> waiting ─────────────────┘
//
// Invariants:
//   I1  A relay never dials, and sees only what CURVE has encrypted between caller and guest.
//   I2  Only a member can be a guest, and a caller can reach only a guest.
//   I3  Every kind of connection has a bound (relay_host.cpp), and all but splices have a deadline.
//
// It runs in a thread of its own. One other thread opens, reviews and destroys it.
#pragma once

#include "base/ids.hpp"
#include "base/moment.hpp"
#include "runtime/transport/allow_list.hpp"
#include "runtime/transport/relay_greeting.hpp"
#include "runtime/transport/splice.hpp"
#include <starling/error.hpp>

#include <atomic>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

namespace starling::io {

class RelayHost {
public:
    // `allowed` outlives the relay. Errors: bad_address, address_in_use, cannot_listen.
    [[nodiscard]] static Result<std::unique_ptr<RelayHost>> open(const std::string& bind,
                                                                 const NodeId& self,
                                                                 const MeshId& mesh,
                                                                 const AllowList& allowed);
    RelayHost(const RelayHost&) = delete;
    RelayHost& operator=(const RelayHost&) = delete;
    ~RelayHost();

    // The allow list has former members too. They stay guests long enough to hear of their removal.
    void review(BootTime now, const std::function<bool(const NodeId&)>& is_removed);

private:
    struct Arriving {
        Descriptor socket;
        BootTime deadline{};
        Bytes bytes{};
        RelayChallenge challenge{};
    };

    struct Parked {
        Descriptor socket;
        BootTime deadline{};
        Descriptor caller{};  // once the guest has been called
    };

    struct Guest {
        RelaySession session;
        BootTime heard{};
        std::vector<Parked> parked;
        std::deque<Arriving> callers;
        std::vector<Splice> splices;
    };

    RelayHost(Descriptor listener, const NodeId& self, const MeshId& mesh,
              const AllowList& allowed);

    void run();
    void wait(BootTime now);
    void accept(BootTime now);
    [[nodiscard]] bool greet(Arriving& arriving, BootTime now);
    void park(Arriving& arriving, const RelayGreeting& greeting, BootTime now);
    [[nodiscard]] bool serve(Guest& guest, BootTime now);
    [[nodiscard]] bool listen_to(Parked& parked, Guest& guest, BootTime now);
    [[nodiscard]] bool welcomes(const NodeId& node, BootTime now) const;

    Descriptor listener_;
    NodeId self_;
    MeshId mesh_;
    const AllowList& allowed_;
    PollRound round_;
    BootTime accepts_at_{};
    std::deque<Arriving> arriving_;
    std::size_t splices_ = 0;
    BootTime review_at_{};
    std::mutex mutex_;  // guards guests_ and removed_
    std::map<NodeId, Guest> guests_;
    std::map<NodeId, BootTime> removed_;  // since when
    Wake stop_;
    std::atomic<bool> is_stopping_{false};
    std::thread thread_;
};

}  // namespace starling::io
