// Parses a body with very many items on another thread. That can take a second, and the server's
// one thread would serve nobody else meanwhile.
//
// Invariants:
//   I1  At most one body is being parsed aside, which bounds the threads and the memory.
//
// Not thread safe.
#pragma once

#include "server/http/server.hpp"

#include <functional>
#include <memory>

namespace starling::cli {

class LongBodies {
public:
    using Then = std::function<void(const HttpRequest& parsed)>;

    // Whether this body is worth it, and no other is being parsed.
    [[nodiscard]] bool takes(const HttpRequest& request) const;

    // Calls `then` in a later turn of the server, with HttpRequest::json set. REQUIRES: takes().
    void parse(const HttpRequest& request, const Exchange& exchange, Then then);

private:
    struct Parsing;

    static void finish(const std::shared_ptr<Parsing>& parsing);

    std::weak_ptr<Parsing> parsing_;
};

}  // namespace starling::cli
