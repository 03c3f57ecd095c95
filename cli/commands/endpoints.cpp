#include "cli/client/asking.hpp"
#include "cli/commands.hpp"
#include "server/common/connection_string.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"

#include <vector>

namespace starling::cli {
namespace {

std::string endpoints_text(const Value& endpoints) {
    if (list_at(endpoints, "items").empty()) {
        return "no node serves remote clients; start one with starling node --api HOST:PORT";
    }
    std::vector<std::vector<std::string>> rows{{"NODE", "STATE", "ADDRESS", "PIN FOR CURL"}};
    for (const Value& item : list_at(endpoints, "items")) {
        const std::string name = printable(text_at(item, "name"));
        rows.push_back({name.empty() ? text_at(item, "node").substr(0, 8) : name,
                        text_at(item, "state"), printable(text_at(item, "address")),
                        curl_pin(printable(text_at(item, "pin")))});
    }
    return table_text(rows) + "\n" + connection_string("TOKEN", endpoints);
}

Result<Exit> show_endpoints(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto max = call.number("max", 1, 1000);
    if (!max) return tl::unexpected(max.error());
    return print(client->get("/v1/endpoints?max=" + std::to_string(*max)), terminal,
                 endpoints_text);
}

const std::vector<Command> endpoint_table{
    {.name = "endpoints",
     .group = "look",
     .summary = "list the addresses and certificate pins for remote clients",
     .options = {{"max", "N", "list at most N nodes", "7"}},
     .examples = {"starling endpoints", "starling endpoints --json | jq -r '.items[].address'"},
     .notes = "The last line is a current connection string. Replace TOKEN with a token that you "
              "have, for example after the machines of its string were replaced.",
     .run = show_endpoints},
};

}  // namespace

std::span<const Command> endpoint_commands() {
    return endpoint_table;
}

}  // namespace starling::cli
