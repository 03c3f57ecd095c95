// Follows the changes of one register or lease.
#include "cli/client/asking.hpp"
#include "cli/client/follow.hpp"
#include "cli/commands.hpp"
#include "cli/texts.hpp"
#include "server/common/json.hpp"
#include "server/http/message.hpp"

#include <optional>

namespace starling::cli {
namespace {

// After a restart the node sends the present state again, which is shown only if it has changed.
Result<Exit> follow_agreed(const Invocation& call, Terminal& terminal, const std::string& kind,
                           std::string (*text)(const Value&)) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    std::optional<Value::List> shown;
    const auto show = [&](const Value& state) {
        const Value::List identity{at(state, "version"), at(state, "fence"), at(state, "held")};
        if (std::exchange(shown, identity) == identity) return;
        terminal.item(map_of(state), [&] { return text(state); });
    };
    return follow_items(call, *client, "/v1/watch/" + kind + "/" + percent_encoded(call.words[0]),
                        {.item = show}, terminal);
}

Result<Exit> register_watch(const Invocation& call, Terminal& terminal) {
    return follow_agreed(call, terminal, "registers", register_text);
}

Result<Exit> lease_watch(const Invocation& call, Terminal& terminal) {
    return follow_agreed(call, terminal, "leases", lease_text);
}

constexpr std::string_view agreed_watch_notes =
    "The node reads from a quorum twice a second, so faster changes are merged. Nothing is printed "
    "while no quorum is reachable.";

const std::vector<Command> agreed_watch_table{
    {.name = "register watch",
     .group = "agreement",
     .summary = "print a register, then each change",
     .usage = "NAME",
     .options = {once_option},
     .examples = {"starling register watch leader"},
     .notes = agreed_watch_notes,
     .run = register_watch},
    {.name = "lease watch",
     .group = "agreement",
     .summary = "print the holder of a lease, then each change",
     .usage = "NAME",
     .options = {once_option},
     .examples = {"starling lease watch printer"},
     .notes = agreed_watch_notes,
     .run = lease_watch},
};

}  // namespace

std::span<const Command> watch_commands() {
    return agreed_watch_table;
}

}  // namespace starling::cli
