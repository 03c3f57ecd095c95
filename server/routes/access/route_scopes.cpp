#include "server/routes/access/route_scopes.hpp"

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

namespace starling::cli {
namespace {

struct AccessGroup {
    RouteAccess access;
    std::vector<std::string_view> routes;
};

constexpr RouteAccess one_scope_of(node::Scopes scopes) {
    return {RouteAccess::scoped, scopes};
}

const std::vector<AccessGroup> access_groups{
    {{RouteAccess::open},
     {
         "GET /healthz",
         "GET /readyz",
         "POST /v1/console/login",
     }},
    {{RouteAccess::local},
     {
         "POST /v1/backup",
         "POST /v1/recover",
         "POST /v1/connect",
         "POST /v1/console/codes",
         "POST /v1/disturb",
     }},
    {one_scope_of(node::scope::any),
     {
         "GET /v1/contracts",
         "GET /v1/contracts/{contract}",
         "POST /v1/contracts/{contract}/check",
         "GET /v1/endpoints",
         "GET /v1/members",
         "GET /v1/ready",
         "GET /v1/session",
         "GET /v1/status",
         "GET /v1/token",
         "GET /v1/tools",
         "POST /v1/tools/{tool}",  // each call of the tool needs its own scope
         "POST /v1/sql",           // and so does each table of a query
         "GET /v1/sql/schema",
     }},
    {one_scope_of(node::scope::read),
     {
         "GET /v1/audit",
         "GET /v1/dead-letters",
         "GET /v1/dead-letters/{task}",
         "GET /v1/decisions",
         "GET /v1/events",
         "GET /v1/features/{feature}/values",
         "GET /v1/map",
         "GET /v1/why/{thing}",
         "GET /v1/feed",
         "GET /v1/find",
         "GET /v1/overview",
         "GET /v1/questions",
         "GET /v1/rules/{key}",
         "GET /v1/schedules",
         "GET /v1/tasks",
         "GET /v1/tasks/{task}/step",
     }},
    {one_scope_of(node::scope::read | node::scope::write),
     {
         "GET /v1/conflicts",
         "GET /v1/escalations",
         "GET /v1/history/{key}",
         "GET /v1/leases",
         "GET /v1/task-locks",
         "GET /v1/marks",
         "POST /v1/policy/check",
         "GET /v1/registers",
         "GET /v1/registers/{register}",
         "POST /v1/search",
         "POST /v1/snapshot",
         "GET /v1/state",
         "GET /v1/state/{key}",
         "GET /v1/watch",
         "GET /v1/watch/registers/{register}",
     }},
    {one_scope_of(node::scope::read | node::scope::write | node::scope::work),
     {
         "GET /v1/leases/{lease}",
         "GET /v1/watch/leases/{lease}",
     }},
    {one_scope_of(node::scope::read | node::scope::work),
     {
         "GET /v1/agents",
         "GET /v1/claims",
         "GET /v1/decisions/{decision}",
         "GET /v1/features",
         "GET /v1/features/{feature}/value",
         "GET /v1/limits",
         "GET /v1/limits/{limit}",
         "GET /v1/pauses",
         "GET /v1/questions/{id}",
         "GET /v1/questions/{id}/end",
         "GET /v1/schedules/{schedule}",
         "GET /v1/tasks/{task}",
         "GET /v1/tasks/{task}/result",
         "GET /v1/tasks/{task}/watch",
         "GET /v1/output/{task}",
         "GET /v1/watch/output/{task}",
     }},
    {one_scope_of(node::scope::read | node::scope::events),
     {
         "GET /v1/dead-events",
         "GET /v1/events/list",
         "GET /v1/events/stream",
     }},
    {one_scope_of(node::scope::read | node::scope::events | node::scope::metrics),
     {
         "GET /v1/groups",
     }},
    {one_scope_of(node::scope::read | node::scope::metrics),
     {
         "GET /v1/doctor",
         "GET /v1/upgrade",
     }},
    {one_scope_of(node::scope::write | node::scope::work | node::scope::events),
     {
         "POST /v1/traces",
     }},
    {one_scope_of(node::scope::write),
     {
         "POST /v1/acts/{key}/begin",
         "POST /v1/acts/{key}/end",
         "POST /v1/contracts/{contract}",
         "POST /v1/decisions/{decision}",
         "POST /v1/questions/{id}/answer",
         "POST /v1/registers/{register}",
         "POST /v1/registers/{register}/settle",
         "POST /v1/resolutions/{key}",
         "POST /v1/schedules/{schedule}",
         "DELETE /v1/schedules/{schedule}",
         "POST /v1/schedules/{schedule}/pause",
         "POST /v1/schedules/{schedule}/resume",
         "POST /v1/schedules/{schedule}/run",
         "POST /v1/marks/{key}",
         "POST /v1/state",
         "POST /v1/transactions",
         "PUT /v1/state/{key}",
         "PATCH /v1/state/{key}",
         "DELETE /v1/state/{key}",
     }},
    {one_scope_of(node::scope::write | node::scope::work),  // work: for the lease of a claim
     {
         "GET /v1/holds/{lease}",
         "POST /v1/leases/{lease}/acquire",
         "POST /v1/leases/{lease}/release",
         "POST /v1/leases/{lease}/renew",
     }},
    {one_scope_of(node::scope::work),
     {
         "POST /v1/ask",
         "POST /v1/ask-all",
         "POST /v1/bid-answers",
         "POST /v1/bids",
         "POST /v1/bids/{request}",
         "POST /v1/bids/{request}/fail",
         "POST /v1/claims",
         "DELETE /v1/claims/{claim}",
         "POST /v1/claims/{claim}/hold",
         "POST /v1/computations/{computation}/fail",
         "POST /v1/computations/{computation}/finish",
         "GET /v1/consultations",
         "POST /v1/consultations/{consultation}",
         "POST /v1/consultations/{consultation}/fail",
         "POST /v1/decisions/{decision}/votes",
         "POST /v1/features/{feature}/drain",
         "GET /v1/features/{feature}/serve",
         "GET /v1/inbox",
         "POST /v1/inbox/done",
         "POST /v1/limits/{limit}/reserve",
         "GET /v1/mail",
         "POST /v1/mail",
         "GET /v1/mail/receipts",
         "GET /v1/mail/{id}",
         "POST /v1/mail/{id}/read",
         "POST /v1/output",
         "POST /v1/questions",
         "POST /v1/questions/{id}/withdraw",
         "POST /v1/reservations/{reservation}/end",
         "POST /v1/reservations/{reservation}/return",
         "POST /v1/reservations/{reservation}/settle",
         "GET /v1/serve",
         "POST /v1/session/drain",
         "POST /v1/session/drain-consultations",
         "POST /v1/tasks",
         "DELETE /v1/tasks/{task}",
         "POST /v1/tasks/{task}/await",
         "POST /v1/tasks/{task}/begin",
         "POST /v1/tasks/{task}/decline",
         "POST /v1/tasks/{task}/fail",
         "POST /v1/tasks/{task}/finish",
         "POST /v1/tasks/{task}/progress",
         "POST /v1/tasks/{task}/yield",
         "POST /v1/tasks/{task}/save",
         "POST /v1/tasks/{task}/step",
         "POST /v1/tasks/{task}/suspend",
         "POST /v1/tasks/{task}/wait",
         "POST /v1/votes",
     }},
    {one_scope_of(node::scope::events),
     {
         "POST /v1/events",
         "POST /v1/groups/{group}/drain",
         "POST /v1/groups/{group}/report",
         "GET /v1/groups/{group}/serve",
     }},
    {one_scope_of(node::scope::metrics),
     {
         "GET /metrics",
     }},
    {one_scope_of(node::scope::admin),
     {
         "POST /v1/admit",
         "DELETE /v1/dead-letters/{task}",
         "POST /v1/dead-letters/{task}/requeue",
         "POST /v1/dead-letters/{task}/requeue-graph",
         "POST /v1/export",
         "DELETE /v1/features/{feature}",
         "DELETE /v1/features/{feature}/value",
         "DELETE /v1/groups/{group}",
         "POST /v1/groups/{group}/drop",
         "POST /v1/groups/{group}/requeue",
         "POST /v1/groups/{group}/reset",
         "POST /v1/import",
         "POST /v1/leave",
         "POST /v1/leave/forever",
         "POST /v1/limits/{limit}",
         "DELETE /v1/limits/{limit}",
         "POST /v1/limits/{limit}/reconcile",
         "POST /v1/members/remove",
         "GET /v1/mesh",
         "GET /v1/mesh/authority",
         "POST /v1/mesh/authority",
         "POST /v1/upgrade/cancel",
         "POST /v1/upgrade/finish",
         "POST /v1/pauses/{skill}",
         "DELETE /v1/pauses/{skill}",
         "GET /v1/tokens",
         "POST /v1/tokens",
         "DELETE /v1/tokens/{token}",
     }},
};

}  // namespace

RouteAccess access_of(const Route& route) {
    const std::string name = std::string(route.method) + ' ' + std::string(route.path);
    for (const AccessGroup& group : access_groups) {
        if (std::ranges::find(group.routes, name) != group.routes.end()) return group.access;
    }
    return {};
}

}  // namespace starling::cli
