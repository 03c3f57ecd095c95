#include "node/services/state/state_values.hpp"

#include "base/blob_ref.hpp"
#include "base/value_codec.hpp"
#include "node/kit/carried_causes.hpp"
#include "node/kit/key_records.hpp"
#include "node/kit/public_values.hpp"
#include "quorum/record.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

constexpr std::size_t set_elements_read_max = 2'000'000;
static_assert(set_elements_read_max < limits::codec_items);
constexpr std::size_t set_elements_in_rival = 100;

Value first_elements(const crdt::View& set) {
    Value::List first;
    std::size_t bytes = 0;
    for (const Bytes& element : set.elements) {
        bytes += element.size();
        if (first.size() == set_elements_in_rival || bytes > limits::encoded_value_bytes) break;
        first.push_back(detail::unpacked(element));
    }
    return first;
}

std::int64_t sum_in(const Bytes& value) {
    const auto decoded = value_from(value);
    const auto* sum = decoded ? decoded->as<std::int64_t>() : nullptr;
    return sum == nullptr ? 0 : *sum;
}

// Of a view or a change.
template <class Shown>
Entry written_by(const Shown& shown, WallTime now) {
    Entry entry;
    entry.version = version_text(shown);
    entry.node = shown.version.origin.node.hex();
    entry.agent = shown.author.agent;
    entry.reason = shown.author.reason;
    ShownTrace original = shown_trace(shown.author.trace, shown.time.ms());
    entry.traceparent = traceparent_of(step_of_write(original.carried, shown.version));
    if (const StepId cause = cause_in(original.carried).step; cause != 0)
        entry.cause = step_hex(cause);
    entry.trace = std::move(original.trace);
    entry.written_ms = original.written_ms;
    entry.expires_ms = shown.expires_ms;
    entry.age = age_of(HybridTime::of(original.written_ms, 0), now);
    return entry;
}

// The values that an entry shows; a counter has a sum instead.
template <class Visit>
void each_value(const crdt::View& view, const Visit& visit) {
    if (view.type == crdt::Type::counter) return;
    if (view.type == crdt::Type::set) {
        std::ranges::for_each(view.elements, visit);
    } else if ((view.type == crdt::Type::mv || view.undecided) && !view.siblings.empty()) {
        for (const crdt::Sibling& sibling : view.siblings) {
            if (!crdt::is_tombstone(sibling.value)) visit(sibling.value);
        }
    } else {
        visit(view.value);
    }
}

// A change shows the deadline of the winning value only, so a watcher cannot hide the others.
crdt::View without_expired_losers(crdt::View view, WallTime now) {
    std::erase_if(view.siblings, [&](const crdt::Sibling& each) {
        return each.version != view.version && crdt::has_expired(each.expires_ms, wall_ms(now));
    });
    return view;
}

// A large value that a change has removed or displaced may be gone from every node, and the change
// must not wait for it.
Value former_value(const Bytes& bytes) {
    return has_blob_marker(bytes) ? Value() : detail::unpacked(bytes);
}

quorum::Record notes_in(const Bytes& record) {
    return quorum::Record::without_value(record).value_or(quorum::Record());
}

// An act that changes no value keeps the version that readers see.
void show_value_version(Entry& entry, const quorum::Record& record) {
    if (record.value_version.value_or(0) == 0) return;
    entry.version = std::to_string(*record.value_version);
}

}  // namespace

bool has_only_acts(const crdt::View& view) {
    return view.type == crdt::Type::agreed && notes_in(view.value).is_hidden();
}

bool has_only_acts(const crdt::Change& change) {
    if (change.type != crdt::Type::agreed || (!change.before && !change.after)) return false;
    return (!change.before || notes_in(*change.before).is_hidden()) &&
           (!change.after || notes_in(*change.after).is_hidden());
}

bool settle_view(crdt::View& view, const Policy& policy) {
    if (!view.conflicted) return false;
    std::vector<std::pair<crdt::Dot, std::uint64_t>> deadlines;
    for (const crdt::Sibling& each : view.siblings) {
        deadlines.emplace_back(each.version, each.expires_ms);
    }
    if (!settle_conflict(view, policy.conflict_rule(view.key))) return false;
    for (const auto& [version, expires_ms] : deadlines) {
        if (version == view.version) view.expires_ms = expires_ms;
    }
    return true;
}

std::vector<crdt::View> shown_views(std::vector<crdt::View> views, const Policy& policy) {
    for (crdt::View& view : views) settle_view(view, policy);
    std::erase_if(views, [&](const crdt::View& view) {
        return !is_shown(policy, view) || has_only_acts(view);
    });
    return views;
}

KeyType key_type_of(crdt::Type type) {
    switch (type) {
        case crdt::Type::any:
        case crdt::Type::event:  // no key has these
        case crdt::Type::deadline:
        case crdt::Type::lww:
            return KeyType::last_writer;
        case crdt::Type::mv:
            return KeyType::multi_value;
        case crdt::Type::counter:
            return KeyType::counter;
        case crdt::Type::set:
            return KeyType::set;
        case crdt::Type::agreed:
            return KeyType::strict;
    }
    return KeyType::last_writer;
}

std::string version_text(const crdt::Dot& dot) {
    return detail::text_of({dot.origin.node, dot.origin.boot, dot.counter});
}

std::string version_text(const crdt::View& view) {
    const std::string version = version_text<crdt::View>(view);
    return view.blend == 0 ? version : version + '-' + std::to_string(view.blend);
}

