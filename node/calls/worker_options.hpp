// The options with which a program becomes a worker (TaskServeAsk in work.hpp).
//
// Values, thread safe.
#pragma once

#include "node/calls/members.hpp"
#include <starling/task.hpp>

#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace starling {

STARLING_DESCRIBE(TaskRetries, attempts, retry_for, backoff_min, backoff_max)

}  // namespace starling

namespace starling::node {

// ServeOptions without its functions, which stay in the program.
struct WorkerOptions {
    WorkerOptions() = default;

    // NOLINTNEXTLINE(google-explicit-constructor)
    WorkerOptions(const ServeOptions& options)
        : skills(options.skills),
          slots(options.slots),
          agent(options.agent),
          session(options.session),
          description(options.description),
          labels(options.labels),
          bid(options.bid),
          bidders((options.bidder ? 1U : 0U) + (options.on_bid_request ? 1U : 0U)),
          grace(options.grace),
          retries(options.retries),
          schema(options.schema),
          build(options.build.value_or("")),
          revision(options.revision),
          changed(Value::Map(options.changed.begin(), options.changed.end())),
          repeatable(options.repeatable) {
        if (options.changed.empty()) changed = {};
    }

    WorkerOptions(std::vector<std::string> served, std::uint32_t count, std::string name = {},
                  std::string of_session = {})
        : skills(std::move(served)),
          slots(count),
          agent(std::move(name)),
          session(std::move(of_session)) {}

    std::vector<std::string> skills;
    std::uint32_t slots = 1;
    std::string agent{};
    std::string session{};
    std::string description{};
    Value labels{};
    std::optional<Bid> bid{};
    std::uint32_t bidders = 0;  // bid functions
    Duration grace{};
    TaskRetries retries{};
    Value schema{};
    std::string build{};
    std::string revision{};
    Value changed{};
    bool exact = false;  // Clients of 0.4.0 send this, and nothing reads it.
    bool repeatable = false;

    STARLING_FIELDS_LATER((skills, slots, agent, session, description, labels, bid, bidders), grace,
                          retries, schema, build, revision, changed, exact, repeatable)
};

}  // namespace starling::node
