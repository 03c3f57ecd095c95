#include "runtime/api/pending.hpp"

#include "runtime/os/clocks.hpp"
#include <starling/trace.hpp>

#include <utility>

namespace starling::detail {
namespace {

Error timed_out(std::chrono::milliseconds timeout, bool may_change) {
    return Error{ErrorCode::unknown, "timed_out",
                 "the node did not respond within " + std::to_string(timeout.count()) + " ms",
                 "wait again: the response may still arrive",
                 may_change ? Changed::unknown : Changed::no};
}

Error would_deadlock() {
    return Error{ErrorCode::would_deadlock, "would_deadlock",
                 "a handler made a blocking call, which would deadlock",
                 "return from the handler first, or use then()", Changed::no};
}

std::optional<Error> error_in(ByteView answer) {
    Decoder decoder;
    Reader in = decoder.parse(answer);
    if (in.boolean() || !in.ok()) return std::nullopt;
    return node::error_from(in);
}

}  // namespace

Error closed_in_child() {
    return Error{ErrorCode::failed, "node_closed",
                 "this process was forked from the one that opened or connected to the node",
                 "after fork(), call connect() again, or open a node in another data directory",
                 Changed::no};
}

Call::~Call() {
    if (is_received_ || !reply_ || !inbox_->has_log()) return;
    if (const auto error = *reply_ ? error_in(**reply_) : reply_->error())
        inbox_->log_failure(*error);
}

void Call::settle(Result<Bytes> reply) {
    if (inbox_->is_in_child()) return;
    const std::scoped_lock held(lock_);
    if (reply_) return;
    reply_ = std::move(reply);
    if (handler_) post();
    changed_.notify_all();
}

void Call::answer(ByteView body) {
    if (body.empty()) return fail(node_closed());
    settle(copy_of(body));
}

void Call::fail(Error error) {
    settle(tl::unexpected<Error>(std::move(error)));
}

bool Call::answered() const {
    if (inbox_->is_in_child()) return true;
    const std::scoped_lock held(lock_);
    return reply_.has_value();
}

Result<Bytes> Call::wait(std::chrono::milliseconds timeout) {
    if (inside_handler()) return tl::unexpected<Error>(would_deadlock());
    if (inbox_->is_in_child()) return tl::unexpected<Error>(closed_in_child());
    std::unique_lock held(lock_);
    changed_.wait_until(held, io::deadline_in(timeout), [&] { return reply_.has_value(); });
    if (!reply_) return tl::unexpected<Error>(timed_out(timeout, may_change_));
    is_received_ = true;
    return *reply_;
}

void Call::then(Handler handler) {
    if (inbox_->is_in_child()) return;
    const std::scoped_lock held(lock_);
    handler_ = std::move(handler);
    if (reply_) post();
}

void Call::post() {
    is_received_ = true;
    inbox_->post([handler = std::exchange(handler_, nullptr), reply = *reply_]() mutable {
        handler(std::move(reply));
    });
}

Result<Bytes> PendingBytes::wait(std::chrono::milliseconds timeout) {
    return call_->wait(timeout);
}

bool PendingBytes::ready() const {
    return call_->answered();
}

void PendingBytes::then(Call::Handler handler) {
    const CallContext& context = current_context();
    if (context.empty()) return call_->then(std::move(handler));
    call_->then([context, handler = std::move(handler)](Result<Bytes> reply) {
        const TraceScope scope(context);
        handler(std::move(reply));
    });
}

std::chrono::nanoseconds since_boot() {
    return io::read_clocks().boot_time.time_since_epoch();
}

}  // namespace starling::detail
