// The giving side of catching up: stored batches go out as they came in.
//
//   WANT range ──fetch──> journal ──on_fetched──> one BATCHES frame, as much as fits
//                                  └─ batches have long values ──fetch──> whole ones that fit
//                                                              └─ they are gone: LOG_GONE
//
// Invariants:
//   I1  At most serves_per_peer fetches run for one peer and serves for all; more are refused,
//       loudly.  A range is answered once: a peer that wants the rest asks again.
//
// Not thread safe.
#pragma once

#include "base/effects.hpp"
#include "crdt/messages.hpp"
#include "crdt/volatile_order.hpp"

#include <cstdint>
#include <map>
#include <span>

namespace starling::crdt {

enum class WantVerdict : std::uint8_t { served, too_many };

class Serves {
public:
    // too_many: ranges past the bound were left out.
    [[nodiscard]] WantVerdict on_want(const NodeId& from, const Want& want,
                                      const VolatileOrder& order, Effects& out);

    // `stored`: values of Table::batches, ascending.  False when the tag is none of ours.
    bool on_fetched(std::uint64_t tag, std::span<const ByteView> stored, Effects& out);

    [[nodiscard]] std::size_t count() const { return running_.size(); }

private:
    [[nodiscard]] bool full(const NodeId& peer) const;

    struct Running {
        NodeId peer;
        bool evidence = false;
        Bytes batch;  // a BATCHES body, whose pieces are being fetched
        std::uint64_t volatile_write = 0;
        std::size_t room = 0;  // for the batches of the response, unless the first is larger
    };

    static void send_whole(const Running& running, std::span<const ByteView> pieces, Effects& out);
    // `stored` is a BATCHES body. Returns false if it is malformed.
    [[nodiscard]] bool fetch_pieces(std::uint64_t tag, ByteView stored, Effects& out);

    std::map<std::uint64_t, Running> running_;  // by tag
    std::map<NodeId, std::size_t> running_for_;
    std::uint64_t next_tag_ = 0;
};

}  // namespace starling::crdt
