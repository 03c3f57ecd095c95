#include <starling/trace.hpp>

#include <utility>

namespace starling {
namespace {

thread_local const TraceScope* innermost_trace = nullptr;

}  // namespace

TraceScope::TraceScope(CallContext context)
    : context_(std::move(context)), outer_(std::exchange(innermost_trace, this)) {
    if (outer_ == nullptr || context_.empty()) return;
    if (context_.step.empty()) context_.step = outer_->context_.step;
    if (context_.act.empty()) context_.act = outer_->context_.act;
}

// The scope of a coroutine that has waited is no longer in the chain, and its outer one is gone.
TraceScope::~TraceScope() {
    const TraceScope* each = innermost_trace;
    while (each != nullptr && each != this) each = each->outer_;
    if (each != nullptr) innermost_trace = outer_;
}

const CallContext& current_context() {
    static const CallContext none;
    return innermost_trace == nullptr ? none : innermost_trace->context_;
}

}  // namespace starling
