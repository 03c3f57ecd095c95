// Reading a backup, exporting its keys, and making it the journal of a data directory.
#include "base/stored.hpp"
#include "gossip/members.hpp"
#include "node/calls/recovery.hpp"
#include "node/kit/departures.hpp"
#include "node/kit/mesh_level.hpp"
#include "node/services/state/key_export.hpp"
#include "runtime/api/rehearsal.hpp"
#include "runtime/driver/duplicates.hpp"
#include "runtime/identity/identity.hpp"
#include "runtime/identity/key_file.hpp"
#include "runtime/identity/mesh_file.hpp"
#include "runtime/os/clocks.hpp"
#include <starling/local_nodes.hpp>
#include <starling/recovery.hpp>

#include "journal/backup.hpp"
#include "journal/files.hpp"
#include "journal/journal.hpp"

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <functional>
#include <memory>
#include <system_error>
#include <tuple>
#include <utility>
#include <vector>

namespace starling {
namespace {

using OpenedJournal = std::unique_ptr<journal::Journal>;

Result<node::BackupMark> backup_mark_of(const std::string& file) {
    if (!io::file_exists(file)) {
        return failure(ErrorCode::not_found, "file_missing", "there is no backup " + file,
                       "pass a file that starling backup has written");
    }
    const auto stored = journal::read_mark(file, view_of(node::backup_mark_key));
    if (!stored) return tl::unexpected<Error>(stored.error());
    if (!*stored) return node::BackupMark{};
    Decoder decoder;
    if (auto mark = decoded<node::BackupMark>(decoder, **stored)) return std::move(*mark);
    return failure(ErrorCode::failed, "record_undecodable",
                   "cannot decode the description of the backup " + file,
                   "run the release that wrote the backup");
}

BackupInfo backup_info_of(const node::BackupMark& mark) {
    return {mark.taken_ms, mark.is_complete, !mark.files.empty()};
}

void remove_journal_files(const std::string& path) {
    std::error_code ignored;
    std::filesystem::remove(path, ignored);
    for (const char* suffix : journal::log_suffixes)
        std::filesystem::remove(path + suffix, ignored);
    std::filesystem::remove_all(path + journal::values_suffix, ignored);
}

// The node's own checks come too late: its journal would have been replaced by then.
Result<void> check_backup_owner(const journal::Journal& copy, const node::BackupMark& mark,
                                const std::string& directory) {
    if (!io::file_exists(directory + "/node.key")) {
        if (!mark.files.empty()) return {};
        return failure(ErrorCode::not_found, "key_missing",
                       "the backup has no keys, and neither has " + directory,
                       "copy the node's node.key and curve.key into the directory first");
    }
    const auto identity = io::read_identity(directory);
    if (!identity) return tl::unexpected<Error>(identity.error());
    const auto owner = io::owner_of(copy);
    if (!owner || *owner == identity->key.id()) return {};
    return failure(ErrorCode::invalid, "journal_foreign",
                   "the backup is of node " + owner->brief() + ", but " + directory +
                       " belongs to node " + identity->key.id().brief(),
                   "restore it into an empty directory, or into that of its own node");
}

Result<void> check_backup_level(const journal::Journal& copy) {
    const Levels release = release_levels();
    const std::uint8_t required = node::MeshLevel(release, first_level, copy).required();
    if (required <= release.max) return {};
    return failure(ErrorCode::invalid, "level_unsupported",
                   "the backup requires level " + std::to_string(required) +
                       ", but this release supports at most level " + std::to_string(release.max),
                   "restore it with the newer release, or use a backup from before "
                   "starling upgrade finish");
}

// Opens a copy, because opening a journal changes it. Reads every page, so that damage shows now.
Result<OpenedJournal> open_copy(const std::string& file, const std::string& staged) {
    namespace fs = std::filesystem;
    remove_journal_files(staged);
    std::error_code error;
    fs::copy_file(file, staged, error);
    for (const char* suffix : journal::log_suffixes) {  // a journal from a disk snapshot has them
        if (error || !io::file_exists(file + suffix)) continue;
        fs::copy_file(file + suffix, staged + suffix, error);
    }
    if (!error) error = journal::copy_values(file, staged);
    if (!error) fs::permissions(staged, fs::perms::owner_read | fs::perms::owner_write, error);
    if (error) {
        return failure(ErrorCode::failed, "file_unwritable",
                       "cannot copy " + file + " to " + staged + ": " + error.message(),
                       "check the permissions and the free disk space");
    }
    auto copy = journal::Journal::open({staged, {}});
    if (!copy) return copy;
    for (unsigned table = 1; table <= UINT8_MAX; ++table) {
        (*copy)->scan(static_cast<Table>(table), [](ByteView, ByteView) {});
    }
    if (const auto& damage = (*copy)->read_failure()) return tl::unexpected<Error>(*damage);
    return copy;
}

// The error names the copy, but the damage is that of the backup.
tl::unexpected<Error> backup_failure(const Error& error, const std::string& file) {
    if (error.name != "journal_damaged") return tl::unexpected<Error>(error);
    return failure(ErrorCode::failed, "journal_damaged", file + " is corrupted: " + error.message,
                   "use another copy of it, or an older backup");
}

// The copy has the node's keys, so its files are deleted as soon as it is open. Only the files of
// large values stay while `use` runs.
Result<void> use_temporary_copy(const std::string& file,
                                const std::function<Result<void>(const journal::Journal&)>& use) {
    std::error_code error;
    std::string directory =
        std::filesystem::temp_directory_path(error) / ("starling-" + std::string(6, 'X'));
    if (!error && ::mkdtemp(directory.data()) == nullptr) error = {errno, std::generic_category()};
    if (error) {
        return failure(ErrorCode::failed, "file_unwritable",
                       "cannot create a temporary directory: " + error.message(),
                       "set TMPDIR to a directory with room for a copy of the backup");
    }
    const auto remove_tree = [](const std::string* path) {
        std::error_code ignored;
        std::filesystem::remove_all(*path, ignored);
    };
    const std::unique_ptr<const std::string, decltype(remove_tree)> removal(&directory,
                                                                            remove_tree);
    const std::string staged = directory + "/copy.db";
    const auto copy = open_copy(journal::link_target(file), staged);
    if (!copy) return backup_failure(copy.error(), file);
    std::ignore = (*copy)->end_commits();  // it has none
    for (const std::string& path : journal::files_in(directory)) {
        if (!path.ends_with(journal::values_suffix)) remove_tree(&path);
    }
    if ((*copy)->value_file_bytes() == 0) remove_tree(&directory);
    return use(**copy);
}

// Where the backup's node listened, and where its mesh file expects it.
std::vector<std::string> owner_addresses(const journal::Journal& copy, const NodeId& owner,
                                         const node::BackupMark& mark) {
    std::vector<std::string> addresses;
    gossip::Members members(0);
    const auto stored = copy.read(Table::members, owner.view());
    if (stored && members.load(*stored, io::read_clocks())) {
        if (const auto member = members.find(owner)) addresses = member->addresses();
    }
    const auto file = std::ranges::find(mark.files, "mesh.json", &node::BackupFile::name);
    if (file == mark.files.end()) return addresses;
    const auto mesh = io::parse_mesh_file(text_of(file->contents), file->name);
    const node::Contact* listed = mesh ? mesh->find(owner) : nullptr;
    if (listed == nullptr) return addresses;
    for (const std::string& address : listed->addresses) {
        if (std::ranges::count(addresses, address) == 0) addresses.push_back(address);
    }
    return addresses;
}

Result<io::Identity> backup_identity(const node::BackupMark& mark, const std::string& directory) {
    const auto key_in = [&](const std::string& name) -> Result<SigningKey::Seed> {
        const auto file = std::ranges::find(mark.files, name, &node::BackupFile::name);
        const std::string_view text = file == mark.files.end() ? "" : text_of(file->contents);
        if (const auto key = Hash256::from_hex(text.substr(0, 2 * Hash256::size)))
            return key->bytes;
        return io::read_key(directory + '/' + name);
    };
    const auto seed = key_in("node.key");
    if (!seed) return tl::unexpected<Error>(seed.error());
    return key_in("curve.key").map([&](const SigningKey::Seed& secret) {
        return io::Identity{SigningKey(*seed), io::CurvePair::of(secret)};
    });
}

// The restored copy would supersede that node. Returns where it may still appear.
Result<io::RivalProcess> check_owner_stopped(const journal::Journal& copy,
                                             const node::BackupMark& mark,
                                             const std::string& directory) {
    const auto identity = backup_identity(mark, directory);
    if (!identity) return tl::unexpected<Error>(identity.error());
    const NodeId owner = identity->key.id();
    io::RivalProcess rival{owner_addresses(copy, owner, mark)};
    auto found = io::find_rival(*identity, rival.addresses);
    if (!found) return tl::unexpected<Error>(found.error());
    // A node without a fixed port has moved if it has restarted since the backup.
    if (!*found) {
        if (const auto socket = detail::find_node(owner.hex(), "")) *found = "unix:" + *socket;
    }
    if (!*found) return rival;
    return failure(ErrorCode::failed, "node_duplicate",
                   "the backup's node " + owner.brief() + " is running at " + **found +
                       ", and a restored copy would stop it and take its place",
                   "pass --rehearse to restore a separate mesh; to replace the node, stop it "
                   "first or pass --force");
}

Result<io::RivalProcess> stage_backup(const std::string& file, const std::string& staged,
                                      node::BackupMark mark, const std::string& directory,
                                      const RestoreOptions& options) {
    const auto copy = open_copy(file, staged);
    if (!copy) return backup_failure(copy.error(), file);
    Effects marking;
    Result<io::RivalProcess> rival;
    auto done = options.rehearse ? Result<void>() : check_backup_owner(**copy, mark, directory);
    if (done) done = check_backup_level(**copy);
    if (done && options.rehearse) done = io::found_rehearsal(**copy, directory, marking);
    if (!done) return tl::unexpected<Error>(done.error());
    if (!options.rehearse && !options.force) rival = check_owner_stopped(**copy, mark, directory);
    if (!rival) return rival;
    if (options.rehearse) mark.files.clear();
    mark.recovers = options.recover || options.rehearse;
    marking.persist(Table::meta, view_of(node::backup_mark_key), mark);
    // A mesh that needs a recovery may have no member left to confirm a departure.
    if (mark.recovers) marking.erase(Table::meta, view_of(node::farewell_key));
    const Effects* turns[] = {&marking};
    return (*copy)->commit(turns).and_then([&] { return (*copy)->end_commits(); }).and_then([&] {
        return rival;
    });
}

Result<void> write_missing_files(const node::BackupMark& mark, const std::string& directory) {
    for (const node::BackupFile& each : mark.files) {
        const std::string path = directory + '/' + each.name;
        const bool is_known = std::ranges::count(io::backed_up_files, each.name) > 0;
        if (!is_known || io::file_exists(path)) continue;
        auto written =
            io::write_file(path, text_of(each.contents), io::Secrecy::secret, io::Existing::refuse);
        if (!written) return written;
    }
    return {};
}

// The old journal gets a second name first, so that the directory is never without one.
Result<void> replace_journal(const std::string& staged, const std::string& path) {
    // A journal that an earlier restore replaced may be the only copy of its writes.
    const std::string replaced = journal::unused_path(path, ".replaced");
    std::error_code error;
    if (io::file_exists(path)) {
        std::filesystem::create_hard_link(path, replaced, error);
        if (error) std::filesystem::rename(path, replaced, error);
    }
    if (!error) error = journal::move_logs(path, replaced);
    if (!error && io::file_exists(path + journal::values_suffix)) {  // a mount point or a link
        error = journal::copy_values(staged, path);
    } else if (!error && io::file_exists(staged + journal::values_suffix)) {
        std::filesystem::rename(staged + journal::values_suffix, path + journal::values_suffix,
                                error);
    }
    if (!error) std::filesystem::rename(staged, path, error);
    if (!error && !journal::sync_directory(journal::open_directory_of(path)))
        error = {errno, std::generic_category()};
    if (!error) return {};
    return failure(ErrorCode::failed, "file_unwritable",
                   "cannot replace " + path + ": " + error.message(),
                   "check the directory's permissions");
}

}  // namespace

Result<BackupInfo> inspect_backup(const std::string& file) {
    return backup_mark_of(file).map(backup_info_of);
}

Result<void> export_backup(const std::string& file, const std::string& prefix,
                           const OnKeyRecords& on_page) {
    const auto mark = backup_mark_of(file);
    if (!mark) return tl::unexpected<Error>(mark.error());
    const WallTime taken = mark->taken_ms == 0
                               ? io::read_clocks().wall
                               : WallTime(std::chrono::milliseconds(mark->taken_ms));
    try {
        return use_temporary_copy(file, [&](const journal::Journal& copy) -> Result<void> {
            auto done = check_backup_level(copy).and_then(
                [&] { return node::export_stored_keys(copy, prefix, taken, on_page); });
            if (const auto& damage = copy.read_failure()) return tl::unexpected<Error>(*damage);
            return done;
        });
    } catch (const UndecodableRecord& cause) {
        return failure(ErrorCode::failed, "record_undecodable", cause.what() + (" in " + file),
                       "run the release that wrote the backup");
    }
}

Result<BackupInfo> restore_backup(const std::string& file, const std::string& data_dir,
                                  bool recover) {
    return restore_backup(file, data_dir, RestoreOptions{.recover = recover});
}

Result<BackupInfo> restore_backup(const std::string& file, const std::string& data_dir,
                                  const RestoreOptions& options) {
    if (options.rehearse && (options.recover || options.force)) {
        return failure(ErrorCode::invalid, "bad_option",
                       std::string("--rehearse cannot be combined with ") +
                           (options.force ? "--force" : "--recover"),
                       "a rehearsal recovers by itself, and replaces no node");
    }
    const auto mark = backup_mark_of(file);
    if (!mark) return tl::unexpected<Error>(mark.error());
    if (auto unused = io::check_unused_directory(data_dir); options.rehearse && !unused) {
        return tl::unexpected<Error>(std::move(unused.error()));
    }
    if (auto prepared = io::prepare_directory(data_dir); !prepared) {
        return tl::unexpected<Error>(std::move(prepared.error()));
    }
    const std::string path = journal::link_target(data_dir + "/journal.db");
    // While it is open, no node can start on it. A damaged one is replaced all the same.
    const auto old = io::file_exists(path) ? journal::Journal::open({path, {}}) : OpenedJournal();
    if (!old && old.error().name == "journal_locked") {
        return failure(ErrorCode::failed, "journal_locked", "a node is running in " + data_dir,
                       "stop the node, then restore");
    }
    if (old && *old) std::ignore = (*old)->end_commits();  // else its logs are moved with it
    const std::string staged = path + ".restoring";
    const auto rival = stage_backup(journal::link_target(file), staged, *mark, data_dir, options);
    Result<void> done = rival.map([](const io::RivalProcess&) {});
    if (done && !options.rehearse) done = write_missing_files(*mark, data_dir);
    if (done) done = replace_journal(staged, path);
    remove_journal_files(staged);
    if (!done && options.rehearse) io::discard_rehearsal(data_dir);
    if (!done) return tl::unexpected<Error>(done.error());
    // The backup's node may return before this copy starts.
    if (!rival->addresses.empty()) io::remember_rival(data_dir, *rival);
    if (options.force) io::forget_rival(data_dir);
    return backup_info_of(*mark);
}

}  // namespace starling
