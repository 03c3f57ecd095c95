// Claims on things, for the time that a program runs; and the hook by which an editor asks.
#include "cli/client/asking.hpp"
#include "cli/commands.hpp"
#include "cli/exec/lease_keeper.hpp"
#include "cli/exec/leased_child.hpp"
#include "cli/exec/programs.hpp"
#include "cli/signals.hpp"
#include "server/common/json.hpp"
#include "server/common/random_name.hpp"
#include "server/common/words.hpp"
#include "server/documents/documents.hpp"
#include "server/http/message.hpp"

#include <fmt/format.h>

#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <iostream>
#include <iterator>
#include <string>
#include <utility>

namespace starling::cli {
namespace {

constexpr const char* claim_variable = "STARLING_CLAIM";

std::string variable(const char* name) {
    const char* value = std::getenv(name);
    return value == nullptr ? "" : value;
}

// That of --under, else the one that this program runs in.
std::string outer_claim(const Invocation& call) {
    return call.has("under") ? call.text("under") : variable(claim_variable);
}

Result<Value> post_claim(const Invocation& call, const HttpClient& client, const std::string& id) {
    Value::List patterns;
    for (std::size_t i = 0; i < call.own_words; ++i) patterns.emplace_back(call.words[i]);
    return client.post("/v1/claims", Value::Map{{"id", id},
                                                {"patterns", std::move(patterns)},
                                                {"agent", call.text("as")},
                                                {"reason", call.text("reason")},
                                                {"in", call.text("in")},
                                                {"under", outer_claim(call)}});
}

Result<Exit> claim(const Invocation& call, Terminal& /*terminal*/) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto first = call.words.begin() + static_cast<std::ptrdiff_t>(call.own_words);
    if (call.own_words == 0 || first == call.words.end()) {
        return failure(ErrorCode::invalid, "missing_argument",
                       "a claim names things, and behind -- the program that works on them",
                       "starling help claim");
    }
    const auto words = Programs::check({first, call.words.end()});
    if (!words) return tl::unexpected(words.error());
    const auto signals = Signals::block({SIGINT, SIGTERM, SIGHUP});  // before the first thread
    if (!signals) return tl::unexpected(signals.error());
    const std::string id = random_name();
    const std::string lease = "claim/" + id;
    const LeaseKeeper keeper(*client,
                             {lease, call.text("as"), std::string(act_term_ms), {}, call.timeout});
    const auto granted = wait_for_grant(keeper, *signals);
    if (!granted) return tl::unexpected(granted.error());
    if (!*granted) return Exit::interrupted;
    const auto claimed = post_claim(call, *client, id);
    if (!claimed) return tl::unexpected(claimed.error());
    const auto end = run_tenant(
        *words, {std::string(claim_variable) + "=" + id, "STARLING_NODE=unix:" + client->path()},
        keeper, *signals);
    static_cast<void>(client->remove("/v1/claims/" + id, {}));  // else who wants it finds out
    if (!end) return tl::unexpected(end.error());
    return verdict_of(*end, lease, words->front());
}

std::string claims_text(const Value& document) {
    std::vector<std::vector<std::string>> rows{{"AGENT", "SINCE", "WHY", "WHAT", "CLAIM"}};
    for (const Value& claim : list_at(document, "items")) {
        std::string patterns;
        for (const Value& pattern : list_at(claim, "patterns")) {
            patterns += (patterns.empty() ? "" : ", ") + value_line(pattern);
        }
        const std::string reason = printable(text_at(claim, "reason"));
        rows.push_back({printable(text_at(claim, "agent")), text_at(claim, "since_at"),
                        reason.empty() ? "-" : reason, patterns, text_at(claim, "id")});
    }
    return rows.size() == 1 ? "nobody claims anything\n" : table_text(rows);
}

Result<Exit> claim_ls(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    return print(client->get("/v1/claims" + query_of({{"in", call.text("in")}})), terminal,
                 claims_text);
}

// ---- the hook

std::string this_program() {
    std::error_code error;
    const auto path = std::filesystem::read_symlink("/proc/self/exe", error);
    return error ? "starling" : path.string();
}

Result<Exit> hook_settings(const Invocation& /*call*/, Terminal& terminal) {
    const Value hook =
        Value::Map{{"type", "command"}, {"command", shell_word(this_program()) + " hook check"}};
    const Value entry =
        Value::Map{{"matcher", "Edit|MultiEdit|Write|NotebookEdit"}, {"hooks", Value::List{hook}}};
    const Value settings = Value::Map{{"hooks", Value::Map{{"PreToolUse", Value::List{entry}}}}};
    terminal.result(map_of(settings), [&] { return json_text(settings) + "\n"; });
    return Exit::ok;
}

// The name of the file in its project; empty: it is elsewhere.
std::string file_in(const Value& question) {
    const Value& input = at(question, "tool_input");
    std::string file = text_at(input, "file_path");
    if (file.empty()) file = text_at(input, "notebook_path");
    std::string folder = variable("CLAUDE_PROJECT_DIR");
    if (folder.empty()) folder = text_at(question, "cwd");
    if (file.empty()) return {};
    const auto place = std::filesystem::path(folder);
    const std::string name = (place / file).lexically_normal().lexically_relative(place).string();
    return name.starts_with("..") ? std::string() : name;
}

// Says nothing when the edit may go on, or when no node answers: an editor must not stand still.
Result<Exit> hook_check(const Invocation& call, Terminal& terminal) {
    const std::string text{std::istreambuf_iterator<char>(std::cin), {}};
    const auto question = json_value(text);
    const std::string file = question ? file_in(*question) : std::string();
    const auto client = client_for(call);
    if (file.empty() || !client) return Exit::ok;
    const auto claims =
        client->get("/v1/claims" + query_of({{"of", file}, {"in", call.text("in")}}));
    if (!claims) return Exit::ok;
    const std::string own = variable(claim_variable);
    for (const Value& claim : list_at(*claims, "items")) {
        if (text_at(claim, "id") == own || (!own.empty() && text_at(claim, "under") == own)) {
            continue;
        }
        const std::string reason = text_at(claim, "reason");
        const Value answer = Value::Map{
            {"hookSpecificOutput",
             Value::Map{{"hookEventName", "PreToolUse"},
                        {"permissionDecision", "deny"},
                        {"permissionDecisionReason",
                         fmt::format("{} works on {}{}; ask it, or take other files first",
                                     text_at(claim, "agent"), file,
                                     reason.empty() ? "" : " (" + reason + ")")}}}};
        terminal.result(map_of(answer), [&] { return json_text(answer) + "\n"; });
        break;
    }
    return Exit::ok;
}

const Option in_option{"in", "NAME", "the project that the paths belong to"};

const std::vector<Command> claim_table{
    {.name = "claim",
     .group = "agreement",
     .summary = "run a program while holding an advisory lock on paths",
     .usage = "PATTERN... -- CMD ARGS...",
     .words_max = 1024,
     .options = {{"as", "AGENT", "the agent that holds the claim"},
                 {"reason", "TEXT", "a human-readable reason"},
                 in_option,
                 {"under", "CLAIM", "the parent claim (default the claim of the calling program)"}},
     .examples = {"starling claim 'src/db/**' --as ann --reason 'schema change' -- make migrate"},
     .notes = "A pattern is a name, or FOLDER/** for a directory and everything in it. Either all "
              "patterns are claimed or none. Exit code 5: another agent has claimed one of them, "
              "and the program did not run; 1: the program failed. Child processes share the claim "
              "through STARLING_CLAIM.",
     .run = claim},
    {.name = "claim ls",
     .group = "agreement",
     .summary = "list claims and their holders",
     .options = {in_option},
     .examples = {"starling claim ls"},
     .run = claim_ls},
    {.name = "hook claude-code",
     .group = "models",
     .summary = "print settings that stop Claude Code from editing claimed files",
     .examples = {"starling hook claude-code > .claude/settings.json"},
     .run = hook_settings},
    {.name = "hook check",
     .group = "models",
     .summary = "check whether an editor may change a file",
     .options = {in_option},
     .examples = {"starling hook check < question.json"},
     .notes = "Reads the editor's request as JSON. Prints nothing if the file is not claimed.",
     .run = hook_check},
};

}  // namespace

std::span<const Command> claim_commands() {
    return claim_table;
}

}  // namespace starling::cli
