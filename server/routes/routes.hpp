// The local interface of a node: a row for each method and path, with what it takes and answers.
//
//   request ──dispatch──> the row that fits ──its handler──> answer
//
// Each row stands beside its handler, in a table for each file.  Dispatch, the list of paths in
// E802 and the tests are made from the rows.  Paths and queries are percent-encoded.
//
// A served node must outlive the server.  Not thread safe: handlers run in the server's thread,
// inside Node::poll, which that thread calls.
#pragma once

#include "node/calls/tokens.hpp"
#include "server/http/server.hpp"
#include "server/routes/access/console_secrets.hpp"
#include "server/routes/deciding/held_acts.hpp"
#include "server/routes/requests/long_bodies.hpp"
#include "server/routes/tasks/cut_results.hpp"
#include "server/routes/tasks/taken_tasks.hpp"
#include <starling/node.hpp>
#include <starling/token.hpp>

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string_view>
#include <vector>

namespace starling::cli {

// Something that a request may say: in the query of a GET, in the JSON body of any other method,
// in either of a DELETE.
struct Field {
    enum Kind : std::uint8_t {
        text,
        texts,  // in a query one text with commas
        number,
        flag,
        duration,  // milliseconds
        moment,    // milliseconds since 1970, or a time as text
        value,     // any JSON
        object,
        maps,
    };

    enum Need : std::uint8_t { optional, required };

    std::string_view name;
    std::string_view help;
    Kind kind = text;
    Need need = optional;
};

enum class Answer : std::uint8_t {
    document,
    late,  // a document, for which the node keeps the deadline: the server sets none
    text,
    events,  // a stream of them, until the client leaves
};

class TokenHolders;  // access/remote_access.hpp

// Handlers work with these.
struct Served {
    Node* node = nullptr;          // none behind the control socket of `starling dev`
    std::function<void()> left{};  // called when a client had it leave its mesh, after the answer
    bool trials = false;           // clients may disturb its links
    std::shared_ptr<CutResults> cut = std::make_shared<CutResults>();    // results of tools
    std::shared_ptr<TakenTasks> taken = std::make_shared<TakenTasks>();  // by models
    std::shared_ptr<HeldActs> acts = std::make_shared<HeldActs>();       // of models
    std::shared_ptr<TokenHolders> tokens{};                              // of remote clients
    std::shared_ptr<const TokenInfo> token{};  // of this request; null for a local client
    std::shared_ptr<ConsoleSecrets> console_codes = std::make_shared<ConsoleSecrets>();
    std::shared_ptr<LongBodies> long_bodies =
        std::make_shared<LongBodies>();  // null in a simulation

    // Most handlers take the node alone.
    operator Node&() const { return *node; }  // NOLINT(google-explicit-constructor)
};

namespace scope = node::scope;

// Which access tokens may use a route. The server refuses others before it reads their request. The
// node then checks each call that the route makes: its keys, its agent and its handles.
struct RouteAccess {
    enum Kind : std::uint8_t {
        local,   // It acts on the node's machine, and accepts no access token.
        open,    // It needs no token.
        scoped,  // It needs one of `scopes`, or admin.
    };

    Kind kind = local;
    node::Scopes scopes = 0;
};

inline constexpr RouteAccess local_route{RouteAccess::local};
inline constexpr RouteAccess open_route{RouteAccess::open};

[[nodiscard]] constexpr RouteAccess needs(node::Scopes one_of) {
    return {RouteAccess::scoped, one_of};
}

struct Route {
    using Handler = std::function<void(const Served& served, const HttpRequest& request,
                                       const Exchange& exchange)>;

