// The frames of features. Any of them may be lost or repeated: a requesting node sends
// FeatureWanted until it has a value, and the computing node responds to each.
//
// Values, thread safe.
#pragma once

#include "base/fields.hpp"
#include "base/ids.hpp"
#include "base/kinds.hpp"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace starling::node {

struct FeatureWanted {
    static constexpr Kind kind = Kind::feature_wanted;
    static constexpr std::string_view name = "feature_wanted";
    static constexpr std::size_t body_bytes = 4096;

    std::string feature{};
    std::string subject{};
    std::uint64_t definition = 0;
    std::uint64_t round = 0;  // names this attempt to replace `known`
    std::uint64_t known = 0;  // the id of the value that is too old for the sender; 0: none
    Duration sent{};          // by the sender's boot-time clock
    std::uint32_t depth = 0;  // how many computations wait for this one in a row
    bool insists = false;     // it was redirected before
    std::string trace{};
    Bytes position{};

    STARLING_FIELDS(feature, subject, definition, round, known, sent, depth, insists, trace,
                    position)
};

enum class FeatureNews : std::uint8_t {
    checking,      // the node is reading the stored value from a quorum
    queued,        // it waits for a slot
    computing,     // a server is computing it
    stored,        // the stored value is `value`
    failed,        // the computation failed for `reason`
    unserved,      // the node cannot compute or store it, for `reason`
    lost,          // the server stopped during the computation
    redirected,    // `node` is computing it
    running_here,  // to the node that new requests go to: the sender is computing it
    removed,       // to the nodes with a server: a running computation is outdated
};

constexpr FeatureNews last_of(FeatureNews) {
    return FeatureNews::removed;
}

struct FeatureTold {
    static constexpr Kind kind = Kind::feature_told;
    static constexpr std::string_view name = "feature_told";
    static constexpr std::size_t body_bytes = 4096;

    std::string topic{};
    FeatureNews news{};
    std::uint64_t round = 0;
    // The last FeatureWanted::sent that arrived before the computation ended. The outcome is valid
    // for all requests made until then, whatever their max_age.
    std::optional<Duration> covers{};
    std::uint64_t value = 0;
    std::string reason{};
    NodeId node{};

    STARLING_FIELDS(topic, news, round, covers, value, reason, node)
};

// Without `shows` it asks what the boot-time clock of a node shows, and with it it responds.
struct FeatureClock {
    static constexpr Kind kind = Kind::feature_clock;
    static constexpr std::string_view name = "feature_clock";
    static constexpr std::size_t body_bytes = 256;

    NodeId node{};
    Boot boot{};
    Boot asker_boot{};
    Duration asked{};  // by the asker's boot-time clock
    std::optional<Duration> shows{};

    STARLING_FIELDS(node, boot, asker_boot, asked, shows)
};

}  // namespace starling::node
