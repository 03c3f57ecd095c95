// The addresses at which the nodes of the mesh serve remote clients.
#include "server/documents/documents.hpp"
#include "server/routes/handlers.hpp"
#include "server/routes/requests/fields.hpp"
#include <starling/pending.hpp>

#include <algorithm>
#include <memory>
#include <tuple>
#include <utility>
#include <vector>

namespace starling::cli {
namespace {

// Walks the pages of members, and keeps those that a client should try first.
class EndpointListing : public std::enable_shared_from_this<EndpointListing> {
public:
    EndpointListing(Node& node, const Exchange& exchange, std::size_t max)
        : node_(node), exchange_(exchange), max_(max) {}

    void read(const std::string& after) {
        node_.members(after).then([self = shared_from_this()](const Result<MemberPage>& page) {
            if (!page) return self->exchange_.fail(page.error());
            self->keep_best(page->members);
            if (page->more) return self->read(page->last);
            self->reply();
        });
    }

    void reply() const {
        Value::List items;
        for (const Member& member : best_) {
            items.emplace_back(Value::Map{{"node", member.id},
                                          {"name", member.name},
                                          {"state", std::string(name_of(member.state))},
                                          {"address", member.api},
                                          {"pin", member.api_pin}});
        }
        const ServerCertificate* own = exchange_.server_certificate();
        const bool is_from_authority = own != nullptr && own->is_from_authority();
        exchange_.reply(Value(Value::Map{{"node", node_.id()},
                                         {"ready", node_.ready()},
                                         {"boot_ms", ms_value(detail::since_boot())},
                                         {"from_authority", is_from_authority},
                                         {"items", std::move(items)}}));
    }

private:
    void keep_best(const std::vector<Member>& members) {
        for (const Member& member : members) {
            if (!member.api.empty()) best_.push_back(member);
        }
        std::ranges::sort(best_, {}, [](const Member& member) {
            return std::tuple(!member.self, member.state, !member.voter, member.id);
        });
        best_.resize(std::min(best_.size(), max_));
    }

    Node& node_;
    const Exchange exchange_;
    const std::size_t max_;
    std::vector<Member> best_;
};

void list_endpoints(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_query(request);
    const std::uint64_t max = in.number("max", 7, {0, 1000});
    if (const auto error = in.error()) return exchange.fail(*error);
    const auto listing = std::make_shared<EndpointListing>(node, exchange, max);
    // A node whose disk has stalled fails the read, which makes the client move to another node.
    if (max == 0 && node.ready()) return listing->reply();
    listing->read("");
}

const std::vector<Route> endpoint_route_table{
    {"GET",
     "/v1/endpoints",
     needs(scope::any),
     "Endpoints",
     "lists the nodes that serve remote clients: this one first, then the live ones",
     list_endpoints,
     {{"max", "maximum number of nodes (default 7); 0 for a heartbeat", Field::number}}},
};

}  // namespace

std::span<const Route> endpoint_routes() {
    return endpoint_route_table;
}

}  // namespace starling::cli
