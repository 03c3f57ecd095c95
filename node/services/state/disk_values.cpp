#include "node/services/state/disk_values.hpp"

#include "base/assert.hpp"
#include "base/value_codec.hpp"
#include "crdt/store.hpp"
#include "node/blobs/blobs.hpp"
#include "node/kit/public_values.hpp"
#include "node/policy/standing_rules.hpp"

#include <utility>

namespace starling::node {
namespace {

// A blob takes about half as much memory, so a shorter value would save little.
constexpr std::size_t disk_value_bytes_min = 1024;

bool needs_stored_value(const WriteStep& step) {
    return step.condition || step.action == WriteAction::patch;
}

// An update sets a value over the version that it has read. One that creates the key is a set.
bool changes_stored_value(const WriteStep& step) {
    const bool updates =
        step.action == WriteAction::put && step.if_version && !step.if_version->empty();
    return updates || step.action == WriteAction::patch;
}

bool looks_into_value(const WriteStep& step) {
    return needs_stored_value(step) || changes_stored_value(step);
}

std::optional<BlobRef> short_blob_in(const Bytes& value) {
    const auto blob = BlobRef::from_encoded(value);
    return blob && blob->bytes <= limits::encoded_value_bytes ? blob : std::nullopt;
}

}  // namespace

bool DiskValues::is_on_disk(std::string_view key) const {
    return rules_.policy().storage_of(key) == KeyStorage::disk;
}

bool DiskValues::concerns(const WriteStep& step, Effects& out) {
    if (!reads_of(step, out).empty()) return true;
    if (step.action == WriteAction::patch) return is_on_disk(step.key);
    return step.action == WriteAction::put && is_on_disk(step.key) &&
           value_bytes(step.value).size() > disk_value_bytes_min;
}

// The conflict rule chooses among concurrent values without reading them, so all are read.
std::vector<BlobRef> DiskValues::reads_of(const WriteStep& step, Effects& out) {
    std::vector<BlobRef> blobs;
    if (!looks_into_value(step) || blobs_.store.is_empty()) return blobs;
    const auto add = [&](const Bytes& value) {
        if (const auto blob = short_blob_in(value)) blobs.push_back(*blob);
    };
    for (const crdt::View& view : store_.read(step.key, out)) {
        if (view.type != crdt::Type::lww) continue;
        add(view.value);
        for (const crdt::Sibling& each : view.siblings) add(each.value);
    }
    return blobs;
}

std::optional<Error> DiskValues::insert_values(const WriteStep& step,
                                               std::vector<crdt::View>& views) const {
    if (!looks_into_value(step)) return std::nullopt;
    for (crdt::View& view : views) {
        const auto blob = view.type == crdt::Type::lww ? short_blob_in(view.value) : std::nullopt;
        if (!blob) continue;
        const auto value = blobs_.store.peek(*blob);
        if (!value && !needs_stored_value(step)) continue;  // the update replaces it whole
        if (!value) {
            return Error{ErrorCode::failed, "value_unavailable",
                         "a patch or a condition needs the value of '" + step.key +
                             "', which this node could not fetch in time",
                         "retry when the node that wrote it is reachable", Changed::no};
        }
        view.value = *value;
    }
    return std::nullopt;
}

// The margin keeps patches from driving the node to where it refuses writes.
bool DiskValues::has_spare_memory() const {
    const std::uint64_t size = health_.memory_size(rules_.policy().storage().memory);
    return size == 0 || health_.memory_used < size / 4 * 3;
}

Bytes DiskValues::body_of(const WriteStep& step, const crdt::Operation& operation) const {
    const bool sets = operation.verb == crdt::Verb::assign && crdt::is_register(operation.type);
    if (!sets || operation.value.size() <= disk_value_bytes_min || !is_on_disk(operation.key))
        return {};
    if (changes_stored_value(step) && has_trailer(operation.value) && has_spare_memory())
        return {};  // I3
    Bytes body = has_trailer(operation.value) ? value_bytes(detail::unpacked(operation.value))
                                              : operation.value;
    return body.size() > disk_value_bytes_min ? std::move(body) : Bytes();
}

std::vector<BlobRef> DiskValues::store(const std::vector<WriteStep>& steps,
                                       const std::vector<crdt::Operation>& operations,
                                       const Turn& turn) {
    std::vector<BlobRef> blobs;
    STARLING_ASSERT(steps.size() == operations.size());
    for (std::size_t place = 0; place < steps.size(); ++place) {
        Bytes body = body_of(steps[place], operations[place]);
        if (body.empty()) continue;
        if (const auto blob = blobs_.put(std::move(body), turn)) blobs.push_back(*blob);
    }
    return blobs;
}

std::optional<Error> DiskValues::insert_references(const std::vector<WriteStep>& steps,
                                                   std::vector<crdt::Operation>& operations) const {
    STARLING_ASSERT(steps.size() == operations.size());
    for (std::size_t place = 0; place < steps.size(); ++place) {
        crdt::Operation& operation = operations[place];
        const Bytes body = body_of(steps[place], operation);
        if (body.empty()) continue;
        if (const BlobRef blob = blob_ref_of(body); blobs_.store.has(blob)) {
            operation.value = value_bytes(blob.value());
        } else if (auto refusal = blobs_.refusal(body.size())) {
            return refusal;
        }
    }
    return std::nullopt;
}

}  // namespace starling::node
