// Claims that last while a program runs, and the hook with which an editor checks them.
#include "cli/commands.hpp"

#include "cli/causes/traces.hpp"
#include "cli/client/asking.hpp"
#include "cli/client/remote.hpp"
#include "cli/exec/lease_keeper.hpp"
#include "cli/exec/leased_child.hpp"
#include "cli/exec/programs.hpp"
#include "cli/signals.hpp"
#include "server/common/json.hpp"
#include "server/common/places.hpp"
#include "server/common/random_name.hpp"
#include "server/common/words.hpp"
#include "server/documents/documents.hpp"
#include "server/http/message.hpp"
#include <starling/claim.hpp>
#include <starling/text_file.hpp>

#include <fmt/format.h>

#include <algorithm>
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
constexpr const char* project_variable = "CLAUDE_PROJECT_DIR";

std::string variable(const char* name) {
    const char* value = std::getenv(name);
    return value == nullptr ? "" : value;
}

// That of --under, else the one that this program runs in.
std::string outer_claim(const Invocation& call) {
    return call.has("under") ? call.text("under") : variable(claim_variable);
}

std::string working_folder() {
    std::error_code error;
    return std::filesystem::current_path(error).string();
}

LeaseWish claim_wish(const Invocation& call, const std::string& id) {
    const auto last = call.words.begin() + static_cast<std::ptrdiff_t>(call.own_words);
    const auto patterns =
        claim_paths({call.words.begin(), last}, working_folder(), variable(project_variable));
    return {"claim/" + id,
            "/v1/claims/" + id + "/hold",
            {{"patterns", texts_value(patterns)},
             {"agent", call.text("as")},
             {"reason", call.text("reason")},
             {"in", call.text("in")},
             {"under", outer_claim(call)},
             {"timeout_ms", timeout_value(call)}}};
}

Result<Exit> claim(const Invocation& call, Terminal& /*terminal*/) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto first = call.words.begin() + static_cast<std::ptrdiff_t>(call.own_words);
    if (call.own_words == 0 || first == call.words.end()) {
        return failure(ErrorCode::invalid, "missing_argument",
                       "claim needs at least one pattern, then -- and the program to run",
                       "starling help claim");
    }
    const auto words = Programs::check({first, call.words.end()});
    if (!words) return tl::unexpected(words.error());
    const auto signals = Signals::block({SIGINT, SIGTERM, SIGHUP});  // before the first thread
    if (!signals) return tl::unexpected(signals.error());
    trace_command(*client, call.text("as"),
                  call.has("reason") ? call.text("reason") : "runs a program under a claim");
    const std::string id = random_name();
    const LeaseKeeper keeper(*client, claim_wish(call, id));
    const auto granted = wait_for_grant(keeper, *signals);
    if (!granted) return tl::unexpected(granted.error());
    if (!*granted) return Exit::interrupted;
    const auto end = run_tenant(*words,
                                {std::string(claim_variable) + "=" + id,
                                 node_variable(client->path()), traceparent_variable()},
                                keeper, *signals);
    static_cast<void>(client->remove("/v1/claims/" + id, {}));  // else it ends with the stream
    if (!end) return tl::unexpected(end.error());
    return verdict_of(*end, "claim/" + id, words->front());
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
    return rows.size() == 1 ? "there are no claims\n" : table_text(rows);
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

// The option that selects this call's node. Settings are often shared, so they get no token.
Result<std::string> hook_node_option(const Invocation& call) {
    const std::string url = url_option(call);
    if (url.empty()) {
        const bool is_flag = call.has("node") && call.text("node") != variable("STARLING_NODE");
        return is_flag ? " --node " + shell_word(call.text("node")) : std::string();
    }
    std::error_code error;
    if (!std::filesystem::is_regular_file(url, error)) {
        return failure(ErrorCode::invalid, "bad_option",
                       "the hook needs its connection string in a file, so that the editor's "
                       "settings do not contain the token",
                       "save the string in a file outside the project, and pass --url FILE");
    }
    if (const auto opened = open_url(url); !opened) return tl::unexpected(opened.error());
    return " --url " + shell_word(std::filesystem::absolute(url, error).string());
}

