// Features (starling/feature.hpp). This class only connects their parts:
//
//   client ──> FeatureRequests ──frames──> FeatureJobs ──> FeatureServers ──> client
//                     └────────> FeatureStore <──┘
//
// Strict keys provide safety: one definition per version, and one result per replaced value. The
// frames only avoid duplicate work, so a node can replace a failed one without an election.
//
// Not thread safe.
#pragma once

#include "features/derived/calls.hpp"
#include "features/derived/service/feature_frames.hpp"
#include "features/derived/service/feature_jobs.hpp"
#include "features/derived/service/feature_requests.hpp"
#include "features/derived/service/feature_servers.hpp"
#include "features/derived/service/feature_store.hpp"
#include "node/kit/service.hpp"

#include <optional>
#include <tuple>

namespace starling::node {

class FeatureService final : public Service {
public:
    using Asks = std::tuple<FeatureServeAsk, FeatureReportAsk, FeatureDrainAsk, FeatureGetAsk,
                            FeatureListAsk, FeatureValuesAsk, FeatureRemoveAsk>;
    using Frames = std::tuple<FeatureWanted, FeatureTold, FeatureClock>;

    explicit FeatureService(const Cores& cores)
        : store_(cores),
          servers_(cores, store_),
          jobs_(cores, store_, servers_),
          requests_(cores, store_, servers_, jobs_) {}

    void on(CallId call, const FeatureServeAsk& ask, const Turn& turn);
    void on(CallId call, const FeatureReportAsk& ask, const Turn& turn);
    void on(CallId call, const FeatureDrainAsk& ask, const Turn& turn);
    void on(CallId call, const FeatureGetAsk& ask, const Turn& turn);
    void on(CallId call, const FeatureListAsk& ask, const Turn& turn);
    void on(CallId call, const FeatureValuesAsk& ask, const Turn& turn);
    void on(CallId call, const FeatureRemoveAsk& ask, const Turn& turn);
    void on_call_ended(CallId call) override;

    // Null unless the computation runs here.
    [[nodiscard]] const std::string* agent_of(const std::string& computation) const {
        const auto* found = servers_.find(computation);
        return found == nullptr ? nullptr : &found->agent;
    }

    void on(const NodeId& from, const FeatureWanted& wanted, const Turn& turn);
    void on(const NodeId& from, const FeatureTold& told, const Turn& turn);
    void on(const NodeId& from, const FeatureClock& clock, const Turn& turn);
    void on_member(const gossip::MemberChange& change, const Turn& turn) override;

    void on_tick(const Turn& turn) override;
    [[nodiscard]] std::optional<BootTime> next_deadline() const override;

    void drain() override { servers_.drain_all(); }

    [[nodiscard]] bool is_busy() const override { return jobs_.is_busy(); }

    void measure(Metrics& metrics) const override;

    [[nodiscard]] WakeOn wakes_on() const override { return WakeOn::own_input; }

private:
    FeatureStore store_;
    FeatureServers servers_;
    FeatureJobs jobs_;
    FeatureRequests requests_;
};

}  // namespace starling::node
