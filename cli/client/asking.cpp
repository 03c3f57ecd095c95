#include "cli/client/asking.hpp"

#include "cli/client/node_names.hpp"
#include "cli/local_nodes.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/fields.hpp"
#include "server/http/message.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace starling::cli {

using namespace std::chrono_literals;

Result<HttpClient> client_for(const Invocation& call) {
    auto socket = node_socket(call);
    if (!socket) return tl::unexpected(socket.error());
    return HttpClient(*socket, call.timeout + 500ms, !call.timeout_given);
}

Value timeout_value(const Invocation& call) {
    return std::int64_t{call.timeout.count()};
}

Result<Exit> print(const Result<Value>& answer, Terminal& terminal,
                   const std::function<std::string(const Value&)>& text) {
    if (!answer) return tl::unexpected(answer.error());
    terminal.result(map_of(*answer), [&] { return text(*answer); });
    return Exit::ok;
}

Result<Exit> print_named(const HttpClient& client, const Result<Value>& answer, Terminal& terminal,
                         const std::function<std::string(const Value&)>& text) {
    return print(answer, terminal,
                 [&](const Value& document) { return text(NodeNames(client).in(document)); });
}

Result<Value> duration_of(const Invocation& call, std::string_view option) {
    if (!call.has(option)) return Value();
    const auto duration = parse_duration(call.text(option));
    if (duration) return Value(std::int64_t{duration->count()});
    return failure(ErrorCode::invalid, "bad_option",
                   fmt::format("--{}: must be a duration such as 150ms, 5s or 2m", option),
                   fmt::format("starling help {}", call.command->name));
}

Value::Map map_of(const Value& document) {
    const auto* map = document.as<Value::Map>();
    return map == nullptr ? Value::Map{} : *map;
}

std::string query_of(const std::vector<std::pair<std::string_view, std::string>>& parameters) {
    std::string query;
    for (const auto& [name, value] : parameters) {
        if (value.empty()) continue;
        query += fmt::format("{}{}={}", query.empty() ? '?' : '&', name, percent_encoded(value));
    }
    return query;
}

Result<std::optional<std::string>> next_cursor(const Value& page) {
    if (!flag_at(page, "more")) return std::nullopt;
    std::string cursor = text_at(page, "last");
    if (!cursor.empty()) return cursor;
    return failure(ErrorCode::failed, "answer_malformed",
                   "the listing is incomplete: the node sent a page without a cursor");
}

Result<Value::List> all_pages(const HttpClient& client,
                              const std::function<std::string(const std::string& after)>& target,
                              const std::function<void(const Value& page)>& on_page) {
    Value::List all;
    std::string after;
    while (true) {
        const auto page = client.get(target(after));
        if (!page) return tl::unexpected(page.error());
        if (on_page) on_page(*page);
        const auto& items = list_at(*page, "items");
        all.insert(all.end(), items.begin(), items.end());
        const auto next = next_cursor(*page);
        if (!next) return tl::unexpected(next.error());
        const std::optional<std::string>& cursor = *next;
        if (!cursor) return all;
        after = *cursor;
    }
}

Result<Value::List> all_members(const HttpClient& client) {
    return all_pages(client, [](const std::string& after) {
        return "/v1/members" + query_of({{"after", after}});
    });
}

Result<EntriesFound> entries_under(const HttpClient& client, const std::string& prefix,
                                   std::uint64_t most, const ListOptions& options) {
    constexpr std::uint64_t page_max = 500;
    EntriesFound found;
    std::string after;
    do {
        const auto wanted = std::min<std::uint64_t>(page_max, most - found.items.size());
        const auto page =
            client.get("/v1/state" + query_of({{"prefix", prefix},
                                               {"after", after},
                                               {"max", std::to_string(wanted)},
                                               {"reverse", options.reverse ? "true" : ""},
                                               {"keys_only", options.keys_only ? "true" : ""}}));
        if (!page) return tl::unexpected(page.error());
        const auto& items = list_at(*page, "items");
        found.items.insert(found.items.end(), items.begin(), items.end());
        const auto next = next_cursor(*page);
        if (!next) return tl::unexpected(next.error());
        found.more = next->has_value();
        after = next->value_or("");
    } while (found.more && found.items.size() < most);
    return found;
}

}  // namespace starling::cli
