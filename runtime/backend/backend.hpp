// A backend serves the calls of a Node: a driver in this process, or a connection to a node in
// another process. Requests and responses are the encoded structs of node/calls.
//
// Thread safe. In a child of fork() a backend is closed, and touches no lock.
#pragma once

#include "base/bytes.hpp"
#include "base/ids.hpp"
#include "runtime/cluster/greeter.hpp"
#include "runtime/driver/driver.hpp"
#include <starling/connect.hpp>
#include <starling/error.hpp>

#include <functional>
#include <memory>
#include <optional>
#include <string>

namespace starling::io {

class Backend {
public:
    Backend() = default;
    Backend(const Backend&) = delete;
    Backend& operator=(const Backend&) = delete;
    virtual ~Backend() = default;

    // As in Driver. A zero id means that the request was not sent, and refused() says why.
    [[nodiscard]] virtual CallId call(Bytes request, AnswerSink sink) = 0;
    virtual void end_call(CallId call) = 0;
    virtual Result<void> close(Duration within) = 0;

    [[nodiscard]] virtual Error refused() const = 0;
    [[nodiscard]] virtual bool closed() const = 0;
    [[nodiscard]] virtual bool ready() const = 0;
    [[nodiscard]] virtual bool healthy() const = 0;
    [[nodiscard]] virtual const NodeId& id() const = 0;
    [[nodiscard]] virtual const std::string& bound() const = 0;

    // Null if the node belongs to another process.
    [[nodiscard]] virtual Driver* driver() const = 0;
};

// With a port, the node also admits the holders of its cluster secret.
[[nodiscard]] std::unique_ptr<Backend> embedded_backend(std::unique_ptr<Driver> driver,
                                                        std::optional<ClusterPort> port = {});

// `on_lost` runs after the open calls have received the cause, and before options.on_closed.
// Throws std::system_error if the process has no descriptor or thread left.
[[nodiscard]] Result<std::unique_ptr<Backend>> connected_backend(ConnectOptions options,
                                                                 std::function<void()> on_lost);

[[nodiscard]] Error too_many_calls();

// Refuses an operation that only the node's own process may start.
[[nodiscard]] Error owner_only(const std::string& operation, const std::string& hint);

}  // namespace starling::io