Duration age_of(HybridTime time, WallTime now) {
    const auto age = Duration(now.time_since_epoch()) - std::chrono::milliseconds(time.ms());
    return std::max(age, Duration{0});  // another clock may be ahead of ours
}

crdt::Type type_of(KeyType type) {
    switch (type) {
        case KeyType::last_writer:
            return crdt::Type::lww;
        case KeyType::multi_value:
            return crdt::Type::mv;
        case KeyType::counter:
            return crdt::Type::counter;
        case KeyType::set:
            return crdt::Type::set;
        case KeyType::strict:
            return crdt::Type::agreed;
    }
    return crdt::Type::lww;
}

Entry entry_of(const crdt::View& view, WallTime now) {
    Entry entry = written_by(view, now);
    entry.key = view.key;
    entry.type = key_type_of(view.type);
    entry.conflicted = view.conflicted;
    if (view.type == crdt::Type::agreed) {
        const quorum::Record record = notes_in(view.value);
        show_value_version(entry, record);
        for (const auto& each : record.acts) {
            entry.acts.push_back({each.id, each.agent, each.what, each.began_ms, each.runs});
        }
    }
    if (view.type == crdt::Type::counter) entry.sum = sum_in(view.value);
    entry.unavailable = view.type == crdt::Type::set && !fits_response(view);
    if (entry.unavailable) return entry;
    entry.values.reserve(view.elements.size());
    each_value(view, [&](const Bytes& value) { entry.values.push_back(detail::unpacked(value)); });
    return entry;
}

Contest contest_of(const crdt::View& view) {
    Contest contest{view.key, key_type_of(view.type), {}};
    if (view.siblings.empty()) {
        contest.values.push_back({detail::unpacked(view.value), version_text(view),
                                  view.version.origin.node.hex(), view.author.agent,
                                  view.author.reason,
                                  shown_trace(view.author.trace, view.time.ms()).written_ms});
    }
    for (const crdt::Sibling& each : view.siblings) {
        contest.values.push_back({detail::unpacked(each.value), version_text(each.version),
                                  each.version.origin.node.hex(), each.author.agent,
                                  each.author.reason,
                                  shown_trace(each.author.trace, each.time.ms()).written_ms});
        contest.values.back().deleted = crdt::is_tombstone(each.value);
    }
    return contest;
}

Contest contest_of_types(const std::vector<crdt::View>& views) {
    if (views.empty()) {  // a resolution can keep the key absent, so that needs a version
        Rival absent;
        absent.value = detail::unpacked(crdt::tombstone_with(value_bytes(Value())));
        absent.version = "deleted";
        absent.deleted = true;
        return {{}, KeyType::last_writer, {std::move(absent)}};
    }
    Contest contest{views.front().key, key_type_of(views.front().type), {}};
    for (const crdt::View& view : views) {
        for (Rival& rival : contest_of(view).values) {
            rival.type = key_type_of(view.type);
            if (view.type == crdt::Type::set) rival.value = first_elements(view);
            contest.values.push_back(std::move(rival));
        }
    }
    return contest;
}

bool fits_response(const crdt::View& view) {
    return view.elements.size() <= set_elements_read_max && size_of(view) <= limits::response_bytes;
}

std::size_t size_of(const crdt::View& view) {
    std::size_t size = 256 + view.key.size() + view.author.agent.size() + view.author.reason.size();
    each_value(view, [&](const Bytes& value) { size += value.size() + 8; });
    return size;
}

std::size_t listed_size_of(const crdt::View& view) {
    std::size_t size = size_of(view);
    each_value(view, [&](const Bytes& value) { size += referenced_bytes(value); });
    return size;
}

StateChange state_change_of(const crdt::Change& change, const std::optional<crdt::View>& settled,
                            WallTime now) {
    StateChange told;
    told.phase = Phase::change;
    told.removed = !change.after.has_value();
    told.remote = change.cause == crdt::Cause::remote;
    told.staleness = told.remote ? age_of(change.time, now) : Duration{0};
    if (settled) {
        told.entry = entry_of(*settled, now);
        told.removed = settled->is_deleted;
        if (told.removed) told.entry.values.clear();
        for (const crdt::Sibling& each : settled->siblings) {
            if (each.version != settled->version && !crdt::is_tombstone(each.value))
                told.lost.push_back(former_value(each.value));
        }
        return told;
    }
    told.entry = written_by(change, now);
    told.entry.key = change.key;
    told.entry.type = key_type_of(change.type);
    told.entry.conflicted = change.conflicted;
    for (const Bytes& each : change.lost) told.lost.push_back(former_value(each));
    if (change.type == crdt::Type::agreed && change.after) {
        const quorum::Record record = notes_in(*change.after);
        show_value_version(told.entry, record);
        told.removed = record.is_hidden();
    }
    // A snapshot removes a value without an operation that could name the reason.
    const bool is_overdue =
        change.version == crdt::Dot{} && crdt::has_expired(change.expires_ms, wall_ms(now));
    told.expired = told.removed && (change.expired || is_overdue);
    const auto& value = told.removed ? change.before : change.after;
    if (change.type == crdt::Type::counter) {
        told.entry.sum = change.after ? sum_in(*change.after) : 0;
    } else if (change.contest) {
        told.entry.values = entry_of(without_expired_losers(*change.contest, now), now).values;
    } else if (value) {
        told.entry.values.push_back(told.removed ? former_value(*value) : detail::unpacked(*value));
    }
    return told;
}

}  // namespace starling::node
