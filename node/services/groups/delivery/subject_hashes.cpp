#include "node/services/groups/delivery/subject_hashes.hpp"

#include "base/limits.hpp"
#include "node/kit/public_values.hpp"
#include "node/services/groups/records/group_records.hpp"

#include <cstddef>
#include <functional>
#include <string_view>

namespace starling::node {
namespace {

constexpr std::size_t subjects_known = 4096;

// Nothing unless the event has a short string as its subject, and no partition key.
std::optional<std::string_view> plain_subject_in(Reader fields) {
    std::optional<std::string_view> subject;
    while (fields.remaining() > 0) {
        const std::string_view name = fields.text();
        if (name == "partitionkey") return std::nullopt;
        if (name == "subject")
            subject = fields.text(limits::name_bytes);
        else
            fields.skip();
    }
    return fields.ok() ? subject : std::nullopt;
}

}  // namespace

std::uint64_t SubjectHashes::of(const Bytes& contents) {
    const auto subject = plain_subject_in(decoder_.parse(contents).map(limits::codec_items));
    if (!subject) return subject_of(detail::unpacked(contents));
    known_.resize(subjects_known);
    Known& known = known_[std::hash<std::string_view>()(*subject) % subjects_known];
    if (!known.hash || known.subject != *subject) {
        known.subject = *subject;
        known.hash = subject_of(Value::Map{{"subject", known.subject}});
    }
    return *known.hash;
}

}  // namespace starling::node
