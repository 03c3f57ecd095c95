// The addresses that one host stands for, tried one after another, and what came of them.
//
//   next() ──> dial or probe ──failed──> note() ──> next() ... ──> verdict()
//
//   I1  The host refuses only if all its addresses do: a refusal says that a process is gone.
//   I2  A refusal at a remembered address proves nothing, because the host may have moved.
//
// Not thread safe.
#pragma once

#include "runtime/os/address.hpp"
#include "runtime/transport/probe.hpp"

#include <optional>
#include <vector>

namespace starling::io {

class Ways {
public:
    Ways() = default;

    // In the order in which to try them.
    explicit Ways(std::vector<Endpoint> all, bool is_remembered = false);

    [[nodiscard]] std::optional<Endpoint> next();

    [[nodiscard]] bool has_next() const { return !left_.empty(); }

    void note(Probe::Outcome failed);

    // Of all that were tried.
    [[nodiscard]] Probe::Outcome verdict() const;

private:
    std::vector<Endpoint> left_;  // the next one last
    bool is_remembered_ = false;
    std::optional<Probe::Outcome> worst_;
};

}  // namespace starling::io
