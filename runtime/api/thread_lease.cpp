#include "runtime/api/thread_lease.hpp"

#include <starling/pending.hpp>

#include <condition_variable>
#include <mutex>
#include <optional>
#include <utility>

namespace starling::detail {
namespace {

constexpr std::chrono::milliseconds lease_wait_interval{100};

tl::unexpected<Error> stopped_before_lease() {
    return failure(ErrorCode::invalid, "task_ended", "the run was stopped, or its node has closed");
}

class ThreadLease final : public LockLease {
public:
    explicit ThreadLease(LeasingRun run) : news_(std::make_shared<News>(std::move(run))) {}

    ~ThreadLease() override { news_->end(); }

    [[nodiscard]] Result<void> acquire(const std::string& key,
                                       const std::function<void()>& meanwhile) {
        auto stream = lock_lease_stream(key);
        if (!stream.call) return tl::unexpected(stream.call.error());
        const auto sink = [news = news_, read = stream.read](ByteView body, bool /*last*/) {
            news->take(body.empty() ? stopped_before_lease() : read(body, since_boot()));
        };
        const auto backend = news_->run.backend.lock();
        if (!backend) return stopped_before_lease();
        news_->call = backend->call(std::move(stream.call->bytes), sink).value;
        if (news_->call == 0) return tl::unexpected(backend->refused());
        while (*news_->run.stop == TaskStop::none) {
            std::unique_lock held(news_->lock);
            const auto is_decided = [&] { return news_->fence != 0 || news_->refusal; };
            if (news_->changed.wait_for(held, lease_wait_interval, is_decided)) {
                if (news_->refusal) return tl::unexpected(*news_->refusal);
                return {};
            }
            held.unlock();
            meanwhile();
        }
        return stopped_before_lease();
    }

    [[nodiscard]] std::uint64_t fence() const override {
        const std::scoped_lock held(news_->lock);
        return news_->fence;
    }

    [[nodiscard]] bool is_lost() const override {
        const std::scoped_lock held(news_->lock);
        return news_->refusal || since_boot() >= news_->until;
    }

private:
    struct News {
        explicit News(LeasingRun leasing) : run(std::move(leasing)) {}

        void take(const Result<Lease>& lease) {
            const Duration now = since_boot();
            std::unique_lock held(lock);
            if (won(lease)) {
                fence = lease->fence;
                until = now + lease->remaining;
            } else {
                refusal = lease ? Error{ErrorCode::conflict, "not_applied", "it is taken", {}}
                                : lease.error();
            }
            changed.notify_all();
            if (!stopped && *run.stop != TaskStop::none) stopped = now;
            if (!stopped || now - *stopped < run.grace) return;
            until = now;
            held.unlock();
            end();
        }

        void end() {
            const CallId open{call.exchange(0)};
            const auto backend = run.backend.lock();
            if (backend && open.value != 0) backend->end_call(open);
        }

        const LeasingRun run;
        std::atomic<std::uint64_t> call{0};
        std::mutex lock;  // guards the rest
        std::condition_variable changed;
        std::uint64_t fence = 0;
        Duration until{};
        std::optional<Error> refusal;
        std::optional<Duration> stopped;  // when the stop of the run was first seen
    };

    std::shared_ptr<News> news_;
};

}  // namespace

Result<std::unique_ptr<LockLease>> hold_in_thread(const LeasingRun& run, const std::string& key,
                                                  const std::function<void()>& meanwhile) {
    auto lease = std::make_unique<ThreadLease>(run);
    if (auto held = lease->acquire(key, meanwhile); !held) return tl::unexpected(held.error());
    return std::unique_ptr<LockLease>(std::move(lease));
}

}  // namespace starling::detail
