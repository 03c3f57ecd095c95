#include "node/kit/mesh_level.hpp"

#include "base/mutant.hpp"
#include "base/stored.hpp"
#include "gossip/gossip.hpp"

#include <algorithm>
#include <string_view>
#include <utility>

namespace starling::node {
namespace {

constexpr std::string_view stored_level_key = "level";  // in Table::meta
constexpr std::size_t member_labels_max = 5;
constexpr const char* install_newer_release = "install the release that the other members run";

}  // namespace

LevelRecord merged_levels(const LevelRecord& one, const LevelRecord& other) {
    const auto progress = [](const LevelRecord& each) {
        return std::pair(each.attempt, each.next == 0);
    };
    LevelRecord both = progress(other) > progress(one) ? other : one;
    both.level = std::max(one.level, other.level);
    if (both.next <= both.level) both.next = 0;
    return both;
}

std::string member_labels(const std::vector<gossip::MemberView>& members) {
    std::string text;
    const std::size_t shown = std::min(members.size(), member_labels_max);
    for (std::size_t i = 0; i < shown; ++i) {
        const gossip::MemberView& member = members[i];
        if (i > 0) text += ", ";
        const bool has_name = member.claim != nullptr && !member.claim->name.empty();
        text += has_name ? member.claim->name : member.id.brief();
    }
    if (shown < members.size()) text += " and " + std::to_string(members.size() - shown) + " more";
    return text;
}

MeshLevel::MeshLevel(const Levels& release, std::uint8_t of_mesh_file, const RecordSource& records)
    : release_(release) {
    if (const auto bytes = records.read(Table::meta, view_of(stored_level_key))) {
        Decoder decoder;
        stored_ =
            loaded_record<StoredLevel>(decoder, Table::meta, view_of(stored_level_key), *bytes);
    }
    // A finish converts no data, so a mesh from before the lowest level needs no other migration.
    record_ = merged_levels(stored_.record, {.level = std::max(of_mesh_file, release_.min)});
    if (current() > release_.max) {
        refuse_release(of_mesh_file > release_.max ? "the mesh file is at" : "the mesh is at",
                       current(), install_newer_release);
    } else if (STARLING_MUTANT(493, required() > release_.max, false)) {
        refuse_release("this node has confirmed an upgrade to", required(),
                       "start the newer release; to roll back, run starling upgrade finish "
                       "--cancel while it is running");
    }
}

void MeshLevel::refuse_release(const std::string& cause, std::uint8_t level, std::string hint) {
    fault_ = Error{ErrorCode::invalid, "level_unsupported",
                   cause + " level " + std::to_string(level) +
                       ", but this release supports at most level " + std::to_string(release_.max),
                   std::move(hint), Changed::no};
}

void MeshLevel::learn(const LevelRecord& record, Effects& out) {
    if (fault_ || record.level > release_.max) return;
    record_ = merged_levels(record_, record);
    const bool is_supported = record_.next != 0 && record_.next <= release_.max;
    const std::uint8_t needed = is_supported ? record_.next : record_.level;  // I3
    if (record_ == stored_.record && needed == stored_.required) return;
    if (current() > stored_.record.level) out.trace(Event::level_raised, current());
    stored_ = {record_, needed};
    out.persist(Table::meta, view_of(stored_level_key), stored_);  // I2
}

void MeshLevel::on_level_above(const NodeId& from, std::uint8_t level, bool is_sole_voter) {
    above_[from] = level;
    if (above_.size() > 1 || is_sole_voter) {
        refuse_release("the mesh is at", level, install_newer_release);
    }
}

std::optional<Error> MeshLevel::recovery_refusal(bool stops) {
    if (above_.empty()) return std::nullopt;
    const auto& [member, level] = *above_.begin();
    const Error error{ErrorCode::invalid, "level_unsupported",
                      "cannot recover the mesh without the data of node " + member.brief() +
                          ", which runs at level " + std::to_string(level) +
                          "; this release supports at most level " + std::to_string(release_.max),
                      "recover with the newer release, or stop that node, erase its journal and "
                      "restart this one",
                      Changed::no};
    if (stops && !fault_) fault_ = error;
    return error;
}

std::optional<Error> MeshLevel::refusal(std::uint8_t level, const gossip::Gossip& gossip) const {
    if (current() >= level) return std::nullopt;
    std::vector<gossip::MemberView> older = gossip.members();
    std::erase_if(older, [&](const gossip::MemberView& member) {
        return member.claim != nullptr && member.claim->protocol_max >= level;
    });
    std::string message = "this request needs level " + std::to_string(level) +
                          ", but the mesh is at level " + std::to_string(current());
    if (!older.empty()) message += "; not upgraded yet: " + member_labels(older);
    return Error{ErrorCode::conflict, "upgrade_needed", std::move(message),
                 older.empty() ? "run starling upgrade finish"
                               : "upgrade these nodes, then run starling upgrade finish",
                 Changed::no};
}

}  // namespace starling::node
