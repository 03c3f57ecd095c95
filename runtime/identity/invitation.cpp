#include "runtime/identity/identity.hpp"
#include "runtime/identity/invitation_line.hpp"
#include "runtime/identity/invitation_messages.hpp"
#include "runtime/identity/sealed_exchange.hpp"
#include "runtime/os/address.hpp"
#include "runtime/os/clocks.hpp"
#include "runtime/os/tcp_stream.hpp"
#include <starling/invitation.hpp>

#include <poll.h>
#include <sodium.h>

#include <algorithm>
#include <cerrno>
#include <system_error>
#include <utility>

namespace starling {
namespace {

constexpr std::size_t visitors_max = 16;
constexpr auto question_within = std::chrono::seconds(5);
constexpr auto answer_within = std::chrono::seconds(10);

tl::unexpected<Error> no_door_at(const std::string& address, int error) {
    return failure(ErrorCode::failed, error == EADDRINUSE ? "address_in_use" : "cannot_listen",
                   "cannot listen for a joining node on " + address + ": " +
                       std::system_category().message(error),
                   "choose a free port and an address of this machine with --bind HOST:PORT");
}

Result<Descriptor> open_door(const InvitationOptions& options, const io::Address& first) {
    auto at =
        options.bind.empty() ? io::door_of(std::span(&first, 1)) : io::parse_address(options.bind);
    if (!at) return tl::unexpected<Error>(std::move(at.error()));
    const auto endpoint = io::lookup(*at, io::Names::ask);
    if (!endpoint) return no_door_at(at->text(), EADDRNOTAVAIL);
    auto door = io::listen_on(*endpoint);
    if (!door) return no_door_at(at->text(), door.error());
    return std::move(*door);
}

Error used_by(const Newcomer& guest) {
    return {ErrorCode::conflict, "invitation_used",
            "node " + guest.id.substr(0, 8) + " has already used this invitation",
            "run starling invite again; each invitation admits one node", Changed::no};
}

}  // namespace

struct Invitation::Inside {
    // Connected, and has not asked yet.
    struct Visitor {
        Descriptor socket;
        io::SizedInput input;
        BootTime until;
    };

    Descriptor door;
    io::CurvePair keys;
    io::InvitationLine line;
    std::string printed;
    BootTime ends;
    std::vector<Visitor> visitors{};  // oldest first
    std::optional<Newcomer> guest{};  // who was admitted
    std::string mesh_file{};          // and what it got
    bool done = false;                // it said that it has it

    // Waits for whatever comes next; whether `stop` was it.
    bool sleep(int stop);
    void let_in();
    void hear(const Admit& admit);
    void answer(const Visitor& visitor, const Admit& admit);
    [[nodiscard]] Result<std::string> carry_out(const io::GuestMessage& message,
                                                const Admit& admit);
    [[nodiscard]] Error over() const;

