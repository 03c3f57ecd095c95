#include "server/documents/mail.hpp"

#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/documents.hpp"

namespace starling::cli {

Value::Map document_of(const Mail& mail) {
    const auto* text = mail.data.as<std::string>();
    return {{"id", mail.id},
            {"sender", text_or_null(mail.sender)},
            {"to", mail.to},
            {"text", text == nullptr ? json_text(mail.data) : *text},
            {"data", mail.data},
            {"reply_to", text_or_null(mail.reply_to)},
            {"sent_at", time_value(mail.sent_ms)},
            {"age_ms", ms_value(mail.age)},
            {"keep_ms", ms_value(mail.keep)},
            {"trace", text_or_null(mail.trace)},
            {"traceparent", mail.traceparent},
            {"state", text_value(name_of(mail.state))},
            {"failure", text_or_null(mail.failure)}};
}

}  // namespace starling::cli
