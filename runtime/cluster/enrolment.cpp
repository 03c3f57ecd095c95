#include "runtime/cluster/enrolment.hpp"

#include "runtime/identity/key_file.hpp"
#include "runtime/os/clocks.hpp"
#include "runtime/os/tcp_stream.hpp"

#include <poll.h>
#include <sodium.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <utility>

namespace starling::io {
namespace {

constexpr const char* founding_record_file = "/cluster.state";
constexpr std::size_t founding_record_bytes_max = 4096;
constexpr std::size_t datagrams_per_step = 64;
constexpr std::size_t endpoints_per_query = 4;
constexpr Duration name_valid_for = std::chrono::seconds{1};

// A node that has found its entry advertises that, so it looks for a moment before it joins.
constexpr Duration own_entry_awaited = std::chrono::milliseconds{300};

node::FoundingSetup founding_setup_of(const EnrolmentSetup& setup) {
    std::uint64_t run = 0;
    randombytes_buf(&run, sizeof run);
    return {.entries = setup.list.texts(),
            .founders = setup.list.founders,
            .own = setup.own,
            .root = setup.root.id(),
            .keys = {setup.token.node, setup.token.curve, setup.token.journal},
            .run = run,
            .stored = setup.stored};
}

Result<void> store_founding_record(const std::string& directory,
                                   const node::FoundingRecord& record) {
    return write_file(directory + founding_record_file, starling::text_of(encoded(record)),
                      Secrecy::secret, Existing::replace);
}

}  // namespace

Result<node::FoundingRecord> read_founding_record(const std::string& directory) {
    const std::string path = directory + founding_record_file;
    if (!file_exists(path)) return node::FoundingRecord{};
    const auto bytes = read_file(path, founding_record_bytes_max);
    if (!bytes) return tl::unexpected<Error>(bytes.error());
    if (auto record = message_in<node::FoundingRecord>(view_of(*bytes))) return std::move(*record);
    return failure(ErrorCode::failed, "file_unreadable", path + " is damaged",
                   "delete it; the node then looks for itself in the list of peers again");
}

Enrolment::Enrolment(EnrolmentSetup setup, const DatagramSocket& socket)
    : setup_(std::move(setup)),
      socket_(socket),
      began_(read_clocks().boot_time),
      founding_(founding_setup_of(setup_), began_),
      joining_(setup_.root, setup_.token) {
    if (setup_.lan) lan_.emplace(setup_.root, setup_.token, socket_);
}

Result<std::optional<MeshFile>> Enrolment::step() {
    std::array<pollfd, 2> inputs{{{socket_.fd(), POLLIN, 0}, {resolver_.fd(), POLLIN, 0}}};
    const BootTime due = founding_.next_deadline();
    ::poll(inputs.data(), inputs.size(),
           poll_ms(lan_ ? std::min(due, lan_->next_deadline()) : due));
    const Moment now = read_clocks();
    take_names(now.boot_time);
    if (lan_) lan_->on_tick(now.boot_time);
    node::FoundingEffects effects;
    founding_.on_tick(now.boot_time, effects);
    auto done = carry_out(effects, now.boot_time);
    for (std::size_t i = 0; i < datagrams_per_step && done && !mesh_; ++i) {
        const auto datagram = socket_.receive();
        if (!datagram) break;
        effects = {};
        on_datagram(*datagram, now, effects);
        done = carry_out(effects, now.boot_time);
    }
    if (!done) return tl::unexpected<Error>(std::move(done.error()));
    if (fault_) return tl::unexpected<Error>(*fault_);
    return mesh_;
}

Result<void> Enrolment::carry_out(const node::FoundingEffects& effects, BootTime now) {
    if (effects.store) {
        auto stored = store_founding_record(setup_.directory, *effects.store);
        if (!stored) return stored;
    }
    if (effects.founded) return found(*effects.founded);
    for (const node::PeerQuery& query : effects.queries) send_query(query, now);
    return {};
}

// The other founders are listed, so that this node is not ready before it has met them.
Result<void> Enrolment::found(const node::Founded& founded) {
    MeshFile mesh;
    mesh.genesis = founded.genesis;
    mesh.level = release_levels().max;
    for (std::size_t entry = 0; entry < founded.founders.size(); ++entry) {
        const node::FounderKeys& keys = founded.founders[entry];
        const Candidate founder{{keys.node, keys.curve, keys.journal},
                                {setup_.list.entries[entry].text()}};
        auto contact = certify(mesh, setup_.root, founder, 1, gossip::role_holds_secret);
        if (!contact) return tl::unexpected<Error>(std::move(contact.error()));
        mesh.members.push_back(std::move(*contact));
    }
    mesh_ = std::move(mesh);
    return {};
}

void Enrolment::send_query(const node::PeerQuery& query, BootTime now) {
    const Address& address = setup_.list.entries[query.entry];
    Name& name = names_[query.entry];
    if (auto numeric = lookup_all(address, Names::numeric_only); !numeric.empty()) {
        name.endpoints = std::move(numeric);
    } else if (!name.is_resolving && now >= name.resolve_at) {
        name.is_resolving = true;
        resolver_.ask(query.entry, address);
    }
    name.unsent = name.endpoints.empty() ? std::optional(query) : std::nullopt;
    const Bytes request =
        signed_datagram(DatagramKind::request, encoded(ClusterRequest{query}), setup_.root);
    for (std::size_t i = 0; i < std::min(name.endpoints.size(), endpoints_per_query); ++i) {
        socket_.send(name.endpoints[name.next++ % name.endpoints.size()], request);
    }
}

void Enrolment::take_names(BootTime now) {
    for (Resolver::Answer& answer : resolver_.take()) {
        // The entries are distinct, so an answer has one ticket.
        const auto entry = static_cast<std::uint32_t>(answer.tickets.front());
        Name& name = names_[entry];
        name.endpoints = std::move(answer.endpoints);
        name.is_resolving = false;
        name.resolve_at = now + name_valid_for;
        if (name.endpoints.empty()) founding_.on_unresolved(entry, now);
        if (const auto unsent = name.unsent) send_query(*unsent, now);
    }
}

void Enrolment::on_datagram(const Datagram& datagram, Moment now, node::FoundingEffects& effects) {
    const auto outer = message_in<SignedDatagram>(datagram.bytes);
    if (!outer) return;
    switch (outer->kind) {
        case DatagramKind::request:
            return on_request(*outer, datagram.from);
        case DatagramKind::piece:
            return on_piece(*outer, datagram.from, now);
        case DatagramKind::verdict:
            return on_verdict(*outer, datagram.from);
        case DatagramKind::other_secret:
            if (const auto query = message_in<node::PeerQuery>(outer->body)) {
                founding_.on_other_secret(*query, now.boot_time);
            }
            return;
        case DatagramKind::presence:
            return;
        case DatagramKind::report:
            break;
    }
    const auto report = message_in<node::PeerReport>(outer->body);
    if (!report || !outer->is_signed_by(setup_.root.id())) return;
    founding_.on_report(*report, now.boot_time, effects);
}

void Enrolment::on_request(const SignedDatagram& outer, const Endpoint& from) const {
    const auto request = message_in<ClusterRequest>(outer.body);
    if (!request) return;
    if (!outer.is_signed_by(setup_.root.id())) {
        socket_.send(from, other_secret_datagram(request->query));
        return;
    }
    const Bytes report = encoded(founding_.report(request->query));
    socket_.send(from, signed_datagram(DatagramKind::report, report, setup_.root));
}

void Enrolment::on_piece(const SignedDatagram& outer, const Endpoint& from, Moment now) {
    const auto piece = message_in<MeshPiece>(outer.body);
    if (!piece || !outer.is_signed_by(outer.signer)) return;
    if (lan_ && lan_->has_asked(piece->query)) {
        if (auto fine = lan_->on_piece(outer.signer, *piece, from, now); !fine)
            fault_ = fine.error();
        return;
    }
    if (!founding_.has_asked(piece->query)) return;
    founding_.on_member(piece->query, now.boot_time);
    const bool may_be_listed = own().empty() && setup_.list.founders > 0;
    if (may_be_listed && now.boot_time - began_ < own_entry_awaited) return;
    if (const auto request = joining_.on_piece(outer.signer, *piece, now)) {
        socket_.send(from, signed_datagram(DatagramKind::request, encoded(*request), setup_.root));
    }
}

void Enrolment::on_verdict(const SignedDatagram& outer, const Endpoint& from) {
    const auto verdict = message_in<AdmissionVerdict>(outer.body);
    if (!verdict || !outer.is_signed_by(outer.signer)) return;
    if (lan_ && lan_->has_asked(verdict->query)) {
        mesh_ = lan_->on_verdict(outer.signer, *verdict);
    } else if (founding_.has_asked(verdict->query)) {
        mesh_ = joining_.on_verdict(outer.signer, *verdict);
    }
    if (mesh_) sponsor_ = from;
}

std::string Enrolment::waiting_for() const {
    if (lan_ && setup_.list.entries.empty()) return lan_->waiting_for();
    const std::string text = founding_.waiting_for(read_clocks().boot_time);
    return joining_.trouble().empty() ? text : text + "; " + joining_.trouble();
}

}  // namespace starling::io
