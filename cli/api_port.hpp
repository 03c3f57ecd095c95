// The TLS port of `starling node --api`.
//
// It is opened before the node, which announces its address and pin to the mesh when it starts.
//
// Not thread safe.
#pragma once

#include "cli/command.hpp"
#include "cli/terminal.hpp"
#include "server/http/certificate.hpp"
#include "server/http/server.hpp"
#include <starling/node.hpp>
#include <starling/options.hpp>

#include <optional>

namespace starling::cli {

class ApiPort {
public:
    // Listens if the call has --api, and sets the options that announce it. Errors: bad_option,
    // bad_address, address_in_use, and those of ServerCertificate.
    [[nodiscard]] static Result<ApiPort> open(const Invocation& call, Options& options);

    // Hands the port to the server. Returns the announced address, or null without --api.
    [[nodiscard]] Result<Value> serve(HttpServer& server, Node& node, Terminal& terminal);

private:
    Descriptor listener_;
    std::optional<ServerCertificate> certificate_;
    std::chrono::milliseconds timeout_{};
};

}  // namespace starling::cli
