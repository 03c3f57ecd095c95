#include "runtime/transport/inlet.hpp"

#include "runtime/os/address.hpp"
#include "runtime/os/tcp_stream.hpp"
#include "runtime/transport/bundle.hpp"

#include <cerrno>
#include <cstring>
#include <optional>
#include <utility>

namespace starling::io {
namespace {

// Hidden among the draft options of zmq.h, honoured by the library: without a handler nobody gets
// in.
constexpr zmq::sockopt::integral_option<93, int, true> zap_enforce_domain;

constexpr int callers_waiting = 4096;
constexpr std::size_t inlet_turn_bytes = 4U << 20U;  // and one frame more

// Without an allocation, since it runs for every frame. message_t::gets() would throw for no id.
std::optional<NodeId> node_of(zmq::message_t& message) {
    const char* text = zmq_msg_gets(message.handle(), "User-Id");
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

}  // namespace

Inlet::Inlet(zmq::context_t& context, Poller& poller)
    : poller_(poller),
      handler_(context, allowed_),
      socket_(context, zmq::socket_type::pull),
      door_keeper_(context, poller) {}

Result<std::unique_ptr<Inlet>> Inlet::open(zmq::context_t& context, Poller& poller,
                                           const CurvePair& own, const std::string& bind) {
    try {
        std::unique_ptr<Inlet> inlet(new Inlet(context, poller));
        auto bound = inlet->bind(own, bind);
        if (!bound) return tl::unexpected<Error>(std::move(bound.error()));
        poller.add(inlet->socket_.get(zmq::sockopt::fd), Interest::readable, *inlet);
        inlet->watched_ = true;
        return inlet;
    } catch (const zmq::error_t& error) {
        return cannot_listen(bind, error.num());
    }
}

Inlet::~Inlet() {
    if (watched_) poller_.remove(socket_.get(zmq::sockopt::fd));
    door_keeper_.stop();
    socket_.close();  // before the handler shuts the context down
}

Result<void> Inlet::bind(const CurvePair& own, const std::string& address) {
    const auto parsed = parse_address(address);
    if (!parsed) return tl::unexpected<Error>(parsed.error());
    const auto endpoint = lookup(*parsed, Names::ask);
    if (!endpoint) return cannot_listen(address, EADDRNOTAVAIL);

    set_link_options(socket_);
    socket_.set(zmq::sockopt::rcvhwm, 64);
    socket_.set(zmq::sockopt::handshake_ivl, static_cast<int>(count_ms(limits::handshake_timeout)));
    socket_.set(zmq::sockopt::curve_server, true);
    socket_.set(zmq::sockopt::curve_secretkey, zmq::buffer(own.secret));
    socket_.set(zmq::sockopt::zap_domain, zap_domain);
    socket_.set(zap_enforce_domain, true);
    auto listener = listen_on(*endpoint, callers_waiting);
    if (!listener) return cannot_listen(endpoint->text(), listener.error());
    socket_.set(zmq::sockopt::use_fd, listener->get());
    door_keeper_.watch(socket_, listener->get());
    socket_.bind("tcp://" + endpoint->text());
    listener->release();  // it is the socket's
    address_ = socket_.get(zmq::sockopt::last_endpoint).substr(std::strlen("tcp://"));
    return {};
}

node::Backlog Inlet::collect(std::size_t frames_max) {
    std::size_t bytes = 0;
    std::size_t frames = collected_.size();
    while (frames < frames_max && bytes < inlet_turn_bytes) {
        zmq::message_t message;
        if (!receive_now(socket_, message)) {
            ready_ = false;  // asking the socket again would cost two system calls
            return node::Backlog::drained;
        }
        bytes += message.size();
        frames += frames_in(view_in(message));
        collected_.push_back(std::move(message));
    }
    ready_ = is_ready(socket_, ZMQ_POLLIN);
    return ready_ ? node::Backlog::left : node::Backlog::drained;
}

void Inlet::deliver(const OnFrame& on_frame) {
    for (zmq::message_t& message : collected_) hand_out(message, on_frame);
    collected_.clear();
}

void Inlet::hand_out(zmq::message_t& message, const OnFrame& on_frame) {
    // Our frames have one part; others come from a peer that is not us.
    const bool more = message.more();
    const bool part = std::exchange(in_parts_, more) || more;
    const auto from = node_of(message);
    door_keeper_.on_message(message);
    if (part || !from || !allowed_.has(*from)) {  // I2
        ++ignored_;
        return;
    }
    const auto visit = [&](ByteView frame) { on_frame(*from, frame); };
    if (is_fragment(view_in(message))) {
        if (const auto whole = reassembly_.add(*from, view_in(message)))
            for_each_frame(*whole, visit);
        return;
    }
    if (!reassembly_.empty()) reassembly_.on_whole(*from, view_in(message));
    for_each_frame(view_in(message), visit);
}

}  // namespace starling::io
