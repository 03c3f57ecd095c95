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
constexpr std::uint64_t outlasted = 0;  // the time of a lasting id after its hour, so it goes first

Bytes record_key(std::uint64_t since_ms, std::uint64_t name) {
    std::array<std::uint8_t, record_bytes> bytes{};
    store_u64(std::span(bytes).first(8), since_ms);
    store_u64(std::span(bytes).last(8), name);
    return {bytes.begin(), bytes.end()};
}

struct GivenRecord {
    std::uint64_t imprint = 0;
    Dot version;
    std::uint64_t agreed = 0;
    std::uint64_t sent_ms = 0;

    void encode(Writer& out) const {
        out.list(sent_ms != 0 ? 6 : agreed != 0 ? 5 : 4);
        out.uint(imprint);
        write_origin(out, version.origin);
        out.uint(version.counter);
        if (agreed != 0 || sent_ms != 0) out.uint(agreed);
        if (sent_ms != 0) out.uint(sent_ms);
    }

    static bool decode(Reader& in, GivenRecord& out) {
        out.imprint = in.uint();
        out.version.origin = read_origin(in);
        out.version.counter = in.uint(counter_max);
        if (in.remaining() > 0) out.agreed = in.uint();
        if (in.remaining() > 0) out.sent_ms = in.uint();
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

GivenIds::GivenIds(const RecordSource& records) {
    Decoder decoder;
    records.scan(Table::write_ids, [&](ByteView key, ByteView value) {
        const auto record = loaded_record<GivenRecord>(decoder, Table::write_ids, key, value);
        if (key.size() != record_bytes) throw UndecodableRecord(Table::write_ids, key);
        const std::uint64_t since = load_u64(key.first(8));
        const std::uint64_t name = load_u64(key.last(8));
        given_[name] = {record.imprint, record.version, since, record.agreed, record.sent_ms};
        times_.emplace(since, name);
    });
}

const GivenIds::Given* GivenIds::find(const IdentifiedWrite& write) const {
    const auto found = given_.find(write.name);
    return found == given_.end() || found->second.is_past ? nullptr : &found->second;
}

const GivenIds::Given* GivenIds::first_twin(const IdentifiedWrite& write,
                                            std::uint64_t written_ms) const {
    const auto found = given_.find(write.name);
    if (found == given_.end() || found->second.imprint != write.imprint) return nullptr;
    const std::uint64_t sent_ms = found->second.sent_ms;
    const std::uint64_t apart = std::max(sent_ms, written_ms) - std::min(sent_ms, written_ms);
    const bool is_new = sent_ms != 0 && apart >= static_cast<std::uint64_t>(kept_for.count());
    return is_new ? nullptr : &found->second;
}

void GivenIds::note(const Section& section, const Dot& version, WallTime now, Effects& out,
                    std::uint64_t written_ms) {
    if (section.idempotency_key.empty()) return;
    const auto write = IdentifiedWrite::of(section.idempotency_key, section.operations);
    const std::uint64_t since = wall_ms(now);
    expire(since, out);
    const bool is_strict =
        !section.operations.empty() && section.operations.back().type == Type::agreed;
    const auto agreed =
        is_strict ? static_cast<std::uint64_t>(section.operations.back().amount) : 0;
    const bool lasts = !is_strict && section.idempotency_key.starts_with(lasting_id_prefix);
    const Given given{write.imprint, version, since, lasts ? lasting_mark : agreed,
                      is_dated_message(section) ? written_ms : 0};
    if (!past_.empty() && first_twin(write, written_ms) == nullptr) forget_if_past(write.name, out);
    // The first that this node heard of stays.
    if (!given_.try_emplace(write.name, given).second) return;
    times_.emplace(since, write.name);
    out.persist(Table::write_ids, record_key(since, write.name),
                GivenRecord{write.imprint, version, given.agreed, given.sent_ms});
}

void GivenIds::forget_if_past(std::uint64_t name, Effects& out) {
    const auto found = given_.find(name);
    if (found == given_.end() || !found->second.is_past) return;
    out.erase(Table::write_ids, record_key(found->second.since_ms, name));
    given_.erase(found);
}

void GivenIds::expire(std::uint64_t now_ms, Effects& out) {
    const auto kept = static_cast<std::uint64_t>(kept_for.count());
    while (!times_.empty()) {
        const bool is_full = times_.size() >= limits::write_ids;
        const auto oldest = is_full ? times_.begin() : times_.upper_bound(outlasted);
        if (oldest == times_.end() || (!is_full && oldest->first + kept > now_ms)) return;
        const auto [since, name] = *oldest;
        times_.erase(oldest);
        Given& given = given_[name];
        if (given.sent_ms != 0) {
            given.is_past = true;
            past_.push_back(name);
            for (; past_.size() > past_messages_max; past_.pop_front())
                forget_if_past(past_.front(), out);
            continue;
        }
        if (!is_full && given.agreed == lasting_mark) {
            times_.emplace(outlasted, name);
            continue;
        }
        out.erase(Table::write_ids, record_key(since == outlasted ? given.since_ms : since, name));
        given_.erase(name);
    }
}

}  // namespace starling::crdt
