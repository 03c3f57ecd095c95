#include "runtime/identity/identity.hpp"
#include "runtime/identity/invitation_line.hpp"
#include "runtime/identity/invitation_messages.hpp"
#include "runtime/identity/key_file.hpp"
#include "runtime/identity/mesh_file.hpp"
#include "runtime/identity/sealed_exchange.hpp"
#include "runtime/os/address.hpp"
#include "runtime/os/clocks.hpp"
#include "runtime/os/tcp_stream.hpp"
#include <starling/invitation.hpp>

#include <algorithm>
#include <cerrno>
#include <system_error>
#include <utility>

namespace starling {
namespace {

constexpr auto dial_within = std::chrono::seconds(5);
constexpr auto admitted_within = std::chrono::seconds(30);  // the inviter asks its node meanwhile
constexpr auto thanks_within = std::chrono::seconds(2);

// The mesh that a data directory belongs to.
struct Home {
    std::string name;  // for people
    io::MeshMark mark;
    bool has_file = false;  // a mesh file that names this node
};

Result<std::optional<Home>> home_of(const std::string& directory, const NodeId& node) {
    const std::string path = directory + "/mesh.json";
    if (io::file_exists(path)) {
        const auto mesh = io::read_mesh_file(path);
        if (!mesh) return tl::unexpected<Error>(mesh.error());
        const MeshId id = mesh->genesis.mesh_id();
        const std::string& name = mesh->genesis.name;
        return Home{name.empty() ? id.brief() : name + " (" + id.brief() + ")", io::mark_of(id),
                    mesh->find(node) != nullptr};
    }
    const auto id = io::mesh_of(directory);
    if (!id) return tl::unexpected<Error>(id.error());
    if (!*id) return std::optional<Home>();
    return Home{(*id)->brief(), io::mark_of(**id)};
}

Error no_way_to(const std::string& address, const std::string& why) {
    return {ErrorCode::failed, "inviter_unreachable",
            "cannot reach the inviting machine at " + address + ": " + why,
            "check the network and firewall, or use another address: starling invite --advertise "
            "HOST:PORT",
            Changed::no};
}

Error nobody_at(const std::string& address, const std::string& what, Changed changed) {
    return {ErrorCode::failed, "invitation_over",
            what + " " + address + ": the invitation was already used or has expired",
            "run starling invite again on a machine in the mesh", changed};
}

struct Way {
    Descriptor socket;
    std::string address;  // at its other end
};

// The first address that answers.  A refusal tells more than silence does.
Result<Way> way_to(const std::vector<std::string>& addresses, Duration within) {
    std::optional<Error> failed;
    for (const std::string& address : addresses) {
        const auto endpoints = io::lookup_all(*io::parse_address(address), io::Names::ask);
        tl::expected<Descriptor, int> socket = tl::unexpected(EADDRNOTAVAIL);
        for (const io::Endpoint& each : endpoints) {
            socket = io::dial(each, io::read_clocks().boot_time + within);
            if (socket) break;
        }
        if (socket) return Way{std::move(*socket), address};
        if (socket.error() == ECONNREFUSED) {
            failed = nobody_at(address, "no invitation is open at", Changed::no);
        } else if (!failed) {
            failed = no_way_to(address, endpoints.empty()
                                            ? "the host name cannot be resolved"
                                            : std::system_category().message(socket.error()));
        }
    }
    return tl::unexpected<Error>(*failed);
}

Result<std::string> ask_on(const Way& way, const io::InvitationLine& line,
                           const io::GuestMessage& message, Duration within) {
    const io::SealedQuestion question(line.host, line.secret, io::message_bytes(message));
    const BootTime until = io::read_clocks().boot_time + within;
    std::optional<Bytes> answer;
    if (io::send_sized(way.socket, question.sealed(), until)) {
        answer = io::receive_sized(way.socket, io::mesh_file_bytes_max, until);
    }
    const auto opened = answer ? question.open(*answer) : std::nullopt;
    const auto read = opened ? io::answer_in(*opened) : std::nullopt;
    if (read) return *read;
    return tl::unexpected<Error>(
        nobody_at(way.address, "no response to this invitation came from", Changed::unknown));
}

// Where others will dial this node: `options` say it, or the way to the inviter shows it.
std::vector<std::string> addresses_on(const Way& way, const GuestOptions& options) {
    if (!options.addresses.empty()) return options.addresses;
    const auto own = io::parse_address(io::own_end(way.socket).text());
    return {io::Address{own ? own->host : "127.0.0.1", options.port}.text()};
}

// The mesh file that the inviter gave, with the addresses of this start.
Result<io::MeshFile> mesh_given(const std::string& text, const io::InvitationLine& line,
                                const NodeId& node, const std::vector<std::string>& addresses) {
    auto mesh = io::parse_mesh_file(text, "the inviter's mesh file");
    if (!mesh) return mesh;
    const auto self = std::ranges::find_if(
        mesh->members, [&](const auto& each) { return each.certificate.node == node; });
    if (io::mark_of(mesh->genesis.mesh_id()) != line.mesh || self == mesh->members.end()) {
        return failure(
            ErrorCode::failed, "answer_malformed",
            "the inviter's mesh file belongs to another mesh, or does not list this node",
            "run starling invite again", Changed::unknown);
    }
    self->addresses = addresses;
    return mesh;
}

// I1: lets the inviter end.  If it does not hear this, it waits until its time is over.
void thank(const io::InvitationLine& line, io::GuestMessage message) {
    message.errand = io::Errand::done;
    const auto way = way_to(line.addresses, thanks_within);
    if (way) static_cast<void>(ask_on(*way, line, message, thanks_within));
}

}  // namespace

Result<Joined> accept_invitation(const std::string& text, const GuestOptions& options) {
    const auto line = io::parse_invitation(text);
    if (!line) return tl::unexpected<Error>(line.error());
    const auto addresses = io::parse_addresses(options.addresses);
    if (!addresses) return tl::unexpected<Error>(addresses.error());
    const auto token = io::token_of(options.data_dir);
    if (!token) return tl::unexpected<Error>(token.error());
    const auto home = home_of(options.data_dir, token->node);
    if (!home) return tl::unexpected<Error>(home.error());
    if (*home && (*home)->mark != line->mesh) {
        return failure(ErrorCode::invalid, "mesh_foreign",
                       options.data_dir + " holds a node of mesh " + (*home)->name +
                           ", but the invitation is for another mesh",
                       "give this node its own directory: starling join LINE --dir DIR");
    }
    const std::string path = options.data_dir + "/mesh.json";
    io::GuestMessage message{io::Errand::join, io::text_of(*token), {}};
    const bool before = *home && (*home)->has_file;
    if (!before) {
        const auto way = way_to(line->addresses, dial_within);
        if (!way) return tl::unexpected<Error>(way.error());
        message.addresses = addresses_on(*way, options);
        const auto given = ask_on(*way, *line, message, admitted_within);
        if (!given) return tl::unexpected<Error>(given.error());
        const auto mesh = mesh_given(*given, *line, token->node, message.addresses);
        if (!mesh) return tl::unexpected<Error>(mesh.error());
        const auto kept =
            io::write_file(path, io::text_of(*mesh), io::Secrecy::secret, io::Existing::replace);
        if (!kept) return tl::unexpected<Error>(kept.error());
    }
    thank(*line, message);
    const auto mesh = io::read_mesh_file(path);
    if (!mesh) return tl::unexpected<Error>(mesh.error());
    return Joined{token->node.hex(), mesh->genesis.mesh_id().hex(), mesh->genesis.name, path,
                  before};
}

}  // namespace starling
