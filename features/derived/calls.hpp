// Calls for features (starling/feature.hpp).
//
// Values, thread safe.
#pragma once

#include "node/calls/call.hpp"
#include <starling/feature.hpp>

#include <optional>
#include <string>

namespace starling {

constexpr FeaturePhase last_of(FeaturePhase) {
    return FeaturePhase::cancel;
}

STARLING_DESCRIBE(FeatureServer, name, version, fingerprint, agent, session, slots, limit)
STARLING_DESCRIBE(FeatureWork, phase, id, subject, trace, behind, traceparent)
STARLING_DESCRIBE(FeatureQuery, name, subject, max_age, within, or_stale, parent, trace)
STARLING_DESCRIBE(FeatureValue, name, subject, value, version, by, age, estimated, behind, stale,
                  why)
STARLING_DESCRIBE(FeatureInfo, name, version, fingerprint, agent, nodes, values)
STARLING_DESCRIBE(FeaturePage, features, more, last)
STARLING_DESCRIBE(FeatureValuePage, values, more, last)
STARLING_DESCRIBE(FeatureReport, counts)
STARLING_DESCRIBE(FeatureRemoved, removed)

}  // namespace starling

namespace starling::node {

// A stream.
struct FeatureServeAsk {
    static constexpr Call call{305, Effect::kept, Repeat::worker, Values::small, Causes::none};
    using Answer = FeatureWork;

    FeatureServer server;

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(server)
};

struct FeatureReportAsk {
    static constexpr Call call{306, Effect::some, Repeat::worker, Values::small, Causes::none};
    using Answer = FeatureReport;

    std::string computation;
    std::optional<Value> value;  // nothing: it failed
    std::string reason{};

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(computation, value, reason)
};

struct FeatureDrainAsk {
    static constexpr Call call{307, Effect::none};
    using Answer = Done;

    std::string name;
    std::string session;

    STARLING_FIELDS(name, session)
};

struct FeatureGetAsk {
    static constexpr Call call{308, Effect::none, Repeat::again, Values::small, Causes::carried};
    using Answer = FeatureValue;

    FeatureQuery query;

    std::string& trace_field() { return query.trace; }
    STARLING_FIELDS(query)
};

struct FeatureListAsk {
    static constexpr Call call{309, Effect::none};
    using Answer = FeaturePage;

    std::string after;

    STARLING_FIELDS(after)
};

struct FeatureValuesAsk {
    static constexpr Call call{310, Effect::none};
    using Answer = FeatureValuePage;

    std::string name;
    std::string after{};

    STARLING_FIELDS(name, after)
};

struct FeatureRemoveAsk {
    static constexpr Call call{311, Effect::some, Repeat::admin, Values::small, Causes::none};
    using Answer = FeatureRemoved;

    std::string name;
    std::optional<std::string> subject{};  // nothing: the definition and all values

    Footprint footprint() const { return {Target::record(name), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(name, subject)
};

}  // namespace starling::node
