#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/documents.hpp"
#include "server/routes/handlers.hpp"
#include "server/routes/requests/fields.hpp"
#include "server/routes/requests/read_into.hpp"

#include <fmt/format.h>

namespace starling::cli {
namespace {

using namespace std::chrono_literals;
using std::chrono::milliseconds;

constexpr std::string_view registers_path = "/v1/registers/";
constexpr std::string_view leases_path = "/v1/leases/";
constexpr std::string_view decisions_path = "/v1/decisions/";
constexpr std::uint64_t names_page = 256;

milliseconds timeout_in(Fields& in) {
    return in.duration("timeout_ms", 4s);
}

template <class T>
void settle(const Exchange& exchange, const Result<T>& result, const std::string& not_applied,
            const std::string& settle_hint,
            const std::string& next = "read the current value, then retry if needed") {
    if (!result) return exchange.fail(result.error());
    if (result->outcome == RegisterOutcome::applied) {
        return exchange.reply(Value(document_of(*result)));
    }
    if (result->outcome == RegisterOutcome::not_applied) {
        return refuse(exchange,
                      {ErrorCode::conflict, "not_applied", not_applied, next, Changed::no},
                      document_of(*result));
    }
    refuse(exchange,
           {ErrorCode::unknown, "unknown", "the change may have been made, or may be made later",
            settle_hint, Changed::unknown},
           document_of(*result));
}

NameQuery name_query(Fields& in) {
    NameQuery query;
    read_into(in, query, {{.field = "max", .min = 1, .max = names_page}});
    return query;
}

// A page of names, of registers or leases.
template <Pending<NamePage> (Node::*List)(const NameQuery& query) const>
void answer_names(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    const NameQuery query = name_query(in);
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with((node.*List)(query), exchange, shown_document);
}

void list_decisions(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    const NameQuery query = name_query(in);
    const DecisionScope scope = in.flag("all") ? DecisionScope::all : DecisionScope::recent;
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.decisions(query, scope), exchange, shown_document);
}

void get_register(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    const auto timeout = timeout_in(in);
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.register_get(path_rest(request, registers_path), timeout), exchange,
                [](const RegisterState& state) { return document_of(state); });
}

std::string conflict_text(const std::string& name, const RegisterState& state) {
    const std::string value = state.value ? shortened(json_text(*state.value), 200) : "absent";
    return fmt::format("{} was not changed: its version is {} ({})", printable(name), state.version,
                       value);
}

void cas(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    CasOptions options;
    read_into(in, options);
    options.operation = operation_from(options.operation);
    const bool removes = in.flag("remove");
    const Value value = removes ? Value() : in.required_value("value");
    if (const auto error = in.error()) return exchange.fail(*error);
    const std::string name = path_rest(request, registers_path);
    node.register_cas(name, removes ? std::nullopt : std::optional(value), options)
        .then([exchange, name](const Result<RegisterState>& state) {
            settle(exchange, state, state ? conflict_text(name, *state) : "",
                   state ? fmt::format("starling register settle {} {}", printable(name),
                                       operation_text(state->operation))
                         : "");
        });
}

void settle_register(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const std::string operation = operation_from(in.required("operation"));
    const auto timeout = timeout_in(in);
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(
        node.register_settle(path_rest(request, registers_path, "/settle"), operation, timeout),
        exchange, [](const RegisterState& state) { return document_of(state); });
}

void get_lease(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    const auto timeout = timeout_in(in);
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.lease_show(path_rest(request, leases_path), timeout), exchange,
                [](const Lease& lease) { return document_of(lease); });
}

void answer_lease(const Exchange& exchange, const std::string& name, const Result<Lease>& lease,
                  const std::string& next) {
    const std::string shown = shell_word(printable(name));
    const std::string holder = !lease || !lease->held ? "nobody" : holder_text(document_of(*lease));
    settle(exchange, lease,
           fmt::format("lease {} was not changed: {} holds it, fence {}", shown, holder,
                       lease ? lease->fence : 0),
           "starling lease show " + shown, next);
}

