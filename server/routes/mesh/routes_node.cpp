#include "server/common/json.hpp"
#include "server/documents/documents.hpp"
#include "server/documents/metrics.hpp"
#include "server/http/paged_stream.hpp"
#include "server/routes/handlers.hpp"
#include "server/routes/requests/fields.hpp"

#include <memory>
#include <optional>

namespace starling::cli {
namespace {

constexpr std::uint64_t members_page_max = 1000;

HttpResponse plain(unsigned status, std::string text) {
    return {status, "text/plain", std::move(text), {}};
}

void health(Node& node, const HttpRequest&, const Exchange& exchange) {
    exchange.reply(node.healthy() ? plain(200, "ok\n")
                                  : plain(503, "the node's event loop is stalled\n"));
}

void readiness(Node& node, const HttpRequest&, const Exchange& exchange) {
    if (node.ready()) return exchange.reply(plain(200, "ready\n"));
    if (!node.healthy()) return exchange.reply(plain(503, "joining\n"));
    node.status().then([exchange](const Result<Status>& status) {
        if (!status && status.error().name == "disk_stalled") {
            return exchange.reply(plain(503, "disk stalled\n"));
        }
        const bool is_leaving =
            status ? status->mode == MemberMode::draining : status.error().name == "node_closed";
        if (is_leaving) return exchange.reply(plain(503, "leaving\n"));
        const bool is_stuck = status && status->needs_recovery;
        exchange.reply(
            plain(503, is_stuck ? "no quorum: run starling mesh recover\n" : "joining\n"));
    });
}

void metrics(Node& node, const HttpRequest& /*request*/, const Exchange& exchange) {
    node.metrics().then([&node, exchange](Result<Metrics> result) {
        if (!result) return exchange.fail(result.error());
        exchange.measure_server(*result);
        node.groups().then(
            [exchange, text = metrics_text(*result)](const Result<GroupList>& groups) {
                exchange.reply({200,
                                "text/plain; version=0.0.4; charset=utf-8",
                                groups ? text + metrics_text(*groups) : text,
                                {}});
            });
    });
}

void get_status(Node& node, const HttpRequest&, const Exchange& exchange) {
    answer_with(node.status(), exchange, [](const Status& status) { return document_of(status); });
}

void ready_status(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    const auto timeout = in.duration("timeout_ms", std::chrono::seconds{4});
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.when_ready(timeout), exchange,
                [](const Status& status) { return document_of(status); });
}

void get_members(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    const std::string after = in.text("after");
    const auto max =
        static_cast<std::uint32_t>(in.number("max", members_page_max, {1, members_page_max}));
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.members(after, max), exchange,
                [](const MemberPage& page) { return document_of(page); });
}

PagedStream::Piece member_piece(const MemberEvent& event) {
    return {event.member.id, event.member.id, json_text(document_of(event))};
}

std::string member_mark(Phase phase) {
    MemberEvent mark;
    mark.phase = phase;
    return json_text(document_of(mark));
}

PagedStream::Fetch member_pages(Node& node) {
    return [&node](const std::string& after, const PagedStream::Take& take) {
        node.members(after).then([take](Result<MemberPage> page) {
            if (!page) return take(tl::unexpected<Error>(page.error()));
            PagedStream::Page pieces;
            pieces.more = page->more;
            pieces.last = page->last;
            for (Member& member : page->members) {
                MemberEvent current;
                current.phase = Phase::current;
                current.member = std::move(member);
                pieces.pieces.push_back(member_piece(current));
            }
            take(std::move(pieces));
        });
    };
}

// The watch lives as long as the client listens; what is comes as fast as the client reads it, so
// of the watch itself only changes are of interest.
void events(Node& node, const HttpRequest&, const Exchange& exchange) {
    const auto stream = std::make_shared<PagedStream>(
        exchange, "member", member_mark(Phase::caught_up), member_pages(node));
    const auto kept = std::make_shared<std::optional<Watch>>();
    auto watch = node.watch_members([stream](const MemberEvent& event) {
        if (event.phase == Phase::lagged) return stream->lag(member_mark(Phase::lagged));
        if (event.phase == Phase::change) stream->change(member_piece(event));
    });
    if (!watch) return exchange.fail(watch.error());
    *kept = std::move(*watch);
    exchange.begin_stream([kept] { kept->reset(); });
    stream->begin();
}

