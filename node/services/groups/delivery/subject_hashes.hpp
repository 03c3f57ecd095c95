// Finds the subject of an event without unpacking its data, and caches the hashes of subjects.
//
// Not thread safe.
#pragma once

#include "base/bytes.hpp"
#include "base/codec.hpp"

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace starling::node {

class SubjectHashes {
public:
    // The same as subject_of() of the unpacked contents.
    [[nodiscard]] std::uint64_t of(const Bytes& contents);

private:
    struct Known {
        std::string subject;
        std::optional<std::uint64_t> hash;
    };

    Decoder decoder_;
    std::vector<Known> known_;  // a subject has one place, which it shares with others
};

}  // namespace starling::node
