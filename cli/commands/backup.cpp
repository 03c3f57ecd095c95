// `starling backup`, `restore`, `mesh recover` and `journal check`.
#include "cli/client/asking.hpp"
#include "cli/commands.hpp"
#include "server/common/json.hpp"
#include "server/common/places.hpp"
#include "server/common/words.hpp"
#include "server/documents/fields.hpp"
#include <starling/journal.hpp>
#include <starling/recovery.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <set>

namespace starling::cli {
namespace {

// A disk may take its time for some gigabytes.
constexpr std::chrono::hours copied_within{1};

constexpr const char* incomplete_backup =
    "warning: this backup may lack agreed data: no quorum of voters contributed, a large value\n"
    "was unavailable, or the steps and small results of other nodes exceed 256 MiB";

constexpr std::string_view recovery_losses =
    "Agreed changes that no surviving node or backup has are lost, even if they were\n"
    "acknowledged. Finished tasks among them may run again. All leases end, and all versions\n"
    "change.\n";

constexpr const char* undone_by_restore =
    "warning: unless a surviving node has them, later secret rotations, member removals and token\n"
    "revocations are undone; repeat them when the node runs";

HttpClient patient(const HttpClient& node, const Invocation& call) {
    return {node.path(), std::max<std::chrono::milliseconds>(call.timeout, copied_within)};
}

Result<Exit> backup(const Invocation& call, Terminal& terminal) {
    if (call.words[0] == "-") {
        return failure(ErrorCode::invalid, "bad_option",
                       "a backup cannot be written to standard output",
                       "pass the path of a new file, which the node then writes");
    }
    const auto node = client_for(call);
    if (!node) return tl::unexpected(node.error());
    std::error_code ignored;
    const std::string file = std::filesystem::absolute(call.words[0], ignored).string();
    const auto answer = patient(*node, call).post("/v1/backup", Value(Value::Map{{"file", file}}));
    const bool is_incomplete = answer && !flag_at(*answer, "complete");
    if (is_incomplete) terminal.note(incomplete_backup);
    const auto printed = print(answer, terminal, [&](const Value&) {
        return fmt::format("{}: it contains the node's keys; restore it with starling restore\n",
                           printable(file));
    });
    // Scripts that pass --json read `complete`, and would stop at another exit code.
    const bool is_json = terminal.format() == Format::json || terminal.format() == Format::jsonl;
    return is_incomplete && !is_json ? Exit::failed : printed;
}

std::set<std::string> replaced_journals(const std::string& directory) {
    std::set<std::string> paths;
    std::error_code ignored;
    auto journal = std::filesystem::path(directory) / "journal.db";
    if (std::filesystem::is_symlink(journal, ignored))
        journal = std::filesystem::canonical(journal, ignored);
    const std::string prefix = journal.filename().string() + ".replaced";
    for (const auto& entry : std::filesystem::directory_iterator(journal.parent_path(), ignored)) {
        const std::string name = entry.path().filename().string();
        if (name.starts_with(prefix) && name.find('-', prefix.size()) == std::string::npos) {
            paths.insert(entry.path().string());
        }
    }
    return paths;
}

Result<Exit> report_rehearsal(const BackupInfo& info, const std::string& directory,
                              Terminal& terminal) {
    if (!info.complete) terminal.note(incomplete_backup);
    const Value taken = time_value(info.taken_ms);
    const auto text = [&] {
        const auto* when = taken.as<std::string>();
        return fmt::format(
            "restored the backup{} into {} as a separate mesh, with new keys\n"
            "Its schedules fire and its waiting tasks run, so a worker that you connect repeats\n"
            "the side effects of the original mesh.\n"
            "next: starling node --dir {} --name rehearsal\n",
            when == nullptr ? "" : " of " + *when, printable(directory),
            shell_word(printable(directory)));
    };
    terminal.result({{"directory", directory},
                     {"taken_at", taken},
                     {"complete", info.complete},
                     {"recover", true},
                     {"rehearse", true}},
                    text);
    return Exit::ok;
}

Result<Exit> restore(const Invocation& call, Terminal& terminal) {
    const auto directory = call.has("dir") ? call.text("dir") : state_dir("node");
    if (!directory) return tl::unexpected(directory.error());
    const bool recovers = call.has("recover");
    const auto replaced_earlier = replaced_journals(*directory);
    const RestoreOptions options{recovers, call.has("force"), call.has("rehearse")};
    if (options.rehearse && !call.has("dir")) {
        return failure(ErrorCode::invalid, "bad_option", "--rehearse needs --dir",
                       "name an empty directory for the rehearsal");
    }
    const auto info = restore_backup(call.words[0], *directory, options);
    if (!info) return tl::unexpected(info.error());
    if (options.rehearse) return report_rehearsal(*info, *directory, terminal);
    if (recovers && !info->complete) terminal.note(incomplete_backup);
    for (const std::string& path : replaced_journals(*directory)) {
        if (replaced_earlier.contains(path)) continue;
        terminal.note("the previous journal is kept as " + printable(path));
    }
    terminal.note(undone_by_restore);
    const Value taken = time_value(info->taken_ms);
    const auto text = [&] {
        const auto* when = taken.as<std::string>();
        return fmt::format(
            "restored the backup{} into {}\n{}next: starling node --dir {}\n",
            when == nullptr ? "" : " of " + *when, printable(*directory),
            recovers ? "Unless a quorum responds, the node will become the only voter.\n" +
                           std::string(recovery_losses)
                     : "Later changes are lost unless another node has them.\n",
            shell_word(printable(*directory)));
    };
    terminal.result({{"directory", *directory},
                     {"taken_at", taken},
                     {"complete", info->complete},
                     {"recover", recovers},
                     {"rehearse", false}},
                    text);
    return Exit::ok;
}

std::string recovery_nodes_text(const Value::List& ids, const Value::List& members) {
    std::string text;
    for (const Value& id : ids) {
        const auto member =
            std::ranges::find_if(members, [&](const Value& each) { return at(each, "id") == id; });
        const std::string name = member == members.end() ? "" : text_at(*member, "name");
        const auto* digits = id.as<std::string>();
        text += text.empty() ? "" : ", ";
        text += name.empty() && digits != nullptr ? digits->substr(0, 8) : printable(name);
    }
    return text;
}

std::string recovery_text(const Value& report, const Value::List& members) {
    const Value::List& lost = list_at(report, "voters_lost");
    const std::string found = fmt::format(
        "{} of {} voters are offline or have lost their votes: {}\nsurviving nodes: {}\n{}",
        lost.size(), number_at(report, "voters"), recovery_nodes_text(lost, members),
        recovery_nodes_text(list_at(report, "survivors"), members), recovery_losses);
    if (!flag_at(report, "recovered")) {
        return found + "Nothing changed. If those voters cannot return, add --force.\n";
    }
    return found + fmt::format(
                       "recovered: this node is the only voter, with {} registers and {} tasks\n"
                       "versions and fencing tokens continue above {}\n"
                       "next: starling member remove NAME, for each node that will not return\n"
                       "then: starling limit reconcile, for each share of a limit that they held\n",
                       number_at(report, "registers"), number_at(report, "tasks"),
                       number_at(report, "floor"));
}

Result<Exit> recover_mesh(const Invocation& call, Terminal& terminal) {
    const auto node = client_for(call);
    if (!node) return tl::unexpected(node.error());
    const Value::List members = all_members(*node).value_or(Value::List{});
    const auto answer =
        patient(*node, call).post("/v1/recover", Value(Value::Map{{"force", call.has("force")}}));
    auto printed = print(answer, terminal,
                         [&](const Value& report) { return recovery_text(report, members); });
    if (!printed || call.has("force")) return printed;
    return Exit::usage;
}

std::string text_of(const JournalCheck& found, const std::string& directory) {
    if (found.lost_values > 0) {
        return fmt::format(
            "repaired: large values given up: {}; pages with new checksums: {}\n"
            "The node fetches these values from its peers, if they have them.\n",
            found.lost_values, found.without_sum);
    }
    if (found.without_sum == 0) return fmt::format("intact: {} pages\n", found.pages);
    if (found.mended) {
        return fmt::format("repaired: {} of {} pages have new checksums\n", found.without_sum,
                           found.pages);
    }
    return fmt::format(
        "{} of {} pages do not match their checksums, but SQLite's integrity check passes.\n"
        "If another program such as sqlite3 opened the file, run: starling journal check --mend "
        "--dir {}\n"
        "Otherwise the disk may have corrupted values, and --mend would hide that.\n",
        found.without_sum, found.pages, shell_word(printable(directory)));
}

Result<Exit> check(const Invocation& call, Terminal& terminal) {
    const auto directory = call.has("dir") ? call.text("dir") : state_dir("node");
    if (!directory) return tl::unexpected(directory.error());
    const auto found = check_journal(*directory, call.has("mend"));
    if (!found) return tl::unexpected(found.error());
    terminal.result({{"directory", *directory},
                     {"pages", static_cast<std::int64_t>(found->pages)},
                     {"without_sum", static_cast<std::int64_t>(found->without_sum)},
                     {"mended", found->mended},
                     {"lost_values", static_cast<std::int64_t>(found->lost_values)}},
                    [&] { return text_of(*found, *directory); });
    return found->without_sum == 0 || found->mended ? Exit::ok : Exit::failed;
}

const std::vector<Command> backup_table{
    {.name = "backup",
     .group = "run",
     .summary = "back up a running node and the mesh's agreed data to a new file",
     .usage = "FILE",
     .examples = {"starling backup ann.db", "starling backup /backups/monday.db --node ann"},
     .notes = "The file has the node's live data, the registers and keyed tasks of a quorum of "
              "the voters, the mesh file, and the keys in the node's data directory. Protect it "
              "like that directory. Without a quorum the backup is still written, with a warning. "
              "An incomplete backup exits with 1, except with --json. "
              "It does not have the reservations that other nodes granted.",
     .run = backup},
    {.name = "restore",
     .group = "run",
     .summary = "restore a backup into a stopped node's data directory",
     .usage = "FILE",
     .options = {{"dir", "DIR",
                  "an empty directory, or that of the same node (default STATE/starling/node)"},
                 {.name = "recover",
                  .value = "",
                  .help = "when the node starts, recover the mesh from a lost majority",
                  .only_flag = true},
                 {"rehearse", "", "restore as a separate mesh, which never contacts the original"},
                 {.name = "force",
                  .value = "",
                  .help = "restore although the backup's node is running; the copy stops it",
                  .only_flag = true}},
     .examples = {"starling restore monday.db --dir /var/lib/starling",
                  "starling restore monday.db --dir /var/lib/starling --recover",
                  "starling restore monday.db --dir /tmp/rehearsal --rehearse"},
     .notes = "An existing journal is renamed to journal.db.replaced, with a number if that name "
              "is taken. A single-node mesh recovers by itself when it starts. In a larger mesh "
              "the node catches up from the others, "
              "and does not use its old votes. If the mesh has lost its quorum, add --recover at "
              "one node. The command refuses while it can reach the backup's node. To try a "
              "backup beside the running mesh, use --rehearse with an empty directory: the copy "
              "gets new keys and a new mesh id, and accepts no token of the original.",
     .run = restore},
    {.name = "mesh recover",
     .group = "run",
     .summary = "make this node the only voter, after a majority of the voters is lost",
     .options = {{.name = "force",
                  .value = "",
                  .help = "recover, and accept the loss of data (default a dry run)",
                  .only_flag = true}},
     .examples = {"starling mesh recover --node ann", "starling mesh recover --force --node ann"},
     .notes = "Start all surviving nodes first, and make sure that the lost voters are stopped. "
              "The node copies the newest agreed data from the survivors, and raises all versions "
              "and fencing tokens. Spares then become voters again. The command fails while a "
              "quorum responds. A dry run exits with code 2.",
     .run = recover_mesh},
    {.name = "journal check",
     .group = "run",
     .summary = "check the integrity of a stopped node's journal",
     .options = {{"dir", "DIR", "data directory of the node (default STATE/starling/node)"},
                 {.name = "mend",
                  .value = "",
                  .help =
                      "rewrite the page checksums after a program such as sqlite3 opened the file",
                  .only_flag = true}},
     .examples = {"starling journal check",
                  "starling journal check --mend --dir /var/lib/starling"},
     .notes = "A node refuses to open a journal that another program has modified. After a crash, "
              "even reading the file with another program modifies it. A journal that fails "
              "SQLite's own integrity check cannot be repaired. Otherwise --mend makes the node "
              "accept the file as it is, including any values that the disk has corrupted. It "
              "also gives up the large values whose files are missing or corrupt.",
     .run = check},
};

}  // namespace

std::span<const Command> backup_commands() {
    return backup_table;
}

}  // namespace starling::cli
