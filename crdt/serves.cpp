#include "crdt/serves.hpp"

#include "base/buggify.hpp"
#include "base/fetch_tags.hpp"
#include "base/limits.hpp"
#include "base/probes.hpp"
#include "crdt/history.hpp"
#include "crdt/snapshot.hpp"

#include <algorithm>
#include <optional>
#include <utility>

namespace starling::crdt {
namespace {

constexpr std::uint64_t tag_base = first_tag(Fetcher::state_batches);

// Room for the headers of the two lists around the batches, and for the volatile write.
constexpr std::size_t frame_room = limits::body_bytes - 16;

// Room for the headers of one batch or piece.
constexpr std::size_t header_room = 16;

// A BATCHES body made of batches as they were stored: nothing is encoded again.
Bytes body_of(std::span<const ByteView> stored, std::uint64_t volatile_write = 0) {
    Bytes body;
    Writer out(body);
    out.list(volatile_write == 0 ? 2 : 3);
    out.uint(static_cast<std::uint64_t>(Freshness::stored));
    out.list(stored.size());
    for (const ByteView batch : stored) body.insert(body.end(), batch.begin(), batch.end());
    if (volatile_write != 0) out.uint(volatile_write);
    return body;
}

// A stored batch of three elements (SealedBatch::lacks_pieces).
bool has_pieces(ByteView stored) {
    return !stored.empty() && stored.front() == 0x93;
}

std::optional<Batch> batch_in(const SealedBatch& sealed) {
    Decoder decoder;
    return decoded<Batch>(decoder, sealed.body);
}

std::size_t pieces_in(const Batch& batch) {
    std::size_t count = 0;
    batch.each_operation([&](const Section&, const Operation& operation, const Dot&) {
        if (operation.piece) ++count;
    });
    return count;
}

// How many of the batches fit into one frame without their pieces.
std::size_t fitting(std::span<const ByteView> stored, std::size_t room) {
    const std::size_t most = STARLING_BUGGIFY(one_batch_a_frame) ? 1 : limits::batches_per_frame;
    std::size_t bytes = 0;
    std::size_t count = 0;
    for (const ByteView batch : stored) {
        bytes += batch.size();
        if (bytes > (count == 0 ? frame_room : room) || count == most) {
            STARLING_PROBE(range_cut_to_frame);
            break;
        }
        ++count;
    }
    return count;
}

}  // namespace

bool Serves::full(const NodeId& peer) const {
    const auto running = running_for_.find(peer);
    return running_.size() >= limits::serves ||
           (running != running_for_.end() && running->second >= limits::serves_per_peer);
}

WantVerdict Serves::on_want(const NodeId& from, const Want& want, const VolatileOrder& order,
                            Effects& out) {
    for (const Range& range : want.ranges) {
        if (full(from)) {
            STARLING_PROBE(want_refused);
            out.trace(Event::want_refused, from.prefix(), range.origin.node.prefix(),
                      static_cast<std::uint64_t>(WantVerdict::too_many));
            return WantVerdict::too_many;
        }
        const std::uint64_t tag = tag_base | next_tag_++;
        const std::size_t room = want.bytes == 0 ? frame_room : std::min(want.bytes, frame_room);
        running_.emplace(tag,
                         Running{from, want.evidence, {}, order.number_of(range.origin), room});
        ++running_for_[from];
        out.fetch(tag, Table::batches, key_of(Dot{range.origin, range.from}),
                  key_of(Dot{range.origin, range.to}));
    }
    return WantVerdict::served;
}

bool Serves::on_fetched(std::uint64_t tag, std::span<const ByteView> stored, Effects& out) {
    const auto running = running_.find(tag);
    if (running == running_.end()) return false;
    Running& serve = running->second;
    const NodeId peer = serve.peer;
    if (!serve.batch.empty()) {
        send_whole(serve, stored, out);
    } else if (const auto run = stored.first(fitting(stored, serve.room)); !run.empty()) {
        const bool needs_pieces = !serve.evidence && std::ranges::any_of(run, has_pieces);
        if (needs_pieces && fetch_pieces(tag, body_of(run), out)) return true;
        if (!needs_pieces)
            out.send_encoded(peer, Kind::batches, body_of(run, serve.volatile_write));
    }
    running_.erase(running);
    const auto count = running_for_.find(peer);
    if (--count->second == 0) running_for_.erase(count);
    return true;
}

bool Serves::fetch_pieces(std::uint64_t tag, ByteView stored, Effects& out) {
    Decoder decoder;
    const auto message = decoded<Batches>(decoder, stored);
    if (!message) return false;
    const auto first = batch_in(message->batches.front());
    const auto last = batch_in(message->batches.back());
    if (!first || !last) return false;
    running_.at(tag).batch = copy_of(stored);
    out.fetch(tag, Table::pieces, key_of(first->dot_of(0)),
              key_of(Dot{last->origin, last->last()}));
    return true;
}

// Sends the leading batches whose pieces were read, as many as fit into a frame.
void Serves::send_whole(const Running& running, std::span<const ByteView> pieces, Effects& out) {
    Decoder decoder;
    auto stored = decoded<Batches>(decoder, running.batch);
    if (!stored) return;
    Batches whole{Freshness::stored, {}, running.volatile_write};
    std::size_t bytes = 0;
    for (SealedBatch& sealed : stored->batches) {
        auto batch = batch_in(sealed);
        if (!batch) break;
        const auto own = pieces.first(std::min(pieces_in(*batch), pieces.size()));
        if (!batch->attach(own)) {
            if (whole.batches.empty()) out.send(running.peer, LogGone{batch->origin});
            break;
        }
        bytes += sealed.body.size() + Signature::size + header_room;
        for (const ByteView piece : own) bytes += piece.size() + header_room;
        if (bytes > (whole.batches.empty() ? frame_room : running.room)) break;
        pieces = pieces.subspan(own.size());
        sealed.lacks_pieces = false;
        sealed.pieces.assign(own.begin(), own.end());
        whole.batches.push_back(std::move(sealed));
    }
    if (!whole.batches.empty()) out.send(running.peer, whole);
}

}  // namespace starling::crdt
