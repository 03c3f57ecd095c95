#include "crdt/stored_event.hpp"

#include "base/limits.hpp"
#include "crdt/twin_events.hpp"

namespace starling::crdt {

Section StoredEvent::section() const {
    return {agent, reason, trace, id, 1, {Operation::publish(type, contents)}};
}

void StoredEvent::encode(Writer& out) const {
    const bool is_behind = behind > time;
    out.list(is_behind ? 11 : 10);
    write_origin(out, dot.origin);
    out.uint(dot.counter);
    out.uint(time.packed);
    out.text(type);
    out.bytes(contents);
    for (const std::string* text : {&agent, &reason, &trace, &id}) out.text(*text);
    if (is_behind) out.uint(behind.packed);
}

bool StoredEvent::decode(Reader& in, StoredEvent& out) {
    out.dot.origin = read_origin(in);
    out.dot.counter = in.uint(counter_max);
    out.time.packed = in.uint();
    out.type = in.text(2 * limits::key_bytes);  // that of a twin has a prefix
    out.contents = copy_of(in.bytes(limits::encoded_value_bytes));
    for (std::string* text : {&out.agent, &out.reason, &out.trace, &out.id}) {
        *text = in.text(limits::name_bytes);
    }
    if (in.remaining() > 0) out.behind.packed = in.uint();
    return in.ok() && is_key(published_type(out.type));
}

}  // namespace starling::crdt
