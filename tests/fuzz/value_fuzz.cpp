// Encodings inside records and messages: values, packed vectors, blob references, steps and keys.
#include "auction/steps/step_log.hpp"
#include "base/assert.hpp"
#include "base/base64.hpp"
#include "base/blob_ref.hpp"
#include "base/json_text.hpp"
#include "base/packed_vectors.hpp"
#include "base/value_codec.hpp"
#include "node/kit/carried_causes.hpp"
#include "node/kit/cause_log.hpp"
#include "node/kit/key_records.hpp"
#include "node/kit/position.hpp"
#include "node/kit/step_bytes.hpp"
#include "node/services/groups/records/group_records.hpp"
#include "quorum/operation.hpp"
#include "tests/fuzz/parsers.hpp"

#include <string>

namespace starling::fuzz {
namespace {

void check_value(std::string_view input) {
    const ByteView bytes = view_of(input);
    std::string json;
    append_stored_json(json, bytes);
    ignore(node::placed_in(bytes));
    const auto value = value_from(bytes);
    const auto tree = tree_from(bytes);
    STARLING_ASSERT(tree.has_value() == value.has_value());
    if (!value) return;
    const Bytes canonical = value_bytes(*value);
    STARLING_ASSERT(value_bytes(*tree) == canonical && tree->json() == value->json());
    const auto again = value_from(canonical);
    STARLING_ASSERT(again && value_bytes(*again) == canonical);
    STARLING_ASSERT(json == value->json());
}

// Packing the field "v" must not change the value.
void check_vector(std::string_view input) {
    ignore(stored_vector(view_of(input), "v"), with_packed_vector(view_of(input), "v"));
    const auto value = value_from(view_of(input));
    if (!value) return;
    const Bytes canonical = value_bytes(*value);
    const auto packed = with_packed_vector(canonical, "v");
    if (!packed) return;
    const auto again = value_from(*packed);
    STARLING_ASSERT(again && value_bytes(*again) == canonical);
    STARLING_ASSERT(stored_vector(*packed, "v") == stored_vector(canonical, "v"));
}

void check_blob_refs(std::string_view input) {
    const ByteView bytes = view_of(input);
    ignore(BlobRef::from_key(bytes), BlobRef::from_encoded(bytes), whole_size(bytes));
    for (const BlobRef& ref : blob_refs_in(bytes)) {
        STARLING_ASSERT(BlobRef::from_key(ref.key()) == ref);
        STARLING_ASSERT(BlobRef::from_value(ref.value()) == ref);
    }
}

void check_steps(std::string_view input) {
    ByteView rest = view_of(input);
    ignore(node::decoded_step(rest));
    for (node::StepHead head; node::take_step(rest, head);) {
        const auto step = node::decoded_step(head.bytes);
        if (step) STARLING_ASSERT(step->id == head.id && step->at_us == head.at_us);
    }
}

// The trace field of a write, which may also hold its cause and the time of an imported record.
void check_trace(std::string_view text) {
    ignore(node::cause_in(text), node::plain_trace(text), node::parent_traceparent(text),
           node::shown_trace(text, 1));
}

void check_reserved_key(std::string_view key) {
    ignore(auction::parent_in(key), node::group_place(key), quorum::receipt_of(view_of(key)));
}

void check_base64_and_hex(std::string_view text) {
    if (const auto bytes = base64_bytes(text)) STARLING_ASSERT(base64_text(*bytes) == text);
    if (const auto bytes = from_hex(text)) STARLING_ASSERT(from_hex(to_hex(*bytes)) == bytes);
}

}  // namespace
}  // namespace starling::fuzz

STARLING_FUZZ_PARSERS({'v', check_value}, {'p', check_vector}, {'b', check_blob_refs},
                      {'s', check_steps}, {'t', check_trace}, {'k', check_reserved_key},
                      {'x', check_base64_and_hex})
