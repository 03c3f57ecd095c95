#include "runtime/transport/sockets.hpp"

#include "base/assert.hpp"

#include <atomic>
#include <cstring>
#include <string>

namespace starling::io {

void set_link_options(zmq::socket_t& socket) {
    socket.set(zmq::sockopt::linger, 0);
    socket.set(zmq::sockopt::maxmsgsize, wire_bytes_max);
    socket.set(zmq::sockopt::tcp_keepalive, 1);
    socket.set(zmq::sockopt::tcp_keepalive_idle, 15);
    socket.set(zmq::sockopt::tcp_keepalive_intvl, 5);
    socket.set(zmq::sockopt::tcp_keepalive_cnt, 3);
    socket.set(zmq::sockopt::tcp_maxrt, 10'000);
}

bool is_ready(const zmq::socket_t& socket, int event) {
    try {
        return (socket.get(zmq::sockopt::events) & event) != 0;
    } catch (const zmq::error_t&) {
        return false;
    }
}

bool send_now(zmq::socket_t& socket, zmq::message_t& message) {
    try {
        return socket.send(message, zmq::send_flags::dontwait).has_value();
    } catch (const zmq::error_t&) {
        return false;
    }
}

bool receive_now(zmq::socket_t& socket, zmq::message_t& message) {
    while (true) {
        try {
            return socket.recv(message, zmq::recv_flags::dontwait).has_value();
        } catch (const zmq::error_t&) {
            if (!is_ready(socket, ZMQ_POLLIN)) return false;
        }
    }
}

SocketMonitor::SocketMonitor(zmq::context_t& context, zmq::socket_t& socket, int events)
    : socket_(socket), pair_(context, zmq::socket_type::pair) {
    static std::atomic<std::uint64_t> count{0};
    const std::string address = "inproc://monitor-" + std::to_string(++count);
    pair_.set(zmq::sockopt::rcvhwm, 0);
    pair_.set(zmq::sockopt::linger, 0);
    if (zmq_socket_monitor(socket.handle(), address.c_str(), events) != 0) throw zmq::error_t();
    pair_.connect(address);
}

SocketMonitor::~SocketMonitor() {
    zmq_socket_monitor(socket_.handle(), nullptr, 0);
}

std::optional<SocketMonitor::Event> SocketMonitor::next() {
    zmq::message_t head;
    zmq::message_t address;
    if (!receive_now(pair_, head)) return std::nullopt;
    std::uint16_t number = 0;
    int value = 0;
    STARLING_ASSERT(head.size() == sizeof number + sizeof value && head.more());
    while (!receive_now(pair_, address)) {  // the parts of a message arrive together
    }
    std::memcpy(&number, head.data(), sizeof number);
    std::memcpy(&value, head.data<char>() + sizeof number, sizeof value);
    return Event{number, value};
}

}  // namespace starling::io
