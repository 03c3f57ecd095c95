// The checks of `starling doctor`: whether a node or its mesh needs an operator, and what to do.
//
//   auto diagnosis = node.ask(starling::calls::diagnose()).wait();
//
// Values and pure functions, thread safe.
#pragma once

#include <starling/export.hpp>
#include <starling/request.hpp>

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace starling {

enum class Severity : std::uint8_t {
    ok,
    warning,  // the mesh works, with less margin than it should have
    problem,  // some requests fail, or a member is unreachable in one direction
};

[[nodiscard]] STARLING_EXPORT std::string_view name_of(Severity severity);

struct Finding {
    std::string check;  // node, reachability, quorum, clocks, disk or versions
    std::string name;   // a stable name such as clock_skew; `ok` if the check found nothing
    Severity severity{};
    std::string node;     // the id of the member that it concerns; empty for the whole mesh
    std::string message;  // for people, like `advice`
    std::string advice;   // empty if there is nothing to do
};

struct Diagnosis {
    std::string node;               // the id of the node that made the checks
    Severity severity{};            // the highest of the findings
    std::vector<Finding> findings;  // at least one for each check
};

namespace calls {

// Probes up to 32 other members, voters first, and waits up to 2 s for their responses. It changes
// nothing and needs no quorum.
[[nodiscard]] STARLING_EXPORT Request<Diagnosis> diagnose();

}  // namespace calls
}  // namespace starling
