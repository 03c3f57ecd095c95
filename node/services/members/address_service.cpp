#include "node/services/members/address_service.hpp"

#include "base/limits.hpp"
#include "node/kit/api_endpoint.hpp"
#include "node/kit/service_type.hpp"
#include "node/links/links.hpp"
#include "node/routes/router.hpp"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

namespace starling::node {
namespace {

bool fits_as_address(const std::string& address) {
    return address.size() <= limits::address_bytes && address.find(':') != std::string::npos;
}

}  // namespace

void AddressService::on(CallId call, const OwnAddressesAsk& ask, const Turn& turn) {
    const std::vector<std::string>& next = ask.addresses;
    if (next.empty() || next.size() > limits::addresses_per_member ||
        !std::ranges::all_of(next, fits_as_address)) {
        return turn.out.answer(call, Failed{{ErrorCode::invalid, "invalid",
                                             "the addresses do not fit into the node's claim",
                                             "start the node with --advertise", Changed::no}});
    }
    const gossip::Claim before = gossip_.hello().claim;
    if (next != before.addresses) {
        gossip_.set_addresses(next, turn.now, turn.out);
        if (!before.addresses.empty() && before.addresses.front() != next.front()) {
            Bytes moved = with_api_moved(before.attributes, before.addresses.front(), next.front());
            gossip_.set_attributes(std::move(moved), turn.now, turn.out);
        }
    }
    links_.redial_all(turn.now, turn.out);
    turn.out.answer(call, Ok{Done{}});
}

void AddressService::on(CallId call, const PeerHintAsk& ask, const Turn& turn) {
    const auto member = ask.node == gossip_.id() ? std::nullopt : gossip_.member(ask.node);
    if (member && fits_as_address(ask.address)) {
        const bool is_known = std::ranges::count(*member->addresses, ask.address) > 0;
        if (!is_known || !gossip_.is_alive(ask.node)) {
            links_.try_address(ask.node, ask.address, turn.now, turn.out);
        }
        router_.on_hint(ask.node, ask.address, turn.now, turn.out);
    }
    turn.out.answer(call, Ok{Done{}});
}

STARLING_REGISTER_SERVICE(AddressService)

}  // namespace starling::node
