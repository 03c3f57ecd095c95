// Leases and acts that a client holds for as long as it listens.
#include "server/common/json.hpp"
#include "server/documents/documents.hpp"
#include "server/routes/deciding/lock_stream.hpp"
#include "server/routes/handlers.hpp"
#include "server/routes/requests/fields.hpp"
#include "server/routes/requests/read_into.hpp"
#include <starling/act.hpp>

#include <memory>
#include <optional>
#include <utility>

namespace starling::cli {
namespace {

constexpr std::string_view holds_path = "/v1/holds/";
constexpr std::string_view acts_path = "/v1/acts/";

// Events: `held` {lease, until_boot_ms}, when it is granted and after each renewal; `over` {lease},
// not granted or lost; `error`.
void hold_lease(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    LeaseOptions options;
    read_into(in, options);
    if (const auto error = in.error()) return exchange.fail(*error);
    const auto kept = std::make_shared<std::optional<Watch>>();
    auto stream = calls::lease_hold(path_rest(request, holds_path), options);
    const LockExpiry expiry(stream);
    const auto told = [exchange, expiry](const Result<Lease>& lease) {
        if (!lease) return exchange.end_stream(lease.error());
        if (lease->mine) {
            exchange.promise_for(lease->remaining);
            Value::Map held = document_of(*lease);
            held["until_boot_ms"] = expiry.until_boot_ms(lease->remaining);
            return exchange.push("held", json_text(held));
        }
        exchange.push("over", json_text(document_of(*lease)));
        exchange.end_stream();
    };
    auto watch = node.follow(std::move(stream), told);
    if (!watch) return exchange.fail(watch.error());
    *kept = std::move(*watch);
    exchange.begin_stream([kept] { kept->reset(); }, StreamUse::working);
    if (options.fence != 0) exchange.promise_for(options.term);  // as in push_lock()
}

Value::Map act_document(const ActState& act) {
    Value::Map shown{{"id", act.id}};
    if (act.refusal.name == "not_applied") {
        shown["holder"] = act.refusal.agent;
    } else if (act.phase == LockPhase::acquired || act.phase == LockPhase::refused) {
        Value::List unfinished;
        for (const Act& each : act.unfinished) unfinished.emplace_back(document_of(each));
        shown["record"] = act.record;
        shown["unfinished"] = std::move(unfinished);
        shown["owners"] = act.owners;
    }
    if (act.phase == LockPhase::acquired) shown["traceparent"] = act.traceparent;
    return shown;
}

void hold_act(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const ActOptions options{.agent = in.text("agent"),
                             .what = in.text("what"),
                             .trace = in.text("trace"),
                             .wait = in.duration("wait_ms", std::chrono::seconds{30}),
                             .timeout = in.duration("timeout_ms", std::chrono::seconds{4}),
                             .fields = in.value("fields"),
                             .id = in.text("id"),
                             .fence = in.number("fence", 0)};
    if (const auto error = in.error()) return exchange.fail(*error);
    // The server's Node serves all clients, so it is the scope of none.
    CallContext context = current_context();
    if (context.act.empty()) context.act = no_act;
    const TraceScope scope(std::move(context));
    push_lock(node, calls::act(path_rest(request, acts_path, "/begin"), options), exchange,
              options.fence != 0, act_document);
}

void end_held_act(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const std::string id = in.required("id");
    const ActEnd end{in.value("changes"), in.flag("merge"), in.flag("failed"),
                     in.duration("timeout_ms", std::chrono::seconds{4}), in.text("write_id")};
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(calls::end_act(path_rest(request, acts_path, "/end"), id, end)), exchange,
                shown_document);
}

const std::vector<Route> hold_route_table{
    {"GET",
     "/v1/holds/{lease}",
     needs(scope::write | scope::work),
     "HoldStream",
     "holds a lease while the connection is open",
     hold_lease,
     {{"holder", "the agent name to display"},
      {"term_ms", "lease duration (TTL) if this machine fails", Field::duration},
      {"wait_ms", "how long to wait for the lease", Field::duration},
      {"session", "32 hexadecimal digits, used to resume after a node restart"},
      {"fence", "the fencing token of the lease to resume", Field::number},
      {"timeout_ms", "how long to keep trying", Field::duration}},
     Answer::events},
    {"POST",
     "/v1/acts/{key}/begin",
     needs(scope::write),
     "ActStream",
     "runs an act on a strict key while the connection is open",
     hold_act,
     {{"agent", "the agent that acts"},
      {"what", "a human-readable description"},
      {"trace", "W3C trace id"},
      {"wait_ms", "how long to wait for another act to end (default 30 s)", Field::duration},
      {"timeout_ms", "how long to wait for a quorum", Field::duration},
      {"fields", "the intended changes, whose owners are checked first", Field::value},
      {"id", "a unique id for the act (default a random one)"},
      {"fence", "the fencing token of the act to resume after a node restart", Field::number}},
     Answer::events},
    {"POST",
     "/v1/acts/{key}/end",
     needs(scope::write),
     "Written",
     "writes the changes of an act and ends it; idempotent",
     end_held_act,
     {{"id", "the id of the act", Field::text, Field::required},
      {"changes", "a map of the fields to replace; null removes one", Field::value},
      {"merge", "the changes are a JSON merge patch", Field::flag},
      {"write_id", "an idempotency key; a later act on the key with it writes no changes"},
      {"failed", "nothing happened, so write nothing", Field::flag},
      {"timeout_ms", "how long to wait for a quorum", Field::duration}},
     Answer::late},
};

}  // namespace

std::span<const Route> hold_routes() {
    return hold_route_table;
}

}  // namespace starling::cli
