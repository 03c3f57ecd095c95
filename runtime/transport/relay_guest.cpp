#include "runtime/transport/relay_guest.hpp"

#include "base/via_address.hpp"
#include "runtime/os/clocks.hpp"
#include "runtime/os/tcp_stream.hpp"
#include "runtime/os/thread.hpp"

#include <sodium.h>

#include <algorithm>
#include <utility>

namespace starling::io {
namespace {

constexpr std::size_t lines_per_relay = 4;
constexpr Duration relay_ping_period = std::chrono::seconds{1};
constexpr Duration relay_redial_pause = std::chrono::milliseconds{250};

}  // namespace

RelayGuest::RelayGuest(const std::vector<Address>& relays, const Endpoint& inlet,
                       const SigningKey& key, const MeshId& mesh, std::shared_ptr<NameBook> names)
    : inlet_(inlet), key_(key), mesh_(mesh), resolver_(std::move(names)) {
    const BootTime now = read_clocks().boot_time;
    for (const Address& relay : relays) {
        bookings_.push_back({relay, now + relay_silence_max});
        begin_session(bookings_.back());
    }
    thread_ = start_thread("starling-via", [this] { run(); });
}

RelayGuest::~RelayGuest() {
    is_stopping_ = true;
    stop_.ring();
    thread_.join();
}

RelayGuest::Reach RelayGuest::reach() const {
    const std::scoped_lock lock(mutex_);
    Reach reach{{}, moves_};
    for (const Booking& booking : bookings_) {
        if (booking.works) reach.addresses.push_back(via_address(booking.address.text()));
    }
    reach.silent = bookings_.size() - reach.addresses.size();
    return reach;
}

void RelayGuest::begin_session(Booking& booking) {
    randombytes_buf(booking.session.bytes.data(), RelaySession::size);
    booking.lines.clear();
    booking.splices.clear();
}

void RelayGuest::run() {
    while (!is_stopping_) {
        const BootTime now = read_clocks().boot_time;
        for (const Resolver::Answer& answer : resolver_.take()) {
            for (const std::uint64_t ticket : answer.tickets) {
                Booking& booking = bookings_.at(ticket - 1);
                booking.endpoints.assign(answer.endpoints.rbegin(), answer.endpoints.rend());
                booking.is_naming = false;
            }
        }
        const bool is_due = now >= check_at_;
        if (is_due) check_at_ = now + relay_ping_period;
        for (Booking& booking : bookings_) {
            keep_going(booking.splices, [&](Splice& each) { return each.pump(round_); });
            keep_going(booking.lines, [&](Line& each) { return advance(each, booking, now); });
            if (is_due) check(booking, now);
            dial_lines(booking, now);
        }
        wait(now);
    }
}

void RelayGuest::wait(BootTime now) {
    round_.ask(stop_.fd(), POLLIN);
    round_.ask(resolver_.fd(), POLLIN);
    for (const Booking& booking : bookings_) {
        for (const Line& line : booking.lines) {
            round_.ask(line.socket.get(), line.stage == Stage::connecting ? POLLOUT : POLLIN);
        }
        for (const Splice& each : booking.splices) each.ask(round_);
    }
    round_.wait(std::min(check_at_, now + relay_redial_pause));
}

void RelayGuest::check(Booking& booking, BootTime now) {
    for (const Line& line : booking.lines) {
        // A connection that cannot take this byte is closed at its deadline.
        if (line.stage == Stage::parked) static_cast<void>(send_now(line.socket, {&relay_ping, 1}));
    }
    const auto source =
        booking.endpoints.empty() ? std::nullopt : source_host_towards(booking.endpoints.back());
    const bool has_moved = booking.works && source && booking.source && source != booking.source;
    if (source) booking.source = source;
    const bool works = now < booking.works_until;
    if (has_moved || (booking.works && !works)) begin_session(booking);
    const std::scoped_lock lock(mutex_);
    booking.works = works;
    if (has_moved) ++moves_;
}

void RelayGuest::dial_lines(Booking& booking, BootTime now) {
    if (now < booking.dial_at || booking.is_naming) return;
    const bool is_heard = booking.works_until - now > relay_silence_max - 2 * relay_ping_period;
    if (!is_heard && booking.lines.empty() && !booking.endpoints.empty() && booking.source) {
        booking.endpoints.pop_back();  // its name may have another address
        booking.source.reset();
    }
    if (booking.endpoints.empty()) {
        booking.endpoints = lookup_all(booking.address, Names::numeric_only);
    }
    if (booking.endpoints.empty()) {
        booking.is_naming = true;
        booking.dial_at = now + relay_redial_pause;
        return resolver_.ask(static_cast<std::uint64_t>(&booking - bookings_.data()) + 1,
                             booking.address);
    }
    if (!booking.source) booking.source = source_host_towards(booking.endpoints.back());
    while (booking.lines.size() < (is_heard ? lines_per_relay : 1)) {
        auto socket = begin_dial(booking.endpoints.back());
        if (!socket) {
            booking.dial_at = now + relay_redial_pause;
            if (!is_heard) booking.endpoints.pop_back();
            return;
        }
        tune_as_link(socket->get());
        booking.lines.push_back({std::move(*socket), now + relay_silence_max});
    }
}

// Returns false when the connection has ended or has become a splice.
bool RelayGuest::advance(Line& line, Booking& booking, BootTime now) {
    if (round_.happened(line.socket) == 0) return now < line.deadline;
    Bytes heard;
    const bool is_parked = line.stage == Stage::parked;
    const Stage before = line.stage;
    if (is_parked ? !receive_now(line.socket, heard, 1) : !respond(line, booking)) {
        booking.dial_at = now + relay_redial_pause;
        return false;
    }
    // Each step of the greeting takes a round trip.
    if (line.stage != before) line.deadline = now + relay_silence_max;
    if (heard.empty()) return now < line.deadline;
    line.deadline = booking.works_until = now + relay_silence_max;
    if (heard.front() != relay_call) return heard.front() == relay_ping;
    auto inlet = dial(inlet_, now + relay_redial_pause);
    if (inlet && send_whole(line.socket, heard)) {
        booking.splices.emplace_back(std::move(line.socket), std::move(*inlet));
    }
    return false;
}

bool RelayGuest::respond(Line& line, Booking& booking) {
    if (line.stage == Stage::connecting) {
        line.stage = Stage::challenged;
        return send_whole(line.socket, {&relay_guest_mark, 1});
    }
    Bytes& bytes = line.challenge;
    if (!receive_now(line.socket, bytes, RelayChallenge::size - bytes.size())) return false;
    if (bytes.size() < RelayChallenge::size) return true;
    const RelayChallenge challenge = RelayChallenge::of(bytes);
    const bool is_in_use = std::ranges::any_of(bookings_, [&](const Booking& other) {  // I2
        return &other != &booking && other.relay == challenge.relay && !other.lines.empty();
    });
    booking.relay = is_in_use ? NodeId{} : challenge.relay;
    line.stage = Stage::parked;
    return !is_in_use && send_whole(line.socket, challenge.response(key_, mesh_, booking.session));
}

}  // namespace starling::io
