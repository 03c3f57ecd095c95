// An admitted member that sends what no node would:
//
//     garbage_peer DATA_DIR MESH_FILE TARGET_ID SEED
//
// Uses the identity in DATA_DIR to connect to the member TARGET_ID, sends frames of random bytes
// (some behind a proper header), frames in several parts, empty ones, and at last one over the
// limit, which ends the connection. Prints "sent N" and ends.
#include "base/rng.hpp"
#include "node/links/envelope.hpp"
#include "runtime/identity/identity.hpp"
#include "runtime/identity/mesh_file.hpp"
#include "runtime/transport/sockets.hpp"
#include "tests/runtime/town.hpp"

#include <algorithm>
#include <iostream>

namespace {

using namespace starling;

constexpr int frames = 2000;
constexpr int send_within_ms = 5000;

// Random bytes; every second time behind a header that a node of this version might send.
Bytes random_frame(Rng& rng) {
    Bytes frame(rng.below(400));
    for (auto& byte : frame) byte = static_cast<std::uint8_t>(rng.below(256));
    if (rng.below(2) == 0 || frame.size() < limits::frame_header_bytes) return frame;
    const auto header = node::header_bytes({protocol, static_cast<Kind>(rng.below(48)),
                                            LinkId{static_cast<std::uint32_t>(rng.below(3))},
                                            static_cast<std::uint32_t>(rng.below(1U << 30U))});
    std::ranges::copy(header, frame.begin());
    return frame;
}

void send(zmq::socket_t& socket, const Bytes& frame, zmq::send_flags flags = {}) {
    if (!socket.send(zmq::buffer(frame), flags)) throw std::runtime_error("a frame was not taken");
}

zmq::socket_t connected(zmq::context_t& context, const io::Identity& identity,
                        const node::Contact& target) {
    zmq::socket_t socket(context, zmq::socket_type::push);
    socket.set(zmq::sockopt::linger, send_within_ms);
    socket.set(zmq::sockopt::sndtimeo, send_within_ms);
    socket.set(zmq::sockopt::immediate, true);
    socket.set(zmq::sockopt::reconnect_ivl, -1);
    socket.set(zmq::sockopt::curve_serverkey, zmq::buffer(target.certificate.curve.bytes));
    socket.set(zmq::sockopt::curve_publickey, zmq::buffer(identity.curve.key.bytes));
    socket.set(zmq::sockopt::curve_secretkey, zmq::buffer(identity.curve.secret));
    socket.connect("tcp://" + target.addresses.at(0));
    return socket;
}

int torment(char** words) {
    const auto identity = tests::must(io::read_identity(words[1]));
    const auto mesh = tests::must(io::read_mesh_file(words[2]));
    const auto target = NodeId::from_hex(words[3]);
    const auto* contact = target ? mesh.find(*target) : nullptr;
    if (contact == nullptr) throw std::runtime_error("the mesh file does not name the target");
    Rng rng(std::stoull(words[4]));
    zmq::context_t context;
    zmq::socket_t socket = connected(context, identity, *contact);
    for (int i = 0; i < frames; ++i) {
        const bool more = rng.below(20) == 0;
        if (more) send(socket, random_frame(rng), zmq::send_flags::sndmore);
        send(socket, random_frame(rng));
    }
    send(socket, Bytes(limits::frame_bytes + 1));
    std::cout << "sent " << frames << std::endl;
    return 0;
}

}  // namespace

int main(int count, char** words) {
    if (count != 5) return 2;
    try {
        return torment(words);
    } catch (const std::exception& error) {
        std::cerr << error.what() << '\n';
        return 1;
    }
}
