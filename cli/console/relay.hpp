// Carries one request from a browser to a node, and the bytes of the response back.
//
//   browser ──request──> gateway ──a connection of its own──> node
//           <──response or stream, with the console's headers──┘      then both connections close
//
// Invariants:
//   I1  A request is sent once. If the node is lost before it responds, the browser gets the error
//       connection_lost, because a browser would repeat a request that gets no response.
//   I2  The relay reads from the node only when the browser has taken all earlier bytes.
//
// Not thread safe.
#pragma once

#include "base/descriptor.hpp"
#include "server/http/channel.hpp"
#include "server/http/message.hpp"

#include <deque>
#include <string>
#include <string_view>

namespace starling::cli {

// The request as the gateway sends it: only the headers that routes read, and `more_headers`, which
// are whole lines.
[[nodiscard]] std::string relayed_request(const HttpRequest& request,
                                          std::string_view more_headers);

class Relay {
public:
    // `node` is connected, and has the request in its output.
    Relay(Descriptor browser, Wire node) : browser_(std::move(browser)), node_(std::move(node)) {}

    // Adds its descriptors to those of one poll(). The relay must not move until that has ended.
    void add_polled(std::deque<Polled>& polled);

    [[nodiscard]] bool is_done() const { return !browser_.is_open(); }

private:
    void on_node_ready();
    void on_browser_ready();
    void take_response();

    Descriptor browser_;
    Wire node_;
    std::string output_;  // for the browser
    bool has_status_line_ = false;
};

}  // namespace starling::cli
