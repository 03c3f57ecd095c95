#include "runtime/transport/relay_host.hpp"

#include "runtime/os/clocks.hpp"
#include "runtime/os/tcp_stream.hpp"
#include "runtime/os/thread.hpp"

#include <sodium.h>

#include <algorithm>
#include <cerrno>
#include <system_error>
#include <utility>

namespace starling::io {
namespace {

constexpr std::size_t relay_guests_max = 128;
constexpr std::size_t relay_parked_max = 8;    // of one guest
constexpr std::size_t relay_callers_max = 64;  // that wait for one guest
constexpr std::size_t relay_arriving_max = 256;
constexpr std::size_t relay_splices_max = 2048;
constexpr std::size_t guest_splices_max = 256;
constexpr Duration relay_look_period = std::chrono::milliseconds{250};
constexpr Duration guest_kept_for = std::chrono::seconds{10};  // as long as TCP repeats
constexpr Duration removed_guest_kept_for = std::chrono::seconds{30};

}  // namespace

Result<std::unique_ptr<RelayHost>> RelayHost::open(const std::string& bind, const NodeId& self,
                                                   const MeshId& mesh, const AllowList& allowed) {
    const auto address = parse_address(bind);
    if (!address) return tl::unexpected<Error>(address.error());
    const auto endpoint = lookup(*address, Names::ask);
    auto listener = endpoint ? listen_on(*endpoint, static_cast<int>(relay_arriving_max))
                             : tl::unexpected(EADDRNOTAVAIL);
    if (!listener) {
        const int error = listener.error();
        return failure(
            ErrorCode::failed, error == EADDRINUSE ? "address_in_use" : "cannot_listen",
            "the relay cannot listen on " + bind + ": " + std::generic_category().message(error),
            "give --relay an address of this machine and a port of its own, such as 0.0.0.0:7848");
    }
    return std::unique_ptr<RelayHost>(new RelayHost(std::move(*listener), self, mesh, allowed));
}

RelayHost::RelayHost(Descriptor listener, const NodeId& self, const MeshId& mesh,
                     const AllowList& allowed)
    : listener_(std::move(listener)),
      self_(self),
      mesh_(mesh),
      allowed_(allowed),
      thread_(start_thread("starling-relay", [this] { run(); })) {}

RelayHost::~RelayHost() {
    is_stopping_ = true;
    stop_.ring();
    thread_.join();
}

void RelayHost::review(BootTime now, const std::function<bool(const NodeId&)>& is_removed) {
    if (now < review_at_) return;
    review_at_ = now + std::chrono::seconds{1};
    const std::scoped_lock lock(mutex_);
    for (const auto& [node, guest] : guests_) {
        if (is_removed(node)) removed_.try_emplace(node, now);
    }
}

bool RelayHost::welcomes(const NodeId& node, BootTime now) const {
    const auto removed = removed_.find(node);
    return removed == removed_.end() || now - removed->second < removed_guest_kept_for;
}

void RelayHost::run() {
    while (!is_stopping_) {
        wait(read_clocks().boot_time);
        const BootTime now = read_clocks().boot_time;
        const std::scoped_lock lock(mutex_);
        keep_going(arriving_, [&](Arriving& each) { return greet(each, now); });
        splices_ = 0;
        for (const auto& [node, guest] : guests_) splices_ += guest.splices.size();
        for (auto each = guests_.begin(); each != guests_.end();) {
            const bool stays = welcomes(each->first, now) && serve(each->second, now);
            each = stays ? std::next(each) : guests_.erase(each);
        }
        if (round_.happened(listener_) != 0) accept(now);
    }
}

void RelayHost::wait(BootTime now) {
    round_.ask(stop_.fd(), POLLIN);
    if (now >= accepts_at_) round_.ask(listener_.get(), POLLIN);
    for (const Arriving& each : arriving_) round_.ask(each.socket.get(), POLLIN);
    for (const auto& [node, guest] : guests_) {
        for (const Parked& each : guest.parked) round_.ask(each.socket.get(), POLLIN);
        for (const Splice& each : guest.splices) each.ask(round_);
    }
    round_.wait(now + relay_look_period);
}

// The oldest greeting gives way, so that silent connections cannot keep members out.
void RelayHost::accept(BootTime now) {
    Descriptor socket(::accept4(listener_.get(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
    if (!socket.is_open()) {
        if (errno != EAGAIN && errno != ECONNABORTED) accepts_at_ = now + relay_look_period;
        return;
    }
    tune_as_link(socket.get());
    if (arriving_.size() >= relay_arriving_max) arriving_.pop_front();
    arriving_.push_back({std::move(socket), now + relay_silence_max});
}

// Returns false when the greeting is over, for better or worse.
bool RelayHost::greet(Arriving& arriving, BootTime now) {
    if (round_.happened(arriving.socket) == 0) return now < arriving.deadline;
    const std::size_t before = arriving.bytes.size();
    const std::size_t wanted = RelayGreeting::of(arriving.bytes).wanted;
    if (!receive_now(arriving.socket, arriving.bytes, wanted - before)) return false;
    if (arriving.bytes.size() == before) return now < arriving.deadline;
    const RelayGreeting greeting = RelayGreeting::of(arriving.bytes);
    switch (greeting.step) {
        case RelayGreeting::Step::read:
            return now < arriving.deadline;
        case RelayGreeting::Step::challenge:
            arriving.challenge.relay = self_;
            randombytes_buf(arriving.challenge.nonce.bytes.data(), Hash256::size);
            return send_whole(arriving.socket, arriving.challenge.bytes());
        case RelayGreeting::Step::guest:
            park(arriving, greeting, now);
            return false;
        case RelayGreeting::Step::caller:
            if (const auto guest = guests_.find(greeting.guest);
                guest != guests_.end() && guest->second.callers.size() < relay_callers_max) {
                guest->second.callers.push_back(std::move(arriving));
            }
            return false;
        case RelayGreeting::Step::broken:
            break;
    }
    return false;
}

void RelayHost::park(Arriving& arriving, const RelayGreeting& greeting, BootTime now) {
    const NodeId& node = greeting.guest;
    if (!allowed_.has(node) || !welcomes(node, now)) return;  // I2
    if (!guests_.contains(node) && guests_.size() >= relay_guests_max) return;
    if (!greeting.responds_to(arriving.challenge, mesh_)) return;
    Guest& guest = guests_[node];
    if (std::exchange(guest.session, greeting.session) != greeting.session) {
        guest.parked.clear();
        guest.splices.clear();
    }
    guest.heard = now;
    if (guest.parked.size() >= relay_parked_max) return;
    if (!send_whole(arriving.socket, {&relay_ping, 1})) return;
    guest.parked.push_back({std::move(arriving.socket), now + relay_silence_max});
}

// Returns false when the guest is gone.
bool RelayHost::serve(Guest& guest, BootTime now) {
    keep_going(guest.splices, [&](Splice& each) { return each.pump(round_); });
    const bool was_parked = !guest.parked.empty();
    const std::size_t splices = guest.splices.size();
    keep_going(guest.parked, [&](Parked& each) { return listen_to(each, guest, now); });
    // A guest whose process has ended closes everything at once, and its callers need not wait.
    if (was_parked && guest.parked.empty() && splices == 0 && guest.splices.empty()) return false;
    std::erase_if(guest.callers, [&](const Arriving& each) { return now >= each.deadline; });
    for (Parked& parked : guest.parked) {
        if (guest.callers.empty()) break;
        if (parked.caller.is_open() || !send_whole(parked.socket, {&relay_call, 1})) continue;
        parked.caller = std::move(guest.callers.front().socket);
        parked.deadline = now + relay_silence_max;  // for the echo
        guest.callers.pop_front();
    }
    return now - guest.heard < guest_kept_for;
}

// Returns false when the connection is no longer parked.
bool RelayHost::listen_to(Parked& parked, Guest& guest, BootTime now) {
    if (round_.happened(parked.socket) == 0) return now < parked.deadline;
    Bytes heard;
    if (!receive_now(parked.socket, heard, 1)) return false;
    if (heard.empty()) return true;
    guest.heard = now;
    if (heard.front() == relay_ping) {
        if (parked.caller.is_open()) return now < parked.deadline;  // it has crossed the call
        parked.deadline = now + relay_silence_max;
        return send_whole(parked.socket, heard);
    }
    const bool has_room = splices_ < relay_splices_max && guest.splices.size() < guest_splices_max;
    const bool is_echo = heard.front() == relay_call && parked.caller.is_open();
    if (is_echo && has_room) {
        guest.splices.emplace_back(std::move(parked.caller), std::move(parked.socket));
        ++splices_;
    }
    return false;
}

}  // namespace starling::io
