// The policy as a node has it, for the commands that show or change it.
#pragma once

#include "server/http/client.hpp"
#include <starling/error.hpp>
#include <starling/value.hpp>

#include <string>

namespace starling::cli {

struct StandingPolicy {
    Value rules = Value::Map{};
    std::string version{};  // empty: the mesh has none yet
};

// Errors: those of a node that does not answer.
[[nodiscard]] Result<StandingPolicy> standing_policy(const HttpClient& client);

}  // namespace starling::cli
