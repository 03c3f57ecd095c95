// The encoding of digests.
#include "auction/messages/encoding.hpp"
#include "auction/messages/messages.hpp"
#include "base/limits.hpp"

namespace starling::auction {

void SkillCount::encode(Writer& out) const {
    const bool has_marks = marks != WorkerMarks{};
    out.list(has_marks ? 6 : 3);
    out.text(skill);
    out.uint(free);
    out.uint(total);
    if (!has_marks) return;
    out.uint(marks.version);
    out.boolean(marks.has_bids);
    out.boolean(marks.has_open_breaker);
}

bool SkillCount::decode(Reader& in, SkillCount& count) {
    count.skill = take_text(in, limits::name_bytes);
    count.free = static_cast<std::uint32_t>(in.uint(limits::workers));
    count.total = static_cast<std::uint32_t>(in.uint(limits::workers));
    if (in.remaining() > 0) count.marks = {in.uint(), in.boolean(), in.boolean()};
    return in.ok();
}

void NodeDigest::encode(Writer& out) const {
    out.list(4);
    out.id(node);
    out.ordinal(boot);
    out.uint(sequence);
    put_list(out, skills);
}

bool NodeDigest::decode(Reader& in, NodeDigest& digest) {
    digest.node = in.id<NodeId>();
    digest.boot = in.ordinal<Boot>();
    digest.sequence = in.uint();
    take_list(in, digest.skills, limits::skills_per_node);
    return in.ok();
}

void DigestNews::encode(Writer& out) const {
    out.list(is_notice ? 2 : 1);
    put_list(out, digests);
    if (is_notice) out.boolean(true);
}

bool DigestNews::decode(Reader& in, DigestNews& message) {
    take_list(in, message.digests, limits::list_entries);
    message.is_notice = in.remaining() > 0 && in.boolean();
    return in.ok();
}

}  // namespace starling::auction
