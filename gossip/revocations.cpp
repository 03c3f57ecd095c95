#include "gossip/revocations.hpp"

#include "base/hash.hpp"
#include "base/mutant.hpp"
#include "base/stored.hpp"
#include "gossip/members.hpp"

#include <utility>

namespace starling::gossip {
namespace {

constexpr std::string_view removal_domain = "starling/v1/removal";
constexpr std::string_view rotations_key = "rotations";  // the other keys are node ids

struct StoredRemoval {
    std::uint64_t number = 0;
    Removal removal;

    STARLING_FIELDS(number, removal)
};

}  // namespace

Removal make_removal(const NodeId& node, const SigningKey& signer, Bytes proof) {
    return {node, signer.id(), std::move(proof), signer.sign(removal_domain, node.view())};
}

bool is_signed(const Removal& removal, const Verifier& verifier) {
    return removal.proof.size() <= Removal::proof_bytes &&
           verifier.verify(removal.signer, removal_domain, removal.node.view(), removal.signature);
}

void RevocationNews::encode(Writer& out) const {
    write_fields(out, rotations, removals);
}

bool RevocationNews::decode(Reader& in, RevocationNews& out) {
    Reader chain = in.list();
    if (!Rotations::decode(chain, out.rotations)) return false;
    Reader listed = in.list(removals_max);
    out.removals.clear();
    while (listed.remaining() > 0) read_field(listed, out.removals.emplace_back());
    return in.ok();
}

Revocations::Revocations(const Genesis& genesis, const RecordSource& records,
                         const Verifier& verifier)
    : authority_(genesis) {
    Decoder decoder;
    records.scan(Table::revocations, [&](ByteView key, ByteView value) {
        if (key.size() != NodeId::size) {
            const auto chain = loaded_record<Rotations>(decoder, Table::revocations, key, value);
            authority_.follow(chain, verifier);
            return;
        }
        const auto stored = loaded_record<StoredRemoval>(decoder, Table::revocations, key, value);
        if (STARLING_MUTANT(365, false, true)) return;
        removals_.emplace(stored.removal.node, stored.removal);
        note_order(stored.number, stored.removal.node);
    });
}

void Revocations::note_order(std::uint64_t number, const NodeId& node) {
    latest_.emplace(number, node);
    if (latest_.size() > latest_kept) latest_.erase(latest_.begin());
}

bool Revocations::add(const Removal& removal, Effects& out) {
    if (!removals_.emplace(removal.node, removal).second) return false;
    note_order(removals_.size(), removal.node);
    out.persist(Table::revocations, removal.node.view(), StoredRemoval{removals_.size(), removal});
    return true;
}

bool Revocations::follow(const Rotations& chain, const Verifier& verifier, Effects& out) {
    if (!authority_.follow(chain, verifier)) return false;
    out.persist(Table::revocations, view_of(rotations_key), chain);
    return true;
}

void Revocations::set_former(MemberView member) {
    const NodeId id = member.id;
    former_.insert_or_assign(id, std::move(member));
}

RevocationNews Revocations::latest() const {
    RevocationNews news;
    for (const auto& [number, node] : latest_) news.removals.push_back(removals_.at(node));
    return news;
}

std::vector<RevocationNews> Revocations::in(const BucketSet& buckets) const {
    std::vector<RevocationNews> frames;
    if (authority_.generation() > 0 && buckets.contains(rotations_bucket)) {
        frames.push_back({authority_.rotations()});
    }
    std::size_t count = 0;
    for (const auto& [node, removal] : removals_) {
        if (!buckets.contains(Members::bucket_of(node))) continue;
        if (count++ % RevocationNews::removals_max == 0) frames.emplace_back();
        frames.back().removals.push_back(removal);
    }
    return frames;
}

// The node may need the rotations to verify the signer of its removal.
RemovalNotice Revocations::notice_for(const NodeId& node) const {
    RemovalNotice notice;
    notice.rotations = authority_.rotations();
    const auto found = removals_.find(node);
    if (found != removals_.end()) notice.removals.push_back(found->second);
    return notice;
}

std::uint64_t Revocations::weight_of(const NodeId& removed) {
    return Hasher("starling/v1/removed").add(removed.view()).finish64();
}

std::uint64_t Revocations::weight_of_rotations() const {
    if (authority_.generation() == 0) return 0;
    return Hasher("starling/v1/rotated").add(authority_.key().view()).finish64();
}

}  // namespace starling::gossip
