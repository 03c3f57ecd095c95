// Command lines and the files that commands read. No check runs a command.
#include "base/assert.hpp"
#include "base/characters.hpp"
#include "cli/arguments.hpp"
#include "cli/config_file.hpp"
#include "cli/load/bench_history.hpp"
#include "cli/load/source.hpp"
#include "cli/ssh/host_list.hpp"
#include "cli/transfer/text_lines.hpp"
#include "cli/typed.hpp"
#include "node/client/cassette_bytes.hpp"
#include "node/kit/key_records.hpp"
#include "server/common/words.hpp"
#include "server/routes/state/key_record_json.hpp"
#include "sim/network/latency_matrix.hpp"
#include "tests/fuzz/parsers.hpp"
#include "tests/fuzz/scratch.hpp"
#include <starling/limit.hpp>

#include <string>
#include <vector>

namespace starling::fuzz {
namespace {

// One argument on each line.
void check_arguments(std::string_view text) {
    // With this option, the parser would open a path that the fuzzer chose.
    if (text.find(cli::config_option) != std::string_view::npos) return;
    if (text.find('\0') != std::string_view::npos) return;  // no argument can contain one
    std::vector<std::string> arguments;
    while (!text.empty()) arguments.emplace_back(take_line(text));
    ignore(cli::parse(arguments, [](const std::string&) { return std::optional<std::string>(); }));
}

void check_typed_value(std::string_view text) {
    ignore(cli::typed_value(text), cli::printed_value(std::string(text)),
           cli::written_text(std::string(text), "input"), shell_word(text));
    STARLING_ASSERT(first_broken(printable(text)) == std::string_view::npos);
}

void check_number(std::string_view text) {
    ignore(cli::parse_size(text), LimitAmount::parse_cost(text));
    if (const auto number = cli::parse_number(text)) {
        STARLING_ASSERT(cli::parse_number(std::to_string(*number)) == number);
    }
    if (const auto amount = LimitAmount::parse(text)) {
        STARLING_ASSERT(LimitAmount::parse(amount->text()) == *amount);
    }
}

void check_config_file(std::string_view contents) {
    const std::vector<std::string> words{"node"};
    std::size_t used = 0;
    const cli::Command* command = cli::find_command(words, used);
    STARLING_ASSERT(command != nullptr);
    ignore(cli::read_config(*command, Scratch::write("config", contents)));
}

void check_json_file(std::string_view contents) {
    ignore(cli::written_json(Scratch::write("document", contents)));
}

void check_import_record(std::string_view line) {
    const auto record = Value::from_json(line).and_then(cli::key_record_in);
    if (!record || node::fault_in_record(*record)) return;
    ignore(node::shown_trace(node::stamped_trace(*record), 1));
    if (record->written_ms == 0) return;  // an exported record always has a time
    const Value document = cli::key_record_document(*record);
    const auto again = cli::key_record_in(document);
    STARLING_ASSERT(again && Value(cli::key_record_document(*again)).json() == document.json());
}

void check_import_file(std::string_view contents) {
    auto lines = cli::TextLines::open(Scratch::write("records", contents));
    if (!lines) return;
    for (auto line = lines->next(); line && *line; line = lines->next()) {
        check_import_record(**line);
    }
}

void check_hosts(std::string_view text) {
    for (const auto& hosts : {cli::hosts_in_lists({std::string(text)}),
                              cli::hosts_in_file(Scratch::write("hosts", text))}) {
        if (!hosts) continue;
        // ssh would take such an argument for an option.
        for (const cli::SshHost& host : *hosts) STARLING_ASSERT(!host.login.starts_with('-'));
    }
}

void check_cassette(std::string_view bytes) {
    const auto cassette = detail::cassette_from(view_of(bytes), "cassette");
    if (!cassette) return;
    const Bytes once = detail::cassette_bytes(*cassette);
    const auto again = detail::cassette_from(once, "cassette");
    STARLING_ASSERT(again && detail::cassette_bytes(*again) == once);
}

void check_history_line(std::string_view line) {
    const auto call = cli::call_of(line);
    if (!call) return;
    const std::string once = Value(cli::document_of(*call)).json();
    const auto again = cli::call_of(once);
    STARLING_ASSERT(again && Value(cli::document_of(*again)).json() == once);
}

void check_load_trace(std::string_view text) {
    ignore(cli::azure_requests(text, "trace"));
}

void check_latency_matrix(std::string_view text) {
    ignore(sim::matrix_from(text, "matrix", std::chrono::milliseconds{1}));
}

}  // namespace
}  // namespace starling::fuzz

STARLING_FUZZ_PARSERS({'a', check_arguments}, {'v', check_typed_value}, {'n', check_number},
                      {'c', check_config_file}, {'j', check_json_file}, {'i', check_import_file},
                      {'s', check_hosts}, {'k', check_cassette}, {'h', check_history_line},
                      {'t', check_load_trace}, {'l', check_latency_matrix})
