// Leases that a client holds for as long as it listens.
#include "server/common/json.hpp"
#include "server/documents/documents.hpp"
#include "server/routes/fields.hpp"
#include "server/routes/handlers.hpp"
#include "server/routes/read_into.hpp"

#include <ctime>
#include <memory>
#include <optional>
#include <utility>

namespace starling::cli {
namespace {

constexpr std::string_view holds_path = "/v1/holds/";

// A client that stood still reads old events: it needs a time, not a duration.
std::chrono::nanoseconds boot_clock() {
    timespec now{};
    ::clock_gettime(CLOCK_BOOTTIME, &now);
    return std::chrono::seconds(now.tv_sec) + std::chrono::nanoseconds(now.tv_nsec);
}

Value::Map held_document(const Lease& lease) {
    Value::Map document = document_of(lease);
    document["until_boot_ms"] = ms_value(boot_clock() + lease.remaining);
    return document;
}

// Events: `held` {lease, until_boot_ms}, when it is granted and after each renewal; `over` {lease},
// not granted or lost; `error`.
void hold_lease(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    LeaseOptions options;
    read_into(in, options);
    if (const auto error = in.error()) return exchange.fail(*error);
    const auto kept = std::make_shared<std::optional<Watch>>();
    const auto told = [exchange](const Result<Lease>& lease) {
        if (!lease) return exchange.end_stream(lease.error());
        if (lease->mine) return exchange.push("held", json_text(held_document(*lease)));
        exchange.push("over", json_text(document_of(*lease)));
        exchange.end_stream();
    };
    auto watch = node.lease_hold(path_rest(request, holds_path), told, options);
    if (!watch) return exchange.fail(watch.error());
    *kept = std::move(*watch);
    exchange.begin_stream([kept] { kept->reset(); });
}

const std::vector<Route> hold_route_table{
    {"GET",
     "/v1/holds/{lease}",
     "holds a lease while the connection is open",
     hold_lease,
     {{"holder", "the agent name to display"},
      {"term_ms", "lease duration (TTL) if this machine fails", Field::duration},
      {"wait_ms", "how long to wait for the lease", Field::duration},
      {"session", "32 hexadecimal digits, used to resume after a node restart"},
      {"fence", "the fencing token of the lease to resume", Field::number},
      {"timeout_ms", "how long to keep trying", Field::duration}},
     Answer::events},
};

}  // namespace

std::span<const Route> hold_routes() {
    return hold_route_table;
}

}  // namespace starling::cli
