// One call of a program on its way: what a Pending holds.
//
//   open ──answer (driver thread)──> answered ──wait() or the handler──> taken
//
// Invariants:
//   I1  A handler is posted to the inbox exactly once, whether it or the answer came first.
//   I2  In a child of fork() it ends with node_closed, and no lock is touched.
//
// Thread safe.
#pragma once

#include "base/bytes.hpp"
#include "node/client/questions.hpp"
#include "runtime/api/inbox.hpp"
#include <starling/pending.hpp>

#include <chrono>
#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>

namespace starling::detail {

// Of every call in a child of fork().
[[nodiscard]] Error closed_in_child();

class Call {
public:
    Call(std::shared_ptr<Inbox> inbox, bool may_change)
        : inbox_(std::move(inbox)), may_change_(may_change) {}

    Call(const Call&) = delete;
    Call& operator=(const Call&) = delete;
    ~Call();  // logs a failure that nothing has received

    // The answer's bytes; empty when the node closed.
    void answer(ByteView body);
    void fail(Error error);

    [[nodiscard]] Result<Bytes> wait(std::chrono::milliseconds timeout);
    [[nodiscard]] bool answered() const;

    using Handler = std::function<void(Result<Bytes>)>;
    void then(Handler handler);

private:
    void settle(Result<Bytes> reply);
    void post();  // the lock is held

    mutable std::mutex lock_;
    std::condition_variable changed_;
    std::optional<Result<Bytes>> reply_;
    Handler handler_;
    std::shared_ptr<Inbox> inbox_;
    bool may_change_;
    bool is_received_ = false;
};

}  // namespace starling::detail
