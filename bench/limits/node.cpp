// Reserves from a limit with several requests in flight, and prints the reservations per second.
//
//     limits DIRECTORY IN_FLIGHT RESERVATIONS ids|plain        embeds a node
//     limits unix:PATH IN_FLIGHT RESERVATIONS ids|plain        connects to a running node
#include <starling/connect.hpp>
#include <starling/starling.hpp>

#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <iostream>
#include <string>

namespace {

using starling::LimitAmount;

const std::string limit_name = "credit/acme";

// Begins a reservation whenever one is granted.
struct Buyer {
    starling::Node& node;
    bool has_ids = false;
    std::uint64_t wanted = 0;
    std::uint64_t begun = 0;
    std::uint64_t granted = 0;

    void begin() {
        const std::string id = has_ids ? "order-" + std::to_string(begun) : "";
        ++begun;
        node.ask(starling::calls::reserve(limit_name, LimitAmount::whole(1),
                                          {.id = id, .agent = "buyer"}))
            .then([this](const starling::Result<starling::Reservation>& reservation) {
                if (!reservation) {
                    std::cerr << reservation.error().message << '\n';
                    return node.stop();
                }
                if (++granted == wanted) return node.stop();
                if (begun < wanted) begin();
            });
    }
};

}  // namespace

int main(int count, char** words) {
    if (count != 5) return 2;
    const std::string place = words[1];
    auto node = place.starts_with("unix:") ? starling::connect({.node = place})
                                           : starling::Node::open({.data_dir = place});
    if (!node) {
        std::cerr << node.error().message << '\n';
        return 1;
    }
    const auto amount = LimitAmount::whole(1'000'000'000);
    if (const auto set = node->ask(starling::calls::set_limit(limit_name, amount)).wait(); !set) {
        std::cerr << set.error().message << '\n';
        return 1;
    }
    Buyer buyer{*node, std::string(words[4]) == "ids", std::strtoull(words[3], nullptr, 10)};
    const auto start = std::chrono::steady_clock::now();
    for (std::uint64_t i = std::strtoull(words[2], nullptr, 10); i > 0; --i) buyer.begin();
    node->run();
    const std::chrono::duration<double> took = std::chrono::steady_clock::now() - start;
    const auto limit = node->ask(starling::calls::limit(limit_name)).wait();
    if (!limit || limit->held != LimitAmount::whole(static_cast<std::int64_t>(buyer.wanted))) {
        std::cerr << "the limit does not hold the amount that was requested\n";
        return 1;
    }
    std::cout << static_cast<std::uint64_t>(static_cast<double>(buyer.granted) / took.count())
              << '\n';
    return 0;
}
