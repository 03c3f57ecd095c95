#include "runtime/transport/zap_handler.hpp"

#include "base/assert.hpp"
#include "runtime/os/thread.hpp"

#include <cerrno>
#include <optional>
#include <tuple>

namespace starling::io {
namespace {

// version, request id, domain, address, routing id, mechanism, key
constexpr std::size_t request_parts = 7;
// Hostile parts beyond this are read and forgotten.
constexpr std::size_t parts_kept = 8;

// Repeats a call that a signal has interrupted.
template <class Call>
void uninterrupted(const Call& call) {
    while (true) {
        try {
            std::ignore = call();
            return;
        } catch (const zmq::error_t& error) {
            if (error.num() != EINTR) throw;
        }
    }
}

std::vector<zmq::message_t> receive_request(zmq::socket_t& socket) {
    std::vector<zmq::message_t> parts;
    for (bool more = true; more;) {
        zmq::message_t part;
        uninterrupted([&] { return socket.recv(part); });
        more = part.more();
        if (parts.size() < parts_kept) parts.push_back(std::move(part));
    }
    return parts;
}

void reply(zmq::socket_t& socket, std::string_view request_id, std::string_view user_id) {
    const bool admitted = !user_id.empty();
    for (const std::string_view part : std::initializer_list<std::string_view>{
             "1.0", request_id, admitted ? "200" : "400",
             admitted ? "admitted" : "this key is not admitted here", user_id}) {
        uninterrupted([&] { return socket.send(zmq::buffer(part), zmq::send_flags::sndmore); });
    }
    uninterrupted([&] { return socket.send(zmq::const_buffer()); });
}

}  // namespace

ZapHandler::ZapHandler(zmq::context_t& context, AllowList& allowed)
    : context_(context), allowed_(allowed), socket_(context, zmq::socket_type::rep) {
    socket_.set(zmq::sockopt::linger, 0);
    socket_.bind("inproc://zeromq.zap.01");  // I1
    thread_ = start_thread("starling-zap", [this] { run(); });
}

ZapHandler::~ZapHandler() {
    context_.shutdown();
    thread_.join();
}

void ZapHandler::run() {
    try {
        while (true) answer(receive_request(socket_));
    } catch (const zmq::error_t& error) {
        STARLING_ASSERT(error.num() == ETERM);  // the context was shut down
    }
    socket_.close();  // by the thread that used it
}

void ZapHandler::answer(const std::vector<zmq::message_t>& parts) {
    const auto text = [&](std::size_t i) { return parts[i].to_string_view(); };
    std::string user_id;
    if (parts.size() == request_parts && text(0) == "1.0" && text(2) == zap_domain &&
        text(5) == "CURVE") {
        const auto curve = CurveKey::from_bytes(view_in(parts[6]));
        const auto node = curve ? allowed_.ask(*curve, text(3)) : std::nullopt;
        if (node) user_id = node->hex();
    }
    reply(socket_, parts.size() > 1 ? text(1) : "", user_id);
}

}  // namespace starling::io