    // Visitors that wait outside learn it at once.
    void close() {
        door = {};
        visitors.clear();
    }
};

bool Invitation::Inside::sleep(int stop) {
    BootTime until = ends;
    std::vector<pollfd> awaited{{door.get(), POLLIN, 0}, {stop, POLLIN, 0}};
    for (const Visitor& visitor : visitors) {
        awaited.push_back({visitor.socket.get(), POLLIN, 0});
        until = std::min(until, visitor.until);
    }
    ::poll(awaited.data(), awaited.size(), io::poll_ms(until));
    return awaited[1].revents != 0;
}

// I3: of too many the oldest goes.  So few come in at a time that each is heard before.
void Invitation::Inside::let_in() {
    for (std::size_t count = 0; count < visitors_max / 2; ++count) {
        Descriptor socket(::accept4(door.get(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
        if (!socket.is_open()) return;
        if (visitors.size() == visitors_max) visitors.erase(visitors.begin());
        visitors.push_back({std::move(socket),
                            io::SizedInput(io::guest_message_bytes_max + io::sealed_more),
                            io::read_clocks().boot_time + question_within});
    }
}

// A visitor that asked, broke off or was too slow leaves the list.
void Invitation::Inside::hear(const Admit& admit) {
    const BootTime now = io::read_clocks().boot_time;
    std::vector<Visitor> waiting;
    for (Visitor& visitor : std::exchange(visitors, {})) {
        const auto state = visitor.input.read(visitor.socket);
        if (state == io::SizedInput::State::complete) {
            answer(visitor, admit);
        } else if (state == io::SizedInput::State::incomplete && now < visitor.until) {
            waiting.push_back(std::move(visitor));
        }
    }
    visitors = std::move(waiting);
}

void Invitation::Inside::answer(const Visitor& visitor, const Admit& admit) {
    const auto opened = io::read_question(keys, line.secret, visitor.input.message());
    const auto message = opened ? io::guest_message_in(opened->text) : std::nullopt;
    if (!message) return;
    const Bytes text = io::answer_bytes(carry_out(*message, admit));
    // A guest that does not hear this asks again.
    static_cast<void>(io::send_sized(visitor.socket, io::answer_to(*opened, text),
                                     io::read_clocks().boot_time + answer_within));
}

Result<std::string> Invitation::Inside::carry_out(const io::GuestMessage& message,
                                                  const Admit& admit) {
    const auto token = io::parse_token(message.token);
    if (!token) return tl::unexpected<Error>(token.error());
    const std::string id = token->node.hex();
    const bool is_guest = guest && guest->id == id;
    if (message.errand == io::Errand::done) {
        done = done || is_guest;
        return std::string();
    }
    if (is_guest) return mesh_file;  // I1
    if (guest) return tl::unexpected<Error>(used_by(*guest));
    Newcomer newcomer{id, {message.token, message.addresses}};
    auto admitted = admit(newcomer);
    if (!admitted) return admitted;
    guest = std::move(newcomer);
    mesh_file = std::move(*admitted);
    return mesh_file;
}

Error Invitation::Inside::over() const {
    if (!guest) {
        return {ErrorCode::failed, "invitation_ended",
                "the invitation expired before a node joined", "starling invite makes another",
                Changed::no};
    }
    return {ErrorCode::failed, "invitation_ended",
            "node " + guest->id.substr(0, 8) +
                " was admitted, but did not acknowledge its mesh file in time",
            "check starling members; if it has not joined, run starling invite again",
            Changed::yes};
}

Result<Invitation> Invitation::open(const InvitationOptions& options) {
    const auto mesh = MeshId::from_hex(options.mesh);
    if (!mesh) {
        return failure(ErrorCode::invalid, "invalid",
                       "invalid mesh id: expected 64 hexadecimal digits", "pass Status::mesh");
    }
    auto addresses = io::parse_addresses(options.addresses);
    if (!addresses) return tl::unexpected<Error>(std::move(addresses.error()));
    if (addresses->empty()) {
        return failure(ErrorCode::invalid, "bad_address",
                       "the invitation needs an address for the joining node to connect to",
                       "pass one of Status::addresses");
    }
    auto door = open_door(options, addresses->front());
    if (!door) return tl::unexpected<Error>(std::move(door.error()));
    auto inside = std::make_unique<Inside>(
        Inside{std::move(*door), io::random_pair(), {}, {}, io::read_clocks().boot_time});
    inside->ends += options.lasts;
    inside->line.host = inside->keys.key;
    randombytes_buf(inside->line.secret.bytes.data(), io::GuestSecret::size);
    inside->line.mesh = io::mark_of(*mesh);
    for (io::Address& address : *addresses) {
        if (address.port == 0) address.port = io::own_end(inside->door).port();
        inside->line.addresses.push_back(address.text());
    }
    inside->printed = io::text_of(inside->line);
    return Invitation(std::move(inside));
}

Invitation::Invitation(std::unique_ptr<Inside> inside) : inside_(std::move(inside)) {}

Invitation::Invitation(Invitation&& other) noexcept = default;
Invitation& Invitation::operator=(Invitation&& other) noexcept = default;
Invitation::~Invitation() = default;

const std::string& Invitation::line() const {
    return inside_->printed;
}

const std::vector<std::string>& Invitation::addresses() const {
    return inside_->line.addresses;
}

Result<std::optional<Newcomer>> Invitation::wait(const Admit& admit, int stop) {
    while (!inside_->done) {
        if (io::read_clocks().boot_time >= inside_->ends) {
            inside_->close();
            return tl::unexpected<Error>(inside_->over());
        }
        if (inside_->sleep(stop)) return std::optional<Newcomer>();
        inside_->hear(admit);
        inside_->let_in();
    }
    inside_->close();
    return inside_->guest;
}

}  // namespace starling
