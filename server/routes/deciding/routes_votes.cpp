// Votes whose electors are asked (starling/vote.hpp). GET /v1/decisions reads and lists them.
#include "server/common/words.hpp"
#include "server/documents/documents.hpp"
#include "server/routes/handlers.hpp"
#include "server/routes/requests/fields.hpp"
#include "server/routes/requests/read_into.hpp"
#include <starling/vote.hpp>

#include <memory>
#include <utility>

namespace starling::cli {
namespace {

// The node checks its range.
double vote_number_in(Fields& in, const std::string& name, const Value& given) {
    if (const auto* whole = given.as<std::int64_t>()) return static_cast<double>(*whole);
    if (const auto* real = given.as<double>()) return *real;
    in.fault(name, name + " must be a number");
    return 0;
}

std::vector<RoleWeight> role_weights_in(Fields& in) {
    std::vector<RoleWeight> roles;
    const Value given = in.value("roles");
    const auto* weights = given.as<Value::Map>();
    if (weights == nullptr) {
        if (!given.is_null())
            in.fault("roles", "roles must be an object with a weight for each elector");
        return roles;
    }
    for (const auto& [elector, weight] : *weights) {
        roles.push_back(
            {elector, vote_number_in(in, "the weight of " + printable(elector), weight)});
    }
    return roles;
}

std::optional<HumanFallback> human_fallback_in(Fields& in) {
    const Value given = in.value("human");
    const auto* fields = given.as<Value::Map>();
    if (fields == nullptr) {
        if (!given.is_null()) in.fault("human", "human must be an object, which may be empty");
        return std::nullopt;
    }
    Fields inner(*fields);
    HumanFallback human;
    read_into(inner, human, {{.field = "default_option", .called = "default"}});
    in.fault_inside("human", inner);
    return human;
}

VoteRules vote_rules_in(Fields& in) {
    VoteRules rules;
    if (in.has("rule")) rules.rule = in.text("rule");
    read_shown(in, "weight", {}, rules.weight);
    rules.roles = role_weights_in(in);
    if (in.has("margin")) rules.margin = vote_number_in(in, "margin", in.value("margin"));
    if (in.has("min_confidence")) {
        rules.min_confidence = vote_number_in(in, "min_confidence", in.value("min_confidence"));
    }
    rules.sealed = in.flag("sealed");
    read_shown(in, "rounds", {}, rules.rounds);
    read_shown(in, "within_ms", {}, rules.within);
    rules.human = human_fallback_in(in);
    return rules;
}

void put_to_vote(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const Motion motion = motion_in(in);
    if (const auto error = in.error()) return exchange.fail(*error);
    if (!exchange.be_patient()) return;
    auto watch = node.follow(calls::decide(motion), [exchange](const Result<Decision>& closed) {
        if (!closed) return exchange.fail(closed.error());
        exchange.reply(Value(document_of(*closed)));
    });
    if (!watch) return exchange.fail(watch.error());
    const auto kept = std::make_shared<std::optional<Watch>>(std::move(*watch));
    exchange.when_abandoned([kept] { kept->reset(); });
}

const std::vector<Route> vote_route_table{
    {"POST",
     "/v1/votes",
     needs(scope::work),
     "Decision",
     "asks electors to vote, and responds when the vote has closed",
     put_to_vote,
     {{"question", "the question, as display text", Field::text, Field::required},
      {"options", "the options to vote on", Field::texts, Field::required},
      {"electors", "the names of the agents to ask", Field::texts, Field::required},
      {"rule", "majority (default), unanimous, or the least share of the vote, such as 2/3"},
      {"weight", "equal (default), or confidence to weigh each vote by its confidence"},
      {"roles", "an object with a weight from 0 to 1000 for some electors", Field::value},
      {"margin", "the least share by which the winner leads, 0 to 1", Field::value},
      {"min_confidence", "the least mean confidence of the winner's electors", Field::value},
      {"sealed", "hide the votes from readers until the electors have finished", Field::flag},
      {"rounds", "up to 5; a later round shows the votes of the round before", Field::number},
      {"within_ms", "how long the electors have in each round", Field::duration},
      {"human", "ask a person if no option wins: an object with any of default, within_ms and to",
       Field::value},
      {"data", "any JSON for the electors and the person", Field::value},
      {"id", "the vote's name and idempotency key: a repeated request waits for the same vote"},
      {"agent", "the agent name to act as"},
      {"trace", "W3C trace id"},
      {"timeout_ms", "how long to wait for a quorum to open the vote", Field::duration}},
     Answer::late},
};

}  // namespace

Motion motion_in(Fields& in) {
    Motion motion{in.required("question"), in.texts("options"), in.texts("electors"),
                  vote_rules_in(in),       in.value("data"),    in.text("id"),
                  in.text("agent"),        in.text("trace")};
    read_shown(in, "timeout_ms", {}, motion.timeout);
    return motion;
}

std::span<const Route> vote_routes() {
    return vote_route_table;
}

}  // namespace starling::cli
