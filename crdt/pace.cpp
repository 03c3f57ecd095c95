#include "crdt/pace.hpp"

#include "base/buggify.hpp"
#include "base/limits.hpp"
#include "base/mutant.hpp"
#include "base/probes.hpp"

namespace starling::crdt {

void Pace::on_disk(std::uint64_t handed, std::uint64_t durable) {
    handed_ = handed;
    while (!steps_.empty() && steps_.front().batch <= durable) {
        bytes_ -= steps_.front().bytes;
        steps_.pop_front();
    }
}

void Pace::add(const Effects& out, std::size_t first) {
    std::size_t bytes = 0;
    for (const Stored& record : out.stored().subspan(first)) {
        bytes += record.key.size + record.value.size;
    }
    if (bytes == 0) return;
    if (steps_.empty() || steps_.back().batch <= handed_) steps_.push_back({handed_ + 1, 0});
    steps_.back().bytes += bytes;
    bytes_ += bytes;
    room_ = STARLING_BUGGIFY(catching_up_waits_early) ? 0 : limits::bytes_ahead_of_disk;
    if (!has_room()) STARLING_PROBE(catching_up_waits);
}

bool Pace::has_room() const {
    return steps_.empty() || STARLING_MUTANT(233, bytes_ - steps_.back().bytes <= room_, true);
}

}  // namespace starling::crdt
