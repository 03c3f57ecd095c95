#include "cli/commands.hpp"
#include "cli/commands/admission.hpp"
#include "cli/local_nodes.hpp"
#include "cli/terminal.hpp"
#include "server/common/json.hpp"
#include "server/common/places.hpp"
#include "server/common/words.hpp"
#include "server/http/client.hpp"
#include <starling/mesh.hpp>

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <system_error>
#include <utility>

namespace starling::cli {
namespace {

const Option dir_option{"dir", "DIR",
                        "directory for the node's keys and journal (default STATE/starling/node)"};

const Option out_option{
    "out", "FILE", "write the mesh file to FILE, which must not exist (default standard output)"};

Result<std::string> directory_of(const Invocation& call) {
    if (call.has("dir")) return call.text("dir");
    return state_dir("node");
}

Error missing(const Invocation& call, std::string_view option) {
    return Error{ErrorCode::invalid, "missing_argument", fmt::format("--{} is missing", option),
                 fmt::format("starling help {}", call.command->name), Changed::no};
}

Value::Map identity_document(const Identity& identity) {
    return {{"id", identity.id}, {"token", identity.token}, {"directory", identity.directory}};
}

// A token for people is one line, so that it can be pasted; with an address behind an @.
std::string token_line(const Identity& identity, const std::string& address) {
    return address.empty() ? identity.token : identity.token + "@" + address;
}

Result<Exit> show_identity(const Result<Identity>& identity, const Invocation& call,
                           Terminal& terminal) {
    if (!identity) return tl::unexpected(identity.error());
    const std::string line = token_line(*identity, call.text("address"));
    Value::Map document = identity_document(*identity);
    document["token"] = line;
    terminal.result(std::move(document), [&] { return line; });
    return Exit::ok;
}

Result<Exit> id_new(const Invocation& call, Terminal& terminal) {
    const auto identity = directory_of(call).and_then(make_identity);
    if (identity) {
        terminal.note(
            fmt::format("node {} in {}; pass this token to starling mesh init or mesh admit:",
                        identity->id.substr(0, 8), identity->directory));
    }
    return show_identity(identity, call, terminal);
}

Result<Exit> id_show(const Invocation& call, Terminal& terminal) {
    return show_identity(directory_of(call).and_then(read_identity), call, terminal);
}

// TOKEN or TOKEN@HOST:PORT
MeshMember member_of(const std::string& text) {
    const std::size_t mark = text.find('@');
    MeshMember member{text.substr(0, mark), {}};
    if (mark != std::string::npos) member.addresses.push_back(text.substr(mark + 1));
    return member;
}

// A shell empties the file behind > before the program runs.
bool has_emptied_file() {
    struct stat output {};

    return ::fstat(STDOUT_FILENO, &output) == 0 && S_ISREG(output.st_mode) && output.st_size == 0;
}

// Why there is no mesh file; and where an old one went, when the call had > FILE.
Error no_mesh_file(const Invocation& call, Error error) {
    if (error.name == "file_exists" || error.name == "key_exists") {
        error.hint =
            "if the mesh already exists, get its file from a running node with starling mesh show "
            "--out FILE; otherwise choose other file names";
    }
    if (call.has("out") || !has_emptied_file()) return error;
    error.message += "; your shell has already emptied the file after >";
    error.hint += "; unlike >, --out FILE never overwrites a file";
    return error;
}

// To the file of --out, or to standard output.
Result<Exit> give_mesh_file(const Invocation& call, const std::string& text, Value::Map document,
                            Terminal& terminal) {
    document["mesh_file"] = text;
    const std::string path = call.text("out");
    if (!path.empty()) {
        const auto written = write_new_text(path, text);
        if (!written) return tl::unexpected(no_mesh_file(call, written.error()));
        document["out"] = path;
    }
    terminal.result(std::move(document),
                    [&] { return path.empty() ? text : fmt::format("wrote {}", printable(path)); });
    return Exit::ok;
}

Result<void> check_out(const Invocation& call) {
    std::error_code ignored;
    if (!std::filesystem::exists(call.text("out"), ignored)) return {};
    return tl::unexpected(no_mesh_file(
        call,
        {ErrorCode::conflict, "file_exists",
         printable(call.text("out")) + " already exists and was not changed", "", Changed::no}));
}

Result<Exit> mesh_init(const Invocation& call, Terminal& terminal) {
    const auto free = check_out(call);  // before there is a root key
    if (!free) return tl::unexpected(free.error());
    if (!call.has("members")) return tl::unexpected(missing(call, "members"));
    NewMesh mesh{call.text("name"), {}, call.text("root-key")};
    for (const std::string& list : call.texts("members")) {
        for (const std::string& token : split(list, ',')) mesh.members.push_back(member_of(token));
    }
    const auto file = make_mesh(mesh);
    if (!file) return tl::unexpected(no_mesh_file(call, file.error()));
    terminal.note(
        fmt::format("root key in {}: it admits new members, so do not store it on the nodes",
                    mesh.root_key_file));
    return give_mesh_file(call, *file, {{"root_key_file", mesh.root_key_file}}, terminal);
}

Result<Exit> mesh_show(const Invocation& call, Terminal& terminal) {
    const auto socket = node_socket(call);
    const auto file = socket ? running_mesh_file(HttpClient(*socket, call.timeout)) : socket;
    if (!file) return tl::unexpected(no_mesh_file(call, file.error()));
    return give_mesh_file(call, *file, {}, terminal);
}

MeshMember newcomer_of(const Invocation& call) {
    MeshMember member = member_of(call.words.front());
    member.addresses.insert(member.addresses.end(), call.words.begin() + 1, call.words.end());
    return member;
}

Result<Exit> mesh_admit(const Invocation& call, Terminal& terminal) {
    const auto free = check_out(call);
    if (!free) return tl::unexpected(free.error());
    if (signing_file(call).empty()) return tl::unexpected(missing(call, "root-key"));
    const auto socket = node_socket(call);
    if (!socket) return tl::unexpected(socket.error());
    const HttpClient client(*socket, call.timeout);
    const auto admission = admit_through(client, newcomer_of(call), signing_file(call));
    if (!admission) return tl::unexpected(no_mesh_file(call, admission.error()));
    terminal.note(fmt::format("node {} is admitted; start it with this mesh file",
                              admission->id.substr(0, 8)));
    return give_mesh_file(call, admission->mesh_file,
                          {{"id", admission->id}, {"certificate", admission->certificate}},
                          terminal);
}

const std::vector<Command> identity_table{
    {.name = "id new",
     .group = "set up",
     .summary = "create a node's keys and journal, and print its token",
     .options = {dir_option,
                 {"address", "HOST:PORT",
                  "the address that other nodes connect to; added to the token"}},
     .examples = {"starling id new --dir /var/lib/starling --address 10.0.0.7:7847"},
     .notes = "An identity is never overwritten. Secret keys stay in the directory (mode 0700).",
     .run = id_new},
    {.name = "id show",
     .group = "set up",
     .summary = "print a node's identity token",
     .options = {dir_option,
                 {"address", "HOST:PORT",
                  "the address that other nodes connect to; added to the token"}},
     .examples = {"starling id show --dir /var/lib/starling"},
     .run = id_show},
    {.name = "mesh init",
     .group = "set up",
     .summary = "create a mesh from identity tokens and print its mesh file",
     .options = {{"members", "T1,T2,..", "identity tokens, each with an optional @HOST:PORT", "", 0,
                  true},
                 {.name = "name",
                  .value = "NAME",
                  .help = "a display name for the mesh",
                  .only_flag = true},
                 {"root-key", "FILE",
                  "the file to write the root key to (mode 0600); never overwritten", "mesh.root"},
                 out_option},
     .examples = {"starling mesh init --members $ANN@10.0.0.5:7847,$BOB@10.0.0.6:7847 --out "
                  "mesh.json"},
     .notes =
         "The first members become voters: 1 in a mesh of 1 or 2, 3 in a mesh of 3 or 4, and\n"
         "otherwise 5. Copy the mesh file to every node; it contains no secrets. The root key\n"
         "admits new members, so do not store it on the nodes.",
     .run = mesh_init},
    {.name = "mesh admit",
     .group = "set up",
     .summary = "admit a new node and print a mesh file for it",
     .usage = "TOKEN [ADDRESS...]",
     .words_max = 5,
     .options = {{"root-key", "FILE", "the root key that mesh init wrote"},
                 secret_file_option,
                 out_option},
     .examples = {"starling mesh admit $EVE 10.0.0.8:7847 --root-key mesh.root --out eve.json"},
     .notes = "Any running member can distribute the certificate. Select one with --node.",
     .run = mesh_admit},
    {.name = "mesh show",
     .group = "set up",
     .summary = "print the mesh file of a running node",
     .options = {out_option},
     .examples = {"starling mesh show --node dev-1 --out mesh.json"},
     .run = mesh_show},
};

}  // namespace

std::span<const Command> identity_commands() {
    return identity_table;
}

}  // namespace starling::cli
