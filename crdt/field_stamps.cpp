#include "crdt/field_stamps.hpp"

#include "base/assert.hpp"
#include "base/mutant.hpp"
#include "crdt/field_birth.hpp"

#include <algorithm>
#include <utility>

namespace starling::crdt {
namespace {

using ShortDots = std::vector<ShortDot>;

FieldStamps stamped_whole(const Value& value, const ShortDots& dots, Depth depth) {
    FieldStamps stamps{dots};
    if (const auto* fields = stamped_fields(value, depth)) {
        for (const auto& [name, field] : *fields)
            stamps.fields.emplace_hint(stamps.fields.end(), name,
                                       stamped_whole(field, dots, depth));
    }
    return stamps;
}

// Consecutive fields with equal dots and births. A map comes before its own fields.
struct StampRun {
    std::uint64_t length = 0;
    const ShortDots* dots = nullptr;
    const ShortDots* birth = nullptr;
};

void collect_runs(const FieldStamps& stamps, const Value::Map& fields,
                  std::vector<StampRun>& runs) {
    for (const auto& [name, value] : fields) {
        const FieldStamps& field = stamps.of(name);
        const ShortDots& birth = birth_of(field);
        if (runs.empty() || *runs.back().dots != field.dots || *runs.back().birth != birth)
            runs.push_back({0, &field.dots, &birth});
        ++runs.back().length;
        if (const auto* below = value.as<Value::Map>()) collect_runs(field, *below, runs);
    }
}

// A run is a list of its length and, for each dot, the place of its origin in the clock and its
// counter. If the birth differs, nil and its dots follow.
Bytes encoded_runs(const std::vector<StampRun>& runs, const ShortDots& clock) {
    Bytes bytes;
    Writer out(bytes);
    const auto write_dots = [&](const ShortDots& dots) {
        for (const ShortDot& dot : dots) {
            const auto origin = std::ranges::find(clock, dot.origin, &ShortDot::origin);
            STARLING_ASSERT(origin != clock.end());
            out.uint(static_cast<std::uint64_t>(origin - clock.begin()));
            out.uint(dot.counter);
        }
    };
    out.list(runs.size());
    for (const StampRun& run : runs) {
        const bool has_birth = *run.birth != *run.dots;
        out.list(1 + 2 * run.dots->size() + (has_birth ? 1 + 2 * run.birth->size() : 0));
        out.uint(run.length);
        write_dots(*run.dots);
        if (!has_birth) continue;
        out.nil();
        write_dots(*run.birth);
    }
    return bytes;
}

class StampRunReader {
public:
    // REQUIRES: the clock is not empty.
    explicit StampRunReader(const Ancestry& ancestry)
        : clock_(ancestry.clock), in_(decoder_.parse(ancestry.runs)) {}

    std::optional<FieldStamps> read_all(const Value::Map& value) {
        FieldStamps stamps;
        read_fields(value, stamps);
        const bool fits = is_valid_ && in_.ok() && left_ == 0 && in_.remaining() == 0;
        return fits ? std::optional(std::move(stamps)) : std::nullopt;
    }

private:
    void read_fields(const Value::Map& fields, FieldStamps& stamps) {
        for (const auto& [name, value] : fields) {
            if (left_ == 0) read_run();
            if (!is_valid_) return;
            --left_;
            FieldStamps field{dots_};
            set_birth(field, birth_);
            if (const auto* below = value.as<Value::Map>()) read_fields(*below, field);
            if (!field.empty())
                stamps.fields.emplace_hint(stamps.fields.end(), name, std::move(field));
        }
    }

    // Concurrent changes have different origins, so the clock bounds the dots of a field.
    void read_run() {
        Reader run = in_.list(2 + 4 * clock_.size());
        left_ = run.uint();
        read_dots(run, dots_);
        birth_ = dots_;
        if (run.remaining() > 0) {
            run.nil();
            read_dots(run, birth_);
        }
        is_valid_ = is_valid_ && run.ok() && left_ > 0;
    }

    void read_dots(Reader& run, ShortDots& dots) {
        dots.clear();
        while (run.remaining() > 0 && run.shape() != Shape::nil) {
            const ShortDot& last = clock_[run.uint(clock_.size() - 1)];
            dots.push_back({last.origin, run.uint(last.counter)});
            is_valid_ = is_valid_ && dots.back().counter > 0;
        }
    }

    const ShortDots& clock_;
    Decoder decoder_;
    Reader in_;
    ShortDots dots_;
    ShortDots birth_;
    std::uint64_t left_ = 0;  // fields of the current run
    bool is_valid_ = true;
};

}  // namespace

std::optional<FieldStamps> FieldStamps::in(const Ancestry& ancestry, const Value::Map& value,
                                           Depth depth) {
    if (ancestry.clock.empty()) return std::nullopt;
    if (!ancestry.runs.empty()) return StampRunReader(ancestry).read_all(value);
    FieldStamps stamps;
    for (const FieldStamp& stamp : ancestry.stamps) {
        if (stamp.dot.counter == 0 || !ancestry.covers(stamp.dot)) return std::nullopt;
        if (value.contains(stamp.field)) stamps.fields[stamp.field].dots.push_back(stamp.dot);
    }
    for (auto& [name, field] : stamps.fields)
        field = stamped_whole(value.at(name), field.dots, depth);  // I2
    return stamps;
}

void FieldStamps::store_in(Ancestry& ancestry, const Value::Map& value, Depth depth) const {
    ancestry.stamps.clear();
    ancestry.runs.clear();
    if (depth == Depth::nested) {
        std::vector<StampRun> runs;
        collect_runs(*this, value, runs);
        ancestry.runs = encoded_runs(runs, ancestry.clock);
        return;
    }
    for (const auto& [name, field] : fields) {
        for (const ShortDot& dot : field.dots) ancestry.stamps.push_back({name, dot});
    }
}

const FieldStamps& FieldStamps::of(const std::string& field) const {
    static const FieldStamps unchanged;  // I1
    const auto found = fields.find(field);
    return found == fields.end() ? unchanged : found->second;
}

void FieldStamps::change(const Value::Map& before, const Value::Map& after, const ShortDot& dot) {
    std::erase_if(fields, [&](const auto& each) {
        return each.first != birth_name && !after.contains(each.first);
    });
    for (const auto& [name, value] : after) {
        const auto old = before.find(name);
        if (old != before.end() && old->second == value) continue;
        const auto* had = old == before.end() ? nullptr : old->second.as<Value::Map>();
        const auto* has = value.as<Value::Map>();
        if (had != nullptr && has != nullptr && STARLING_MUTANT(545, true, false)) {
            fields[name].change(*had, *has, dot);
        } else {
            FieldStamps& field = fields[name];
            ShortDots birth = old == before.end() ? ShortDots{dot} : birth_of(field);
            field = stamped_whole(value, {dot}, Depth::nested);
            set_birth(field, std::move(birth));
        }
    }
}

}  // namespace starling::crdt
