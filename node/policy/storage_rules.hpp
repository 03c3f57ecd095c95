// The `storage` section of the policy: the sizes of the pools, on which all nodes agree.
//
//   "storage": {"events": "8G", "registers": "1G", "dead_letters": 50000}
//
// A size is a limit, and nothing is allocated in advance. A value, thread safe to read.
#pragma once

#include "base/limits.hpp"
#include <starling/value.hpp>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace starling::node {

struct StorageRules {
    std::uint64_t events = limits::events_bytes;
    std::uint64_t registers = limits::register_bytes;
    std::uint64_t dead_letters = limits::dead_letters_kept;  // tasks, not bytes
    std::uint64_t tasks = limits::tasks_waiting;
    std::uint64_t finished_tasks = limits::tasks_finished_kept;
    std::uint64_t results = limits::results_kept_bytes;
    std::uint64_t steps = limits::steps_kept_bytes;
    std::uint64_t values = limits::blobs_stored_bytes;
    std::uint64_t memory = 0;                  // 0: only the control group limits it
    std::optional<bool> drops_dead_letters{};  // when their pool is full

    [[nodiscard]] static std::vector<std::string> fields();

    // Returns what is wrong with the value.  REQUIRES: it is one of fields().
    [[nodiscard]] std::optional<std::string> take(std::string_view field, const Value& value);
};

}  // namespace starling::node
