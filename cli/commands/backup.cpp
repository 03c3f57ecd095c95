// `starling backup` and `starling journal check`: copies of a journal, and whether it is whole.
#include "cli/client/asking.hpp"
#include "cli/commands.hpp"
#include "server/common/places.hpp"
#include "server/common/words.hpp"
#include <starling/journal.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>

namespace starling::cli {
namespace {

// A disk may take its time for some gigabytes.
constexpr std::chrono::hours copied_within{1};

Result<Exit> backup(const Invocation& call, Terminal& terminal) {
    const auto node = client_for(call);
    if (!node) return tl::unexpected(node.error());
    const HttpClient client(node->path(),
                            std::max<std::chrono::milliseconds>(call.timeout, copied_within));
    std::error_code ignored;
    const std::string file = std::filesystem::absolute(call.words[0], ignored).string();
    const auto answer = client.post("/v1/backup", Value(Value::Map{{"file", file}}));
    return print(answer, terminal, [&](const Value&) {
        return fmt::format(
            "{}: to restore it, copy it to journal.db in the node's data directory\n",
            printable(file));
    });
}

std::string text_of(const JournalCheck& found, const std::string& directory) {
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
                     {"mended", found->mended}},
                    [&] { return text_of(*found, *directory); });
    return found->without_sum == 0 || found->mended ? Exit::ok : Exit::failed;
}

const std::vector<Command> backup_table{
    {.name = "backup",
     .group = "run",
     .summary = "back up a running node's journal to a new file",
     .usage = "FILE",
     .examples = {"starling backup ann.db", "starling backup /backups/monday.db --node ann"},
     .notes = "The node writes a complete copy of journal.db. To restore it, stop the node, "
              "replace journal.db in its data directory with the backup, delete journal.db-wal, "
              "and start the node. It then fetches newer data from the other nodes. The keys in "
              "the data directory never change, so back them up once.",
     .run = backup},
    {.name = "journal check",
     .group = "run",
     .summary = "check the integrity of a stopped node's journal",
     .options = {{"dir", "DIR", "data directory of the node (default STATE/starling/node)"},
                 {"mend", "",
                  "rewrite the page checksums after a program such as sqlite3 opened the file"}},
     .examples = {"starling journal check",
                  "starling journal check --mend --dir /var/lib/starling"},
     .notes = "A node refuses to open a journal that another program has modified. After a crash, "
              "even reading the file with another program modifies it. A journal that fails "
              "SQLite's own integrity check cannot be repaired. Otherwise --mend makes the node "
              "accept the file as it is, including any values that the disk has corrupted.",
     .run = check},
};

}  // namespace

std::span<const Command> backup_commands() {
    return backup_table;
}

}  // namespace starling::cli
