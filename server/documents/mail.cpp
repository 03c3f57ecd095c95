#include "server/documents/mail.hpp"

#include "cli/terminal.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/documents.hpp"

#include <fmt/format.h>

#include <vector>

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
            {"state", text_value(name_of(mail.state))}};
}

std::string mailbox_text(const Value& page) {
    constexpr std::size_t line = 60;
    std::vector<std::vector<std::string>> rows{{"ID", "FROM", "AGE", "STATE", "TEXT"}};
    for (const Value& mail : list_at(page, "items")) {
        rows.push_back({printable(text_at(mail, "id")), printable(text_at(mail, "sender")),
                        age_at(mail, "age_ms"), text_at(mail, "state"),
                        shortened(printable(text_at(mail, "text")), line)});
    }
    return rows.size() == 1 ? "no messages\n" : table_text(rows);
}

std::string message_text(const Value& mail) {
    const std::string answers = text_at(mail, "reply_to");
    return fmt::format(
        "{} to {}, {} ago, {}{}\n{}", printable(text_at(mail, "sender")),
        printable(text_at(mail, "to")), age_at(mail, "age_ms"), text_at(mail, "state"),
        answers.empty() ? "" : ", answers " + printable(answers), printable(text_at(mail, "text")));
}

}  // namespace starling::cli