Value hook_entry(const Invocation& call, const std::string& node_option) {
    std::string command = shell_word(this_program()) + " hook check" + node_option;
    for (const std::string option : {"as", "in"}) {
        if (call.has(option)) command += " --" + option + " " + shell_word(call.text(option));
    }
    const Value hook = Value::Map{{"type", "command"}, {"command", command}};
    return Value::Map{{"matcher", "Edit|MultiEdit|Write|NotebookEdit"},
                      {"hooks", Value::List{hook}}};
}

bool is_own_hook(const Value& hook) {
    const std::string command = text_at(hook, "command");
    const auto words = command.find(" hook check");
    return words != std::string::npos &&
           (command.starts_with(shell_word(this_program())) || command.find("starling") < words);
}

// Replaces the hook of an earlier installation, and keeps all other settings.
Result<Value> with_hook(const Value& settings, const Value& entry, const std::string& file) {
    const Value& hooks = at(settings, "hooks");
    const Value& before = at(hooks, "PreToolUse");
    if (settings.as<Value::Map>() == nullptr ||
        (!hooks.is_null() && hooks.as<Value::Map>() == nullptr) ||
        (!before.is_null() && before.as<Value::List>() == nullptr)) {
        return failure(ErrorCode::invalid, "invalid",
                       printable(file) + ": expected an object whose hooks.PreToolUse is a list",
                       "correct the file, then install the hook again");
    }
    Value::List entries;
    for (const Value& each : list_at(hooks, "PreToolUse")) {
        Value::List others = list_at(each, "hooks");
        if (std::erase_if(others, is_own_hook) == 0) {
            entries.push_back(each);
        } else if (!others.empty()) {
            Value::Map kept = map_of(each);
            kept["hooks"] = std::move(others);
            entries.emplace_back(std::move(kept));
        }
    }
    entries.push_back(entry);
    Value::Map events = hooks.is_null() ? Value::Map() : map_of(hooks);
    events["PreToolUse"] = std::move(entries);
    Value::Map all = map_of(settings);
    all["hooks"] = std::move(events);
    return Value(std::move(all));
}

Result<Exit> install_hook(const Invocation& call, const Value& entry, Terminal& terminal) {
    const std::string named =
        call.has("settings") ? call.text("settings") : ".claude/settings.json";
    std::error_code error;
    const auto real =
        std::filesystem::weakly_canonical(std::filesystem::absolute(named, error), error);
    const std::string file = error ? named : real.string();
    const auto status = std::filesystem::status(file, error);
    const auto text = std::filesystem::exists(status) ? read_text(file) : std::string();
    if (!text) return tl::unexpected(text.error());
    const bool is_blank = text->find_first_not_of(" \t\r\n") == std::string::npos;
    auto settings = json_value(is_blank ? "{}" : *text);
    if (!settings) settings.error().message = printable(file) + ": " + settings.error().message;
    if (settings) settings = with_hook(*settings, entry, file);
    if (!settings) return tl::unexpected(settings.error());
    std::filesystem::create_directories(real.parent_path(), error);
    const auto written = write_text_file(file, json_pages(*settings) + "\n");
    if (!written) return tl::unexpected(written.error());
    if (std::filesystem::exists(status)) {
        std::filesystem::permissions(file, status.permissions(), error);
    }
    terminal.result({{"file", file}}, [&] { return "installed the hook in " + printable(file); });
    return Exit::ok;
}

Result<Exit> hook_settings(const Invocation& call, Terminal& terminal) {
    const auto node_option = hook_node_option(call);
    if (!node_option) return tl::unexpected(node_option.error());
    const Value entry = hook_entry(call, *node_option);
    if (call.has("install") || call.has("settings")) return install_hook(call, entry, terminal);
    const Value settings = Value::Map{{"hooks", Value::Map{{"PreToolUse", Value::List{entry}}}}};
    terminal.result(map_of(settings), [&] { return json_text(settings) + "\n"; });
    return Exit::ok;
}

