// One end of the connection between a node and a client of connect(), with its own thread.
//
//   frame = [size of the body: u32][kind: u8][call: u64][body]      numbers are little-endian
//
// Invariants:
//   I1  send() never blocks. Frames leave in the order in which they were sent.
//   I2  Frames that arrived before the peer closed are all delivered, before on_end.
//   I3  The listener runs on the socket's thread only, and on_end is the last thing it receives.
//
// Thread safe.
#pragma once

#include "base/bytes.hpp"
#include "base/fields.hpp"
#include "base/ids.hpp"
#include "base/moment.hpp"
#include "runtime/os/descriptor.hpp"

#include <atomic>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>

namespace starling::io {

enum class LocalFrame : std::uint8_t {
    call,     // from the client: an encoded request
    end,      // from the client: it has lost interest in this call
    item,     // an encoded response; more follow
    last,     // the last response of a call
    state,    // a LocalNodeState: the first frame from the node, and then one every second
    goodbye,  // an encoded Failed: why the node serves this client no more
};

struct LocalNodeState {
    NodeId id;
    std::string bound;
    bool ready = false;
    bool healthy = false;

    STARLING_FIELDS(id, bound, ready, healthy)
};

class FrameSocket {
public:
    class Listener {
    public:
        Listener() = default;
        Listener(const Listener&) = delete;
        Listener& operator=(const Listener&) = delete;
        virtual ~Listener() = default;

        virtual void on_frame(LocalFrame kind, CallId call, ByteView body) = 0;

        virtual void on_second() {}

        virtual void on_end() = 0;
    };

    // The socket must be non-blocking. Throws std::system_error, and so does start().
    explicit FrameSocket(std::shared_ptr<Descriptor> socket) : socket_(std::move(socket)) {}

    FrameSocket(const FrameSocket&) = delete;
    FrameSocket& operator=(const FrameSocket&) = delete;
    ~FrameSocket();

    // The listener must own this object. The thread keeps both alive until on_end has returned.
    void start(std::shared_ptr<Listener> listener);

    void send(LocalFrame kind, CallId call, ByteView body);
    [[nodiscard]] std::size_t queued_bytes() const;
    [[nodiscard]] std::uint64_t sent_bytes() const;

    // Frees the queue, except for the frames that are about to leave.
    void drop_backlog();

    // Ends the connection once the queue is sent, or at the deadline.
    void finish(BootTime deadline);

    // Waits until on_end has returned. On the socket's own thread it returns at once.
    void join();

private:
    void run(Listener& listener);
    [[nodiscard]] bool receive(Listener& listener);  // false: the connection is over
    void flush();                                    // the lock is held

    const std::shared_ptr<Descriptor> socket_;
    const Wake wake_;
    Bytes input_;  // only the thread uses it

    mutable std::mutex lock_;
    Bytes output_;
    std::size_t sent_ = 0;       // of output_
    std::deque<Bytes> backlog_;  // whole frames behind a long output_, which must not be moved
    std::size_t backlog_bytes_ = 0;
    std::uint64_t all_sent_ = 0;
    std::optional<BootTime> finish_by_;

    std::mutex join_lock_;
    std::thread thread_;
    std::atomic<std::thread::id> thread_id_{};
};

}  // namespace starling::io