    std::string_view method;
    std::string_view path;  // "/v1/leases/{lease}/renew": at most one name, which may hold slashes
    RouteAccess access;
    // A line "[STATUS] TYPE [DESCRIPTION]" for each response but errors. The status is 200 by
    // default, and the types are in openapi/schemas.txt.
    std::string_view responses;
    std::string_view summary;
    Handler handler;
    std::vector<Field> fields{};
    Answer answer = Answer::document;
};

// The tables, one a file; routes.cpp joins them.
[[nodiscard]] std::span<const Route> node_routes();       // mesh/routes_node.cpp
[[nodiscard]] std::span<const Route> removal_routes();    // mesh/routes_removals.cpp
[[nodiscard]] std::span<const Route> upgrade_routes();    // mesh/routes_upgrade.cpp
[[nodiscard]] std::span<const Route> connect_routes();    // access/routes_connect.cpp
[[nodiscard]] std::span<const Route> doctor_routes();     // mesh/routes_doctor.cpp
[[nodiscard]] std::span<const Route> overview_routes();   // features/overview/routes.cpp
[[nodiscard]] std::span<const Route> endpoint_routes();   // access/routes_endpoints.cpp
[[nodiscard]] std::span<const Route> recovery_routes();   // mesh/routes_recovery.cpp
[[nodiscard]] std::span<const Route> state_routes();      // state/routes_state.cpp
[[nodiscard]] std::span<const Route> conflict_routes();   // features/ladder/routes.cpp
[[nodiscard]] std::span<const Route> policy_routes();     // mesh/routes_policy.cpp
[[nodiscard]] std::span<const Route> contract_routes();   // state/routes_contracts.cpp
[[nodiscard]] std::span<const Route> transfer_routes();   // state/routes_transfer.cpp
[[nodiscard]] std::span<const Route> agreement_routes();  // deciding/routes_agreement.cpp
[[nodiscard]] std::span<const Route> vote_routes();       // deciding/routes_votes.cpp
[[nodiscard]] std::span<const Route> watch_routes();      // state/routes_watches.cpp
[[nodiscard]] std::span<const Route> hold_routes();       // tasks/routes_holds.cpp
[[nodiscard]] std::span<const Route> cause_routes();      // features/causes/routes.cpp
[[nodiscard]] std::span<const Route> claim_routes();      // features/claims/routes.cpp
[[nodiscard]] std::span<const Route> question_routes();   // features/questions/routes.cpp
[[nodiscard]] std::span<const Route> limit_routes();      // deciding/routes_limits.cpp
[[nodiscard]] std::span<const Route> event_routes();      // events/routes_events.cpp
[[nodiscard]] std::span<const Route> feature_routes();    // features/derived/routes.cpp
[[nodiscard]] std::span<const Route> group_routes();      // events/routes_groups.cpp
[[nodiscard]] std::span<const Route> mail_routes();       // events/routes_mail.cpp
[[nodiscard]] std::span<const Route> task_routes();       // tasks/routes_tasks.cpp
[[nodiscard]] std::span<const Route> step_routes();       // tasks/routes_steps.cpp
[[nodiscard]] std::span<const Route> build_routes();      // tasks/routes_builds.cpp
[[nodiscard]] std::span<const Route> cost_routes();       // tasks/routes_costs.cpp
[[nodiscard]] std::span<const Route> output_routes();     // features/output/routes.cpp
[[nodiscard]] std::span<const Route> schedule_routes();   // features/schedules/routes.cpp
[[nodiscard]] std::span<const Route> listing_routes();    // features/listings/routes.cpp
[[nodiscard]] std::span<const Route> sql_routes();        // state/routes_sql.cpp
[[nodiscard]] std::span<const Route> ask_routes();        // features/asking/routes.cpp
[[nodiscard]] std::span<const Route> bid_routes();        // tasks/routes_bids.cpp
[[nodiscard]] std::span<const Route> pause_routes();      // tasks/routes_pauses.cpp
[[nodiscard]] std::span<const Route> search_routes();     // features/search/routes.cpp
[[nodiscard]] std::span<const Route> mark_routes();       // features/marks/routes.cpp
[[nodiscard]] std::span<const Route> consult_routes();    // features/consults/routes.cpp
[[nodiscard]] std::span<const Route> agent_routes();      // mesh/routes_agents.cpp
[[nodiscard]] std::span<const Route> token_routes();      // access/routes_tokens.cpp
[[nodiscard]] std::span<const Route> tool_routes();       // server/tools/routes_tools.cpp
[[nodiscard]] std::span<const Route> console_routes();    // server/console/routes_console.cpp

// All of them: what a node serves.
[[nodiscard]] std::span<const Route> routes();

// The paths without names and what follows them: "/v1/status, /v1/members, ..".
[[nodiscard]] std::string_view route_paths();

// The row for the method and path of a request; null if there is none.
[[nodiscard]] const Route* route_of(std::span<const Route> rows, const HttpRequest& request);

// Answers a request as its row does; route_unknown or method_not_allowed when there is none.
void dispatch(std::span<const Route> rows, const Served& served, const HttpRequest& request,
              const Exchange& exchange);

}  // namespace starling::cli
