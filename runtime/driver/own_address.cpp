#include "runtime/driver/own_address.hpp"

#include "base/limits.hpp"
#include "base/via_address.hpp"
#include "runtime/os/lan_group.hpp"

#include <algorithm>
#include <utility>

namespace starling::io {
namespace {

constexpr Duration address_look_period = std::chrono::seconds{1};
constexpr std::size_t routes_tried_max = 16;

std::optional<Endpoint> numeric_endpoint(const std::string& text) {
    const auto parsed = parse_address(text);
    return parsed ? lookup(*parsed, Names::numeric_only) : std::nullopt;
}

// I1. The route to one of the machine's own addresses begins at that address.
bool stays_valid(const std::string& text) {
    const auto endpoint = numeric_endpoint(text);
    if (!endpoint || is_loopback(*parse_address(text))) return true;
    const auto source = source_host_towards(*endpoint);
    return source && Address{*source, endpoint->port()}.text() == endpoint->text();
}

}  // namespace

Result<std::shared_ptr<OwnAddress>> OwnAddress::find(const DriverOptions& options,
                                                     const std::string& bound, const MeshFile& mesh,
                                                     const NodeId& self) {
    const auto& given = options.advertise.empty() ? options.listed : options.advertise;
    auto own = std::make_shared<OwnAddress>();
    for (const Address& relay : parse_addresses(options.via).value_or(std::vector<Address>())) {
        own->current_.push_back(via_address(relay.text()));
    }
    if (!own->current_.empty()) return own;
    own->port_ = parse_address(bound)->port;
    for (const std::string& text : given) {
        auto parsed = parse_address(text);
        if (!parsed) return tl::unexpected<Error>(std::move(parsed.error()));
        if (parsed->port == 0) parsed->port = own->port_;
        own->listed_.push_back(parsed->text());
    }
    const auto endpoint = numeric_endpoint(bound);
    own->follows_ = options.advertise.empty() && (!endpoint || endpoint->is_unspecified());
    own->is_on_lan_ = options.lan;
    own->current_ = given.empty() ? std::vector{bound} : own->listed_;
    if (!own->follows_) return own;
    if (given.empty()) {  // I3
        const node::Contact* stored = mesh.find(self);
        const bool has_one = stored != nullptr && !stored->addresses.empty();
        const auto last = parse_address(has_one ? stored->addresses.front() : "");
        own->current_ = {Address{last ? last->host : "127.0.0.1", own->port_}.text()};
    }
    own->note_peers(options, mesh, self);
    if (auto derived = own->derive()) own->current_ = std::move(*derived);
    return own;
}

void OwnAddress::note_peers(const DriverOptions& options, const MeshFile& mesh,
                            const NodeId& self) {
    peers_ = options.peers;
    const auto add = [&](const std::vector<std::string>& texts) {
        for (const std::string& text : texts) {
            if (peers_.size() >= routes_tried_max) return;
            if (const auto endpoint = numeric_endpoint(text)) peers_.push_back(*endpoint);
        }
    };
    add(options.seeds);
    for (const node::Contact& contact : mesh.members) {
        if (contact.certificate.node != self) add(contact.addresses);
    }
    if (const node::Contact* own = mesh.find(self)) add(own->addresses);
}

void OwnAddress::note_links(const std::vector<Endpoint>& reached) {  // I5
    std::optional<std::string> other;
    for (const Endpoint& peer : reached) {
        auto host = source_host_towards(peer);
        if (!host || is_loopback({*host, 0})) continue;
        if (host == linked_host_) return;
        if (!other || Address{*host, port_}.text() == current().back()) other = std::move(host);
    }
    if (other || (linked_host_ && !stays_valid(Address{*linked_host_, port_}.text()))) {
        linked_host_ = std::move(other);
    }
}

// Debian resolves a machine's own name to loopback, so any other route comes first.
std::optional<std::string> OwnAddress::routed_host() const {
    if (linked_host_) return linked_host_;
    std::optional<std::string> loopback;
    for (const Endpoint& peer : peers_) {
        auto host = source_host_towards(peer);
        if (host && !is_loopback({*host, 0})) return host;
        if (!loopback) loopback = std::move(host);
    }
    if (loopback && !is_on_lan_) return loopback;
    const auto outside = numeric_endpoint("192.0.2.1:9");  // for documentation: the default route
    auto host = outside ? source_host_towards(*outside) : std::nullopt;
    return host || !is_on_lan_ ? host : first_lan_host();
}

std::optional<std::vector<std::string>> OwnAddress::derive() {
    if (std::ranges::any_of(listed_, stays_valid)) {
        was_listed_local_ = true;
        return listed_;
    }
    const auto host = routed_host();
    if (!host || (!listed_.empty() && is_loopback({*host, 0}))) return std::nullopt;
    std::vector<std::string> addresses = was_listed_local_ ? std::vector<std::string>() : listed_;
    if (addresses.size() < limits::addresses_per_member) {
        addresses.push_back(Address{*host, port_}.text());  // I2
    }
    return addresses;
}

std::vector<std::string> OwnAddress::current() const {
    const std::scoped_lock lock(mutex_);
    return current_;
}

std::optional<std::vector<std::string>> OwnAddress::look(BootTime now, const Transport& transport,
                                                         const RelayGuest* guest, Effects& out) {
    if (now < look_at_) return std::nullopt;
    look_at_ = now + address_look_period;
    if (follows_) note_links(transport.reached());
    auto derived = follows_ ? derive() : std::nullopt;
    bool has_moved = false;
    if (guest != nullptr) {  // I4
        RelayGuest::Reach reach = guest->reach();
        if (std::exchange(silent_relays_, reach.silent) < reach.silent) {
            out.trace(Event::relays_silent, reach.silent, reach.addresses.size());
        }
        has_moved = std::exchange(guest_moves_, reach.moves) != reach.moves;
        derived = reach.addresses.empty() ? current() : std::move(reach.addresses);
    }
    const std::scoped_lock lock(mutex_);
    if (!derived || (*derived == current_ && !has_moved)) return std::nullopt;
    current_ = *derived;
    return derived;
}

}  // namespace starling::io
