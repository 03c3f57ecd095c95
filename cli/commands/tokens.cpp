// Access tokens: create, ls, revoke.
#include "cli/commands/tokens.hpp"

#include "cli/client/asking.hpp"
#include "cli/commands.hpp"
#include "cli/typed.hpp"
#include "node/calls/tokens.hpp"
#include "server/common/connection_string.hpp"
#include "server/common/json.hpp"
#include "server/common/places.hpp"
#include "server/common/words.hpp"
#include "server/documents/fields.hpp"
#include "server/http/message.hpp"
#include <starling/token.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

namespace starling::cli {
namespace {

constexpr std::string_view token_create_help = "starling help token create";

Result<TokenSpec> token_spec_of(const Invocation& call) {
    for (const std::string_view option : {"agent", "allow"}) {
        if (call.has(option)) continue;
        return failure(ErrorCode::invalid, "missing_argument",
                       fmt::format("--{} is missing", option), std::string(token_create_help));
    }
    const auto lifetime = parse_duration(call.text("expires"));
    if (!lifetime) {
        return failure(ErrorCode::invalid, "bad_option",
                       fmt::format("--expires {}: not a time of at most 366d, such as 12h or 30d",
                                   printable(call.text("expires"))),
                       std::string(token_create_help));
    }
    TokenSpec spec{call.text("agent"), {}, *lifetime};
    for (const std::string& list : call.texts("allow")) {
        for (const std::string& word : split(list, ',')) spec.allow.push_back(word);
    }
    return spec;
}

// The file holds a token, or a connection string with one.
Result<std::string> token_in_file(const std::string& path) {
    const auto text = read_text(path).and_then(
        [&](const std::string& bytes) { return written_text(bytes, path); });
    if (!text) return text;
    const std::size_t start = std::min(text->find(node::access_token_prefix), text->size());
    const std::string token = text->substr(start, text->find_first_of("@\" \r\n", start) - start);
    if (!token.empty()) return token;
    return failure(ErrorCode::invalid, "token_refused", "the file of --admin-token has no token",
                   "pass a file with the output of starling token create");
}

// The node gets only the public grant.
Result<Value> create_signed_token(const HttpClient& client, const TokenSpec& spec,
                                  const TokenSigner& signer) {
    const auto status = client.get("/v1/status");
    if (!status) return status;
    const auto made = sign_token(text_at(*status, "mesh"), spec, signer);
    if (!made) return tl::unexpected(made.error());
    const auto recorded = client.post("/v1/tokens", Value::Map{{"grant", made->grant}});
    if (!recorded) return recorded;
    Value::Map created = map_of(*recorded);
    created["token"] = made->token;
    return Value(std::move(created));
}

Result<Exit> create_access_token(const Invocation& call, Terminal& terminal) {
    const auto spec = token_spec_of(call);
    if (!spec) return tl::unexpected(spec.error());
    const auto signer = token_signer_of(call);
    if (!signer) return tl::unexpected(signer.error());
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const bool node_signs = signer->root_key_file.empty() && signer->admin_token.empty();
    const auto created =
        node_signs
            ? client->post("/v1/tokens", Value::Map{{"agent", spec->agent},
                                                    {"allow", texts_value(spec->allow)},
                                                    {"expires_ms", ms_value(spec->lifetime)}})
            : create_signed_token(*client, *spec, *signer);
    if (!created) return tl::unexpected(created.error());
    const std::string token = text_at(*created, "token");
    const std::string url =
        connection_string(token, client->get("/v1/endpoints").value_or(Value()));
    Value::Map document = map_of(*created);
    document["url"] = text_or_null(url);
    terminal.note(fmt::format("token {} for {} expires at {}; it is shown only once",
                              text_at(*created, "id"), printable(spec->agent),
                              text_at(*created, "expires_at")));
    if (url.empty()) terminal.note("no node has --api, so this is the token without addresses");
    terminal.result(std::move(document), [&] { return url.empty() ? token : url; });
    return Exit::ok;
}

std::string access_tokens_text(const Value& list) {
    std::vector<std::vector<std::string>> rows{
        {"ID", "AGENT", "ALLOW", "STATE", "EXPIRES", "SIGNED BY"}};
    for (const Value& each : list_at(list, "items")) {
        std::string allow;
        for (const Value& word : list_at(each, "allow")) {
            const auto* text = word.as<std::string>();
            if (text != nullptr) allow += (allow.empty() ? "" : ",") + *text;
        }
        std::string signer = "root key";
        if (!at(each, "issuer").is_null()) signer = "node " + brief_at(each, "issuer");
        if (!at(each, "parent").is_null()) signer = "token " + text_at(each, "parent");
        rows.push_back({text_at(each, "id"), printable(text_at(each, "agent")), printable(allow),
                        text_at(each, "state"), text_at(each, "expires_at"), signer});
    }
    return rows.size() == 1 ? "no tokens\n" : table_text(rows);
}

Result<Exit> list_access_tokens(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    auto items = all_pages(*client, [](const std::string& after) {
        return "/v1/tokens" + query_of({{"after", after}});
    });
    if (!items) return tl::unexpected(items.error());
    return print(Value(Value::Map{{"items", std::move(*items)}}), terminal, access_tokens_text);
}

Result<Exit> revoke_access_token(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    return print(client->remove("/v1/tokens/" + percent_encoded(call.words[0]), Value::Map{}),
                 terminal, [](const Value& token) {
                     return fmt::format("token {} of {} is revoked", text_at(token, "id"),
                                        printable(text_at(token, "agent")));
                 });
}

const std::vector<Command> token_table{
    {.name = "token create",
     .group = "set up",
     .summary = "create an access token for a client on another machine",
     .options = {{"agent", "NAME", "the agent that the token's holder acts as", "", 0, false, true},
                 {"allow", "SCOPE,..",
                  "read, write:PREFIX, write, work, events, metrics, console or admin", "", 0, true,
                  true},
                 {"expires", "TIME", "how long the token is valid, at most 366d", "30d"},
                 {"root-key", "FILE", "sign with the mesh's root key"},
                 {"secret-file", "FILE", "sign with the cluster secret"},
                 {"admin-token", "FILE", "sign with the admin token in this file"}},
     .examples = {"starling token create --agent pricing --allow read,write:price/,work",
                  "starling token create --agent ops --allow admin --expires 12h --root-key "
                  "mesh.root"},
     .notes =
         "Prints a connection string for STARLING_URL, or only the token if no node has --api. "
         "Every node accepts the token at once. By default the node signs it, and it works "
         "until that node is removed. The scope admin needs one of the three other signers, "
         "whose key stays on this machine. docs/operations/security.md explains the scopes.",
     .run = create_access_token},
    {.name = "token ls",
     .group = "set up",
     .summary = "list access tokens, without their secrets",
     .examples = {"starling token ls"},
     .run = list_access_tokens},
    {.name = "token revoke",
     .group = "set up",
     .summary = "revoke an access token permanently",
     .usage = "ID",
     .examples = {"starling token revoke 3f9c2a71d04be658"},
     .notes = "Each node that learns of the revocation ends the token's streams and waiting "
              "requests. Tokens that a revoked admin token signed stop working too. The command "
              "needs no quorum.",
     .run = revoke_access_token},
};

}  // namespace

Result<TokenSigner> token_signer_of(const Invocation& call) {
    constexpr std::array<std::string_view, 3> signers{"root-key", "secret-file", "admin-token"};
    if (std::ranges::count_if(signers, [&](auto option) { return call.has(option); }) > 1) {
        return failure(ErrorCode::invalid, "bad_option",
                       "only one of --root-key, --secret-file and --admin-token can be given",
                       fmt::format("starling help {}", call.command->name));
    }
    if (!call.has("admin-token")) {
        return TokenSigner{call.text(call.has("root-key") ? "root-key" : "secret-file")};
    }
    auto token = token_in_file(call.text("admin-token"));
    if (!token) return tl::unexpected(token.error());
    return TokenSigner{{}, std::move(*token)};
}

std::span<const Command> token_commands() {
    return token_table;
}

}  // namespace starling::cli
