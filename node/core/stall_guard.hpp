// Decides when a node pauses itself because its disk has stalled, and what its clients get then.
//
//      working ──a commit is pending, and none ends for stalled_after──> stalled
//         ^─────────────────────────── a commit ends ───────────────────────┘
//
// While it is stalled, the driver gives its core no input and no tick. Peers see a paused process,
// which every duty already handles, so no service needs to know about the disk.
//
// Invariants:
//   I1  Only progress counts: a disk that ends commits is not stalled, however far it is behind.
//   I2  Time in which the process did not run does not count, because its disk thread did not run.
//   I3  A request that the core never saw fails with `changed: no`. One that it saw fails with
//       `changed: unknown`, unless it only reads.
//   I4  Subscriptions, held locks and the reports of workers outlast a stall, as they do a pause.
//
// Not thread safe.
#pragma once

#include "base/bytes.hpp"
#include "base/ids.hpp"
#include "base/moment.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

namespace starling::node {

inline constexpr Duration stalled_after = std::chrono::seconds{5};

class StallGuard {
public:
    // The last response to a call that the core has seen. The driver also ends it in the core.
    struct Abandoned {
        CallId call;
        Bytes response;
    };

    // With the numbers of the last batch that the journal got, and of the last durable one.
    void observe(std::uint64_t handed, std::uint64_t durable, BootTime now);

    [[nodiscard]] bool is_stalled() const { return waited_ >= stalled_after; }

    // For how long a commit has been pending while none has ended.
    [[nodiscard]] Duration waited() const { return waited_; }

    // When observe() is due at the latest.
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    // The core gets a call.
    void on_call(CallId call, ByteView request);

    // A response leaves. False: the call has ended or was abandoned, so nobody may get it.
    bool on_answer(CallId call, bool last);

    void on_call_ended(CallId call) { open_.erase(call); }

    // The open calls that do not outlast the stall, each once. REQUIRES: is_stalled().
    [[nodiscard]] std::vector<Abandoned> abandon_calls();

    // The response to a request that the core has not seen; nothing if the request waits for the
    // end of the stall. REQUIRES: is_stalled().
    [[nodiscard]] std::optional<Bytes> refusal_of(ByteView request) const;

private:
    struct OpenCall {
        std::uint16_t number = 0;
        bool has_items = false;
    };

    std::map<CallId, OpenCall> open_;
    bool has_new_calls_ = false;  // since abandon_calls()
    std::uint64_t durable_ = 0;
    std::optional<BootTime> observed_;  // set while a commit is pending
    Duration waited_{};
};

}  // namespace starling::node
