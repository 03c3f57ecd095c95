#include "crdt/volumes.hpp"

#include "base/assert.hpp"
#include "base/mutant.hpp"
#include "base/probes.hpp"
#include "base/stored.hpp"
#include "crdt/history.hpp"

#include <map>

namespace starling::crdt {
namespace {

struct Began {
    std::uint64_t begin = 0;
    std::uint64_t ms = 0;

    void encode(Writer& out) const {
        out.list(2);
        out.uint(begin);
        out.uint(ms);
    }

    static bool decode(Reader& in, Began& out) {
        out.begin = in.uint();
        out.ms = in.uint();
        return in.ok();
    }
};

struct Reached {
    Dot dot;

    void encode(Writer& out) const {
        out.list(3);
        write_origin(out, dot.origin);
        out.uint(dot.counter);
    }

    static bool decode(Reader& in, Reached& out) {
        out.dot.origin = read_origin(in);
        out.dot.counter = in.uint(counter_max);
        return in.ok();
    }
};

}  // namespace

Volumes::Volumes(const RecordSource& records, const Origins& origins) {
    Decoder decoder;
    std::map<Origin, std::uint64_t> closed;
    records.scan(Table::volumes, [&](ByteView key, ByteView value) {
        const std::uint64_t number = load_u64(key.first(number_bytes));
        if (volumes_.empty() || volumes_.back().number != number) {
            volumes_.emplace_back().number = number;
        }
        Volume& volume = volumes_.back();
        if (key.size() == number_bytes) {
            const auto began = loaded_record<Began>(decoder, Table::volumes, key, value);
            volume.begin = began.begin;
            volume.began_ms = began.ms;
        } else {
            const auto reached = loaded_record<Reached>(decoder, Table::volumes, key, value);
            volume.through.push_back(reached.dot);
            closed[reached.dot.origin] = reached.dot.counter;
        }
    });
    if (volumes_.empty()) volumes_.emplace_back();  // I3
    for (const auto& [origin, head] : origins.all()) {
        const auto before = closed.find(origin);
        if (before == closed.end() || before->second < head.counter) moved_.insert(origin);
    }
}

void Volumes::end(const Dot& last, Effects& out) {
    if (moved_.erase(last.origin) == 0) return;
    Volume& volume = volumes_.back();
    volume.through.push_back(last);
    if (STARLING_MUTANT(135, true, false)) {
        out.persist(Table::volumes, key_of(volume.number, last.origin), Reached{last});
    }
}

void Volumes::close(const Origins& origins, std::uint64_t now_ms, Effects& out) {
    Volume& volume = volumes_.back();
    for (const Origin& origin : moved_) {
        const Dot reached{origin, origins.counter_of(origin)};
        volume.through.push_back(reached);
        out.persist(Table::volumes, key_of(volume.number, origin), Reached{reached});
    }
    moved_.clear();
    const std::uint64_t number = volume.number + 1;
    volumes_.push_back({number, origins.log_bytes(), now_ms, {}});
    out.persist(Table::volumes, key_of(number), Began{origins.log_bytes(), now_ms});
}

void Volumes::drop_oldest(Origins& origins, Effects& out) {
    STARLING_ASSERT(volumes_.size() > 1);  // I2
    STARLING_PROBE(volume_dropped);
    const Volume& volume = volumes_.front();
    for (const Dot& reached : volume.through) origins.forget_batches(reached, out);
    out.trim(Table::history, history_begin(volume.number), history_end(volume.number));
    out.trim(Table::volumes, key_of(volume.number), end_of(volume.number));
    volumes_.pop_front();
}

void Volumes::thin_oldest(std::uint64_t bytes, Origins& origins, Effects& out) {
    constexpr std::uint64_t whole = 1U << 16U;
    STARLING_ASSERT(volumes_.size() > 1);
    Volume& volume = volumes_.front();
    const std::uint64_t share = bytes * whole / oldest_bytes(origins);
    for (const Dot& reached : volume.through) {
        const Head* head = origins.find(reached.origin);
        if (head == nullptr) origins.forget_batches(reached, out);  // retired: whole
        if (head == nullptr || head->from > reached.counter) continue;
        const std::uint64_t count = (reached.counter + 1 - head->from) * share / whole;
        if (count > 0) origins.forget_batches({reached.origin, head->from + count - 1}, out);
    }
    volume.begin += bytes;
    // Each origin loses batches up to another time, and no index need say which keys they changed.
    volume.began_ms = volumes_[1].began_ms;
    out.persist(Table::volumes, key_of(volume.number), Began{volume.begin, volume.began_ms});
}

}  // namespace starling::crdt
