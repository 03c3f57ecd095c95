#include "node/services/state/key_export.hpp"

#include "base/blob_ref.hpp"
#include "base/value_codec.hpp"
#include "crdt/taken_snapshot.hpp"
#include "node/blobs/blob_store.hpp"
#include "node/kit/key_records.hpp"
#include "node/kit/public_values.hpp"
#include "node/kit/reserved.hpp"
#include "node/policy/conflicts.hpp"
#include "node/services/state/state_values.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

namespace starling::node {
namespace {

constexpr std::size_t export_page_bytes = 96 * 1024;  // the cursor may take as much again
constexpr std::size_t export_page_slots = 768;

// The type as one digit, the element in hexadecimal digits, a colon and the key.
std::string export_cursor(const crdt::SlotKey& slot) {
    return std::to_string(static_cast<int>(slot.type)) + to_hex(slot.element) + ':' + slot.key;
}

std::optional<crdt::SlotKey> slot_in_cursor(const std::string& cursor) {
    const std::size_t colon = cursor.find(':');
    if (colon == std::string::npos || colon % 2 == 0) return std::nullopt;
    if (cursor[0] < '1' || cursor[0] > '7') return std::nullopt;
    auto element = from_hex(std::string_view(cursor).substr(1, colon - 1));
    if (!element) return std::nullopt;
    crdt::SlotKey slot{cursor.substr(colon + 1), static_cast<crdt::Type>(cursor[0] - '0'),
                       std::move(*element)};
    return crdt::is_key(slot.key) ? std::optional(std::move(slot)) : std::nullopt;
}

KeyRecord exported_record(const crdt::SlotKey& slot, const Bytes& value, const crdt::Author& author,
                          HybridTime time) {
    ShownTrace shown = shown_trace(author.trace, time.ms());
    return {slot.key,      key_type_of(slot.type), detail::unpacked(value), author.agent,
            author.reason, std::move(shown.trace), shown.written_ms};
}

std::size_t exported_size(const std::vector<KeyRecord>& records) {
    std::size_t bytes = 0;
    for (const KeyRecord& each : records) {
        bytes += 32 + each.key.size() + each.agent.size() + each.reason.size() + each.trace.size();
        bytes += whole_size(value_bytes(each.value));
    }
    return bytes;
}

Result<Policy> policy_among(const crdt::Values& values) {
    for (const crdt::View& view : values.read(std::string(policy_key))) {
        if (view.type == crdt::Type::agreed) return Policy::parse(detail::unpacked(view.value));
    }
    return Policy();
}

// Replaces references with their values. A record whose value is missing moves to `lacking`.
void insert_large_values(KeyRecordPage& page, const BlobStore& blobs, const RecordSource& records,
                         std::vector<std::string>& lacking) {
    for (KeyRecord& record : std::exchange(page.records, {})) {
        if (const auto blob = BlobRef::from_value(record.value)) {
            const auto stored = blobs.read_from(records, *blob);
            if (!stored) {
                lacking.push_back(record.key);
                continue;
            }
            record.value = detail::unpacked(*stored);
        }
        page.records.push_back(std::move(record));
    }
}

}  // namespace

std::optional<crdt::SlotKey> KeyExport::slot_from(const crdt::SlotKey& from) const {
    std::optional<crdt::SlotKey> found;
    const auto take = [&](const crdt::SlotKey& slot) {
        found = slot;
        return false;
    };
    values_.each_key_from(from, take);
    if (!found || !found->key.starts_with(reserved_prefix)) return found;
    std::string behind(reserved_prefix);
    ++behind.back();
    found.reset();
    values_.each_key_from({behind, crdt::Type::any, {}}, take);
    return found;
}

std::vector<crdt::View> KeyExport::views_of(const std::string& key, WallTime now) const {
    return shown_views(values_.read(key, wall_ms(now)), policy_);
}

std::vector<KeyRecord> KeyExport::records_in(const crdt::SlotKey& slot, WallTime now) const {
    std::vector<KeyRecord> records;
    const KeyStorage storage = policy_.storage_of(slot.key);
    if (!is_shown(storage, slot.type, false)) return records;
    const std::set<crdt::Type> types = values_.types_of(slot.key, wall_ms(now));
    if (!needs_voters(storage) && !types.contains(slot.type)) return records;
    if (slot.type == crdt::Type::set) {
        const crdt::Slot rows = values_.slot(slot);
        const crdt::Row& newest = *std::ranges::max_element(rows, {}, &crdt::Row::time);
        records.push_back(exported_record(slot, slot.element, newest.author, newest.time));
        records.back().expires_ms = values_.deadline_of(slot.key);
    }
    for (const crdt::View& view :
         records.empty() ? views_of(slot.key, now) : std::vector<crdt::View>()) {
        if (view.type != slot.type) continue;
        records.push_back(exported_record(slot, view.value, view.author, view.time));
        records.back().expires_ms = view.expires_ms;
        const bool is_settled =
            view.type == crdt::Type::lww && policy_.conflict_rule(slot.key).merge == Merge::latest;
        for (const crdt::Sibling& each : view.siblings) {
            if (is_settled || each.version == view.version || crdt::is_tombstone(each.value))
                continue;
            records.push_back(exported_record(slot, each.value, each.author, each.time));
            records.back().concurrent = true;
            records.back().expires_ms = each.expires_ms;
        }
    }
    // A key has a second type only if two nodes created it concurrently.
    if (!needs_voters(storage) && *types.begin() != slot.type) {
        for (KeyRecord& each : records) each.concurrent = true;
    }
    return records;
}

Result<KeyRecordPage> KeyExport::page(const std::string& prefix, const std::string& after,
                                      WallTime now) const {
    if (prefix.starts_with(reserved_prefix)) {
        return failure(ErrorCode::invalid, "invalid",
                       "cannot export '" + prefix + "': the prefix is reserved",
                       "use starling policy show, or starling backup for everything");
    }
    crdt::SlotKey from{prefix, crdt::Type::any, {}};
    if (!after.empty()) {
        const auto passed = slot_in_cursor(after);
        if (!passed) {
            return failure(ErrorCode::invalid, "invalid", "`after` is not a cursor of an export",
                           "pass `last` of the previous page");
        }
        from = std::max(from, crdt::behind(*passed));
    }
    KeyRecordPage page{{}, after};
    std::size_t bytes = 0;
    for (std::size_t slots = 0; !page.more; ++slots) {
        const auto slot = slot_from(from);
        if (!slot || !slot->key.starts_with(prefix)) break;
        std::vector<KeyRecord> records = records_in(*slot, now);
        bytes += exported_size(records);
        page.more = std::max(slots, page.records.size()) >= export_page_slots ||
                    (bytes > export_page_bytes && !page.records.empty());
        if (page.more) break;
        std::ranges::move(records, std::back_inserter(page.records));
        page.last = export_cursor(*slot);
        from = crdt::behind(*slot);
    }
    return page;
}

Result<void> export_stored_keys(const RecordSource& records, const std::string& prefix,
                                WallTime now, const OnKeyRecords& on_page) {
    if (crdt::TakenSnapshot(Boot{}, records).is_joining()) {
        return failure(ErrorCode::overloaded, "not_ready",
                       "the backup was taken while its node was receiving the state of its mesh",
                       "use another backup, or restore this one");
    }
    const crdt::Values values(records, wall_ms(now));
    const BlobStore blobs(records, Boot{}, BootTime{});
    const auto policy = policy_among(values);
    if (!policy) return tl::unexpected<Error>(policy.error());
    std::vector<std::string> lacking;
    for (std::string after;;) {
        auto page = KeyExport(values, *policy).page(prefix, after, now);
        if (!page) return tl::unexpected<Error>(page.error());
        insert_large_values(*page, blobs, records, lacking);
        if (!on_page(*page) || !page->more) break;
        after = page->last;
    }
    if (lacking.empty()) return {};
    return failure(ErrorCode::failed, "value_unavailable",
                   "the export is incomplete: the backup lacks large values (" +
                       std::to_string(lacking.size()) + "), such as '" + lacking.front() + "'",
                   "export these keys from another backup");
}

}  // namespace starling::node