// Each request asks for a holder of its own.
void acquire_lease(Node& node, const HttpRequest& request, const Exchange& exchange) {
    const std::string name = path_rest(request, leases_path, "/acquire");
    Fields in = Fields::of_body(request);
    LeaseOptions options;
    read_into(in, options, {{.field = "fence", .is_elsewhere = true}});
    if (const auto error = in.error()) return exchange.fail(*error);
    node.lease_await(name, options).then([&node, exchange, name](const Result<Lease>& lease) {
        const bool granted = lease && lease->outcome == RegisterOutcome::applied;
        // Only this server knows that the response cannot be sent, so it has to undo the grant.
        if (granted && !exchange.is_open()) {
            static_cast<void>(node.lease_release(name, lease->fence));
        }
        answer_lease(exchange, name, lease,
                     fmt::format("if it is yours: starling lease renew {} {}; else wait for it: "
                                 "--wait 1m",
                                 shell_word(printable(name)), lease ? lease->fence : 0));
    });
}

void post_lease(Node& node, const HttpRequest& request, const Exchange& exchange) {
    const std::string rest = path_rest(request, leases_path);
    const auto slash = rest.rfind('/');
    const std::string action = slash == std::string::npos ? "" : rest.substr(slash + 1);
    const std::string name = rest.substr(0, slash);
    Fields in = Fields::of_body(request);
    const auto timeout = timeout_in(in);
    const auto term = action == "release" ? 0ms : in.duration("term_ms", 0ms);
    const auto fence = in.number("fence", 0);
    if (const auto error = in.error()) return exchange.fail(*error);
    auto pending = action == "renew" ? node.lease_renew(name, fence, term, timeout)
                                     : node.lease_release(name, fence, timeout);
    pending.then([exchange, name](const Result<Lease>& lease) {
        answer_lease(exchange, name, lease,
                     "the fencing token must belong to a client of this node");
    });
}

void get_decision(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    const auto timeout = timeout_in(in);
    const Until until = in.flag("wait") ? Until::closed : Until::read;
    if (const auto error = in.error()) return exchange.fail(*error);
    if (until == Until::closed && !exchange.be_patient()) return;
    answer_with(node.decision(path_rest(request, decisions_path), timeout, until), exchange,
                [](const Decision& decision) { return document_of(decision); });
}

void answer_decision(Pending<Decision> pending, const Exchange& exchange, const std::string& name) {
    pending.then([exchange, name](const Result<Decision>& decision) {
        const bool closed = decision && decision->closed;
        settle(exchange, decision,
               fmt::format("decision {} was not changed: {}", printable(name),
                           closed ? "it is closed"
                                  : "it was already proposed, or this elector has already voted"),
               "starling decide show " + printable(name),
               "starling decide show " + printable(name) +
                   "; a node has one vote, agents named in --electors have one each");
    });
}

void vote(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    Ballot ballot;
    read_into(in, ballot, {{.field = "option", .is_required = true}});
    const auto timeout = timeout_in(in);
    if (const auto error = in.error()) return exchange.fail(*error);
    const std::string name = path_rest(request, decisions_path, "/votes");
    answer_decision(node.vote(name, ballot, timeout), exchange, name);
}

void propose(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    Proposal proposal{path_rest(request, decisions_path)};
    read_into(
        in, proposal,
        {{.field = "name", .is_elsewhere = true}, {.field = "status_quo", .is_required = true}});
    const auto timeout = timeout_in(in);
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_decision(node.propose(proposal, timeout), exchange, proposal.name);
}

constexpr Field timeout_field{"timeout_ms", "how long to keep trying", Field::duration};
constexpr Field term_field{"term_ms", "lease duration (TTL)", Field::duration};
constexpr Field fence_field{"fence", "the holder's fencing token", Field::number};

const std::vector<Field> name_fields{
    {"prefix", "only names with this prefix"},
    {"after", "pagination cursor: the `last` of the previous page"},
    {"max", "maximum number of names per page", Field::number},
    timeout_field};

