// The backend of a node that runs in this process.
#include "node/client/questions.hpp"
#include "runtime/backend/backend.hpp"

#include <utility>

namespace starling::io {
namespace {

Metrics metrics_of_driver(const Driver& driver) {
    Metrics metrics;
    const auto counts = driver.event_counts();
    for (std::size_t i = 0; i < counts.size(); ++i) {
        metrics.counters.push_back({std::string(all_events()[i].name), counts[i]});
    }
    const DriverGauges gauges = driver.gauges();
    const auto ns = [](Duration duration) { return static_cast<std::uint64_t>(duration.count()); };
    const std::vector<Metric> counters{{"driver_turns", gauges.turns},
                                       {"journal_batches", gauges.batches},
                                       {"journal_commits", gauges.commits},
                                       {"journal_busy_ns", ns(gauges.journal_busy)},
                                       {"log_lines_lost", gauges.log_lines_lost},
                                       {"frames_sent", gauges.transport.frames_sent},
                                       {"frames_received", gauges.transport.frames_received},
                                       {"frames_dropped", gauges.transport.frames_dropped},
                                       {"frames_ignored", gauges.transport.frames_ignored},
                                       {"keys_denied", gauges.transport.keys_denied}};
    const std::vector<Metric> levels{{"journal_oldest_batch_ns", ns(gauges.oldest_batch)},
                                     {"driver_last_turn_ns", ns(gauges.last_turn)},
                                     {"driver_longest_turn_ns", ns(gauges.longest_turn)},
                                     {"journal_batches_waiting", gauges.batches_waiting},
                                     {"calls_open", gauges.calls_open},
                                     {"disk_free_bytes", gauges.free_bytes},
                                     {"journal_bytes", gauges.journal_bytes},
                                     {"links_open", gauges.transport.links},
                                     {"links_queued_bytes", gauges.transport.queued_bytes}};
    metrics.counters.insert(metrics.counters.end(), counters.begin(), counters.end());
    metrics.gauges.insert(metrics.gauges.end(), levels.begin(), levels.end());
    return metrics;
}

// Lets `complete` add to a successful response before the sink gets it.
template <class Answer, class Complete>
AnswerSink completing(AnswerSink sink, Complete complete) {
    return [sink = std::move(sink), complete = std::move(complete)](ByteView body, bool last) {
        auto answer = detail::decoded_answer<Answer>(body);
        if (!answer) return sink(body, last);
        complete(*answer);
        sink(encoded(node::Ok{std::move(*answer)}), last);
    };
}

class EmbeddedBackend final : public Backend {
public:
    EmbeddedBackend(std::unique_ptr<Driver> driver, std::optional<ClusterPort> port)
        : driver_(std::move(driver)) {
        if (port) greeter_ = std::make_unique<Greeter>(*driver_, std::move(*port));
    }

    // The core knows neither the bound address nor the driver's metrics. They are read here,
    // because the driver's thread must not wait for the disk.
    CallId call(Bytes request, AnswerSink sink) override {
        if (node::is_call<node::StatusAsk>(request) || node::is_call<node::ReadyAsk>(request)) {
            sink = completing<Status>(
                std::move(sink), [address = bound()](Status& status) { status.bound = address; });
        } else if (node::is_call<node::MetricsAsk>(request) && !closed()) {
            sink = completing<Metrics>(std::move(sink), [own = metrics_of_driver(*driver_)](
                                                            Metrics& all) {
                all.counters.insert(all.counters.end(), own.counters.begin(), own.counters.end());
                all.gauges.insert(all.gauges.end(), own.gauges.begin(), own.gauges.end());
            });
        }
        return driver_->call(std::move(request), std::move(sink));
    }

    void end_call(CallId call) override { driver_->end_call(call); }

    Result<void> close(Duration within) override {
        auto closed = driver_->close(within);
        greeter_.reset();
        return closed;
    }

    [[nodiscard]] Error refused() const override {
        if (const auto why = driver_->failure()) {
            return {ErrorCode::failed, "node_closed", "the node closed: " + why->message, why->hint,
                    Changed::no};
        }
        return closed() ? detail::node_closed() : too_many_calls();
    }

    [[nodiscard]] bool closed() const override { return driver_->closed(); }

    [[nodiscard]] bool ready() const override { return driver_->ready(); }

    [[nodiscard]] bool healthy() const override { return !closed() && driver_->is_turning(); }

    [[nodiscard]] const NodeId& id() const override { return driver_->id(); }

    [[nodiscard]] const std::string& bound() const override { return driver_->bound_address(); }

    [[nodiscard]] Driver* driver() const override { return driver_.get(); }

private:
    std::unique_ptr<Driver> driver_;
    std::unique_ptr<Greeter> greeter_;  // uses the driver
};

}  // namespace

std::unique_ptr<Backend> embedded_backend(std::unique_ptr<Driver> driver,
                                          std::optional<ClusterPort> port) {
    return std::make_unique<EmbeddedBackend>(std::move(driver), std::move(port));
}

Error too_many_calls() {
    return {ErrorCode::overloaded, "calls_waiting", "too many requests are pending on this node",
            "wait for responses before sending more", Changed::no};
}

Error owner_only(const std::string& operation, const std::string& hint) {
    return {ErrorCode::invalid, "owner_only",
            "a connected client cannot " + operation + " a node that belongs to another process",
            hint, Changed::no};
}

}  // namespace starling::io
