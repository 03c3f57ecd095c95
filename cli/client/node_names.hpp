// Names of nodes where documents have their ids, for people.
//
//   {"node": "15533c0b..", "value": ..} ──in()──> {"node": "ann", "value": ..}
//
// Invariants:
//   I1  Only fields that hold the id of a node change: what users wrote stays.
//   I2  A node keeps its id when it has no name, or another one has the same.
//   I3  The node is asked for its members when an id is there to be named, and again for an id that
//       it did not know, at most every few seconds.
//
// Not thread safe.
#pragma once

#include "server/http/client.hpp"
#include <starling/value.hpp>

#include <chrono>
#include <map>
#include <string>

namespace starling::cli {

class NodeNames {
public:
    explicit NodeNames(const HttpClient& client) : client_(client) {}

    [[nodiscard]] Value in(const Value& document);

private:
    using Clock = std::chrono::steady_clock;

    [[nodiscard]] std::string name_of(const std::string& id);
    void ask();

    const HttpClient client_;
    std::map<std::string, std::string, std::less<>> names_;  // by id; empty: it keeps its id
    Clock::time_point ask_again_{};
};

}  // namespace starling::cli