// The names under which the edited file may be claimed; none if it is outside the project.
std::vector<std::string> names_of_file(const Value& question) {
    const Value& input = at(question, "tool_input");
    std::string file = text_at(input, "file_path");
    if (file.empty()) file = text_at(input, "notebook_path");
    if (file.empty()) return {};
    std::string folder = text_at(question, "cwd");
    std::string project = variable(project_variable);
    if (project.empty()) project = folder.empty() ? working_folder() : folder;
    if (folder.empty()) folder = project;
    const auto path = std::filesystem::path(folder) / file;
    // A file may have a wildcard in its name, but then only a claim on a folder can cover it.
    std::string plain = path.string();
    std::ranges::replace_if(
        plain, [](char letter) { return letter == '*' || letter == '?'; }, '_');
    std::vector<std::string> names = claim_paths({plain}, project);
    const std::string written = path.lexically_normal().lexically_relative(project).string();
    if (std::ranges::find(names, written) == names.end()) names.push_back(written);
    std::erase_if(names, [](const std::string& name) {
        return name.empty() || name.starts_with('/') || name.starts_with("../");
    });
    return names;
}

// The hook must not block an editor. Its user must learn that claims do not protect the file.
Exit allow_unchecked_edit(const Error& why, Terminal& terminal) {
    const Value answer = Value::Map{
        {"systemMessage", "starling allowed this edit without checking claims: " + why.message}};
    terminal.result(map_of(answer), [&] { return json_text(answer) + "\n"; });
    return Exit::ok;
}

// Prints nothing if the file is not claimed.
Result<Exit> hook_check(const Invocation& call, Terminal& terminal) {
    const std::string text{std::istreambuf_iterator<char>(std::cin), {}};
    const auto question = json_value(text);
    if (!question) return allow_unchecked_edit(question.error(), terminal);
    const auto client = client_for(call);
    for (const std::string& file : names_of_file(*question)) {
        if (!client) return allow_unchecked_edit(client.error(), terminal);
        const auto claims =
            client->get("/v1/claims" + query_of({{"of", file},
                                                 {"in", call.text("in")},
                                                 {"against", variable(claim_variable)}}));
        if (!claims) return allow_unchecked_edit(claims.error(), terminal);
        for (const Value& claim : list_at(*claims, "items")) {
            const std::string agent = text_at(claim, "agent");
            if (call.has("as") && agent == call.text("as")) continue;
            const std::string reason = text_at(claim, "reason");
            const std::string why =
                fmt::format("{} has claimed {}{}; ask that agent, or edit other files first",
                            agent.empty() ? "another agent" : agent, file,
                            reason.empty() ? "" : " (" + reason + ")");
            const Value answer =
                Value::Map{{"hookSpecificOutput", Value::Map{{"hookEventName", "PreToolUse"},
                                                             {"permissionDecision", "deny"},
                                                             {"permissionDecisionReason", why}}}};
            terminal.result(map_of(answer), [&] { return json_text(answer) + "\n"; });
            return Exit::ok;
        }
    }
    return Exit::ok;
}

const Option editor_option{"as", "AGENT", "allow edits of the files that this agent has claimed"};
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
     .notes = "A pattern is a name, or FOLDER/ or FOLDER/** for a directory and everything in it. "
              "A path is also claimed under its name relative to the git work tree. Either all "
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
     .summary = "stop Claude Code from editing claimed files",
     .options = {{"install", "", "add the hook to .claude/settings.json instead of printing it"},
                 {"settings", "FILE", "add the hook to this file of settings"},
                 editor_option,
                 in_option},
     .examples = {"starling hook claude-code --install"},
     .notes = "Installing keeps all other settings and hooks in the file, and sorts its keys. "
              "The hook uses the --node or --url FILE of this command.",
     .run = hook_settings},
    {.name = "hook check",
     .group = "models",
     .summary = "check whether an editor may change a file",
     .options = {editor_option, in_option},
     .examples = {"starling hook check < question.json"},
     .notes = "Reads the editor's request as JSON. Prints nothing if the file is not claimed. If "
              "it cannot check, it allows the edit and prints a warning for the editor's user.",
     .run = hook_check},
};

}  // namespace

std::span<const Command> claim_commands() {
    return claim_table;
}

}  // namespace starling::cli
