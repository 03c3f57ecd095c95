// What commands that ask a node have in common.
//
// Not thread safe.
#pragma once

#include "cli/command.hpp"
#include "cli/terminal.hpp"
#include "server/http/client.hpp"
#include <starling/error.hpp>
#include <starling/state.hpp>
#include <starling/value.hpp>

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

namespace starling::cli {

// The node that the call names.  It answers a little before this client gives up, so that the
// answer tells what is missing.
[[nodiscard]] Result<HttpClient> client_for(const Invocation& call);
[[nodiscard]] Value timeout_value(const Invocation& call);  // --timeout for a field timeout_ms

// Prints the document of an answer, or hands the error on.
[[nodiscard]] Result<Exit> print(const Result<Value>& answer, Terminal& terminal,
                                 const std::function<std::string(const Value&)>& text);

// The same with the names of nodes in place of their ids, for people.
[[nodiscard]] Result<Exit> print_named(const HttpClient& client, const Result<Value>& answer,
                                       Terminal& terminal,
                                       const std::function<std::string(const Value&)>& text);

// The duration of an option in milliseconds, or null when it is not given; bad_option.
[[nodiscard]] Result<Value> duration_of(const Invocation& call, std::string_view option);

[[nodiscard]] Value::Map map_of(const Value& document);

// "?prefix=stock%2F" and "&max=3"; empty values are left out.
[[nodiscard]] std::string query_of(
    const std::vector<std::pair<std::string_view, std::string>>& parameters);

// The `after` of the request for the next page; nothing if this page is the last.
// Error: answer_malformed, if the page announces another one and has no cursor.
[[nodiscard]] Result<std::optional<std::string>> next_cursor(const Value& page);

// Every item of a paged listing. `on_page`, if given, sees each page.
[[nodiscard]] Result<Value::List> all_pages(
    const HttpClient& client, const std::function<std::string(const std::string& after)>& target,
    const std::function<void(const Value& page)>& on_page = {});

[[nodiscard]] Result<Value::List> all_members(const HttpClient& client);

struct EntriesFound {
    Value::List items;
    bool more = false;  // there are others behind the last one
};

// What the keys hold that begin with a prefix, in their order.
[[nodiscard]] Result<EntriesFound> entries_under(const HttpClient& client,
                                                 const std::string& prefix,
                                                 std::uint64_t most = UINT64_MAX,
                                                 const ListOptions& options = {});

}  // namespace starling::cli
