#include "runtime/transport/relay_greeting.hpp"

#include <string_view>

namespace starling::io {
namespace {

using GreetingStep = RelayGreeting::Step;

constexpr std::string_view relay_guest_domain = "starling/v1/relayed";

Bytes signed_by_guest(const RelayChallenge& challenge, const MeshId& mesh,
                      const RelaySession& session) {
    Bytes bytes = challenge.bytes();
    append(bytes, mesh.view());
    append(bytes, session.view());
    return bytes;
}

template <class Fixed>
Fixed take_fixed(ByteView& bytes) {
    Fixed taken;
    copy_into(taken.bytes, bytes.first(Fixed::size));
    bytes = bytes.subspan(Fixed::size);
    return taken;
}

RelayGreeting greeting_of_guest(ByteView bytes) {
    constexpr std::size_t size = 1 + NodeId::size + RelaySession::size + Signature::size;
    if (bytes.size() == 1) return {GreetingStep::challenge, size};
    if (bytes.size() < size) return {GreetingStep::read, size};
    bytes = bytes.subspan(1);
    return {GreetingStep::guest, size, take_fixed<NodeId>(bytes), take_fixed<RelaySession>(bytes),
            take_fixed<Signature>(bytes)};
}

RelayGreeting greeting_of_caller(ByteView bytes) {
    constexpr std::size_t size = 1 + NodeId::size;
    if (bytes.size() < size) return {GreetingStep::read, size};
    bytes = bytes.subspan(1);
    return {GreetingStep::caller, size, take_fixed<NodeId>(bytes)};
}

}  // namespace

Bytes RelayChallenge::bytes() const {
    Bytes all = copy_of(nonce.view());
    append(all, relay.view());
    return all;
}

RelayChallenge RelayChallenge::of(ByteView bytes) {
    return {take_fixed<Hash256>(bytes), take_fixed<NodeId>(bytes)};
}

Bytes RelayChallenge::response(const SigningKey& guest, const MeshId& mesh,
                               const RelaySession& session) const {
    Bytes all = copy_of(guest.id().view());
    append(all, session.view());
    append(all, guest.sign(relay_guest_domain, signed_by_guest(*this, mesh, session)).view());
    return all;
}

RelayGreeting RelayGreeting::of(ByteView bytes) {
    if (bytes.empty()) return {Step::read, 1};
    if (bytes.front() == relay_guest_mark) return greeting_of_guest(bytes);
    return bytes.front() == relay_caller_mark ? greeting_of_caller(bytes) : RelayGreeting{};
}

Bytes RelayGreeting::call_for(const NodeId& guest) {
    Bytes all{relay_caller_mark};
    append(all, guest.view());
    return all;
}

bool RelayGreeting::responds_to(const RelayChallenge& challenge, const MeshId& mesh) const {
    return Verifier().verify(guest, relay_guest_domain, signed_by_guest(challenge, mesh, session),
                             signature);
}

}  // namespace starling::io
