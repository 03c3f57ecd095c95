#include "node/client/scheduler.hpp"

#include "node/client/agent_place.hpp"
#include <starling/co.hpp>

#include <utility>

namespace starling::detail {
namespace {

// It lives in the frame of the waiting coroutine.
struct Suspension {
    Suspension() = default;
    Suspension(const Suspension&) = delete;
    Suspension& operator=(const Suspension&) = delete;

    ~Suspension() {
        if (withdraw) withdraw();
    }

    Withdraw withdraw;
    bool has_begun = false;
    bool is_woken = false;
};

}  // namespace

Error coroutine_cancelled() {
    return {ErrorCode::failed, "coroutine_cancelled", "the coroutine was cancelled",
            "check whether its last call took effect", Changed::unknown};
}

std::shared_ptr<void> suspend(Strand& strand, std::coroutine_handle<> frame,
                              const BeginWait& begin) {
    return Scheduler::of(*strand.ctx).suspend(strand, frame, begin);
}

Scheduler& Scheduler::of(Ctx& c) {
    return c.place_.scheduler();
}

std::shared_ptr<Strand> Scheduler::start(Ctx& c, co::Async<> root) {
    if (!open_place_) return nullptr;
    auto strand = std::make_shared<Strand>();
    strand->ctx = &c;
    strand->number = ++started_;
    if (running_ != nullptr) strand->parent = running_->shared_from_this();
    const auto frame = strand->root.emplace(std::move(root)).start_on(strand.get());
    strands_.emplace(strand->number, strand);
    place_.post([this, strand, frame, context = c.context()] {
        if (may_continue(*strand)) resume(*strand, frame, context);
    });
    return strand;
}

std::shared_ptr<void> Scheduler::suspend(Strand& strand, std::coroutine_handle<> frame,
                                         const BeginWait& begin) {
    auto suspension = std::make_shared<Suspension>();
    if (!may_continue(strand)) return suspension;
    const std::weak_ptr<Suspension> waiting = suspension;
    const auto go_on = [this, &strand, frame, waiting, context = strand.ctx->context()] {
        if (waiting.expired()) return;
        const auto kept = strand.shared_from_this();
        if (!may_continue(strand)) return;
        waiting.lock()->withdraw = nullptr;
        resume(strand, frame, context);
    };
    Withdraw withdraw = begin(*strand.ctx, [this, waiting, go_on] {
        const auto own = waiting.lock();
        if (own && !std::exchange(own->is_woken, true) && own->has_begun) place_.post(go_on);  // I1
    });
    if (suspension->is_woken) return nullptr;
    suspension->has_begun = true;
    suspension->withdraw = std::move(withdraw);
    return suspension;
}

// After a pause, the timer of a limit may be queued behind the one that the strand waits for.
bool Scheduler::may_continue(Strand& strand) {
    for (auto each = strand.shared_from_this(); each; each = each->parent) {
        if (each->limit && each->ctx->now() >= each->limit->until)
            end(*each, tl::unexpected<Error>(each->limit->why));
        // Such an ancestor is destroyed as soon as this strand waits, and takes it along.
        if (each->end && each->root) end(strand, *each->end);
    }
    return !strand.end;
}

void Scheduler::resume(Strand& strand, std::coroutine_handle<> frame, const CallContext& context) {
    strand.ctx->set_context(context);
    running_ = &strand;
    place_.with_cause(context, [frame] { frame.resume(); });
    running_ = nullptr;
    for (const auto& each : std::exchange(ended_in_use_, {})) end(*each, {});
    if (strand.root && strand.root->is_done()) finish(strand);
}

void Scheduler::finish(Strand& strand) {
    try {
        strand.root->await_resume();
    } catch (...) {
        auto heir = strand.shared_from_this();
        while (heir->joiners.empty() && heir->parent && !heir->parent->end) heir = heir->parent;
        const bool is_awaited = !heir->joiners.empty();
        heir->thrown = strand.thrown = std::current_exception();
        end(strand, {});
        end(*heir, {});
        if (!is_awaited) throw;
    }
    end(strand, {});
}

bool Scheduler::is_in_use(const Strand& strand) const {
    const Strand* each = running_;
    while (each != nullptr && each != &strand) each = each->parent.get();
    return each != nullptr;
}

void Scheduler::end(Strand& strand, Result<void> how) {
    if (!strand.root) return;
    const auto kept = strand.shared_from_this();
    if (!strand.end) strand.end = std::move(how);
    if (strand.limit) place_.cancel_timer(strand.limit->timer);
    strand.limit.reset();
    if (is_in_use(strand)) return ended_in_use_.push_back(kept);
    strands_.erase(strand.number);
    // The root is empty while its destructors run, because they may cancel this strand again.
    std::exchange(strand.root, std::nullopt).reset();
    strand.parent.reset();
    for (const Wake& wake : strand.joiners) wake();
}

// The newest goes first, because it may use the variables of older ones.
void Scheduler::close() {
    while (!strands_.empty())
        end(*strands_.rbegin()->second, tl::unexpected<Error>(coroutine_cancelled()));
    open_place_.reset();
}

StrandOwner::StrandOwner(Ctx& c, co::Async<> root)
    : strand_(Scheduler::of(c).start(c, std::move(root))) {}

StrandOwner& StrandOwner::operator=(StrandOwner&& other) noexcept {
    StrandOwner replaced(std::move(other));
    std::swap(strand_, replaced.strand_);
    return *this;
}

StrandOwner::~StrandOwner() {
    if (strand_ && strand_->root) cancel(coroutine_cancelled());
}

void StrandOwner::cancel(const Error& why) const {
    if (!strand_ || !strand_->root) return;  // I3
    Scheduler::of(*strand_->ctx).end(*strand_, tl::unexpected<Error>(why));
}

void StrandOwner::cancel_after(Duration time, Error why) const {
    if (is_over()) return;
    Ctx& c = *strand_->ctx;
    if (strand_->limit) c.cancel_timer(strand_->limit->timer);
    const TimerId timer = c.after(time, [&c, strand = strand_, why] {
        Scheduler::of(c).end(*strand, tl::unexpected<Error>(why));
    });
    strand_->limit = {c.now() + bounded(time), timer, std::move(why)};
}

void StrandOwner::detach() {
    if (strand_) std::exchange(strand_, nullptr)->parent.reset();
}

bool StrandOwner::is_over() const {
    return !strand_ || strand_->end.has_value();
}

bool StrandOwner::is_running() const {
    return !is_over() && Scheduler::of(*strand_->ctx).running() == strand_.get();
}

Wait<Result<void>> StrandOwner::join() const {
    const auto begin = [strand = strand_](Ctx&, const Wake& wake) -> Withdraw {
        if (!strand || strand->end) {
            wake();
            return {};
        }
        const auto own = strand->joiners.insert(strand->joiners.end(), wake);
        return [strand, own] { strand->joiners.erase(own); };
    };
    const auto take = [strand = strand_]() -> Result<void> {
        if (!strand) return tl::unexpected<Error>(coroutine_cancelled());
        if (strand->thrown) std::rethrow_exception(strand->thrown);
        return strand->end.value();
    };
    return {begin, take};
}

}  // namespace starling::detail
