#include "runtime/cluster/petition.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

namespace starling::io {
namespace {

constexpr Duration petition_first_pause = std::chrono::milliseconds{500};
constexpr Duration petition_longest_pause = std::chrono::seconds{5};
constexpr std::size_t petitions_at_once = 8;

}  // namespace

Petition::Petition(PetitionSetup setup, const DatagramSocket& socket, BootTime now)
    : setup_(std::move(setup)), socket_(socket), pause_(petition_first_pause), due_(now + pause_) {}

void Petition::on_status(const std::optional<Status>& status, BootTime now) {
    pause_ = doubled(pause_, 1, petition_longest_pause);
    due_ = now + pause_;
    if (!status) return;
    const bool has_quorum = status->voters_available >= status->voters_needed;
    const bool is_sole_voter = status->voter && status->voters == 1;
    if (is_sole_voter || (has_quorum && status->links >= 2)) due_.reset();  // I2
    if (is_sole_voter || (has_quorum && status->links > 0)) return;         // I1
    for (std::size_t i = 0; i < std::min(setup_.peers.size(), petitions_at_once); ++i) {
        const std::size_t index = next_++ % setup_.peers.size();
        const auto numeric = lookup_all(setup_.peers[index], Names::numeric_only);
        if (numeric.empty()) resolver_.ask(index, setup_.peers[index]);
        send_to(numeric);
    }
}

void Petition::on_names() {
    for (const Resolver::Answer& answer : resolver_.take()) send_to(answer.endpoints);
}

void Petition::send_to(const std::vector<Endpoint>& endpoints) const {
    for (std::size_t i = 0; i < std::min(endpoints.size(), petitions_at_once); ++i) {
        socket_.send(endpoints[i], setup_.request);
    }
}

}  // namespace starling::io
