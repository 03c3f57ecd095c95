// The computing side of features: one job for each subject that other nodes, or this one, want.
//
//   checking ──> catching up ──> queued ──> computing ──> storing ──> stored
//      └── a quorum has a value that the requesting node has not seen ──┘
//
// Jobs are in memory only. After a crash the requesting nodes send their frames to another node.
//
// Invariants:
//   I1  A job computes only after a quorum has confirmed that the stored value is the one that a
//       requesting node found too old, or that there is none.
//   I2  The result replaces only that value. So concurrent jobs of two nodes store one result.
//   I3  A failure is not stored. It reaches the requests that waited for the job.
//
// Not thread safe.
#pragma once

#include "base/timers.hpp"
#include "features/derived/service/feature_frames.hpp"
#include "features/derived/service/feature_servers.hpp"
#include "features/derived/service/feature_store.hpp"
#include "node/kit/position.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <string>

namespace starling::node {

class FeatureJobs {
public:
    FeatureJobs(const Cores& cores, FeatureStore& store, FeatureServers& servers)
        : gossip_(cores.gossip), position_(cores.store), store_(store), servers_(servers) {}

    void on_wanted(const NodeId& from, const FeatureWanted& wanted, const Turn& turn);
    void on_running_elsewhere(const NodeId& node, const std::string& topic, BootTime now);
    void report(CallId call, const FeatureReportAsk& ask, const Turn& turn);

    // The definition of the feature changed, or its servers did.
    void on_servers_changed(const std::string& name, const Turn& turn);
    void on_slot_freed(const std::string& name, const Turn& turn);
    void on_stored(const std::string& topic, const Turn& turn);
    // A client removes the value. A running computation may have read old inputs, so it restarts.
    void on_removed(const std::string& topic, const Turn& turn);

    // How many computations in a row wait for this one.
    [[nodiscard]] std::uint32_t depth_of(const std::string& computation) const;

    // Whether a depth rose since the last call.
    [[nodiscard]] bool take_deepened() { return std::exchange(has_deepened_, false); }

    [[nodiscard]] bool is_busy() const { return !jobs_.empty(); }

    [[nodiscard]] std::uint64_t computations() const { return started_; }

    [[nodiscard]] std::uint64_t failures() const { return failed_; }

    void on_tick(const Turn& turn);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

private:
    enum class Stage : std::uint8_t { checking, catching_up, queued, computing, storing };

    struct Asker {
        std::uint64_t round = 0;
        std::uint64_t known = 0;
        std::optional<Duration> covers{};
        std::uint32_t depth = 0;
        BootTime heard{};
    };

    struct Job {
        FeatureWanted first;  // the frame that started it
        NodeId first_from;
        std::string topic;
        std::uint64_t number = 0;
        BootTime since{};  // of its stage, or of the job until it computes
        Stage stage = Stage::checking;
        std::map<NodeId, Asker> askers{};
        std::uint64_t base = 0;  // the id of the value that it replaces
        bool is_behind = false;
        std::string computation{};
        StoredFeature result{};
        bool is_writing = false;
        std::string trouble{};  // why the last write failed
    };

    [[nodiscard]] std::optional<FeatureTold> refusal_of(const FeatureWanted& wanted,
                                                        const Turn& turn);
    Job& begin(const NodeId& from, const FeatureWanted& wanted, const Turn& turn);
    void on_checked(Job& job, const Result<Value>& latest, const Turn& turn);
    void catch_up(Job& job, const Turn& turn);
    void dispatch(const std::string& name, const FeatureDefinition& definition, const Turn& turn);
    void write(Job& job, const Turn& turn);
    void on_written(Job& job, const Result<Value>& written, const Turn& turn);
    void look_after(Job& job, const Turn& turn);
    void announce(const Job& job, const FeatureDefinition& definition, const Turn& turn) const;
    void fail(Job& job, std::string reason, const Turn& turn);
    // Tells the askers, cancels the computation and destroys the job.
    void end(Job& job, FeatureTold told, const Turn& turn);

    // Runs `then` unless the job has ended meanwhile.
    [[nodiscard]] StrictRecords::Then resume(const Job& job,
                                             void (FeatureJobs::*then)(Job&, const Result<Value>&,
                                                                       const Turn&));
    [[nodiscard]] static FeatureTold progress_of(const Job& job);
    static void tell(const Job& job, FeatureTold told, const Turn& turn);

    const gossip::Gossip& gossip_;
    Position position_;
    FeatureStore& store_;
    FeatureServers& servers_;
    std::map<std::string, Job> jobs_;                                     // by topic
    std::map<std::pair<std::string, std::uint64_t>, std::string> queue_;  // feature, number: topic
    Timers<std::string> timers_;
    std::map<std::string, NodeId> elsewhere_;  // topics that other nodes are computing
    Timers<std::string> elsewhere_ends_;
    std::uint64_t last_number_ = 0;
    std::uint64_t started_ = 0;
    std::uint64_t failed_ = 0;
    bool has_deepened_ = false;
};

}  // namespace starling::node
