#include "node/services/members/ephemeral_rules.hpp"

#include "base/stored.hpp"
#include "quorum/quorum.hpp"

namespace starling::node {
namespace {

constexpr Duration ephemeral_min = std::chrono::seconds{1};
constexpr Duration ephemeral_max =
    std::chrono::hours{12};  // the claim of a dead member lasts a day

bool has_seat_or_founded(const Setup& setup, const RecordSource& records) {
    const NodeId self = setup.key.id();
    if (quorum::Electorate(setup.genesis.voters).seat_of(self) != nullptr) return true;
    const ByteView key = view_of(quorum::electorate_key);
    const auto stored = records.read(Table::meta, key);
    Decoder decoder;
    return stored &&
           loaded_record<quorum::Electorate>(decoder, Table::meta, key, *stored).seat_of(self) !=
               nullptr;
}

}  // namespace

Error ephemeral_voter_refusal() {
    return {ErrorCode::conflict, "voter_needed",
            "a founder or a voter of the mesh cannot be ephemeral",
            "use --ephemeral for a node that joins an existing mesh", Changed::no};
}

std::optional<Error> fault_in_ephemeral(Duration time) {
    if (time == Duration{} || (time >= ephemeral_min && time <= ephemeral_max)) return std::nullopt;
    return Error{ErrorCode::invalid, "invalid", "--ephemeral must be from 1s to 12h",
                 "choose a time that is longer than any partition of this node", Changed::no};
}

std::optional<Error> ephemeral_refusal(const Setup& setup, const RecordSource& records) {
    if (!setup.is_ephemeral() || !has_seat_or_founded(setup, records)) return std::nullopt;
    return ephemeral_voter_refusal();
}

}  // namespace starling::node
