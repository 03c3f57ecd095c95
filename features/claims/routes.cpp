// Claims: advisory locks on paths (starling/claim.hpp).
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/documents.hpp"
#include "server/routes/deciding/lock_stream.hpp"
#include "server/routes/handlers.hpp"
#include "server/routes/requests/fields.hpp"
#include <starling/claim.hpp>

#include <utility>

namespace starling::cli {
namespace {

constexpr std::string_view claims_path = "/v1/claims/";

Value::Map claim_document(const Claim& claim) {
    return {{"id", claim.id},
            {"agent", claim.agent},
            {"patterns", texts_value(claim.patterns)},
            {"reason", claim.reason},
            {"in", claim.project},
            {"under", claim.under},
            {"since_at", time_value(static_cast<std::uint64_t>(claim.since_ms))}};
}

Value::Map claim_state_document(const ClaimState& state) {
    if (state.phase == LockPhase::acquired) return claim_document(state.claim);
    if (state.phase != LockPhase::refused) return {{"id", state.claim.id}};
    Value::Map current = claim_document(state.rival);
    current["holder"] = state.rival.agent;
    current["pattern"] = state.refusal.rule;
    current["since"] = current["since_at"];
    return current;
}

Claim claim_in(Fields& in, std::string id) {
    return {std::move(id),     in.text("agent"), in.texts("patterns"),
            in.text("reason"), in.text("in"),    in.text("under")};
}

void hold_claim(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    Claim wish = claim_in(in, path_rest(request, claims_path, "/hold"));
    const std::string folder = in.text("folder");
    const std::string project_folder = in.text("project_folder");
    for (const std::string& path : {folder, project_folder}) {
        if (path.empty() || path.starts_with('/')) continue;
        in.fault(path == folder ? "folder" : "project_folder",
                 "a folder must be an absolute path, not " + printable(path));
    }
    const ClaimOptions options{in.duration("timeout_ms", std::chrono::seconds{4}),
                               in.number("fence", 0)};
    if (const auto error = in.error()) return exchange.fail(*error);
    wish.patterns = claim_paths(wish.patterns, folder, project_folder);
    push_lock(node, calls::claim(wish, options), exchange, options.fence != 0,
              claim_state_document);
}

void add_claim(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const Claim wish = claim_in(in, in.required("id"));
    if (const auto error = in.error()) return exchange.fail(*error);
    node.ask(calls::add_claim(wish)).then([exchange](const Result<ClaimState>& state) {
        if (won(state)) return exchange.reply(Value(claim_state_document(*state)));
        Error error = state ? state->refusal : state.error();
        error.message = printable(error.message);
        if (state) return refuse(exchange, error, claim_state_document(*state));
        exchange.fail(error);
    });
}

void remove_claim(Node& node, const HttpRequest& request, const Exchange& exchange) {
    answer_with(node.ask(calls::end_claim(path_rest(request, claims_path))), exchange,
                shown_document);
}

void get_claims(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    ClaimQuery query{in.text("in"), {}, in.text("against")};
    if (const std::string name = in.text("of"); !name.empty()) query.names.push_back(name);
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(calls::claims(query)), exchange, [](const ClaimList& list) {
        Value::List items;
        for (const Claim& claim : list.claims) items.emplace_back(claim_document(claim));
        return Value::Map{{"items", std::move(items)}};
    });
}

const std::vector<Route> claim_route_table{
    {"GET",
     "/v1/claims",
     needs(scope::read | scope::work),
     "ClaimList",
     "lists claims",
     get_claims,
     {{"of", "only claims that cover this name"},
      {"in", "only claims in this project"},
      {"against", "only claims that forbid the holder of this claim to change the name"}}},
    {"POST",
     "/v1/claims/{claim}/hold",
     needs(scope::work),
     "ClaimStream",
     "claims all patterns or none while the connection is open; the client chooses a unique id",
     hold_claim,
     {{"patterns", "names, or FOLDER/** for a directory tree", Field::texts, Field::required},
      {"agent", "the agent that holds the claim"},
      {"reason", "a human-readable reason"},
      {"in", "the project that the paths belong to"},
      {"under", "the id of the parent claim"},
      {"folder", "the client's working directory, from which the node resolves paths"},
      {"project_folder", "the top of the project, if it is not a git work tree"},
      {"timeout_ms", "how long to wait for a quorum", Field::duration},
      {"fence", "the fencing token of the claim to resume after a node restart", Field::number}},
     Answer::events},
    {"POST",
     "/v1/claims",
     needs(scope::work),
     "Claim",
     "claims all patterns or none, for the holder of the lease claim/ID",
     add_claim,
     {{"id", "32 random hexadecimal digits", Field::text, Field::required},
      {"patterns", "names, or FOLDER/** for a directory tree", Field::texts, Field::required},
      {"agent", "the agent that holds the claim"},
      {"reason", "a human-readable reason"},
      {"in", "the project that the paths belong to"},
      {"under", "the id of the parent claim"}},
     Answer::late},
    {"DELETE", "/v1/claims/{claim}", needs(scope::work), "Written", "releases a claim",
     remove_claim},
};

}  // namespace

std::span<const Route> claim_routes() {
    return claim_route_table;
}

}  // namespace starling::cli
