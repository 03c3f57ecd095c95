// Blocking steps of a TLS connection to a node on another machine, each with a deadline.
//
// Errors: node_unreachable and server_untrusted, whose message is only the cause.
// Not thread safe.
#pragma once

#include "server/common/descriptor.hpp"
#include "server/http/tls.hpp"
#include <starling/error.hpp>
#include <starling/value.hpp>

#include <chrono>
#include <string>
#include <vector>

namespace starling::cli {

struct RemoteTarget {
    std::string host;  // as the certificate names it
    SocketAddress address;
};

struct TlsSocket {
    using Deadline = std::chrono::steady_clock::time_point;

    // With pins, the server's key has one of them when this returns. Nothing was sent before.
    [[nodiscard]] static Result<TlsSocket> dial(const TlsContext& context,
                                                const RemoteTarget& target,
                                                const std::vector<std::string>& pins,
                                                Deadline deadline);

    // Returns the document of the response, or the node's error.
    [[nodiscard]] Result<Value> ask(std::string_view request, Deadline deadline);

    // Whether one of the events of poll() occurs before the deadline.
    [[nodiscard]] bool await(short events, Deadline deadline) const;

    Descriptor fd;
    TlsStream tls;
};

}  // namespace starling::cli
