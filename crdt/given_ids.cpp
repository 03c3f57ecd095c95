#include "crdt/given_ids.hpp"

#include "base/hash.hpp"
#include "base/limits.hpp"
#include "base/stored.hpp"
#include "base/value_codec.hpp"
#include "crdt/event_types.hpp"
#include "crdt/lasting_id.hpp"
#include "crdt/stamped_id.hpp"
#include "crdt/twin_events.hpp"

#include <algorithm>
#include <array>
#include <string>

namespace starling::crdt {
namespace {

constexpr std::size_t record_bytes = 16;
constexpr std::uint64_t lasting_mark = UINT64_MAX;  // in `agreed`, which an event does not use
constexpr auto id_kept_ms = static_cast<std::uint64_t>(GivenIds::kept_for.count());

Bytes record_key(std::uint64_t since_ms, std::uint64_t name) {
    std::array<std::uint8_t, record_bytes> bytes{};
    store_u64(std::span(bytes).first(8), since_ms);
    store_u64(std::span(bytes).last(8), name);
    return {bytes.begin(), bytes.end()};
}

// Its name and time are in the key.
struct GivenRecord {
    GivenId id;

    void encode(Writer& out) const {
        const unsigned later = id.is_copied ? 3 : id.sent_ms != 0 ? 2 : id.agreed != 0 ? 1 : 0;
        out.list(4 + later);
        out.uint(id.imprint);
        write_origin(out, id.version.origin);
        out.uint(id.version.counter);
        if (later > 0) out.uint(id.agreed);
        if (later > 1) out.uint(id.sent_ms);
        if (later > 2) out.boolean(true);
    }

    static bool decode(Reader& in, GivenRecord& out) {
        out.id.imprint = in.uint();
        out.id.version.origin = read_origin(in);
        out.id.version.counter = in.uint(counter_max);
        if (in.remaining() > 0) out.id.agreed = in.uint();
        if (in.remaining() > 0) out.id.sent_ms = in.uint();
        if (in.remaining() > 0) out.id.is_copied = in.boolean();
        return in.ok();
    }
};

// In a part of a snapshot. Each `since_ms` is an age, because the two clocks may differ.
struct GivenPart {
    static constexpr std::size_t ids_max = 1024;  // of less than 128 bytes each

    std::vector<GivenId> ids;
    std::vector<Bytes> holds;

    void encode(Writer& out) const {
        out.list(2);
        out.list(ids.size());
        for (const GivenId& id : ids) {
            out.list(3);
            out.uint(id.name);
            out.uint(id.since_ms);
            GivenRecord{id}.encode(out);
        }
        out.list(holds.size());
        for (const Bytes& hold : holds) out.bytes(hold);
    }

