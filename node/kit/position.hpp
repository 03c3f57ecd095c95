// Tasks, results and strict values carry the position of the node that speaks: how far it has seen
// the shared state.  So nobody is told of a fact that it cannot read.
//
//   offer ──here()──> the task ──> worker's node ──look()──> clear: it has seen that, too
//                                                   │    └─> behind: told after `patience` all the
//                                                   │        same, and marked
//                                                   └─> early: look again; the sender is asked for
//                                                       what is missing
//
// Invariants:
//   I1  clear: every value that the sender could read when it spoke, or one that replaced it, can
//       be read here.
//       look() also waits for the volatile keys that the sender has written.
//   I2  Nothing is early for longer than `patience`.
//   I3  What is malformed is behind: it claims nothing.
//
// Not thread safe.
#pragma once

#include "base/bytes.hpp"
#include "base/codec.hpp"
#include "base/moment.hpp"
#include "crdt/store.hpp"
#include "node/kit/turn.hpp"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

namespace starling::node {

// A result with the position of who made it, as auctions carry it: they look into neither.
// `output` is empty, or has the output_mark_bytes that identify what the run has emitted.
inline constexpr std::size_t output_mark_bytes = 16;
[[nodiscard]] Bytes with_position(const Bytes& value, ByteView position, ByteView output = {});

[[nodiscard]] Bytes position_of(std::span<const crdt::Dot> dots);

// The parts of such a result, views of its bytes; `position` is empty if it carries none.
struct Placed {
    ByteView value;
    ByteView position;
    ByteView output{};
};

[[nodiscard]] Placed placed_in(ByteView bytes);

enum class Sight : std::uint8_t { clear, behind, early };

class Position {
public:
    static constexpr Duration patience = std::chrono::seconds{1};
    // A node asks for missing batches after this time: most are on their way anyhow.
    static constexpr Duration asks_after = std::chrono::milliseconds{50};

    // Outlives this object.
    explicit Position(crdt::Store& store) : store_(store) {}

    // Of this node, now; empty when it has seen nothing yet.
    [[nodiscard]] Bytes here(const Turn& turn);

    // The same without volatile writes, for what must depend on stored state only.
    [[nodiscard]] Bytes stored_here(const Turn& turn);

    // Whether this node is there, of what `sender` said and this node heard at `since`.
    [[nodiscard]] Sight look(ByteView position, const NodeId& sender, BootTime since,
                             const Turn& turn);

    // Whether this node is there. It asks one of the holders after the other, without end.
    [[nodiscard]] bool seek(ByteView position, std::span<const NodeId> holders, BootTime since,
                            const Turn& turn);

    // The same without waiting or asking.
    [[nodiscard]] bool is_reached(ByteView position);

    // The writes of a position that this node has not seen.
    [[nodiscard]] std::vector<crdt::Dot> lacked(ByteView position);

    // When to look again at what was early.
    [[nodiscard]] static BootTime next_look(BootTime since, BootTime now) {
        return now < since + asks_after ? since + asks_after : since + patience;
    }

private:
    struct Parts {
        std::vector<crdt::Dot> dots{};
        crdt::Dot volatile_write{};
        std::uint64_t volatile_until_ms = 0;  // after that, nobody waits for the write
    };

    [[nodiscard]] std::optional<Parts> read(ByteView position);

    crdt::Store& store_;
    Decoder decoder_;
};

// Messages that wait until this node has seen what their senders had seen, in order of arrival.
template <class Said>
class Early {
public:
    void add(Said said, Bytes position, const NodeId& sender, BootTime now) {
        all_.push_back({std::move(said), std::move(position), sender, now, now});
    }

    // Tells all that is not early any more: `tell` gets it, and whether this node is behind.
    void tell(Position& here, const Turn& turn,
              const std::function<void(const Said& said, bool behind)>& tell) {
        std::erase_if(all_, [&](Entry& each) {
            const Sight sight = here.look(each.position, each.sender, each.since, turn);
            each.look_at = Position::next_look(each.since, turn.now.boot_time);
            if (sight != Sight::early) tell(each.said, sight == Sight::behind);
            return sight != Sight::early;
        });
    }

    // Takes out, in their order, those that fit.
    template <class Fits>
    [[nodiscard]] std::vector<Said> take(Fits fits) {
        std::vector<Said> taken;
        std::erase_if(all_, [&](Entry& each) {
            if (!fits(each.said)) return false;
            taken.push_back(std::move(each.said));
            return true;
        });
        return taken;
    }

    [[nodiscard]] std::optional<BootTime> next_deadline() const {
        std::optional<BootTime> next;
        for (const Entry& each : all_) next = earlier(next, each.look_at);
        return next;
    }

private:
    struct Entry {
        Said said;
        Bytes position;
        NodeId sender;
        BootTime since{};
        BootTime look_at{};
    };

    std::vector<Entry> all_;
};

}  // namespace starling::node
