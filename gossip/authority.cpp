#include "gossip/authority.hpp"

#include "base/hash.hpp"
#include "base/mutant.hpp"

#include <algorithm>
#include <string_view>
#include <utility>

namespace starling::gossip {
namespace {

constexpr std::string_view rotation_domain = "starling/v1/rotation";
constexpr std::string_view consent_domain = "starling/v1/rotation-consent";

Bytes rotation_terms(const MeshId& mesh, std::uint64_t number, const Rotation& rotation) {
    Bytes bytes;
    Writer out(bytes);
    write_fields(out, mesh, number, rotation.next, rotation.members);
    return bytes;
}

}  // namespace

MemberPin pin_of(const Certificate& certificate) {
    const Hash256 hash = Hasher("starling/v1/pin")
                             .add(certificate.node.view())
                             .add(certificate.curve.view())
                             .finish();
    MemberPin pin;
    copy_into(pin.bytes, hash.view().first(MemberPin::size));
    return pin;
}

Hash256 hash_of_pins(const std::vector<MemberPin>& pins) {
    Hasher hasher("starling/v1/pins");
    for (const MemberPin& pin : pins) hasher.add(pin.view());
    return hasher.finish();
}

Rotation make_rotation(const MeshId& mesh, std::uint64_t number, const Hash256& members,
                       const SigningKey& current, const SigningKey& next) {
    Rotation rotation{next.id(), members, {}, {}};
    const Bytes terms = rotation_terms(mesh, number, rotation);
    rotation.signature = current.sign(rotation_domain, terms);
    rotation.consent = next.sign(consent_domain, terms);
    return rotation;
}

void Rotations::encode(Writer& out) const {
    write_fields(out, steps, pins);
}

bool Rotations::decode(Reader& in, Rotations& out) {
    out = {};
    Reader chain = in.list(steps_max);
    while (chain.remaining() > 0) read_field(chain, out.steps.emplace_back());
    Reader listed = in.list(pins_max);
    while (listed.remaining() > 0) out.pins.push_back(listed.id<MemberPin>());
    if (!std::ranges::is_sorted(out.pins)) in.fail();
    return in.ok();
}

bool Authority::is_or_was(const NodeId& key) const {
    return key == root_ ||
           std::ranges::find(rotations_.steps, key, &Rotation::next) != rotations_.steps.end();
}

bool Authority::follow(const Rotations& chain, const Verifier& verifier) {
    const std::vector<Rotation>& steps = chain.steps;
    if (steps.size() <= generation() || steps.size() > Rotations::steps_max) return false;
    if (!std::equal(rotations_.steps.begin(), rotations_.steps.end(), steps.begin())) {
        return false;  // I2
    }
    if (steps.back().members != hash_of_pins(chain.pins)) return false;
    for (std::size_t i = generation(); i < steps.size(); ++i) {
        const Rotation& step = steps[i];
        const Bytes terms = rotation_terms(mesh_, i + 1, step);
        const NodeId& before = i == 0 ? root_ : steps[i - 1].next;
        if (!verifier.verify(before, rotation_domain, terms, step.signature)) return false;
        if (!verifier.verify(step.next, consent_domain, terms, step.consent)) return false;
    }
    rotations_ = chain;
    return true;
}

bool Authority::pins(const Certificate& certificate) const {
    return STARLING_MUTANT(368, std::ranges::binary_search(rotations_.pins, pin_of(certificate)),
                           true);
}

CertificateVerdict Authority::verify(const Certificate& certificate, std::uint64_t wall_ms,
                                     const Verifier& verifier) const {
    const auto verdict = gossip::verify(certificate, mesh_, key(), wall_ms, verifier);
    if (verdict != CertificateVerdict::bad_signature || generation() == 0) return verdict;
    if (!pins(certificate)) return verdict;  // I3
    for (std::size_t i = 0; i < generation(); ++i) {
        const NodeId& retired = i == 0 ? root_ : rotations_.steps[i - 1].next;
        const auto older = gossip::verify(certificate, mesh_, retired, wall_ms, verifier);
        if (older == CertificateVerdict::valid) return older;
    }
    return verdict;
}

bool Authority::excludes(const Certificate& certificate, const Verifier& verifier) const {
    return generation() > 0 && !pins(certificate) &&
           verify(certificate, 0, verifier) != CertificateVerdict::valid;
}

}  // namespace starling::gossip
