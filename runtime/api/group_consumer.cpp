// Node::on: runs the handler of a consumer group, and reports every way in which it ends.
//
// The handler blocks poll(), so the node's stop notices are read on the backend's thread.
// Prefetched deliveries wait in the inbox, and go back to the node if a handler turns out slow.
#include "node/calls/groups.hpp"
#include "runtime/api/ending_watch.hpp"
#include "runtime/api/node_inside.hpp"

#include <atomic>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <mutex>
#include <set>
#include <utility>

namespace starling {
namespace {

constexpr std::chrono::seconds consumer_grace{30};
constexpr std::chrono::milliseconds slow_handler{100};

// Thread safe, except for take(), which runs inside poll().
class GroupConsumer : public std::enable_shared_from_this<GroupConsumer> {
public:
    using Report = std::function<std::optional<Pending<WorkReported>>(const node::GroupReportAsk&)>;

    GroupConsumer(const GroupOptions& options, Node::GroupHandler handler,
                  Node::ErrorHandler refused, Report report)
        : has_output_(!options.out.empty()),
          slots_(options.slots),
          handler_(std::move(handler)),
          refused_(std::move(refused)),
          report_(std::move(report)) {}

    void count_arrival() { ++arrived_; }

    void hear(const GroupWork& notice) {
        const std::scoped_lock held(lock_);
        if (!notice.consumer.empty()) id_ = notice.consumer;
        if (!notice.stop.empty()) stopped_.insert(notice.stop);
    }

    void take(const Result<GroupWork>& work);

    [[nodiscard]] bool is_stopped(const std::string& delivery) const {
        const std::scoped_lock held(lock_);
        return stopped_.contains(delivery);
    }

    [[nodiscard]] std::string id() const {
        const std::scoped_lock held(lock_);
        return id_;
    }

private:
    void run(const GroupWork& work);
    void send(node::GroupReportAsk ask);
    void warn_of_dropped_output();

    const bool has_output_;
    const std::uint32_t slots_;
    const Node::GroupHandler handler_;
    const Node::ErrorHandler refused_;
    const Report report_;
    std::atomic<std::uint64_t> arrived_{0};  // items of the stream

    // Only take() uses these.
    bool has_warned_ = false;
    std::uint64_t taken_ = 0;
    std::uint64_t returns_until_ = 0;  // the deliveries up to this item go back unstarted

    mutable std::mutex lock_;
    std::string id_;
    std::set<std::string> stopped_;  // until poll() reaches the notice
};

// The delivery whose handler runs on this thread.
class CurrentDelivery {
public:
    CurrentDelivery(const GroupConsumer& consumer, const std::string& id)
        : consumer_(consumer), id_(id) {
        current = this;
    }

    CurrentDelivery(const CurrentDelivery&) = delete;
    CurrentDelivery& operator=(const CurrentDelivery&) = delete;

    ~CurrentDelivery() { current = nullptr; }

    [[nodiscard]] bool is_stopped() const { return consumer_.is_stopped(id_); }

