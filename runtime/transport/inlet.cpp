#include "runtime/transport/inlet.hpp"

#include "runtime/os/address.hpp"
#include "runtime/os/tcp_stream.hpp"
#include "runtime/transport/bundle.hpp"

#include <array>
#include <cerrno>
#include <cstring>
#include <optional>
#include <utility>

namespace starling::io {
namespace {

// Hidden among the draft options of zmq.h, honoured by the library: without a handler nobody gets
// in.
constexpr int zap_enforce_domain = 93;

constexpr int callers_waiting = 4096;
constexpr std::size_t inlet_turn_bytes = 4U << 20U;  // and one frame more

// Without an allocation, since it runs for every frame.
std::optional<NodeId> node_of(Message& message) {
    const char* text = zmq_msg_gets(message.get(), "User-Id");
    NodeId node;
    if (text == nullptr || !read_hex(text, node.bytes)) return std::nullopt;
    return node;
}

tl::unexpected<Error> cannot_listen(const std::string& address, int error) {
    const bool in_use = error == EADDRINUSE;
    return failure(ErrorCode::failed, in_use ? "address_in_use" : "cannot_listen",
                   "cannot listen on " + address + ": " + std::strerror(error) + " (errno " +
                       std::to_string(error) + ")",
                   in_use ? "stop the process that listens there, or choose another --bind address"
                          : "choose an address of this machine with --bind");
}

std::string last_endpoint(const Socket& socket) {
    std::array<char, 256> text{};
    std::size_t size = text.size();
    if (zmq_getsockopt(socket.get(), ZMQ_LAST_ENDPOINT, text.data(), &size) != 0) return {};
    return std::string(text.data()).substr(std::strlen("tcp://"));
}

}  // namespace

Inlet::Inlet(Context& context, Poller& poller)
    : poller_(poller),
      handler_(context, allowed_),
      socket_(context, ZMQ_PULL),
      door_keeper_(context, poller) {}

Result<std::unique_ptr<Inlet>> Inlet::open(Context& context, Poller& poller, const CurvePair& own,
                                           const std::string& bind) {
    std::unique_ptr<Inlet> inlet(new Inlet(context, poller));
    if (!inlet->socket_.valid()) return cannot_listen(bind, errno);
    auto bound = inlet->bind(own, bind);
    if (!bound) return tl::unexpected<Error>(std::move(bound.error()));
    poller.add(inlet->socket_.fd(), Interest::readable, *inlet);
    inlet->watched_ = true;
    return inlet;
}

Inlet::~Inlet() {
    if (watched_) poller_.remove(socket_.fd());
    door_keeper_.stop(socket_);
    socket_.close();  // before the handler shuts the context down
}

Result<void> Inlet::bind(const CurvePair& own, const std::string& address) {
    const auto parsed = parse_address(address);
    if (!parsed) return tl::unexpected<Error>(parsed.error());
    const auto endpoint = lookup(*parsed, Names::ask);
    if (!endpoint) return cannot_listen(address, EADDRNOTAVAIL);

    socket_.set(ZMQ_LINGER, 0);
    socket_.set(ZMQ_RCVHWM, 64);
    socket_.set(ZMQ_MAXMSGSIZE, wire_bytes_max);
    socket_.set(ZMQ_HANDSHAKE_IVL, static_cast<int>(count_ms(limits::handshake_timeout)));
    socket_.watch_for_silence();
    socket_.set(ZMQ_CURVE_SERVER, 1);
    socket_.set(ZMQ_CURVE_SECRETKEY, ByteView(own.secret));
    socket_.set(ZMQ_ZAP_DOMAIN, view_of(zap_domain));
    socket_.set(zap_enforce_domain, 1);
    auto listener = listen_on(*endpoint, callers_waiting);
    if (!listener) return cannot_listen(endpoint->text(), listener.error());
    socket_.set(ZMQ_USE_FD, listener->get());
    if (!door_keeper_.watch(socket_, listener->get()) ||
        zmq_bind(socket_.get(), ("tcp://" + endpoint->text()).c_str()) != 0) {
        return cannot_listen(endpoint->text(), errno);
    }
    listener->release();  // it is the socket's
    address_ = last_endpoint(socket_);
    return {};
}

node::Backlog Inlet::collect(std::size_t frames_max) {
    std::size_t bytes = 0;
    std::size_t frames = collected_.size();
    while (frames < frames_max && bytes < inlet_turn_bytes) {
        Message message;
        if (socket_.receive(message)) {
            bytes += message.view().size();
            frames += frames_in(message.view());
            collected_.push_back(std::move(message));
        } else if (errno == EAGAIN || (socket_.events() & ZMQ_POLLIN) == 0) {
            // Either call has silenced the descriptor, and asking again costs two system calls.
            ready_ = false;
            return node::Backlog::drained;
        }
    }
    ready_ = (socket_.events() & ZMQ_POLLIN) != 0;
    return ready_ ? node::Backlog::left : node::Backlog::drained;
}

void Inlet::deliver(const OnFrame& on_frame) {
    for (Message& message : collected_) hand_out(message, on_frame);
    collected_.clear();
}

void Inlet::hand_out(Message& message, const OnFrame& on_frame) {
    // Our frames have one part; others come from a peer that is not us.
    const bool more = zmq_msg_more(message.get()) != 0;
    const bool part = std::exchange(in_parts_, more) || more;
    const auto from = node_of(message);
    door_keeper_.on_message(message);
    if (part || !from || !allowed_.has(*from)) {  // I2
        ++ignored_;
        return;
    }
    const auto visit = [&](ByteView frame) { on_frame(*from, frame); };
    if (is_fragment(message.view())) {
        if (const auto whole = reassembly_.add(*from, message.view()))
            for_each_frame(*whole, visit);
        return;
    }
    if (!reassembly_.empty()) reassembly_.on_whole(*from, message.view());
    for_each_frame(message.view(), visit);
}

}  // namespace starling::io
