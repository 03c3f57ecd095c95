// The dry run of a policy write. The policy itself is the strict key starling/policy.
#include "server/documents/policy.hpp"
#include "server/routes/handlers.hpp"
#include "server/routes/requests/fields.hpp"

namespace starling::cli {
namespace {

void check_policy(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const Value policy = in.required_value("policy");
    WriteOptions options;
    options.agent = in.text("agent");
    options.root_signature = in.text("root_signature");
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.check_policy(policy, options), exchange, [policy](const Unit&) {
        return Value::Map{{"warnings", policy_warning_items(policy)}};
    });
}

const std::vector<Route> policy_route_table{
    {"POST",
     "/v1/policy/check",
     needs(scope::read | scope::write),
     "PolicyCheck",
     "validates a policy as a forced write of starling/policy would, and returns its warnings",
     check_policy,
     {{"policy", "the policy document", Field::value, Field::required},
      {"agent", "the agent that would apply it"},
      {"root_signature", "as in a write of the policy"}}},
};

}  // namespace

std::span<const Route> policy_routes() {
    return policy_route_table;
}

}  // namespace starling::cli
