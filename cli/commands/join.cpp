#include "cli/commands.hpp"
#include "cli/dev/reservations.hpp"
#include "cli/terminal.hpp"
#include "server/common/places.hpp"
#include "server/common/words.hpp"
#include <starling/invitation.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <array>

namespace starling::cli {
namespace {

constexpr std::uint16_t usual_port = 7847;

// The command that runs a node: its options are those of join, but for what the line says.
const Command& node_command() {
    return node_commands().front();
}

Result<std::uint16_t> port_for_node() {
    if (is_free(usual_port)) return usual_port;
    const auto port = reserve_any_port();
    if (!port) return tl::unexpected(port.error());
    return port->number;
}

// Where the node will listen and where others dial it.  Only the way to the inviter shows the
// address of this machine, if the call does not tell it.
Result<GuestOptions> guest_options_of(const Invocation& call) {
    GuestOptions options;
    auto directory = call.has("dir") ? call.text("dir") : state_dir("node");
    if (!directory) return tl::unexpected(directory.error());
    options.data_dir = std::move(*directory);
    options.addresses = call.texts("advertise");
    const std::string bind = call.text("bind");
    const std::size_t colon = bind.rfind(':');
    if (bind.empty()) {
        const auto port = port_for_node();
        if (!port) return tl::unexpected(port.error());
        options.port = *port;
        return options;
    }
    const auto port =
        parse_number(colon == std::string::npos ? "" : std::string_view(bind).substr(colon + 1));
    if (!port || *port == 0 || *port > UINT16_MAX) {
        return failure(
            ErrorCode::invalid, "bad_address",
            "--bind " + printable(bind) + " has no fixed port for other nodes to connect to",
            "starling join LINE --bind 0.0.0.0:7847");
    }
    options.port = static_cast<std::uint16_t>(*port);
    return options;
}

Result<Exit> run_joined(const Invocation& call, const Joined& joined, const std::string& directory,
                        Terminal& terminal) {
    Invocation node = call;
    node.command = &node_command();
    node.words.clear();
    node.options["mesh"] = {joined.mesh_file};
    node.options["dir"] = {directory};
    return node.command->run(node, terminal);
}

Result<Exit> join(const Invocation& call, Terminal& terminal) {
    const auto options = guest_options_of(call);
    if (!options) return tl::unexpected(options.error());
    const auto joined = accept_invitation(call.words.front(), *options);
    if (!joined) return tl::unexpected(joined.error());
    const std::string mesh =
        joined->mesh_name.empty() ? joined->mesh.substr(0, 8) : printable(joined->mesh_name);
    terminal.note(fmt::format("node {} {} mesh {}; starling node --dir {} starts it again",
                              joined->id.substr(0, 8), joined->before ? "is already in" : "joined",
                              mesh, shell_word(options->data_dir)));
    if (!call.has("no-run")) return run_joined(call, *joined, options->data_dir, terminal);
    terminal.result({{"id", joined->id},
                     {"mesh", joined->mesh},
                     {"mesh_name", joined->mesh_name},
                     {"mesh_file", joined->mesh_file},
                     {"directory", options->data_dir},
                     {"before", joined->before}},
                    [&] { return joined->mesh_file; });
    return Exit::ok;
}

std::vector<Option> join_options() {
    constexpr std::array<std::string_view, 5> told_by_the_line{"mesh", "join", "secret-file",
                                                               "peers", "join-timeout"};
    std::vector<Option> options{
        {"no-run", "",
         "join without starting the node; start it later with starling node --dir DIR"}};
    for (const Option& option : node_command().options) {
        if (std::ranges::find(told_by_the_line, option.name) == told_by_the_line.end()) {
            options.push_back(option);
        }
    }
    return options;
}

}  // namespace

// Made when it is first asked for: by then the table of `node` stands.
std::span<const Command> join_commands() {
    static const std::vector<Command> table{
        {.name = "join",
         .group = "set up",
         .summary = "join a mesh with an invitation and run a node",
         .usage = "LINE",
         .options = join_options(),
         .examples = {"starling join slj1_...", "starling join slj1_... --dir /var/lib/starling"},
         .notes = "The node's keys are generated locally and never leave its directory. If the "
                  "node is already a member, it is simply started.",
         .run = join},
    };
    return table;
}

}  // namespace starling::cli
