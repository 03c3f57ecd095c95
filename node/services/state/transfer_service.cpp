#include "node/services/state/transfer_service.hpp"

#include "base/blob_ref.hpp"
#include "base/value_codec.hpp"
#include "node/blobs/blob_store.hpp"
#include "node/kit/key_records.hpp"
#include "node/kit/public_values.hpp"
#include "node/kit/reserved.hpp"
#include "node/kit/service_type.hpp"
#include "node/policy/conflicts.hpp"
#include "node/services/state/state_values.hpp"

#include <algorithm>
#include <limits>
#include <utility>

namespace starling::node {
namespace {

constexpr Duration import_call_time = std::chrono::seconds(1);
constexpr int import_races_max = 3;

Failed transfer_not_ready() {
    return {Error{ErrorCode::overloaded, "not_ready",
                  "the node has not yet received the state of its mesh",
                  "wait with starling status --wait, then retry", Changed::no}};
}

// The difference of two 64-bit integers may need three steps.
std::vector<WriteStep> counter_steps(const std::string& key, std::int64_t from, std::int64_t to) {
    std::vector<WriteStep> steps;
    if (from == std::numeric_limits<std::int64_t>::min()) {
        steps.push_back(WriteStep::add(key, 1));
        ++from;
    }
    if (from != 0) steps.push_back(WriteStep::add(key, -from));
    steps.push_back(WriteStep::add(key, to));
    return steps;
}

// `stored` is the key's value of the same type, or null. The preconditions keep two imports at one
// node from doubling a counter, and a stale replica from hiding the value of a strict key.
std::vector<WriteStep> imported_steps(const KeyRecord& record, crdt::Type type,
                                      const crdt::View* stored) {
    if (type == crdt::Type::set) return {WriteStep::insert(record.key, record.value)};
    const KeyType put_as = type == crdt::Type::mv ? KeyType::multi_value : KeyType::last_writer;
    std::vector<WriteStep> steps{WriteStep::set(record.key, record.value, put_as)};
    if (type == crdt::Type::counter) {
        const std::int64_t sum = stored == nullptr ? 0 : entry_of(*stored, {}).sum;
        steps = counter_steps(record.key, sum, *record.value.as<std::int64_t>());
        steps.front().if_version = stored == nullptr ? "" : version_text(*stored);
    }
    if (type == crdt::Type::agreed && stored == nullptr) steps.front().if_version = "";
    return steps;
}

bool holds_value(const crdt::View& stored, const Bytes& value) {
    if (value_bytes(detail::unpacked(stored.value)) == value) return true;
    const auto on_disk = BlobRef::from_encoded(stored.value);
    return on_disk && *on_disk == blob_ref_of(value);
}

// An import writes a ttl, so the deadline that it leaves may be slightly later than the record's.
bool has_imported_expiry(const crdt::View& stored, const KeyRecord& record, const Policy& policy) {
    constexpr std::uint64_t slack_ms = 1000;
    if (record.expires_ms == 0) return stored.expires_ms == 0 || policy.ttl_of(record.key);
    return stored.expires_ms >= record.expires_ms &&
           stored.expires_ms - record.expires_ms < slack_ms;
}

Error imported_key_exists(const std::string& key, const std::string& what) {
    return {ErrorCode::conflict, "conflict", "'" + key + "' already has a different " + what,
            "import with --existing keep or --existing overwrite", Changed::no};
}

Error imported_key_not_strict(const std::string& key) {
    return {ErrorCode::invalid, "key_not_strict",
            "'" + key + "' is a strict key in the input, but a shared key in this mesh",
            "apply the policy before the import: starling help apply", Changed::no};
}

}  // namespace

void TransferService::on(CallId call, const ExportAsk& ask, const Turn& turn) {
    if (!store_.has_caught_up() || store_.is_joining()) {
        return turn.out.answer(call, transfer_not_ready());
    }
    rules_.refresh(store_, turn.out);
    auto page = keys().page(ask.prefix, ask.after, turn.now.mesh_time());
    if (!page) return turn.out.answer(call, Failed{page.error()});
    turn.out.answer(call, Ok{std::move(*page)});
}

void TransferService::on(CallId call, const ImportAsk& ask, const Turn& turn) {
    for (const KeyRecord& record : ask.records) {
        if (const auto fault = fault_in_record(record))
            return turn.out.answer(call, Failed{*fault});
    }
    if (!store_.has_caught_up() || store_.is_joining()) {
        return turn.out.answer(call, transfer_not_ready());
    }
    advance(call, imports_[call] = {ask, turn.now.boot_time + import_call_time}, turn);
}

void TransferService::advance(CallId call, Import& import, const Turn& turn) {
    rules_.refresh(store_, turn.out);
    const ImportProgress& progress = import.progress;
    const bool is_late = turn.now.boot_time >= import.until && progress.handled() > 0;
    while (!is_late && !progress.refusal && progress.handled() < import.ask.records.size()) {
        KeyRecord& record = import.ask.records[progress.handled()];
        import.progress.refusal = round_vector(rules_.policy(), record.key, record.value);
        if (progress.refusal) break;
        std::vector<WriteStep> steps = steps_for(record, import, turn.now.mesh_time());
        if (steps.empty()) continue;
        if (record.expires_ms != 0) {
            steps.back().ttl =
                std::chrono::milliseconds(record.expires_ms - wall_ms(turn.now.mesh_time()));
        }
        calls_.ask(WriteAsk{.steps = std::move(steps),
                            .options = {record.agent, record.reason, stamped_trace(record)},
                            .adds_type = record.concurrent},
                   [this, call](const Result<Written>& written, const Turn& later) {
                       on_written(call, written, later);
                   });
        return;  // I1
    }
    turn.out.answer(call, Ok{progress});
    imports_.erase(call);
}

std::vector<WriteStep> TransferService::steps_for(const KeyRecord& record, Import& import,
                                                  WallTime now) const {
    ImportProgress& progress = import.progress;
    const auto counted = [](std::uint32_t& count) {
        ++count;
        return std::vector<WriteStep>();
    };
    // A concurrent record of another type than the key's first one is written beside that.
    const bool is_sibling = record.concurrent && record.type != KeyType::set &&
                            record.type != KeyType::counter &&
                            (record.type != KeyType::multi_value ||
                             store_.values().types_of(record.key).contains(crdt::Type::mv));
    if (is_sibling) return counted(progress.concurrent);
    if (crdt::has_expired(record.expires_ms, wall_ms(now))) return counted(progress.expired);
    const bool is_strict = needs_voters(rules_.policy().storage_of(record.key));
    if (record.type == KeyType::strict && !is_strict) {
        progress.refusal = imported_key_not_strict(record.key);
        return {};
    }
    const bool becomes_strict = is_strict && record.type == KeyType::last_writer;
    const crdt::Type type = becomes_strict ? crdt::Type::agreed : type_of(record.type);
    const Bytes value = value_bytes(record.value);
    if (type == crdt::Type::set) {  // a set is never read whole, because it may be large
        const bool is_set = store_.values().types_of(record.key, wall_ms(now)).contains(type);
        if (is_set && !store_.values().dots_of({record.key, type, value}).empty()) {
            return counted(progress.unchanged);
        }
        if (is_set) return imported_steps(record, type, nullptr);
    }
    std::vector<crdt::View> views = keys().views_of(record.key, now);
    if (record.concurrent && import.ask.existing != ExistingKeys::keep)
        std::erase_if(views, [&](const crdt::View& view) { return view.type != type; });
    const auto found = std::ranges::find(views, type, &crdt::View::type);
    const crdt::View* stored = found == views.end() ? nullptr : &*found;
    const bool is_equal = stored != nullptr && holds_value(*stored, value);
    if (is_equal && has_imported_expiry(*stored, record, rules_.policy())) {
        return counted(progress.unchanged);  // I2
    }
    if (!views.empty() && import.ask.existing == ExistingKeys::keep) return counted(progress.kept);
    if (!views.empty() && import.ask.existing == ExistingKeys::fail) {
        progress.refusal = imported_key_exists(record.key, is_equal ? "expiry time" : "value");
        return {};
    }
    std::vector<WriteStep> steps = imported_steps(record, type, stored);
    if (record.concurrent && stored == nullptr) steps.front().if_version.reset();
    if (!views.empty() && stored == nullptr) {
        steps.front().if_version.reset();
        steps.insert(steps.begin(), WriteStep::del(record.key));
    }
    return steps;
}

void TransferService::on_written(CallId call, const Result<Written>& written, const Turn& turn) {
    const auto found = imports_.find(call);
    if (found == imports_.end()) return;
    Import& import = found->second;
    if (written) {
        ++import.progress.written;
        import.races = 0;
    } else if (written.error().name != "conflict" || ++import.races > import_races_max) {
        import.progress.refusal = written.error();
    }
    advance(call, import, turn);
}

STARLING_REGISTER_SERVICE(TransferService)

}  // namespace starling::node
