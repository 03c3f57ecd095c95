// Streams of the changes of one register or lease.
#include "server/common/json.hpp"
#include "server/documents/documents.hpp"
#include "server/routes/handlers.hpp"

#include <memory>
#include <utility>

namespace starling::cli {
namespace {

template <class T>
void stream_agreed(Node& node, calls::Stream<T> stream, std::string_view event,
                   const Exchange& exchange) {
    auto watch = node.follow(std::move(stream), [exchange, event](const Result<T>& seen) {
        if (!seen) return exchange.end_stream(seen.error());
        exchange.push(event, json_text(document_of(*seen)));
    });
    if (!watch) return exchange.fail(watch.error());
    exchange.begin_stream(
        [kept = std::make_shared<Watch>(std::move(*watch))]() mutable { kept.reset(); });
}

void stream_register(Node& node, const HttpRequest& request, const Exchange& exchange) {
    const std::string name = path_rest(request, "/v1/watch/registers/");
    stream_agreed(node, calls::watch_register(name), "register", exchange);
}

void stream_lease(Node& node, const HttpRequest& request, const Exchange& exchange) {
    const std::string name = path_rest(request, "/v1/watch/leases/");
    stream_agreed(node, calls::watch_lease(name), "lease", exchange);
}

const std::vector<Route> agreed_watch_route_table{
    {"GET",
     "/v1/watch/registers/{register}",
     needs(scope::read | scope::write),
     "RegisterStream",
     "streams a register, then its changes; changes within 500 ms may be merged",
     stream_register,
     {},
     Answer::events},
    {"GET",
     "/v1/watch/leases/{lease}",
     needs(scope::read | scope::write | scope::work),
     "LeaseStream",
     "streams a lease, then its changes; changes within 500 ms may be merged",
     stream_lease,
     {},
     Answer::events},
};

}  // namespace

std::span<const Route> watch_routes() {
    return agreed_watch_route_table;
}

}  // namespace starling::cli
