#include "runtime/api/rehearsal.hpp"

#include "auction/task/task.hpp"
#include "base/stored.hpp"
#include "gossip/revocations.hpp"
#include "node/kit/mesh_level.hpp"
#include "node/links/rollback_marks.hpp"
#include "node/services/recovery/rehearsal_mark.hpp"
#include "quorum/electorate.hpp"
#include "runtime/identity/identity.hpp"
#include "runtime/identity/key_file.hpp"
#include "runtime/identity/mesh_file.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <set>
#include <system_error>
#include <utility>

namespace starling::io {
namespace {

constexpr std::string_view rehearsal_name_prefix = "rehearsal of mesh ";
constexpr std::array rehearsal_files{"node.key", "curve.key", "root.key", "mesh.json"};

class NoRevocations final : public RecordSource {
public:
    void scan(Table /*table*/, const Visit& /*visit*/) const override {}

    [[nodiscard]] std::optional<Bytes> read(Table /*table*/, ByteView /*key*/) const override {
        return std::nullopt;
    }
};

// I2. Earlier removals are signed again, because a node that joins trusts only the new root key.
void remove_original_members(const journal::Journal& copy, const MeshFile& mesh,
                             const SigningKey& root, Effects& out) {
    std::set<NodeId> nodes;
    if (const auto owner = owner_of(copy)) nodes.insert(*owner);
    for (const Table table : {Table::members, Table::revocations}) {
        copy.scan(table, [&](ByteView key, ByteView /*value*/) {
            if (const auto node = NodeId::from_bytes(key)) nodes.insert(*node);
            out.erase(table, key);
        });
    }
    gossip::Revocations revocations(mesh.genesis, NoRevocations(), Verifier());
    for (const NodeId& node : nodes) revocations.add(gossip::make_removal(node, root), out);
    out.erase(Table::meta, view_of(quorum::electorate_key));
    // The shares stay those of the backup's node, and count until they are reconciled.
    for (const Table table : {Table::limit_shares, Table::reservations}) {
        copy.scan(table, [&](ByteView key, ByteView /*value*/) { out.erase(table, key); });
    }
}

// A task without a key names its replicas, whereas one with a key follows the voters.
void adopt_keyless_tasks(const journal::Journal& copy, const NodeId& self, Effects& out) {
    Decoder decoder;
    copy.scan(Table::tasks, [&](ByteView key, ByteView value) {
        if (key.size() != TaskId::size) return;
        auto record = loaded_record<auction::Record>(decoder, Table::tasks, key, value);
        if (!record.spec.key.empty()) return;
        record.custodians = {self};
        record.before.clear();
        out.persist(Table::tasks, key, record);
    });
}

// The first of the options that would make the node contact other addresses.
const char* outgoing_option(const Options& options) {
    if (!options.peers.empty()) return "--peers";
    if (options.lan) return "--lan";
    if (!options.secret_file.empty()) return "--secret-file";
    if (!options.join.empty()) return "--join";
    return options.via.empty() ? nullptr : "--via";
}

}  // namespace

Result<void> check_unused_directory(const std::string& directory) {
    std::error_code ignored;
    const auto is_there = [&](std::string_view name) {
        const auto path = std::filesystem::path(directory) / name;
        return std::filesystem::exists(std::filesystem::symlink_status(path, ignored));
    };
    if (!is_there("journal.db") && std::ranges::none_of(backed_up_files, is_there)) return {};
    return failure(ErrorCode::conflict, "file_exists",
                   "a rehearsal needs a new directory, but " + directory + " has a node's files",
                   "choose an empty directory with --dir");
}

Result<void> found_rehearsal(const journal::Journal& copy, const std::string& directory,
                             Effects& out) {
    const auto identity = make_or_read_identity(directory);
    if (!identity) return tl::unexpected<Error>(identity.error());
    const auto seed = make_key(directory + "/root.key");
    if (!seed) return tl::unexpected<Error>(seed.error());
    const SigningKey root(*seed);
    // The stored votes name the journal, so it keeps its id.
    const auto stored = copy.read(Table::meta, view_of(node::journal_id_key)).value_or(Bytes());
    const auto journal = JournalId::from_bytes(stored);
    const auto original = mesh_of(copy);
    if (!journal || !original) {
        return failure(ErrorCode::failed, "journal_damaged", "the backup belongs to no mesh",
                       "pass a file that starling backup has written");
    }
    const Candidate self{{identity->key.id(), identity->curve.key, *journal}, {}};
    auto mesh = make_mesh(std::string(rehearsal_name_prefix) + original->hex().substr(0, 8), root,
                          std::span(&self, 1));
    if (!mesh) return tl::unexpected<Error>(std::move(mesh.error()));
    try {
        mesh->level = node::MeshLevel(release_levels(), first_level, copy).current();
        remove_original_members(copy, *mesh, root, out);
        adopt_keyless_tasks(copy, self.token.node, out);
    } catch (const UndecodableRecord& cause) {
        return failure(ErrorCode::failed, "record_undecodable",
                       fmt::format("{} in the backup", cause.what()),
                       "run the release that wrote the backup");
    }
    keep_owner({self.token.node, mesh->genesis.mesh_id()}, out);
    out.persist(Table::meta, view_of(node::rehearsal_mark_key), ByteView());
    return write_file(directory + "/mesh.json", text_of(*mesh), Secrecy::secret, Existing::refuse);
}

void discard_rehearsal(const std::string& directory) {
    std::error_code ignored;
    for (const char* name : rehearsal_files) {
        std::filesystem::remove(std::filesystem::path(directory) / name, ignored);
    }
}

Result<void> check_rehearsal_options(const Options& options) {
    const char* option = outgoing_option(options);
    if (option == nullptr) return {};
    const auto mesh = read_mesh_file(options.mesh_file.empty() ? options.data_dir + "/mesh.json"
                                                               : options.mesh_file);
    if (!mesh || !mesh->genesis.name.starts_with(rehearsal_name_prefix)) return {};
    return failure(ErrorCode::invalid, "mesh_foreign",
                   fmt::format("{} is a {}, and {} could make it contact that mesh",
                               options.data_dir, mesh->genesis.name, option),
                   fmt::format("start it without {}, which a variable or a configuration file "
                               "may also set",
                               option));
}

}  // namespace starling::io
