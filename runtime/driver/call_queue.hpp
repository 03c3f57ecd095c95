// Calls on their way from programs' threads into the driver's, and their answers back.
//
//   post ──> take ──(driver)──> answer .. answer(last)         end_all: every caller hears the end
//
//   I1  Calls reach the driver in the order they were posted; so does the end of a call.
//   I2  At most calls_waiting_max wait; more are refused, ends of calls never.
//   I3  After close() nothing is taken any more.
//   I4  No lock is held while a caller is told: it may post again.
//
// Thread safe.
#pragma once

#include "base/bytes.hpp"
#include "base/ids.hpp"
#include "runtime/os/descriptor.hpp"

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

namespace starling::io {

// Receives one answer.  `body` is empty when the node closed before it could answer.  It runs on
// the driver's thread, must not block, and is not called again after `last`.
using AnswerSink = std::function<void(ByteView body, bool last)>;

inline constexpr std::size_t calls_waiting_max = 16'384;

struct PostedCall {
    CallId id;
    Bytes request;
    bool has_ended = false;  // the caller is gone
};

class CallQueue {
public:
    // A zero id: closed, or too many wait.
    [[nodiscard]] CallId post(Bytes request, AnswerSink sink) {
        std::unique_lock lock(mutex_);
        if (closed_ || calls_.size() >= calls_waiting_max) return {};
        const CallId id{++last_id_};
        calls_.push_back({id, std::move(request)});
        sinks_.emplace(id, std::make_shared<const AnswerSink>(std::move(sink)));
        lock.unlock();
        wake_.ring();
        return id;
    }

    void post_end(CallId id) {
        const std::scoped_lock lock(mutex_);
        if (closed_) return;
        calls_.push_back({id, {}, true});
        wake_.ring();
    }

    // Everything that waits; quietens the descriptor.
    [[nodiscard]] std::vector<PostedCall> take() {
        wake_.quiet();
        const std::scoped_lock lock(mutex_);
        return std::exchange(calls_, {});
    }

    // Does nothing when the caller is gone.
    void answer(CallId id, ByteView body, bool last) {
        std::shared_ptr<const AnswerSink> sink;
        {
            const std::scoped_lock lock(mutex_);
            const auto found = sinks_.find(id);
            if (found == sinks_.end()) return;
            sink = found->second;
            if (last) sinks_.erase(found);
        }
        (*sink)(body, last);
    }

    // False: it had ended.
    bool forget(CallId id) {
        const std::scoped_lock lock(mutex_);
        return sinks_.erase(id) == 1;
    }

    void close() {
        const std::scoped_lock lock(mutex_);
        closed_ = true;
    }

    // Closes, and ends what is open with an empty answer.
    void end_all() {
        std::map<CallId, std::shared_ptr<const AnswerSink>> open;
        {
            const std::scoped_lock lock(mutex_);
            closed_ = true;
            for (const PostedCall& call : calls_) {
                if (call.has_ended) sinks_.erase(call.id);
            }
            open.swap(sinks_);
        }
        for (const auto& [id, sink] : open) (*sink)({}, true);
    }

    // Calls without their last answer.
    [[nodiscard]] std::size_t open() const {
        const std::scoped_lock lock(mutex_);
        return sinks_.size();
    }

    [[nodiscard]] int fd() const { return wake_.fd(); }

    void ring() const { wake_.ring(); }

private:
    mutable std::mutex mutex_;
    std::vector<PostedCall> calls_;
    std::map<CallId, std::shared_ptr<const AnswerSink>> sinks_;
    std::uint64_t last_id_ = 0;
    bool closed_ = false;
    Wake wake_;
};

}  // namespace starling::io
