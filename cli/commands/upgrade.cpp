// starling upgrade: shows and raises the level of the mesh.
#include "cli/client/asking.hpp"
#include "cli/commands.hpp"
#include "cli/terminal.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/fields.hpp"

#include <fmt/format.h>

#include <string>
#include <utility>
#include <vector>

namespace starling::cli {
namespace {

std::string mesh_level_text(const Value& status) {
    const auto level = number_at(status, "level");
    std::string text = fmt::format("the mesh is at level {}", level);
    if (const auto next = number_at(status, "next"); next != 0) {
        text += fmt::format("; a finish to level {} has begun: repeat it, or pass --cancel", next);
    } else if (const auto available = number_at(status, "available"); available > level) {
        text += fmt::format("; starling upgrade finish raises it to {}", available);
    }
    return text + "\n";
}

std::string member_levels_text(const Value& status) {
    std::vector<std::vector<std::string>> rows{{"NODE", "NAME", "STATE", "VOTER", "LEVELS"}};
    const Value::List& members = list_at(status, "items");
    for (const Value& member : members) {
        const auto most = number_at(member, "max_level");
        rows.push_back(
            {brief_at(member, "id"), printable(text_at(member, "name")),
             flag_at(member, "online") ? "online" : "offline",
             flag_at(member, "voter") ? "yes" : "no",
             most == 0 ? "unknown" : fmt::format("{}-{}", number_at(member, "min_level"), most)});
    }
    const auto more = number_at(status, "member_count") - std::ssize(members);
    return mesh_level_text(status) + table_text(rows) +
           (more > 0 ? fmt::format("and {} more members\n", more) : "");
}

Result<Exit> show_upgrade(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    return print(client->get("/v1/upgrade"), terminal, member_levels_text);
}

Result<Exit> finish_mesh_upgrade(const Invocation& call, Terminal& terminal) {
    if (call.has("cancel") && call.has("without")) {
        return failure(ErrorCode::invalid, "bad_option", "--without has no effect with --cancel",
                       "starling help upgrade finish");
    }
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    Value::Map request{{"timeout_ms", timeout_value(call)}};
    if (call.has("cancel")) {
        return print(client->post("/v1/upgrade/cancel", request), terminal, mesh_level_text);
    }
    Value::List without;
    for (const std::string& list : call.texts("without")) {
        for (std::string& name : split(list, ',')) without.emplace_back(std::move(name));
    }
    request["without"] = std::move(without);
    return print(client->post("/v1/upgrade/finish", request), terminal, mesh_level_text);
}

const std::vector<Command> upgrade_table{
    {.name = "upgrade",
     .group = "set up",
     .summary = "show the level of the mesh, and the levels that each member supports",
     .examples = {"starling upgrade", "starling upgrade --json | jq .level"},
     .notes = "To upgrade a mesh, restart its nodes one at a time with the new release, and then "
              "run starling upgrade finish. Until then, each node can return to the earlier "
              "release.",
     .run = show_upgrade},
    {.name = "upgrade finish",
     .group = "set up",
     .summary = "raise the level of the mesh once all nodes run the new release",
     .options = {{"without", "NAMES", "members that need not confirm, by name or id", "", 0, true,
                  true},
                 {"cancel", "", "end a finish that has not raised the level", "", 0, false, true}},
     .examples = {"starling upgrade finish", "starling upgrade finish --without laptop",
                  "starling upgrade finish --cancel"},
     .notes = "The new level enables the features of the new release, and cannot be undone. Every "
              "member must confirm it, except those in --without, which cannot be voters and must "
              "be upgraded before they return. If the command times out, repeat it, or pass "
              "--cancel before you roll a node back.",
     .run = finish_mesh_upgrade},
};

}  // namespace

std::span<const Command> upgrade_commands() {
    return upgrade_table;
}

}  // namespace starling::cli
