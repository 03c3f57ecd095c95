#include "cli/client/follow.hpp"
#include "cli/client/node_names.hpp"
#include "cli/texts.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/documents.hpp"
#include "server/http/message.hpp"

#include <fmt/format.h>

#include <functional>
#include <memory>
#include <optional>

namespace starling::cli {
namespace {

// ---------------------------------------------------------------------------------- shared state

std::string entry_name(const Value& event) {
    const Value& entry = at(event, "entry");
    return text_at(entry, "key") + "/" + text_at(entry, "type");
}

// The age of an entry changes by itself: it does not count. A set that lost an element may remain.
std::string entry_content(const Value& event) {
    if (flag_at(event, "removed")) return removed_elements(event).empty() ? "" : "shrunk";
    const Value& entry = at(event, "entry");
    std::string text = text_at(entry, "version");
    for (const char* field : {"value", "siblings"}) text += json_text(at(entry, field));
    return fmt::format("{:x}", std::hash<std::string>()(text));
}

Value entry_change(const Value& event, const std::string& own_id) {
    StateChange event_of_change;
    event_of_change.phase = Phase::change;
    Value::Map change = document_of(event_of_change);
    const Value& entry = at(event, "entry");
    const bool remote = text_at(entry, "node") != own_id;
    change["entry"] = entry;
    change["remote"] = remote;
    if (remote) change["staleness_ms"] = at(entry, "age_ms");
    return change;
}

// Its remover is not known.
Value entry_removal(const std::string& name) {
    StateChange change;
    change.phase = Phase::change;
    change.removed = true;
    const std::size_t slash = name.rfind('/');
    change.entry.key = name.substr(0, slash);
    for (int number = 0; number <= static_cast<int>(last_of(KeyType{})); ++number) {
        const KeyType type{static_cast<std::uint8_t>(number)};
        if (name_of(type) == name.substr(slash + 1)) change.entry.type = type;
    }
    return document_of(change);
}

std::string entry_text_of(const Value& event) {
    const Value& entry = at(event, "entry");
    if (flag_at(event, "expired")) return printable(text_at(entry, "key")) + "  expired";
    if (!flag_at(event, "removed") || !text_at(entry, "node").empty()) return change_text(event);
    return printable(text_at(entry, "key")) + "  removed while the node was unreachable";
}

// ---------------------------------------------------------------------------------------- members

std::string member_id(const Value& event) {
    return text_at(at(event, "member"), "id");
}

// Its state first: that is what a change begins from.
std::string member_content(const Value& event) {
    const Value& member = at(event, "member");
    return fmt::format("{} {} {} {}", text_at(member, "state"), text_at(member, "mode"),
                       text_at(member, "name"), json_text(at(member, "boot")));
}

Value member_change(const Value& event, const std::string& before) {
    MemberEvent event_of_change;
    event_of_change.phase = Phase::change;
    Value::Map change = document_of(event_of_change);
    change["member"] = at(event, "member");
    if (!before.empty()) change["before"] = before.substr(0, before.find(' '));
    return change;
}

}  // namespace

Result<Exit> follow_state(const Invocation& call, const HttpClient& client,
                          const std::string& prefix, Terminal& terminal) {
    std::optional<std::string> own_id;  // asked when it is needed
    NodeNames names(client);
    const Followed entries{entry_name,
                           entry_content,
                           [&](const Value& event, const std::string&) {
                               if (!own_id) {
                                   const auto status = client.get("/v1/status");
                                   if (status) own_id = text_at(*status, "id");
                               }
                               return entry_change(event, own_id.value_or(""));
                           },
                           entry_removal,
                           [&](const Value& event) { return entry_text_of(names.in(event)); },
                           true};
    const std::string query = prefix.empty() ? "" : "?prefix=" + percent_encoded(prefix);
    return follow(call, client, "/v1/watch" + query, entries, terminal);
}

Result<Exit> follow_members(const Invocation& call, const HttpClient& client, Terminal& terminal) {
    const Followed members{member_id, member_content, member_change, {}, member_event_text};
    return follow(call, client, "/v1/events", members, terminal);
}

}  // namespace starling::cli
