// The driver's thread: turns of NodeCore, one after another.
//
// wait ─> release ─> health ─> links ─> frames ─> calls ─> fetched ─> tick ─> carry out ─> release
//
// Invariants:
//   I1  A turn takes in a bounded amount: limits::frames_per_turn, limits::calls_per_turn.
//   I2  Of what a turn wants, links change first, then frames leave that promise nothing.  Frames
//       and answers that promise something leave, in order, once everything handed to the journal
//       up to that turn is durable.
//   I3  A frame of this node to itself waits for its gate like any other, then comes in next turn.
//   I4  After stop() was asked for, the loop ends when the journal has everything, or the time is
//       over.
//   I5  A loop that cannot keep what it promises ends by itself: open calls get no answer, nothing
//       that waits for the disk leaves, and `on_failure` is told why, once, from any thread.
//   I6  Every frame and call of a turn had arrived when the turn read the clock.
//   I7  While the disk has stalled, the loop only refuses calls (node/core/stall_guard.hpp).
//
// Made by one thread, then run() by one other; the numbers, call queue and stop() by any.
#pragma once

#include "base/crypto.hpp"
#include "node/core/core.hpp"
#include "node/core/stall_guard.hpp"
#include "runtime/driver/call_queue.hpp"
#include "runtime/driver/journal_thread.hpp"
#include "runtime/driver/memory_budget.hpp"
#include "runtime/driver/own_address.hpp"
#include "runtime/driver/peer_file.hpp"
#include "runtime/driver/swap_file.hpp"
#include "runtime/driver/trace_log.hpp"
#include "runtime/driver/turn_store.hpp"
#include "runtime/driver/watchdog.hpp"
#include "runtime/os/poller.hpp"
#include "runtime/transport/relay_guest.hpp"
#include "runtime/transport/relay_host.hpp"
#include "runtime/transport/transport.hpp"

#include <atomic>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

namespace starling::io {

struct LoopNumbers {
    Duration oldest_batch{};
    Duration last_turn{};
    Duration longest_turn{};
    std::uint64_t turns = 0;
    std::uint64_t batches = 0;
    std::uint64_t batches_waiting = 0;
    std::uint64_t calls_open = 0;
    TransportNumbers transport;
};

// Something became readable, and the turn that follows will look at it anyway.
class Nudge final : public Watcher {
public:
    void on_ready() override {}
};

class DriverLoop {
public:
    // Gets NodeCore::rival_addresses(), and returns the error with which the loop ends.
    using OnSuperseded = std::function<Error(const std::vector<std::string>& rival)>;

    struct Parts {
        std::unique_ptr<Poller> poller;
        std::unique_ptr<Transport> transport;
        std::unique_ptr<journal::Journal> journal;
        TraceLog* log = nullptr;  // outlives the loop
        std::string directory;    // whose disk the watchdog looks at
        std::function<void(const Error& why)> on_failure;
        OnSuperseded on_superseded;
        Duration turn_within = limits::turn_within;
        std::shared_ptr<OwnAddress> address{};
        std::optional<PeerFile> peer_file{};  // if the mesh file names only this node
        std::unique_ptr<RelayHost> relay{};   // uses `transport`
        std::unique_ptr<RelayGuest> guest{};
    };

    // Makes the core from what the journal holds.
    DriverLoop(Parts parts, node::Setup setup);
    ~DriverLoop();

    // The first read that failed while the core was made, or its must_stop(): do not run().
    [[nodiscard]] const std::optional<Error>& read_failure() const { return read_failure_; }

    // Until stop(); then ends open calls and the transport, for most of the time that it gave.
    void run();
    void stop(Duration within);
    void end_by_itself(const Error& why);  // I5

    [[nodiscard]] CallQueue& calls() { return calls_; }

    [[nodiscard]] bool ready() const { return ready_.load(); }

    // Whether it turned within limits::turn_healthy_within.
    [[nodiscard]] bool is_turning() const;

    [[nodiscard]] LoopNumbers numbers() const;

    [[nodiscard]] const JournalThread& journal() const { return *journal_; }

    [[nodiscard]] const std::shared_ptr<MemoryBudget>& memory() const { return memory_; }

    // See JournalThread::copy_to().
    void copy_journal(std::string path, JournalThread::OnCopied done, journal::Backup::Mark mark) {
        journal_->copy_to(std::move(path), std::move(done), std::move(mark));
    }

private:
    void turn();
    [[nodiscard]] bool waits_for_disk();
    void refuse_calls();
    void wait();
    [[nodiscard]] std::optional<BootTime> wake_at() const;
    node::Backlog take_in(Moment now, Effects& out);
    node::Backlog take_calls(Moment now, Effects& out);
    void take_fetched(Moment now, Effects& out);
    void take_call(const PostedCall& call, Moment now, Effects& out);
    void end_call(CallId call);
    void tell_health(Moment now, Effects& out);
    [[nodiscard]] std::uint64_t measure_memory(BootTime now);

    void carry_out(TurnStore::Turn turn, Moment now);
    void order_fetches(const Effects& turn);
    void send(const Effects& turn, Gate gate, Moment now);
    void keep_own(Kind kind, ByteView body, Moment now);
    void answer(const Effects& turn, Gate gate);
    void release(Moment now);
    void finish();
    void follow_address(Moment now, Effects& out);
    void return_memory();
    void give_way(Boot boot);
    [[nodiscard]] WatchdogOptions watching(const Parts& parts);
    void publish(Moment now, Duration worked);

    std::unique_ptr<Poller> poller_;
    std::unique_ptr<Transport> transport_;
    std::unique_ptr<RelayHost> relay_;
    std::unique_ptr<RelayGuest> guest_;
    TraceLog& log_;
    std::shared_ptr<OwnAddress> address_;
    std::optional<PeerFile> peer_file_;
    Verifier verifier_;
    TurnStore turns_;
    std::optional<Error> read_failure_;
    std::shared_ptr<MemoryBudget> memory_ = std::make_shared<MemoryBudget>();
    SwapFile swap_;  // the core uses it
    std::unique_ptr<node::NodeCore> core_;
    CallQueue calls_;
    std::atomic<bool> stopping_{false};
    std::atomic<bool> ready_{false};
    std::size_t values_peak_ = 0;  // since memory was last returned; only the loop uses it
    std::atomic<bool> failed_{false};
    std::atomic<unsigned> silent_rounds_{0};
    std::function<void(const Error& why)> on_failure_;
    OnSuperseded on_superseded_;
    std::unique_ptr<JournalThread> journal_;  // these two use what stands above
    std::unique_ptr<Watchdog> watchdog_;
    Nudge nudge_;
    node::StallGuard stall_;
    Poller stall_poller_;  // without the sockets, which stay readable in a stall

    std::deque<PostedCall> waiting_calls_;
    std::vector<Bytes> own_frames_;  // of this node to itself: the next turn takes them in
    std::uint64_t handed_ = 0;       // number of the last batch
    node::Backlog backlog_ = node::Backlog::drained;
    Duration last_turn_{};
    BootTime calm_at_{};  // when the memory was last not low

    std::atomic<Duration> stop_within_{Duration{0}};
    mutable std::mutex numbers_mutex_;
    LoopNumbers numbers_;
};

}  // namespace starling::io
