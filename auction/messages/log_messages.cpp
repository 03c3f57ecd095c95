#include "auction/messages/log_messages.hpp"

#include "auction/messages/encoding.hpp"

namespace starling::auction {

void LogWrite::encode(Writer& out) const {
    write_all_but(is_closing ? 0U : 1U, out, task, *head, segment, attempts, is_closing);
}

bool LogWrite::decode(Reader& in, LogWrite& message) {
    message.task = in.id<TaskId>();
    message.head = take_head(in);
    message.segment = take_bytes(in, segment_bytes_max + 1024);
    take_list(in, message.attempts, 1);
    if (in.remaining() > 0) read_field(in, message.is_closing);
    const LogHead* head = message.head.get();
    const bool is_named =
        head != nullptr && (message.segment.empty() ||
                            (head->segments > 0 && head->hash == hash_of_segment(message.segment)));
    if (!is_named) in.fail();
    return in.ok();
}

void LogWritten::encode(Writer& out) const {
    write_fields(out, task, epoch, version, static_cast<std::uint8_t>(verdict), highest,
                 electorate);
}

bool LogWritten::decode(Reader& in, LogWritten& message) {
    message.task = in.id<TaskId>();
    take(in, message.epoch);
    read_field(in, message.version);
    message.verdict = take_enum<LogVerdict>(in, 6);
    take(in, message.highest);
    message.electorate = in.uint();
    return in.ok();
}

}  // namespace starling::auction