void mesh_file(Node& node, const HttpRequest&, const Exchange& exchange) {
    answer_with(node.mesh_file(), exchange, [](const std::string& text) {
        return Value::Map{{"mesh_file", text}};
    });
}

void post_leave(const Served& served, const HttpRequest&, const Exchange& exchange) {
    Node& node = served;
    node.leave().then([&node, left = served.left, exchange](const Result<Unit>& result) {
        if (!result) return exchange.fail(result.error());
        exchange.reply(Value(Value::Map{{"id", node.id()}}));
        if (left) left();
    });
}

// Only where somebody tries things out: it takes the node's links away.
void disturb(const Served& served, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const std::string peer = in.required("peer");
    const Disturbance disturbance{in.flag("cut"), in.duration("delay_ms", {}),
                                  in.duration("lasts_ms", {})};
    if (const auto error = in.error()) return exchange.fail(*error);
    if (!served.trials) {
        return exchange.fail({ErrorCode::invalid, "invalid",
                              "fault injection is not enabled on this node",
                              "start it with starling dev, or with --trials", Changed::no});
    }
    const auto done = served.node->disturb(peer, disturbance);
    if (!done) return exchange.fail(done.error());
    exchange.reply(Value(Value::Map{{"peer", peer}}));
}

void admit(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const std::string certificate = in.required("certificate");
    const auto addresses = in.texts("addresses");
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.admit(certificate, addresses), exchange,
                [](const Unit&) { return Value::Map{}; });
}

const std::vector<Route> node_route_table{
    {"GET", "/v1/status", needs(scope::any), "Status", "returns the status of the node",
     get_status},
    {"GET",
     "/v1/ready",
     needs(scope::any),
     "Status",
     "returns the status once the node is ready",
     ready_status,
     {{"timeout_ms", "how long to wait", Field::duration}},
     Answer::late},
    {"GET",
     "/v1/members",
     needs(scope::any),
     "MemberPage",
     "lists the members of the mesh, paginated",
     get_members,
     {{"after", "only members after this id"},
      {"max", "maximum number of members per page", Field::number}}},
    {"GET",
     "/v1/events",
     needs(scope::read),
     "MemberStream",
     "streams all members, then each membership change",
     events,
     {},
     Answer::events},
    {"GET", "/v1/mesh", needs(scope::admin), "MeshFile",
     "returns the mesh file, with some live members", mesh_file},
    {"POST", "/v1/leave", needs(scope::admin), "Left", "makes the node leave its mesh and exit",
     post_leave},
    {"POST",
     "/v1/admit",
     needs(scope::admin),
     "Empty",
     "admits a new node",
     admit,
     {{"certificate", "the certificate in hexadecimal, signed by the root key", Field::text,
       Field::required},
      {"addresses", "a list of HOST:PORT addresses", Field::texts}}},
    {"POST",
     "/v1/disturb",
     local_route,
     "Disturbed",
     "cuts or delays the link to a member; requires a node started with --trials",
     disturb,
     {{"peer", "the member's node id", Field::text, Field::required},
      {"cut", "drop all traffic", Field::flag},
      {"delay_ms", "the delay added to each frame sent to the member", Field::duration},
      {"lasts_ms", "how long the fault lasts; 0 means until the next request", Field::duration}}},
    {"GET",
     "/healthz",
     open_route,
     "string\n503 string The event loop is stalled.",
     "returns 200 while the node's event loop is running",
     health,
     {},
     Answer::text},
    {"GET",
     "/readyz",
     open_route,
     "string\n503 string The node is joining or leaving, needs a recovery, or its disk has "
     "stalled.",
     "returns 200 once the node has joined and has the mesh's state",
     readiness,
     {},
     Answer::text},
    {"GET",
     "/metrics",
     needs(scope::metrics),
     "string",
     "returns metrics in Prometheus text format",
     metrics,
     {},
     Answer::text},
};

}  // namespace

std::span<const Route> node_routes() {
    return node_route_table;
}

}  // namespace starling::cli
