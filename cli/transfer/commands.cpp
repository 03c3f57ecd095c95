// `starling export` and `starling import`: keys as JSON Lines, a page or a batch at a time.
#include "cli/commands.hpp"

#include "cli/client/asking.hpp"
#include "cli/terminal.hpp"
#include "cli/transfer/text_lines.hpp"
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
    std::size_t concurrent = 0;

    void print_page(const Value::List& page) {
        std::string lines;
        for (const Value& record : page) {
            if (record.as<Value::Map>() == nullptr) continue;
            lines += exported_line(record);
            ++records;
            if (!record["concurrent"].is_null()) ++concurrent;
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

// A checked record and its place in the input.
struct ImportLine {
    std::uint64_t number = 0;
    std::size_t bytes = 0;
    Value document;
};

Result<Value> record_in_line(const std::string& line) {
    constexpr std::string_view by_jq =
        "put one JSON object on each line; jq -c . FILE does that, and jq -c '.[]' FILE for a list";
    auto document = json_value(line);
    if (!document) {
        Error& error = document.error();
        constexpr std::string_view own_line = "line 1, ";
        const std::size_t place = error.message.find(own_line);
        if (place != std::string::npos) error.message.erase(place, own_line.size());
        if (error.name != "json_malformed") return document;
        const bool is_not_finite =
            line.find("NaN") != std::string::npos || line.find("Infinity") != std::string::npos;
        error.hint = is_not_finite ? R"(write NaN and Infinity as {"$double": "NaN"})" : by_jq;
        return document;
    }
    auto record = key_record_in(*document);
    if (!record && document->as<Value::Map>() == nullptr) record.error().hint = by_jq;
    if (!record) return tl::unexpected(record.error());
    const auto request = calls::import_keys({*record});
    if (!request.call) return tl::unexpected(request.call.error());
    return document;
}

// Nothing at the end of the input.
Result<std::optional<ImportLine>> next_import_line(TextLines& input) {
    while (true) {
        const auto read = input.next();
        if (!read) return tl::unexpected(read.error());
        const std::optional<std::string>& line = *read;
        if (!line) return std::nullopt;
        if (line->find_first_not_of(" \t\x1a") == std::string::npos) continue;  // \x1a: DOS's end
        auto document = record_in_line(*line);
        if (!document) return tl::unexpected(document.error());
        return ImportLine{input.number(), json_text(*document).size(), std::move(*document)};
    }
}

// Sends lines in batches, and knows how far the node has come.
class LineImporter {
public:
    LineImporter(const Invocation& call, HttpClient client, std::string source)
        : client_(std::move(client)),
          existing_(call.text("existing")),
          source_(std::move(source)) {}

    // Reads the whole input without sending anything.
    Result<void> check(TextLines& input) const {
        auto line = next_import_line(input);
        while (line && *line) line = next_import_line(input);
        if (!line) return stopped_at(input.number(), line.error());
        input.rewind();
        return {};
    }

    Result<void> send_all(TextLines& input) {
        for (std::size_t bytes = 0;;) {
            auto read = next_import_line(input);
            std::optional<ImportLine> line = read ? std::move(*read) : std::nullopt;
            if (line) bytes += line->bytes;
            if (!line || bytes > import_batch_bytes || batch_.size() == import_batch_records) {
                if (auto sent = flush(); !sent) return sent;
                bytes = line ? line->bytes : 0;
            }
            if (!read) return stopped_at(input.number(), read.error());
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
            for (const ImportLine& line : batch_) items.push_back(line.document);
            const auto progress = client_.post(
                "/v1/import", Value::Map{{"items", std::move(items)}, {"existing", existing_}});
            if (!progress) {
                return stopped_at(batch_.front().number, progress.error(), batch_.back().number);
            }
            for (auto& [name, count] : counts_) count += number_at(*progress, name);
            const std::int64_t handled =
                std::clamp<std::int64_t>(number_at(*progress, "handled"), 0, std::ssize(batch_));
            batch_.erase(batch_.begin(), batch_.begin() + handled);
            const Value& refusal = at(*progress, "refusal");
            if (refusal.is_null() || batch_.empty()) continue;
            return stopped_at(batch_.front().number, error_of_problem(json_text(refusal)));
        }
        return {};
    }

    // Adds the line to the error, and says what was written. `last` is the last line in flight.
    [[nodiscard]] tl::unexpected<Error> stopped_at(std::uint64_t line, Error error,
                                                   std::uint64_t last = 0) const {
        const bool has_written = counts_.at("written") > 0;
        const bool has_handled =
            std::ranges::any_of(counts_, [](const auto& count) { return count.second > 0; });
        std::string outcome = has_handled
                                  ? fmt::format("the lines before it are done ({})", summary())
                                  : "nothing before it was written";
        if (error.changed == Changed::no) {
            outcome = has_handled ? outcome + ", the others are not" : "nothing was written";
        } else {
            outcome += last > line ? fmt::format(", and lines {} to {} may be written", line, last)
                                   : ", and this line may be written";
        }
        error.message = fmt::format("{}, line {}: {}; {}", source_, line, error.message, outcome);
        if (error.changed == Changed::unknown) error.hint = "repeat the import, which is safe";
        if (error.changed == Changed::no && has_written) error.changed = Changed::yes;
        return tl::unexpected(std::move(error));
    }

    HttpClient client_;
    std::string existing_;
    std::string source_;
    std::vector<ImportLine> batch_;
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
    auto input = TextLines::open(path);
    if (!input) return tl::unexpected(input.error());
    LineImporter importer(call, std::move(*client),
                          path == "-" ? "standard input" : printable(path));
    auto done = input->can_rewind() ? importer.check(*input) : Result<void>();
    if (done) done = importer.send_all(*input);
    if (!done) return tl::unexpected(done.error());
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
     .summary = "write keys from JSON Lines, as starling export prints them",
     .usage = "[FILE]",
     .options = {{"existing", "RULE", "if a key has a different value: fail, keep or overwrite",
                  "fail"}},
     .examples = {"starling import keys.jsonl",
                  "starling import --node new --existing overwrite < keys.jsonl"},
     .notes = "A line needs key and value, and may have type, agent, reason, trace, written_at "
              "and expires_at. "
              "A line of type set has element instead of value. Without FILE, or with -, the "
              "command reads standard input. It checks the form of a whole file first, writes "
              "the lines in order, and stops at the first one that the node refuses. Each line "
              "is written as its agent, so owners and contracts apply. Repeating an import is "
              "safe: it skips values that are already present.",
     .run = import_lines},
};

}  // namespace

std::span<const Command> transfer_commands() {
    return transfer_table;
}

}  // namespace starling::cli
