#include "base/via_address.hpp"
#include "cli/commands.hpp"
#include "cli/commands/admission.hpp"
#include "cli/local_nodes.hpp"
#include "cli/signals.hpp"
#include "cli/terminal.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/fields.hpp"
#include "server/http/client.hpp"
#include <starling/invitation.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <csignal>

namespace starling::cli {
namespace {

bool is_of_this_machine(std::string_view address) {
    return address.starts_with("127.") || address.starts_with("localhost:") ||
           address.starts_with("[::1]:");
}

std::vector<std::string> texts_in(const Value::List& list) {
    std::vector<std::string> texts;
    for (const Value& each : list)
        texts.push_back(each.as<std::string>() ? *each.as<std::string>() : "");
    return texts;
}

// Where a guest dials this command: --advertise, or where others dial the node, on a port of ours.
std::vector<std::string> addresses_for(const Invocation& call,
                                       const std::vector<std::string>& of_node) {
    if (call.has("advertise")) return call.texts("advertise");
    std::vector<std::string> addresses;
    for (const std::string& each : of_node) {
        addresses.push_back(each.substr(0, each.rfind(':')) + ":0");
    }
    return addresses;
}

Value::Map invitation_document(const Invitation& invitation, std::chrono::milliseconds lasts) {
    Value::List addresses(invitation.addresses().begin(), invitation.addresses().end());
    return {{"line", invitation.line()},
            {"command", "starling join " + invitation.line()},
            {"addresses", std::move(addresses)},
            {"lasts_ms", std::int64_t{lasts.count()}}};
}

// Advice for the person who carries the line to another machine.
void advise(const std::vector<std::string>& of_node, std::chrono::milliseconds lasts,
            Terminal& terminal) {
    if (std::ranges::all_of(of_node, is_of_this_machine)) {
        terminal.note(
            "this mesh is reachable only from this machine; for other machines, start its nodes "
            "with --bind 0.0.0.0:PORT");
    }
    terminal.note(
        fmt::format("waiting up to {} for one node to join; anyone who has the invitation can use "
                    "it. Ctrl-C cancels it",
                    duration_text(lasts)));
}

Result<Exit> invite(const Invocation& call, Terminal& terminal) {
    const auto lasts = parse_duration(call.text("for"));
    if (!lasts || lasts->count() == 0) {
        return failure(ErrorCode::invalid, "bad_option",
                       "--for must be a duration such as 30m or 1h", "starling help invite");
    }
    const auto socket = node_socket(call);
    if (!socket) return tl::unexpected(socket.error());
    const HttpClient client(*socket, call.timeout);
    const auto status = client.get("/v1/status");
    if (!status) return tl::unexpected(status.error());
    if (!flag_at(*status, "ready") && text_at(*status, "mode") == "draining") {
        return failure(ErrorCode::failed, "node_closed",
                       "this node is leaving its mesh, so it cannot admit a new node",
                       "run starling invite on another node");
    }
    const auto mesh_file = running_mesh_file(client);
    if (!mesh_file) return tl::unexpected(mesh_file.error());
    const auto root_key = root_key_for(call, *mesh_file);
    if (!root_key) return tl::unexpected(root_key.error());

    const auto signals = Signals::block({SIGINT, SIGTERM});
    if (!signals) return tl::unexpected(signals.error());
    const auto of_node = texts_in(list_at(*status, "addresses"));
    if (!call.has("advertise") && !of_node.empty() && relay_in(of_node.front())) {
        return failure(ErrorCode::invalid, "bad_address",
                       "this node runs with --via, so a new node cannot connect to it",
                       "run starling invite on another node, or pass --advertise");
    }
    auto invitation = Invitation::open(
        {text_at(*status, "mesh"), addresses_for(call, of_node), call.text("bind"), *lasts});
    if (!invitation) return tl::unexpected(invitation.error());
    terminal.result(invitation_document(*invitation, *lasts),
                    [&] { return "starling join " + invitation->line(); });
    advise(of_node, *lasts, terminal);
    const auto admit = [&](const Newcomer& guest) -> Result<std::string> {
        const auto admission = admit_through(client, guest.member, *root_key);
        if (admission) return admission->mesh_file;
        terminal.note(fmt::format("node {} tried to join and was not admitted: {}",
                                  guest.id.substr(0, 8), admission.error().message));
        return tl::unexpected(admission.error());
    };
    const auto guest = invitation->wait(admit, signals->fd());
    if (!guest) return tl::unexpected(guest.error());
    if (!*guest) return Exit::interrupted;
    terminal.note(fmt::format("node {} joined", (*guest)->id.substr(0, 8)));
    return Exit::ok;
}

const std::vector<Command> invite_table{
    {.name = "invite",
     .group = "set up",
     .summary = "print an invitation and wait for another machine to join",
     .options =
         {{"root-key", "FILE",
           "the mesh's root key (default the one from dev, mesh init or a single-node mesh)"},
          secret_file_option,
          {"for", "TIME", "how long the invitation is valid", "1h"},
          {.name = "advertise",
           .value = "HOST:PORT",
           .help = "the address that the joining machine connects to (default the node's host, a "
                   "free port)",
           .repeats = true,
           .only_flag = true},
          {.name = "bind",
           .value = "HOST:PORT",
           .help = "the address to listen on (default the advertised address)",
           .only_flag = true}},
     .examples = {"starling invite --root-key mesh.root",
                  "starling invite --root-key mesh.root --advertise 203.0.113.5:7900 --for 10m"},
     .notes =
         "An invitation admits one node: the first that uses it. The root key and other secret\n"
         "keys are never transferred. Exit code 4: no node joined in time.",
     .run = invite},
};

}  // namespace

std::span<const Command> invite_commands() {
    return invite_table;
}

}  // namespace starling::cli
