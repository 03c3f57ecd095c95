// `starling export` and `starling import`: keys as JSON Lines, a page or a batch at a time.
#include "cli/commands.hpp"

#include "cli/client/asking.hpp"
#include "cli/terminal.hpp"
#include "cli/transfer/import_input.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/http/server.hpp"
#include "server/routes/state/key_record_json.hpp"
#include <starling/transfer.hpp>

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace starling::cli {
namespace {

constexpr std::size_t import_batch_records = 500;
constexpr std::size_t import_batch_bytes = 256 * 1024;
// The node starts writes for a second, and the last one may take four.
constexpr std::chrono::seconds import_batch_time{5};

// The key comes first and the value second, so that people can read the lines and sort keeps them.
std::string exported_line(const Value& record) {
    std::string line;
    for (const char* name : {"key", "type", "value", "element", "concurrent", "agent", "reason",
                             "trace", "written_at", "expires_at"}) {
        if (!record.as<Value::Map>()->contains(name)) continue;
        line += fmt::format("{}\"{}\":{}", line.empty() ? "{" : ",", name, json_text(record[name]));
    }
    return line + "}\n";
}

struct LineExporter {
    Terminal& terminal;
    std::size_t records = 0;
    std::size_t concurrent = 0;  // that an import skips; it keeps those of another type
    std::pair<std::string, std::string> previous{};  // the key and the type

    void print_page(const Value::List& page) {
        std::string lines;
        for (const Value& record : page) {
            if (record.as<Value::Map>() == nullptr) continue;
            lines += exported_line(record);
            ++records;
            const std::pair entry{text_at(record, "key"), text_at(record, "type")};
            if (std::exchange(previous, entry) == entry && entry.second != "set") ++concurrent;
        }
        terminal.verbatim(lines);
    }
};

Result<void> export_from_node(const Invocation& call, const std::string& prefix, LineExporter& to) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    for (std::optional<std::string> after = ""; after && to.terminal.has_reader();) {
        auto page = client->post("/v1/export", Value::Map{{"prefix", prefix}, {"after", *after}});
        auto cursor = page.and_then(next_cursor);
        if (!cursor) {
            cursor.error().changed = Changed::no;
            if (to.records > 0) cursor.error().message += "; the export is incomplete";
            return tl::unexpected(cursor.error());
        }
        to.print_page(list_at(*page, "items"));
        after = std::move(*cursor);
    }
    return {};
}

Result<Exit> export_lines(const Invocation& call, Terminal& terminal) {
    const std::string prefix = call.words.empty() ? "" : call.words[0];
    LineExporter exporter{terminal};
    const auto on_page = [&](const KeyRecordPage& page) {
        Value::List items;
        items.reserve(page.records.size());
        for (const KeyRecord& each : page.records) items.emplace_back(key_record_document(each));
        exporter.print_page(items);
        return terminal.has_reader();
    };
    const auto done = call.has("backup") ? export_backup(call.text("backup"), prefix, on_page)
                                         : export_from_node(call, prefix, exporter);
    if (!done) return tl::unexpected(done.error());
    if (exporter.concurrent > 0) {
        terminal.note(fmt::format(
            "warning: an import will skip concurrent values ({}); see starling conflict ls",
            exporter.concurrent));
    }
    return Exit::ok;
}

// Sends records in batches, and knows how far the node has come.
class LineImporter {
public:
    LineImporter(const Invocation& call, HttpClient client, ImportInput input)
        : client_(std::move(client)), existing_(call.text("existing")), input_(std::move(input)) {}

    Result<void> send_all() {
        for (std::size_t bytes = 0;;) {
            auto read = input_.next();
            std::optional<ImportRecord> line = read ? std::move(*read) : std::nullopt;
            const std::size_t own_bytes = line ? json_text(line->document).size() : 0;
            bytes += own_bytes;
            if (!line || bytes > import_batch_bytes || batch_.size() == import_batch_records) {
                if (auto sent = flush(); !sent) return sent;
                bytes = own_bytes;
            }
            if (!read) return stopped_at(input_.place(), read.error());
            if (!line) return {};
            batch_.push_back(std::move(*line));
        }
    }

    [[nodiscard]] const std::map<std::string, std::int64_t>& counts() const { return counts_; }

    [[nodiscard]] std::string summary() const {
        std::string text = fmt::format("{} written", counts_.at("written"));
        for (const auto& [name, words] : {std::pair{"unchanged", "already present"},
                                          std::pair{"kept", "skipped for an existing value"},
                                          std::pair{"concurrent", "skipped as concurrent"},
                                          std::pair{"expired", "skipped as expired"}}) {
            if (counts_.at(name) > 0) text += fmt::format(", {} {}", counts_.at(name), words);
        }
        return text;
    }

private:
    Result<void> flush() {
        while (!batch_.empty()) {
            Value::List items;
            items.reserve(batch_.size());
            for (const ImportRecord& line : batch_) items.push_back(line.document);
            const auto progress = client_.post(
                "/v1/import", Value::Map{{"items", std::move(items)}, {"existing", existing_}});
            if (!progress) {
                return stopped_at(batch_.front().place, progress.error(), batch_.back().place);
            }
            for (auto& [name, count] : counts_) count += number_at(*progress, name);
            const std::int64_t handled =
                std::clamp<std::int64_t>(number_at(*progress, "handled"), 0, std::ssize(batch_));
            batch_.erase(batch_.begin(), batch_.begin() + handled);
            const Value& refusal = at(*progress, "refusal");
            if (refusal.is_null() || batch_.empty()) continue;
            return stopped_at(batch_.front().place, error_of_problem(json_text(refusal)));
        }
        return {};
    }

    // Adds the place to the error, and says what was written. `last` is the last place in flight.
    [[nodiscard]] tl::unexpected<Error> stopped_at(const std::string& place, Error error,
                                                   const std::string& last = {}) const {
        const std::string_view unit = input_.unit();
        const bool has_written = counts_.at("written") > 0;
        const bool has_handled =
            std::ranges::any_of(counts_, [](const auto& count) { return count.second > 0; });
        std::string outcome = has_handled
                                  ? fmt::format("the {}s before it are done ({})", unit, summary())
                                  : "nothing before it was written";
        if (error.changed == Changed::no) {
            outcome = has_handled ? outcome + ", the others are not" : "nothing was written";
        } else {
            outcome += last.empty() || last == place
                           ? fmt::format(", and this {} may be written", unit)
                           : fmt::format(", and {}s {} to {} may be written", unit, place, last);
        }
        error.message =
            fmt::format("{}, {} {}: {}; {}", input_.source(), unit, place, error.message, outcome);
        if (error.changed == Changed::unknown) error.hint = "repeat the import, which is safe";
        if (error.changed == Changed::no && has_written) error.changed = Changed::yes;
        return tl::unexpected(std::move(error));
    }

    HttpClient client_;
    std::string existing_;
    ImportInput input_;
    std::vector<ImportRecord> batch_;
    std::map<std::string, std::int64_t> counts_{
        {"written", 0}, {"unchanged", 0}, {"kept", 0}, {"concurrent", 0}, {"expired", 0}};
};

Result<Exit> import_lines(const Invocation& call, Terminal& terminal) {
    const std::string existing = call.text("existing");
    if (existing != "fail" && existing != "keep" && existing != "overwrite") {
        return failure(
            ErrorCode::invalid, "bad_option",
            "--existing is " + printable(existing) + ", expected fail, keep or overwrite",
            "starling help import");
    }
    Invocation patient = call;
    patient.timeout += import_batch_time;
    auto client = client_for(patient);
    if (!client) return tl::unexpected(client.error());
    if (const auto alive = client->probe("/healthz"); !alive) return tl::unexpected(alive.error());
    const std::string path = call.words.empty() ? "-" : call.words[0];
    if (call.words.empty() && ::isatty(STDIN_FILENO) == 1) {
        return failure(ErrorCode::invalid, "missing_argument",
                       "starling import needs a file, or records on standard input",
                       "starling import keys.jsonl");
    }
    auto input = ImportInput::checked(path, existing == "fail");
    if (!input) return tl::unexpected(input.error());
    LineImporter importer(call, std::move(*client), std::move(*input));
    if (const auto done = importer.send_all(); !done) return tl::unexpected(done.error());
    terminal.result({importer.counts().begin(), importer.counts().end()},
                    [&] { return importer.summary(); });
    return Exit::ok;
}

const std::vector<Command> transfer_table{
    {.name = "export",
     .group = "run",
     .summary = "print keys with their author, time and reason as JSON Lines",
     .usage = "[PREFIX]",
     .options = {{"backup", "FILE", "read the keys from this backup, without contacting a node"}},
     .examples = {"starling export > keys.jsonl", "starling export price/ | gzip > prices.jsonl.gz",
                  "starling export price/ --backup monday.db"},
     .notes = "Each line holds one value, or one element of a set. The export reads one node's "
              "replicas while writes continue, so it is not a snapshot. It omits the policy, "
              "contracts, events, tasks and history; starling backup holds everything.",
     .run = export_lines},
    {.name = "import",
     .group = "run",
     .summary = "write keys from the lines of an export, or from a JSON object",
     .usage = "[FILE]",
     .options = {{"existing", "RULE", "if a key has a different value: fail, keep or overwrite",
                  "fail"}},
     .examples = {"starling import keys.jsonl",
                  "starling import --node new --existing overwrite < keys.jsonl",
                  "starling import prices.json"},
     .notes =
         "The input is UTF-8; without FILE, or with -, it is standard input. Each line is a "
         "record, which needs key and value, and may have type, agent, reason, trace, written_at "
         "and expires_at. A record of type set has element instead of value. An input that is one "
         "JSON object, with no member named key, value or element, holds keys and their values "
         "instead. The command first checks the form of the whole input and, with --existing fail, "
         "that no key has two different values. It then writes the records in order, and stops at "
         "the first one that the node refuses. Each is written as its agent, so owners and "
         "contracts apply. Repeating an import is safe: it skips values that are already present.",
     .run = import_lines},
};

}  // namespace

std::span<const Command> transfer_commands() {
    return transfer_table;
}

}  // namespace starling::cli
