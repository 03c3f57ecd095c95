#include "cli/commands/dead_events.hpp"

#include "cli/client/asking.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/events.hpp"
#include "server/documents/fields.hpp"
#include "server/http/message.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <string>

namespace starling::cli {
namespace {

// Events from different sources can have the same id, so there may be several.
Result<Exit> act_on_letters(DeadEventAction action, const HttpClient& client,
                            const std::string& group, const std::string& id, Terminal& terminal) {
    auto letters = all_dead_events(client);
    if (!letters) return tl::unexpected(letters.error());
    std::erase_if(*letters, [&](const Value& each) {
        return text_at(each, "group") != group || text_at(at(each, "event"), "id") != id;
    });
    if (letters->empty()) {
        return failure(ErrorCode::not_found, "event_gone",
                       fmt::format("the group {} has no dead letter with the id {}",
                                   printable(group), printable(id)),
                       "list the dead letters with starling dead ls");
    }
    if (action == DeadEventAction::show) {
        terminal.result({{"items", *letters}}, [&] {
            std::string text;
            for (const Value& each : *letters) {
                text += fmt::format("{}\nreason: {}\n", event_text(at(each, "event")),
                                    printable(text_at(each, "reason")));
            }
            return text;
        });
        return Exit::ok;
    }
    const bool requeues = action == DeadEventAction::requeue;
    const std::string path =
        "/v1/groups/" + percent_encoded(group) + (requeues ? "/requeue" : "/drop");
    for (const Value& each : *letters) {
        const auto changed =
            client.post(path, Value::Map{{"place", text_at(at(each, "event"), "place")}});
        if (!changed) return tl::unexpected(changed.error());
    }
    terminal.result({{"group", group}, {"id", id}, {"events", number_value(letters->size())}}, [&] {
        return fmt::format("{}/{}  {}", printable(group), printable(id),
                           requeues ? "requeued" : "dropped");
    });
    return Exit::ok;
}

}  // namespace

Result<Value::List> all_dead_events(const HttpClient& client) {
    return all_pages(client, [](const std::string& after) {
        return "/v1/dead-events" + query_of({{"after", after}});
    });
}

std::optional<Result<Exit>> run_on_dead_event(DeadEventAction action, const Invocation& call,
                                              Terminal& terminal) {
    const std::string& word = call.words[0];
    const std::size_t slash = word.find('/');
    if (slash == std::string::npos) return std::nullopt;
    const auto client = client_for(call);
    if (!client) return Result<Exit>(tl::unexpected(client.error()));
    const auto groups = client->get("/v1/groups");
    if (!groups) return Result<Exit>(tl::unexpected(groups.error()));
    const std::string group = word.substr(0, slash);
    const auto is_named = [&](const Value& each) { return text_at(each, "group") == group; };
    if (std::ranges::none_of(list_at(*groups, "items"), is_named)) return std::nullopt;
    return act_on_letters(action, *client, group, word.substr(slash + 1), terminal);
}

}  // namespace starling::cli
