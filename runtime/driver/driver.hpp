// A running node: NodeCore with the sockets, disk, clocks and threads of this machine.
//
//   callers ──call()──> queue ─┐                       ┌─> journal thread ──durable──┐
//   transport ──frames, links──┤                       │                             v
//   clocks ────────────────────┴─> turn of NodeCore ───┴─> sends, answers: behind their gate
//
// Invariants:
//   I1  NodeCore is touched by the driver's thread alone, once open() returned.
//   I2  The driver waits for nothing but its poller: no disk, no name server, no caller.
//   I3  What a turn promises leaves after everything that was known then is durable.
//   I4  A failed commit closes the node: nothing may be said that was not kept.  So does a stalled
//       turn, and another process with this node's key.  The process goes on.
//   I5  A child of fork() has no driver: calls are refused there, and nothing waits.
//
// Thread safe: every method, from any thread; destruction by one thread, after all others are done.
#pragma once

#include "base/bytes.hpp"
#include "base/ids.hpp"
#include "base/limits.hpp"
#include "base/moment.hpp"
#include "base/trace.hpp"
#include "runtime/driver/call_queue.hpp"
#include "runtime/driver/startup.hpp"
#include "runtime/driver/trace_log.hpp"
#include "runtime/os/birthplace.hpp"
#include "runtime/transport/disturbances.hpp"
#include "runtime/transport/transport.hpp"
#include <starling/error.hpp>

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace starling::io {

class MemoryBudget;

// What the driver measures of itself, for /metrics.
struct DriverGauges {
    Duration oldest_batch{};  // age of the oldest batch that is not yet durable
    Duration last_turn{};     // work of the last turn, waiting excluded
    Duration longest_turn{};  // since open()
    std::uint64_t turns = 0;
    std::uint64_t batches = 0;  // handed to the journal
    std::uint64_t batches_waiting = 0;
    std::uint64_t commits = 0;  // each joins the batches that waited
    Duration journal_busy{};    // how long there was something to write or to read
    std::uint64_t calls_open = 0;
    std::uint64_t free_bytes = 0;  // of the data directory's file system
    std::uint64_t journal_bytes = 0;
    std::uint64_t log_lines_lost = 0;
    TransportNumbers transport;
};

class Driver {
public:
    // Opens identity, journal and transport, makes the core and starts to run.
    // Throws std::system_error when the process has too few descriptors or threads left.  Errors:
    // those of runtime/identity/identity.hpp, runtime/identity/mesh_file.hpp, journal/journal.hpp
    // and check_rival(), and mesh_foreign when the data directory belongs to another mesh.  On
    // failure nothing runs; keys and directory may have been made, and the boot number used up.
    [[nodiscard]] static Result<std::unique_ptr<Driver>> open(const DriverOptions& options);

    // close(), its result ignored.
    ~Driver();

    // Asks the node: the request begins with its CallKind.  A zero id means that the node is closed
    // or that calls_waiting_max calls wait: nothing happened, `sink` is not called.
    [[nodiscard]] CallId call(Bytes request, AnswerSink sink);

    // The caller lost interest: after answers that are on their way `sink` is not called any more.
    void end_call(CallId call);

    // Copies the journal to a new file while the node runs: everything that was durable when it was
    // asked for is in it.  `done` hears once, on a thread of the driver.  Errors: those of
    // journal/backup.hpp, node_closed.
    void copy_journal(std::string path, std::function<void(const Result<void>&)> done);

    // Stops within the time given: what was handed to the journal is made durable, open calls
    // end with an empty answer.  To leave the mesh is a call to make before.  Error failed
    // `close_late` when the disk did not finish in time: writes not answered may be lost, the
    // threads go on without the driver until the disk lets go.  Calling it again does nothing.
    // Gives the error for which the node closed by itself, if it did.
    Result<void> close(Duration within = limits::close_within);

    // Closes the node as a failure does (I4), and does not wait. Not for a child of fork().
    void fail(const Error& why);

    [[nodiscard]] const NodeId& id() const;
    [[nodiscard]] Boot boot() const;
    [[nodiscard]] const MeshId& mesh() const;
    [[nodiscard]] const std::string& mesh_name() const;

    // Where the node listens, and where it says to others that it does.
    [[nodiscard]] const std::string& bound_address() const;
    [[nodiscard]] std::vector<std::string> addresses() const;

    // The disturbed links of this node; see runtime/transport/disturbances.hpp.
    [[nodiscard]] Disturbances& disturbances() const;

    [[nodiscard]] bool ready() const;       // NodeCore::ready() after the last turn
    [[nodiscard]] bool is_turning() const;  // within limits::turn_healthy_within
    [[nodiscard]] bool closed() const;      // or about to, by itself, or in a child of fork()

    // Why it closed by itself; nothing: it did not.
    [[nodiscard]] std::optional<Error> failure() const;

    [[nodiscard]] bool is_in_child() const { return birthplace_.is_left(); }

    // How often each event of all_events() happened since open(), in its order.
    [[nodiscard]] std::vector<std::uint64_t> event_counts() const;
    [[nodiscard]] DriverGauges gauges() const;
    [[nodiscard]] const std::shared_ptr<MemoryBudget>& memory() const;
    [[nodiscard]] LogHandler log_writer() const;  // see TraceLog::writer

private:
    struct Parts;

    explicit Driver(std::shared_ptr<Parts> parts);

    Birthplace birthplace_;
    std::shared_ptr<Parts> parts_;  // the driver's thread holds them too: a late one ends with them
};

}  // namespace starling::io
