#include "quorum/seat_messages.hpp"

#include "base/limits.hpp"

namespace starling::quorum {

void Handover::encode(Writer& out) const {
    const bool has_flags = keeps_tasks || may_shrink;
    out.list(has_flags ? 7 : 5);
    out.boolean(settled);
    out.uint(floor.all);
    out.uint(floor.named);
    out.uint(ceiling);
    out.uint(round);
    if (!has_flags) return;
    out.boolean(keeps_tasks);
    out.boolean(may_shrink);
}

bool Handover::decode(Reader& in, Handover& handover) {
    handover.settled = in.boolean();
    handover.floor.all = in.uint(limits::round_max);
    handover.floor.named = in.uint(limits::round_max);
    handover.ceiling = in.uint(limits::round_max + limits::promise_ceiling_step);
    handover.round = in.uint(limits::round_max);
    if (in.remaining() == 0) return in.ok();
    handover.keeps_tasks = in.boolean();
    handover.may_shrink = in.boolean();
    return in.ok();
}

void Seats::encode(Writer& out) const {
    out.list(handover || journal ? 3 : 2);
    electorate.encode(out);
    out.boolean(asks);
    if (handover) {
        handover->encode(out);
    } else if (journal) {
        out.id(*journal);
    }
}

bool Seats::decode(Reader& in, Seats& message) {
    Reader electorate = in.list();
    if (!Electorate::decode(electorate, message.electorate)) return false;
    message.asks = in.boolean();
    if (in.remaining() == 0) return in.ok();
    if (in.shape() != Shape::list) {
        message.journal = in.id<JournalId>();
        return in.ok();
    }
    Reader handover = in.list();
    return Handover::decode(handover, message.handover.emplace());
}

void Compared::encode(Writer& out) const {
    out.list(4);
    out.ordinal(boot);
    out.uint(sequence);
    out.id(journal);
    out.list(different.size());
    for (const std::uint64_t index : different) out.uint(index);
}

bool Compared::decode(Reader& in, Compared& message) {
    message.boot = in.ordinal<Boot>();
    message.sequence = in.uint();
    message.journal = in.id<JournalId>();
    Reader different = in.list(limits::list_entries);
    while (different.remaining() > 0) {
        message.different.push_back(different.uint(limits::list_entries - 1));
    }
    return in.ok();
}

}  // namespace starling::quorum
