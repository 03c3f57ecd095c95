// The release that each host runs in a scenario with an upgrade.
//
// The old release supports only the lowest level, at which the mesh begins. The new one also
// supports the next, called the second level. It treats adding a mark as a feature of that level,
// so that a load can observe the gate.
//
// Invariants:
//   I1  Every host has the old release until install() or keep_new() replaces it.
//   I2  If the old release refuses a host's journal, the new release starts instead.
//   I3  A host is not rolled back after keep_new(), or after a refusal that is final because its
//       journal is at the second level.
//
// Not thread safe.
#pragma once

#include "base/protocol.hpp"
#include "base/records.hpp"

#include <cstdint>
#include <vector>

namespace starling::sim {

inline constexpr std::uint8_t second_level = protocol + 1;

enum class Release : std::uint8_t { old_one, new_one };

class Releases {
public:
    struct Installation {
        Release installed = Release::old_one;
        Release started = Release::old_one;  // by the latest start
        bool old_one_could_start = true;     // on the journal that the latest start found
        bool is_kept_new = false;
        bool is_past_rollback = false;
    };

    explicit Releases(std::uint32_t hosts) : hosts_(hosts) {}

    // Returns whether the host needs a restart to run that release.
    bool install(std::uint32_t host, Release release);

    // Installs the new release for good, on a host whose journal may not prevent a rollback.
    void keep_new(std::uint32_t host);

    // The levels of the process that is starting on this disk.
    [[nodiscard]] Levels start(std::uint32_t host, const RecordSource& disk);

    [[nodiscard]] const Installation& of(std::uint32_t host) const { return hosts_.at(host); }

    [[nodiscard]] bool runs_new(std::uint32_t host) const {
        return of(host).started == Release::new_one;
    }

    // The starts of the old release on a host that ran the new one: accepted, and refused.
    [[nodiscard]] std::uint64_t rollbacks() const { return rollbacks_; }

    [[nodiscard]] std::uint64_t refusals() const { return refusals_; }

private:
    std::vector<Installation> hosts_;
    std::uint64_t rollbacks_ = 0;
    std::uint64_t refusals_ = 0;
};

}  // namespace starling::sim
