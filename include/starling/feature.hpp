// Features: derived values, such as a customer's risk score, that have one versioned definition.
//
//   auto server = node.follow(calls::serve_feature({"clv", 3, "sum-of-orders", "analytics"}),
//                             [&](const Result<FeatureWork>& work) {
//       if (work && work->phase == FeaturePhase::compute)
//           node.ask(calls::finish_computation(work->id, clv_of(work->subject)));
//   });
//   node.ask(calls::get_feature({"clv", "acme", 60s})).then(use_value);
//
// Invariants:
//   I1  A version of a feature has one fingerprint. A server with another one never computes.
//   I2  The version of a feature only rises, until the feature is removed.
//   I3  Of the computations that would replace one stored value, one is accepted.
//
// Values, thread safe.
#pragma once

#include <starling/error.hpp>
#include <starling/export.hpp>
#include <starling/request.hpp>
#include <starling/value.hpp>

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace starling {

struct FeatureServer {
    std::string name;  // like a key, at most 200 bytes
    std::uint32_t version = 1;
    // Identifies the code, in 1 to 256 bytes. All servers of a version must pass the same.
    std::string fingerprint{};
    std::string agent{};
    std::string session{};  // names this server in drain_feature
    // Concurrent computations, 1 to 256. One that waits for another feature does not count.
    std::uint32_t slots = 16;
    std::chrono::nanoseconds limit{};  // the timeout of a computation; zero: none
};

enum class FeaturePhase : std::uint8_t {
    ready,    // the first item: a quorum has accepted the definition
    compute,  // call finish_computation or fail_computation
    cancel,   // the result is not needed; the slot is free once the computation is reported
};

struct FeatureWork {
    FeaturePhase phase{};
    std::string id{};  // of the computation
    std::string subject{};
    std::string trace{};        // of the request that started it
    bool behind = false;        // this node lacks state that the node of that request had seen
    std::string traceparent{};  // the cause of that request, if it had one (trace.hpp)
};

struct FeatureQuery {
    std::string name;
    std::string subject;  // 1 to 1,024 bytes
    // How old the value may be when the request is made. Nothing: any stored value will do.
    std::optional<std::chrono::nanoseconds> max_age{};
    // How long to wait without a server. The wait for a running computation has no limit.
    std::chrono::nanoseconds within = std::chrono::seconds(2);
    bool or_stale = false;  // return the last value instead of feature_unserved, if there is one
    // The id of the computation that makes this request. The node needs it to lend that
    // computation's slot, and to detect features that depend on each other.
    std::string parent{};
    std::string trace{};
};

struct FeatureValue {
    std::string name{};
    std::string subject{};
    Value value{};
    std::uint32_t version = 0;
    std::string by{};                // the agent that computed it
    std::chrono::nanoseconds age{};  // since the computation ended
    bool estimated = false;          // the age is a difference of two wall clocks
    bool behind = false;             // see FeatureWork::behind
    bool stale = false;              // it is older than max_age, and or_stale was set
    std::string why{};               // of a stale value: the message of feature_unserved
};

struct FeatureInfo {
    std::string name{};
    std::uint32_t version = 0;
    std::string fingerprint{};
    std::string agent{};               // that registered this version
    std::vector<std::string> nodes{};  // the reachable nodes that have a server
    std::uint64_t values = 0;          // stored ones
};

struct FeaturePage {
    std::vector<FeatureInfo> features;  // in the order of their names
    bool more = false;                  // another page follows: pass `last` as `after`
    std::string last{};
};

struct FeatureValuePage {
    std::vector<FeatureValue> values;  // in no particular order
    bool more = false;
    std::string last{};
};

struct FeatureReport {
    bool counts = false;  // false: the computation was cancelled, or has been reported before
};

struct FeatureRemoved {
    bool removed = false;  // false: there was nothing to remove
};

namespace calls {

// Registers the definition and serves it until the stream ends. It waits for a quorum.
// Errors: feature_malformed, feature_taken (this version has another fingerprint). These two can
// also end it later: feature_outdated (there is a higher version), feature_missing (removed).
[[nodiscard]] STARLING_EXPORT Stream<FeatureWork> serve_feature(const FeatureServer& server);

// A value has at most 60 KiB. Error: value_too_long. Call fail_computation then.
[[nodiscard]] STARLING_EXPORT Request<FeatureReport> finish_computation(const std::string& id,
                                                                        const Value& value);

// Every request that waits for the computation gets feature_failed, with the reason (at most
// 1,024 bytes). The next request starts a new one.
[[nodiscard]] STARLING_EXPORT Request<FeatureReport> fail_computation(const std::string& id,
                                                                      const std::string& reason);

// The session's servers of this feature get no new computations, and finish those that they have.
[[nodiscard]] STARLING_EXPORT Request<Unit> drain_feature(const std::string& name,
                                                          const std::string& session);

// Errors: feature_malformed, feature_unserved, feature_failed, feature_cycle, overloaded.
[[nodiscard]] STARLING_EXPORT Request<FeatureValue> get_feature(const FeatureQuery& query);

// The same request, which is withdrawn when the stream is ended. It has one item.
[[nodiscard]] STARLING_EXPORT Stream<FeatureValue> await_feature(const FeatureQuery& query);

// These two read this node's replica. Error of the second: feature_missing.
[[nodiscard]] STARLING_EXPORT Request<FeaturePage> features(const std::string& after = {});
[[nodiscard]] STARLING_EXPORT Request<FeatureValuePage> feature_values(
    const std::string& name, const std::string& after = {});

// Removes the definition and its values, and ends its servers. Any version may be registered next.
[[nodiscard]] STARLING_EXPORT Request<FeatureRemoved> remove_feature(const std::string& name);

// The next request computes the value again. Error: feature_missing.
[[nodiscard]] STARLING_EXPORT Request<FeatureRemoved> remove_feature_value(
    const std::string& name, const std::string& subject);

}  // namespace calls
}  // namespace starling