    static inline thread_local const CurrentDelivery* current = nullptr;

private:
    const GroupConsumer& consumer_;
    const std::string& id_;
};

void GroupConsumer::take(const Result<GroupWork>& work) {
    ++taken_;
    if (!work) {
        if (refused_) refused_(work.error());
    } else if (work->id.empty()) {
        const std::scoped_lock held(lock_);
        stopped_.erase(work->stop);
    } else if (taken_ <= returns_until_ || is_stopped(work->id)) {
        send({{.id = work->id, .end = WorkEnd::released}, true});
    } else {
        run(*work);
    }
}

void GroupConsumer::run(const GroupWork& work) {
    WorkReport report;
    const auto started = std::chrono::steady_clock::now();
    try {
        const CurrentDelivery delivery(*this, work.id);
        report = handler_(work);
    } catch (const std::exception& error) {
        send({{.id = work.id, .end = WorkEnd::failed, .reason = error.what()}});
        throw;
    } catch (...) {
        send({{.id = work.id, .end = WorkEnd::failed, .reason = "the handler threw"}});
        throw;
    }
    const bool was_slow = std::chrono::steady_clock::now() - started > slow_handler;
    if (was_slow && arrived_ >= taken_ + slots_) returns_until_ = arrived_;
    report.id = work.id;
    const bool drops_output = !has_output_ && report.output && report.end == WorkEnd::done;
    if (!has_output_) report.output.reset();
    send({std::move(report)});
    if (drops_output) warn_of_dropped_output();
}

// Once for each consumer. Without an error handler, standard error is the only place to say it.
void GroupConsumer::warn_of_dropped_output() {
    if (std::exchange(has_warned_, true)) return;
    const Error error{ErrorCode::invalid, "group_malformed",
                      "the events are acknowledged, but the handler's output is not published: its "
                      "consumer has no out",
                      "name an event type in GroupOptions::out, or return no output", Changed::yes};
    if (refused_) return refused_(error);
    const std::string line = "starling: " + error.message + "; " + error.hint + "\n";
    static_cast<void>(std::fputs(line.c_str(), stderr));
}

// A delivery has no timeout by default, so one that is never reported would block its subject.
void GroupConsumer::send(node::GroupReportAsk ask) {
    auto sent = report_(ask);
    if (!sent) return;
    sent->then(
        [self = shared_from_this(), ask = std::move(ask)](const Result<WorkReported>& answer) {
            if (answer) return;
            const Error& error = answer.error();
            if (error.name == "calls_waiting") return self->send(ask);
            const WorkReport& report = ask.report;
            const bool is_unfit = error.code == ErrorCode::invalid && error.changed == Changed::no;
            if (is_unfit && (report.output || !report.set.is_null() || !report.group.empty())) {
                self->send({{.id = report.id, .end = WorkEnd::reject, .reason = error.message}});
            }
            if (self->refused_) self->refused_(error);
        });
}

}  // namespace

bool is_delivery_stopped() {
    return CurrentDelivery::current != nullptr && CurrentDelivery::current->is_stopped();
}

Result<Watch> Node::on(const GroupOptions& options, GroupHandler handler, ErrorHandler refused) {
    GroupOptions own = options;
    if (own.grace.count() == 0) own.grace = consumer_grace;
    // A delivery that waited behind a slow handler would time out without having run.
    if (own.limit.count() > 0 && own.slots > 1) own.slots = 1;
    auto stream = node::stream_for({.options = own, .prefetch = true});
    if (!stream.call) return tl::unexpected<Error>(stream.call.error());
    const std::weak_ptr<Inside> weak = inside_;
    const auto consumer = std::make_shared<GroupConsumer>(
        own, std::move(handler), std::move(refused),
        [weak](const node::GroupReportAsk& ask) -> std::optional<Pending<WorkReported>> {
            const auto inside = weak.lock();
            if (!inside) return std::nullopt;
            return inside->ask(node::request_for(ask));
        });
    auto watch = inside_->subscribe(
        std::move(stream.call->bytes),
        [consumer, read = stream.read, agent = own.agent](ByteView body) {
            const auto work = read(body, detail::since_boot());
            const TraceScope scope({work ? work->traceparent : std::string(), agent});
            consumer->take(work);
            return std::optional<NodeEvent>{};
        },
        [](const NodeEvent&) {},
        [weak_consumer = std::weak_ptr(consumer), read = stream.read](ByteView body) {
            constexpr std::size_t notice_bytes = 128;  // larger items are not decoded twice
            const auto alive = weak_consumer.lock();
            if (!alive) return;
            alive->count_arrival();
            if (body.size() > notice_bytes) return;
            if (const auto notice = read(body, Duration{})) alive->hear(*notice);
        });
    if (!watch) return watch;
    return ending_with(std::move(*watch), inside_->shared_inbox(), [weak, consumer] {
        const auto inside = weak.lock();
        const std::string id = consumer->id();
        if (inside && !id.empty()) static_cast<void>(inside->ask(calls::drain_consumer(id)));
    });
}

}  // namespace starling