std::vector<Field> decision_list_fields() {
    std::vector<Field> fields = name_fields;
    fields.push_back({"all", "also list decisions that closed more than a day ago", Field::flag});
    return fields;
}

const std::vector<Route> agreement_route_table{
    {"GET", "/v1/registers", needs(scope::read | scope::write), "NamePage",
     "lists register names, paginated", answer_names<&Node::registers>, name_fields, Answer::late},
    {"GET", "/v1/leases", needs(scope::read | scope::write), "NamePage",
     "lists the names of held leases", answer_names<&Node::leases>, name_fields, Answer::late},
    {"GET", "/v1/decisions", needs(scope::read), "NamePage",
     "lists the names of decisions that are open or closed within the last day", list_decisions,
     decision_list_fields(), Answer::late},
    {"GET",
     "/v1/registers/{register}",
     needs(scope::read | scope::write),
     "Register",
     "reads a register",
     get_register,
     {timeout_field},
     Answer::late},
    {"POST",
     "/v1/registers/{register}",
     needs(scope::write),
     "Register",
     "compares and sets a register",
     cas,
     {{"expected", "the expected version; 0 means absent; omit it to match any version",
       Field::number},
      {"value", "any JSON value; optional with remove", Field::value},
      {"remove", "remove the value instead of writing one", Field::flag},
      {"operation", "idempotency key: repeating the operation applies it only once"},
      timeout_field},
     Answer::late},
    {"POST",
     "/v1/registers/{register}/settle",
     needs(scope::write),
     "Register",
     "determines the outcome of an operation",
     settle_register,
     {{"operation", "the operation name", Field::text, Field::required}, timeout_field},
     Answer::late},
    {"GET",
     "/v1/leases/{lease}",
     needs(scope::read | scope::write | scope::work),
     "Lease",
     "returns the holder of a lease",
     get_lease,
     {timeout_field},
     Answer::late},
    {"POST",
     "/v1/leases/{lease}/acquire",
     needs(scope::write | scope::work),
     "Lease",
     "acquires a lease; each request is a separate holder",
     acquire_lease,
     {{"holder", "the agent name to display"},
      term_field,
      {"wait_ms", "how long to wait for the lease, at most 60 s", Field::duration},
      {"session", "32 hexadecimal digits; a retry with the same session is the same holder"},
      timeout_field},
     Answer::late},
    {"POST",
     "/v1/leases/{lease}/renew",
     needs(scope::write | scope::work),
     "Lease",
     "renews a lease",
     post_lease,
     {fence_field, term_field, timeout_field},
     Answer::late},
    {"POST",
     "/v1/leases/{lease}/release",
     needs(scope::write | scope::work),
     "Lease",
     "releases a lease",
     post_lease,
     {fence_field, timeout_field},
     Answer::late},
    {"GET",
     "/v1/decisions/{decision}",
     needs(scope::read | scope::work),
     "Decision",
     "returns the votes and outcome of a decision",
     get_decision,
     {{"wait", "wait until the decision closes, or timeout_ms passes", Field::flag}, timeout_field},
     Answer::late},
    {"POST",
     "/v1/decisions/{decision}",
     needs(scope::write),
     "Decision",
     "proposes a decision",
     propose,
     {{"question", "the question, as display text"},
      {"options", "the options to vote on", Field::texts},
      {"status_quo", "the option that applies if none wins a majority", Field::text,
       Field::required},
      {"electors", "agent names or node ids (default the voters of the mesh)", Field::texts},
      {"within_ms", "how long voting stays open", Field::duration},
      timeout_field},
     Answer::late},
    {"POST",
     "/v1/decisions/{decision}/votes",
     needs(scope::work),
     "Decision",
     "casts the single vote of this node, or of an agent that is an elector",
     vote,
     {{"option", "one of the decision's options", Field::text, Field::required},
      {"agent", "the agent name to act as"},
      {"reason", "a human-readable reason"},
      timeout_field},
     Answer::late},
};

}  // namespace

std::span<const Route> agreement_routes() {
    return agreement_route_table;
}

}  // namespace starling::cli
