// The names that there are, each with what it holds: `register ls`, `lease ls` and `decide ls`.
#include "cli/client/asking.hpp"
#include "cli/commands.hpp"
#include "cli/texts.hpp"
#include "server/common/json.hpp"
#include "server/documents/documents.hpp"
#include "server/documents/fields.hpp"
#include "server/http/message.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <string>

namespace starling::cli {
namespace {

constexpr std::uint64_t names_page_max = 256;

struct Listed {
    std::string path;         // of the names; what one holds lies below
    std::string_view exists;  // the field that says so; none: it is answered as missing
    std::string (*text)(const Value::List& items) = nullptr;
    bool all = false;  // also decisions that closed more than a day ago
};

// What a name holds; null when it ended since it was listed.
Result<Value> held_by(const HttpClient& client, const Listed& listed, const std::string& name,
                      const std::string& timeout) {
    const auto held = client.get(fmt::format("{}/{}", listed.path, percent_encoded(name)) +
                                 query_of({{"timeout_ms", timeout}}));
    if (!held && held.error().name == "not_found") return Value();
    if (!held) return tl::unexpected(held.error());
    if (!listed.exists.empty() && !flag_at(*held, listed.exists)) return Value();
    Value::Map item = map_of(*held);
    item["name"] = name;
    return Value(std::move(item));
}

Result<Exit> list_names(const Invocation& call, Terminal& terminal, const Listed& listed) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto most = call.has("limit") ? call.number("limit", 1, INT64_MAX) : UINT64_MAX;
    if (!most) return tl::unexpected(most.error());
    const std::string prefix = call.words.empty() ? "" : call.words[0];
    const std::string timeout = std::to_string(call.timeout.count());
    Value::List items;
    std::string after;
    bool more = true;
    while (more && items.size() < *most) {
        const auto wanted = std::min<std::uint64_t>(names_page_max, *most - items.size());
        const auto page = client->get(listed.path + query_of({{"prefix", prefix},
                                                              {"after", after},
                                                              {"all", listed.all ? "true" : ""},
                                                              {"max", std::to_string(wanted)},
                                                              {"timeout_ms", timeout}}));
        if (!page) return tl::unexpected(page.error());
        for (const Value& name : list_at(*page, "items")) {
            const auto* text = name.as<std::string>();
            if (text == nullptr) continue;
            auto item = held_by(*client, listed, *text, timeout);
            if (!item) return tl::unexpected(item.error());
            if (!item->is_null()) items.push_back(std::move(*item));
        }
        more = flag_at(*page, "more");
        after = text_at(*page, "last");
    }
    auto exit = print_named(
        *client, Value(Value::Map{{"items", std::move(items)}, {"more", more}}), terminal,
        [&](const Value& document) { return listed.text(list_at(document, "items")); });
    if (more) terminal.note("the list may be incomplete");
    return exit;
}

}  // namespace

Result<Exit> register_ls(const Invocation& call, Terminal& terminal) {
    return list_names(call, terminal, {"/v1/registers", "present", registers_text});
}

Result<Exit> lease_ls(const Invocation& call, Terminal& terminal) {
    return list_names(call, terminal, {"/v1/leases", "held", leases_text});
}

Result<Exit> decide_ls(const Invocation& call, Terminal& terminal) {
    return list_names(call, terminal, {"/v1/decisions", "", decisions_text, call.has("all")});
}

}  // namespace starling::cli
