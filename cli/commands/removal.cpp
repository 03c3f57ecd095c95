// Removes a member from the mesh.
#include "cli/client/asking.hpp"
#include "cli/commands.hpp"
#include "cli/commands/admission.hpp"
#include "cli/commands/tokens.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/fields.hpp"
#include <starling/removal.hpp>

#include <fmt/format.h>

#include <chrono>
#include <string>
#include <utility>
#include <vector>

namespace starling::cli {
namespace {

constexpr std::size_t removed_id_digits_min = 8;

// A whole id is passed on as it is, so that a removal can be repeated.
Result<std::string> member_to_remove(const HttpClient& client, const std::string& word) {
    if (is_node_id(word)) return word;
    const auto members = all_members(client);
    if (!members) return tl::unexpected(members.error());
    std::vector<std::string> ids;
    std::vector<std::string> choices;
    for (const Value& member : *members) {
        const std::string id = text_at(member, "id");
        const bool is_named = !word.empty() && text_at(member, "name") == word;
        if (!is_named && (word.size() < removed_id_digits_min || !id.starts_with(word))) continue;
        ids.push_back(id);
        choices.push_back(fmt::format("{} ({})", brief_node(id), text_at(member, "state")));
    }
    if (ids.size() == 1) return ids.front();
    if (ids.empty()) {
        return failure(ErrorCode::not_found, "node_not_found",
                       "the mesh has no member called " + printable(word),
                       "pass a name or an id that starling members shows");
    }
    return failure(
        ErrorCode::invalid, "bad_option",
        fmt::format("several members are called {}: {}", printable(word), fmt::join(choices, ", ")),
        "pass the id instead");
}

// The field of the request that names the member and proves the right to remove it.
Result<Value::Map> removal_request(const Invocation& call, const HttpClient& client,
                                   const std::string& id) {
    auto signer = token_signer_of(call);
    if (!signer) return tl::unexpected(signer.error());
    if (signer->admin_token.empty()) {
        const bool has_token = signer->root_key_file.empty() && client.get("/v1/token");
        if (has_token) return Value::Map{{"id", id}};
        auto key = running_mesh_file(client).and_then(
            [&](const std::string& mesh_file) { return root_key_for(call, mesh_file); });
        if (!key) return tl::unexpected(key.error());
        signer->root_key_file = std::move(*key);
    }
    return sign_removal(id, *signer).map([](const std::string& removal) {
        return Value::Map{{"removal", removal}};
    });
}

void explain_removal(const Value& removed, Terminal& terminal) {
    if (!flag_at(removed, "known") && number_at(removed, "notified") == 0) {
        terminal.note("no other member is connected; each learns of the removal when it connects");
    }
    terminal.note("the access tokens that it issued are no longer valid; see starling token ls");
    terminal.note("take a new backup: a mesh that is rebuilt from an older one has this member");
    if (flag_at(removed, "voter")) {
        terminal.note("its vote goes to a spare; without one, the number of voters drops");
    }
    if (flag_at(removed, "held_secret")) {
        terminal.note(
            "warning: it held the cluster secret, with which its owner can join again; replace the "
            "secret with\n  starling cluster rotate-secret --secret-file FILE --out NEW_FILE");
    }
}

Result<Exit> remove_named_member(const Invocation& given, Terminal& terminal) {
    Invocation call = given;
    if (!call.timeout_given) call.timeout = std::chrono::seconds{30};
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    auto request = member_to_remove(*client, call.words[0]).and_then([&](const std::string& id) {
        return removal_request(call, *client, id);
    });
    if (!request) return tl::unexpected(request.error());
    (*request)["force"] = call.has("force");
    (*request)["timeout_ms"] = timeout_value(call);
    const auto removed = client->post("/v1/members/remove", *request);
    if (!removed) return tl::unexpected(removed.error());
    terminal.result(map_of(*removed), [&] {
        const std::string name = printable(text_at(*removed, "name"));
        const std::string id = brief_at(*removed, "id");
        return fmt::format("{} {}\n", name.empty() ? id : fmt::format("{} ({})", name, id),
                           flag_at(*removed, "known") ? "was already removed" : "is removed");
    });
    explain_removal(*removed, terminal);
    return Exit::ok;
}

const std::vector<Command> removal_table{
    {.name = "member remove",
     .group = "set up",
     .summary = "remove a node from the mesh for ever",
     .usage = "NAME",
     .options = {{"root-key", "FILE", "the mesh's root key"},
                 {"secret-file", "FILE", "the cluster secret, instead of --root-key"},
                 {"admin-token", "FILE", "a file with an admin token, instead of --root-key"},
                 {"force", "", "also remove a voter without which there is never a quorum again",
                  "", 0, false, true}},
     .examples = {"starling member remove laptop --root-key mesh.root",
                  "starling member remove 15533c0b --secret-file cluster.secret"},
     .notes = "NAME is a member's name, or at least 8 digits of its id. Every member refuses the "
              "node once it learns of the removal, which needs no quorum and cannot be undone. "
              "Other nodes take over its vote and its work. With a connection string, its admin "
              "token is enough. To retire a healthy node, run starling leave --forever on it.",
     .run = remove_named_member},
};

}  // namespace

std::span<const Command> removal_commands() {
    return removal_table;
}

}  // namespace starling::cli
