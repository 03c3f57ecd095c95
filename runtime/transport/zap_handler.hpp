// Answers ZeroMQ's question "may the holder of this key connect?" (ZAP, RFC 27) in a thread of its
// own.
//
//   PULL socket ──request {version, id, domain, address, .., "CURVE", key}──> handler ──> AllowList
//               <─reply {version, id, "200", .., User-Id = node id}──────────┘
//
//   I1  The handler is bound before its constructor returns: a socket bound later never runs
//       without it.
//   I2  Anything but a well-formed CURVE request for our domain with a listed key is refused.
//
// Constructed and destroyed by one thread; it shares only the AllowList.
#pragma once

#include "runtime/transport/allow_list.hpp"
#include "runtime/transport/sockets.hpp"

#include <string_view>
#include <thread>
#include <vector>

namespace starling::io {

inline constexpr std::string_view zap_domain = "starling";

class ZapHandler {
public:
    ZapHandler(zmq::context_t& context, AllowList& allowed);
    ZapHandler(const ZapHandler&) = delete;
    ZapHandler& operator=(const ZapHandler&) = delete;
    // Shuts the context down, which ends the thread: close every other socket first.
    ~ZapHandler();

private:
    void run();
    void answer(const std::vector<zmq::message_t>& parts);

    zmq::context_t& context_;
    AllowList& allowed_;
    zmq::socket_t socket_;
    std::thread thread_;
};

}  // namespace starling::io
