// The frames that carry bids.
#include "auction/messages/quote_messages.hpp"

#include "auction/messages/encoding.hpp"
#include "base/limits.hpp"

namespace starling::auction {

void QuoteWanted::encode(Writer& out) const {
    const bool is_owned = ownership != Ownership{} || offered_ms != 0;
    const bool is_bound = is_owned || !stopped_by.empty();
    out.list(5U + (is_bound ? 1U : 0U) + (is_owned ? 1U : 0U) + (offered_ms != 0 ? 1U : 0U));
    out.uint(request);
    out.id(task);
    epoch.encode(out);
    spec.encode(out);
    out.duration(within);
    if (is_bound) write_field(out, stopped_by);
    if (is_owned) write_field(out, ownership);
    if (offered_ms != 0) out.uint(offered_ms);
}

bool QuoteWanted::decode(Reader& in, QuoteWanted& message) {
    message.request = in.uint();
    message.task = in.id<TaskId>();
    take(in, message.epoch);
    take(in, message.spec);
    message.within = in.duration();
    if (in.remaining() > 0) read_field(in, message.stopped_by);
    if (in.remaining() > 0) read_field(in, message.ownership);
    if (in.remaining() > 0) message.offered_ms = in.uint();
    const bool in_range = message.within >= Duration{0} && message.within <= limits::bid_within_max;
    if (message.request == 0 || !in_range) in.fail();
    return in.ok();
}

void Quotes::encode(Writer& out) const {
    out.list(6);
    out.uint(request);
    out.text(skill);
    out.ordinal(boot);
    put_enum(out, standing);
    put_list(out, quotes);
    out.uint(omitted);
}

bool Quotes::decode(Reader& in, Quotes& message) {
    message.request = in.uint();
    message.skill = take_text(in, limits::name_bytes);
    message.boot = in.ordinal<Boot>();
    message.standing = take_enum<Standing>(in, 3);
    take_list(in, message.quotes, limits::quotes_per_node);
    message.omitted = static_cast<std::uint32_t>(in.uint(limits::workers));
    if (message.standing != Standing::able && message.quotes.size() != 1) in.fail();
    return in.ok();
}

void Agree::encode(Writer& out) const {
    const bool is_named = worker != WorkerName{} || price;
    out.list(3U + (is_named ? 1U : 0U) + (price ? 1U : 0U));
    out.id(task);
    epoch.encode(out);
    free.encode(out);
    if (is_named) worker.encode(out);
    if (price) price->encode(out);
}

bool Agree::decode(Reader& in, Agree& message) {
    message.task = in.id<TaskId>();
    take(in, message.epoch);
    take(in, message.free);
    if (in.remaining() > 0) take(in, message.worker);
    if (in.remaining() > 0) take(in, message.price.emplace());
    return in.ok();
}

}  // namespace starling::auction
