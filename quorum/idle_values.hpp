// Decides which values of plain registers a voter keeps in memory, and holds the requests that
// wait for the others.
//
//   note_use() ──> in the cache ──take_idle()──> only on the disk ──park()──> read ──take_read()
//
// Invariants:
//   I1  The requests for one register keep their order, and share one read.
//   I2  Waiting requests are bounded. A further one is lost, as a frame may be.
//   I3  No tag is used twice, so a read that began before clear() is ignored.
//
// Not thread safe.
#pragma once

#include "base/effects.hpp"
#include "quorum/messages.hpp"

#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <variant>
#include <vector>

namespace starling::quorum {

class IdleValues {
public:
    static constexpr std::uint64_t cache_bytes = 16ULL * 1024 * 1024;
    static constexpr std::size_t value_bytes_min = 1024;  // a shorter value stays in memory

    struct Parked {
        NodeId from;
        std::variant<Prepare, Accept, Read> request;
    };

    struct Reading {
        std::string name;
        std::vector<Parked> parked{};
        std::uint64_t bytes = 0;  // I2
    };

    // Without a cache, every value leaves the memory after its use. That is for simulations.
    void use_cache(bool uses) { uses_cache_ = uses; }

    // `bytes` is the size of the value, or 0 if it must stay in memory.
    void note_use(const std::string& name, std::size_t bytes);

    [[nodiscard]] bool is_full() const { return bytes_ > (uses_cache_ ? cache_bytes : 0); }

    // The register that was used longest ago leaves the cache. REQUIRES: is_full().
    [[nodiscard]] std::string take_idle();

    // Begins to read the register, unless that has begun.
    void read(const std::string& name, Effects& out);
    void park(const std::string& name, Parked parked, Effects& out);

    [[nodiscard]] std::size_t read_count() const { return readings_.size(); }

    [[nodiscard]] std::optional<Reading> take_read(std::uint64_t tag);

    // The voter has lost its records.
    void clear();

private:
    struct Cached {
        std::size_t bytes = 0;
        std::list<const std::string*>::iterator place{};
    };

    std::map<std::string, Cached> cached_;
    std::list<const std::string*> order_;  // of their last use, the oldest first
    std::uint64_t bytes_ = 0;
    bool uses_cache_ = true;

    std::map<std::uint64_t, Reading> readings_;  // by tag
    std::map<std::string, std::uint64_t> tags_;
    std::uint64_t parked_bytes_ = 0;
    std::uint64_t last_tag_ = 0;
};

}  // namespace starling::quorum
