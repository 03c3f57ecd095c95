// The signatures of recently applied batches, because a flood brings each again over every link.
//
// Only verified batches enter. A signature under other bytes would hide the batch that it is for.
//
// Not thread safe.
#pragma once

#include "base/crypto.hpp"
#include "base/ids.hpp"

#include <array>
#include <cstddef>
#include <cstdint>

namespace starling::crdt {

class AppliedBatches {
public:
    void insert(const Signature& signature, const NodeId& writer) {
        marks_[place_of(signature)] = {signature.prefix(), writer.prefix()};
    }

    // From somebody who is not its writer, who may wait for an answer.
    [[nodiscard]] bool contains(const Signature& signature, const NodeId& from) const {
        const Mark& mark = marks_[place_of(signature)];
        const bool is_set = mark.writer != 0;
        return is_set && mark.signature == signature.prefix() && mark.writer != from.prefix();
    }

    void clear() { marks_ = {}; }

private:
    struct Mark {
        std::uint64_t signature = 0;
        std::uint64_t writer = 0;
    };

    static constexpr std::size_t places = 128;  // whoever needs the same place takes it

    static std::size_t place_of(const Signature& signature) { return signature.prefix() % places; }

    std::array<Mark, places> marks_{};
};

}  // namespace starling::crdt