    static bool decode(Reader& in, GivenPart& out) {
        for (Reader ids = in.list(ids_max); ids.remaining() > 0 && in.ok();) {
            Reader fields = ids.list();
            GivenRecord record;
            record.id.name = fields.uint();
            record.id.since_ms = fields.uint();
            Reader rest = fields.list();
            if (GivenRecord::decode(rest, record)) out.ids.push_back(record.id);
        }
        for (Reader holds = in.list(ids_max); holds.remaining() > 0 && in.ok();)
            out.holds.push_back(copy_of(holds.bytes(limits::encoded_value_bytes)));
        return in.ok();
    }
};

// Named by the id and the keys alone: the stamp covers actions and values.
IdentifiedWrite stamped_write(std::string_view id, const std::vector<Operation>& operations) {
    Hasher name("starling/v2/write-id");
    name.add(without_stamp(id));
    std::string_view before;
    for (const Operation& each : operations) {
        if (each.key != before) name.add(std::string_view(each.key));
        before = each.key;
    }
    return {name.finish64(), Hasher("starling/v2/write-contents").add(id).finish64()};
}

bool is_dated_message(const Section& write) {
    if (write.operations.size() != 1) return false;
    const Operation& only = write.operations.front();
    return only.type == Type::event && only.key.starts_with(mail_event_types) &&
           spread_in(only.value) != 0;
}

}  // namespace

// A draft makes several clears of one, one for each type under the key.
IdentifiedWrite IdentifiedWrite::of(std::string_view id, const std::vector<Operation>& operations) {
    if (is_stamped(id)) return stamped_write(id, operations);
    Hasher name("starling/v1/write-id");
    Hasher imprint("starling/v1/write-contents");
    name.add(id);
    const Operation* before = nullptr;
    for (const Operation& each : operations) {
        const bool is_repeated = before != nullptr && each.verb == Verb::clear &&
                                 before->verb == Verb::clear && before->key == each.key;
        before = &each;
        if (is_repeated) continue;
        name.add(std::string_view(each.key)).add(static_cast<std::uint64_t>(each.verb));
        if (each.type == Type::agreed) {  // without its author, and whatever version it got
            imprint.add(value_bytes(value_from(each.value).value_or(Value())));
            continue;
        }
        // A trailer depends on what the key held, which a repetition finds changed.
        const auto bare = has_trailer(each.value) ? value_from(each.value) : std::nullopt;
        imprint.add(bare ? value_bytes(*bare) : each.value);
        imprint.add(static_cast<std::uint64_t>(each.amount));
    }
    return {name.finish64(), imprint.finish64()};
}

GivenIds::GivenIds(const RecordSource& records, const Origins& origins) : origins_(origins) {
    Decoder decoder;
    records.scan(Table::write_ids, [&](ByteView key, ByteView value) {
        if (holds_.load(key, value)) return;
        GivenId id = loaded_record<GivenRecord>(decoder, Table::write_ids, key, value).id;
        if (key.size() != record_bytes) throw UndecodableRecord(Table::write_ids, key);
        id.since_ms = load_u64(key.first(8));
        id.name = load_u64(key.last(8));
        recent_.erase(id.name);
        recent_.add(id);
    });
}

std::optional<GivenId> GivenIds::current(std::uint64_t name) const {
    if (auto id = recent_.find(name)) return id;
    const auto held = overdue_.find(name);
    return held != overdue_.end() ? held->second : past_commits_.find(name);
}

std::optional<GivenId> GivenIds::find(const IdentifiedWrite& write) const {
    const auto id = current(write.name);
    return id && id->is_copied && !origins_.covers(id->version) ? std::nullopt : id;  // I3
}

std::optional<GivenId> GivenIds::first_twin(const IdentifiedWrite& write,
                                            std::uint64_t written_ms) const {
    auto id = current(write.name);
    if (!id) id = past_messages_.find(write.name);
    if (!id || id->is_copied || id->imprint != write.imprint) return std::nullopt;
    const std::uint64_t apart =
        std::max(id->sent_ms, written_ms) - std::min(id->sent_ms, written_ms);
    return id->sent_ms != 0 && apart >= id_kept_ms ? std::nullopt : id;
}

void GivenIds::note(const Section& section, const Dot& version, WallTime now, Effects& out,
                    std::uint64_t written_ms) {
    if (section.operations.size() == 1 && IdHolds::is_hold(section.operations.front()))
        return holds_.add(section.operations.front().value, out);
    if (section.idempotency_key.empty()) return;
    const auto write = IdentifiedWrite::of(section.idempotency_key, section.operations);
    const std::uint64_t since = wall_ms(now);
    expire(since, out);
    // The first that this node heard of stays.
    if (const auto first = current(write.name)) {
        if (!first->is_copied) return;
        forget(write.name, out);
    } else if (past_messages_.find(write.name)) {
        if (first_twin(write, written_ms)) return;
        forget(write.name, out);
    }
    const bool is_strict =
        !section.operations.empty() && section.operations.back().type == Type::agreed;
    const auto agreed =
        is_strict ? static_cast<std::uint64_t>(section.operations.back().amount) : 0;
    const bool lasts = !is_strict && section.idempotency_key.starts_with(lasting_id_prefix);
    add({write.name, write.imprint, version, since, lasts ? lasting_mark : agreed,
         is_dated_message(section) ? written_ms : 0},
        out);
}

void GivenIds::add(const GivenId& id, Effects& out) {
    recent_.add(id);
    out.persist(Table::write_ids, record_key(id.since_ms, id.name), GivenRecord{id});
}

void GivenIds::forget(std::uint64_t name, Effects& out) {
    std::optional<GivenId> id;
    if (const auto held = overdue_.extract(name)) id = held.mapped();
    for (IdTable* table : {&recent_, &past_commits_, &past_messages_}) {
        if (!id) id = table->erase(name);
    }
    if (id) out.erase(Table::write_ids, record_key(id->since_ms, name));
}

bool GivenIds::expire(std::uint64_t now_ms, Effects& out) {
    for (std::size_t count = 0; count < expired_at_once; ++count) {
        const auto id = recent_.oldest();
        if (!id) return false;
        // An id from a time when the clock was far ahead would keep all later ones.
        const bool is_ahead = id->since_ms > now_ms + id_kept_ms;
        if (!is_ahead && id->since_ms + id_kept_ms > now_ms) return false;
        recent_.erase(id->name);
        if (is_ahead) {
            recent_.add(*id);
            if (count > 0) return false;  // all may be, so two at a time
        } else if (holds_.holds(id->name)) {
            overdue_.emplace(id->name, *id);
        } else {
            retire(*id, out);
        }
    }
    return true;
}

// Its hour has ended, nothing holds it, and it is in no table.
void GivenIds::retire(const GivenId& id, Effects& out) {
    const bool is_message = id.sent_ms != 0;
    if (!is_message && id.agreed != lasting_mark)
        return out.erase(Table::write_ids, record_key(id.since_ms, id.name));
    IdTable& past = is_message ? past_messages_ : past_commits_;
    past.add(id);
    if (past.size() > (is_message ? past_messages_max : past_commits_max))
        forget(past.oldest().value().name, out);
}

void GivenIds::release(std::uint64_t holder, Effects& out) {
    for (const std::uint64_t name : holds_.release(holder, out)) {
        if (const auto held = overdue_.extract(name)) retire(held.mapped(), out);
    }
}

void GivenIds::on_tick(Moment now, Effects& out) {
    const auto due = next_deadline();
    if (!due || now.boot_time < *due) return;
    const bool has_more = expire(wall_ms(now.wall), out);
    expiry_due_ = now.boot_time + (has_more ? limits::disk_look : std::chrono::seconds{10});
}

std::optional<BootTime> GivenIds::next_deadline() const {
    return recent_.size() > expired_at_once ? std::optional(expiry_due_) : std::nullopt;
}

// Holds come first, so that the taker keeps overdue ids. Those come last, so that an id which
// becomes overdue meanwhile is not missed.
Bytes GivenIds::give(Cursor& cursor, WallTime now) const {
    GivenPart part;
    for (std::size_t bytes = 0; !cursor.has_holds;) {
        if (part.holds.size() == GivenPart::ids_max || bytes >= limits::joined_bytes)
            return encoded(part);
        auto hold = holds_.value_after(cursor.last_hold);
        cursor.has_holds = !hold;
        if (hold) bytes += part.holds.emplace_back(std::move(*hold)).size();
    }
    const std::uint64_t now_ms = wall_ms(now);
    const auto include = [&](GivenId id) {
        id.since_ms = now_ms - std::min(now_ms, id.since_ms);
        const bool counts = id.since_ms < id_kept_ms || holds_.holds(id.name);
        if (counts && id.agreed != lasting_mark) part.ids.push_back(id);
    };
    const auto has_room = [&] { return part.ids.size() < GivenPart::ids_max; };
    if (!cursor.end) cursor.end = recent_.end();
    cursor.next = std::max(cursor.next, recent_.begin());
    for (; cursor.next < *cursor.end && has_room(); ++cursor.next) {
        if (const auto id = recent_.at(cursor.next)) include(*id);
    }
    auto held = cursor.last_overdue ? overdue_.upper_bound(*cursor.last_overdue) : overdue_.begin();
    for (; held != overdue_.end() && has_room(); ++held) {
        include(held->second);
        cursor.last_overdue = held->first;
    }
    return part.ids.empty() && part.holds.empty() ? Bytes() : encoded(part);
}

void GivenIds::take(ByteView given, WallTime now, Effects& out) {
    Decoder decoder;
    const auto part = given.empty() ? std::nullopt : decoded<GivenPart>(decoder, given);
    if (!part) return;
    const std::uint64_t now_ms = wall_ms(now);
    for (const Bytes& hold : part->holds) holds_.add(hold, out);
    for (GivenId id : part->ids) {
        if (current(id.name)) continue;
        forget(id.name, out);  // a past message
        id.since_ms = now_ms - std::min(now_ms, id.since_ms);
        id.is_copied = true;
        add(id, out);
    }
}

}  // namespace starling::crdt
