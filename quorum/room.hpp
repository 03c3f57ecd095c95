// The space of a voter's records, in two pools, so that stored data cannot stop coordination.
//
//   data           the registers and strict keys of users
//   coordination   leases, decisions, and the mesh's own records under starling/
//
// Decisions, questions, votes and features can fill their pool. Leases and the other records of the
// mesh then have a further quarter.
//
// Not thread safe.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

namespace starling::quorum {

class Room {
public:
    using Prefixes = std::map<std::string, std::uint64_t, std::less<>>;

    // The size of both pools. That of coordination never falls below it.
    explicit Room(std::uint64_t size) : least_(size), data_size_(size) {}

    void set_data_size(std::uint64_t size) { data_size_ = size; }

    // The record of this name took `before` bytes, and takes `after` now.
    void count(std::string_view name, std::uint64_t before, std::uint64_t after);

    // Whether a record of this name can neither be added nor grow.
    [[nodiscard]] bool is_full_for(std::string_view name) const;

    [[nodiscard]] std::uint64_t all() const { return all_; }

    [[nodiscard]] std::uint64_t data() const { return data_; }

    [[nodiscard]] std::uint64_t decisions() const { return decisions_; }

    [[nodiscard]] std::uint64_t coordination_size() const;

    // The data by the names up to their first slash, for a bounded number of such prefixes.
    [[nodiscard]] const Prefixes& prefixes() const { return prefixes_; }

private:
    std::uint64_t least_;
    std::uint64_t data_size_;
    std::uint64_t all_ = 0;
    std::uint64_t data_ = 0;
    std::uint64_t decisions_ = 0;
    Prefixes prefixes_;
};

}  // namespace starling::quorum
