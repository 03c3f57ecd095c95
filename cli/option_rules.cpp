#include "cli/option_rules.hpp"

#include "base/field_error.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>

namespace starling::cli {
namespace {

constexpr auto commands_in_task = std::to_array<std::string_view>(
    {"task step", "task raise", "task save", "task saved", "task inputs", "task feedback",
     "task sleep", "task wait-event", "task ask-human", "task lock", "task unlock", "task reserve",
     "task settle", "task usage", "task decide"});

std::vector<OptionRule> command_rules() {
    return {
        {{"run"},
         {"skill"},
         OptionRule::excludes,
         {"on", "on-mail"},
         "start one starling run for each"},
        {{"run"}, {"on"}, OptionRule::excludes, {"on-mail"}, "start one starling run for each"},
        {{"run"},
         {"vote", "on-conflict"},
         OptionRule::excludes,
         {"skill", "on", "on-mail", "acp"},
         "start one starling run for each"},
        {{"run"},
         {"vote"},
         OptionRule::excludes,
         {"on-conflict"},
         "start one starling run for each"},
        {{"run"}, {"group", "out", "unordered"}, OptionRule::needs, {"on"}},
        {{"run"}, {"keep"}, OptionRule::needs, {"on", "on-mail"}},
        {{"run"}, {"attempts", "backoff"}, OptionRule::needs, {"skill", "on", "on-mail"}},
        {{"run"},
         {"slots"},
         OptionRule::excludes,
         {"on-mail"},
         "messages are handled one at a time"},
        {{"run"}, {"acp"}, OptionRule::excludes, {"on", "on-mail"}, "use it with --skill"},
        {{"run"}, {"allow-tools"}, OptionRule::needs, {"acp"}},
        {{"get", "register get", "feature get", "task saved", "task inputs", "task wait-event"},
         {"json-value"},
         OptionRule::excludes,
         {"raw", "json"}},
        {{"get", "register get", "feature get", "task offer", "task result", "task saved",
          "task inputs", "task wait-event"},
         {"raw"},
         OptionRule::excludes,
         {"json"}},
        {{"run"},
         {"description", "label", "bid", "bid-with", "suspend-after", "retry-for", "revision",
          "changed", "repeatable"},
         OptionRule::needs,
         {"skill"}},
        {{"task step"}, {"repeatable"}, OptionRule::excludes, {"not-repeatable"}},
        {{"run"}, {"bid"}, OptionRule::excludes, {"bid-with"}, "a bid is either fixed or computed"},
        {{"register cas"},
         {"text", "json-value", "bytes", "raw"},
         OptionRule::excludes,
         {"remove"}},
        {{"cluster up", "cluster status", "cluster down"},
         {"hostfile"},
         OptionRule::excludes,
         {"hosts"}},
        {{"schedule set"}, {"every"}, OptionRule::excludes, {"cron", "tz"}},
        {{"conflict resolve"}, {"take"}, OptionRule::excludes, {"value"}},
        {{"event publish"}, {"wait"}, OptionRule::needs, {"seen-by"}},
        {{"why"}, {"collector"}, OptionRule::needs, {"otlp"}},
        {{"map"}, {"graph"}, OptionRule::excludes, {"json"}},
        {{"wait"}, {"since"}, OptionRule::needs, {"key"}},
        {{"mcp", "mcp config"}, {"allow-policy"}, OptionRule::excludes, {"read-only"}},
        {{"dev"}, {"as"}, OptionRule::excludes, {"no-console"}},
        {{"members"}, {"once"}, OptionRule::needs, {"watch"}},
        {{"bench registers"}, {"restart-after"}, OptionRule::needs, {"kill-every"}},
        {{"join"},
         {"name", "http", "tcp", "trials", "history-size", "history-age", "events-age",
          "causes-size", "causes-age", "drain", "log", "log-file"},
         OptionRule::excludes,
         {"no-run"},
         "pass it to starling node instead"},
    };
}

std::vector<OptionRule> node_option_rules() {
    return {
        {{"node"}, {"secret-file", "peers", "lan"}, OptionRule::excludes, {"mesh"}},
        {{"node"}, {"advertise", "relay"}, OptionRule::excludes, {"via"}},
        {{"node"}, {"join-timeout"}, OptionRule::needs, {"peers", "lan"}},
        {{"cluster secret"}, {"found"}, OptionRule::needs, {"out"}},
    };
}

std::vector<OptionRule> task_option_rules() {
    const std::vector<std::string_view> shows{"task show", "dead show"};
    return {
        {{"decide ask", "task decide"},
         {"default", "human-within", "to"},
         OptionRule::needs,
         {"human"}},
        {{"task offer"}, {"raw"}, OptionRule::needs, {"wait", "name"}, "it formats the result"},
        {{"task offer"}, {"if-dead", "source"}, OptionRule::needs, {"id"}},
        {{"task offer"}, {"no-quorum"}, OptionRule::excludes, {"name"}, "a step needs a quorum"},
        {{"task offer"}, {"when"}, OptionRule::needs, {"after"}},
        {{"task offer"}, {"id"}, OptionRule::excludes, {"name"}, "the node chooses the key"},
        {{"task offer"}, {"timeout"}, OptionRule::excludes, {"name"}, "use --within"},
        {{"dead requeue"}, {"dependents", "from-step"}, OptionRule::excludes, {"all"}},
        {{"get"}, {"type"}, OptionRule::excludes, {"snapshot"}},
        {{"task step"}, {"backoff"}, OptionRule::needs, {"attempts"}},
        {shows, {"raw", "json-value"}, OptionRule::needs, {"step"}},
        {shows, {"raw", "json-value"}, OptionRule::excludes, {"json"}},
        {shows, {"json-value"}, OptionRule::excludes, {"raw"}},
        {{commands_in_task.begin(), commands_in_task.end()},
         {"timeout"},
         OptionRule::unused,
         {},
         "it waits for the node as long as the task runs"},
    };
}

std::vector<OptionRule> common_rules() {
    return {
        {{"node", "join"},
         {"node"},
         OptionRule::unused,
         {},
         "--name names the node that it starts"},
        {{"cluster up", "cluster status", "cluster down"},
         {"node", "url"},
         OptionRule::unused,
         {},
         "--hosts selects the nodes"},
        {{"dev", "sim run", "sim sweep", "sim scale"},
         {"node"},
         OptionRule::unused,
         {},
         "--nodes sets the number of nodes"},
        {{"dev nodes", "dev restart", "dev cut", "dev slow", "dev heal", "dev stop"},
         {"node"},
         OptionRule::unused,
         {},
         "--name selects the dev mesh"},
        {{"export"}, {"node", "timeout"}, OptionRule::excludes, {"backup"}},
        {{"id new", "id show", "mesh init", "restore", "journal check", "bench check", "new",
          "sim check", "sim replay", "sim diff", "sim shrink", "sim report", "sim bench",
          "sim serve", "sim library", "sim draw", "hook claude-code", "dev ls", "cluster secret"},
         {"node", "timeout"},
         OptionRule::unused,
         {},
         "it sends no request to a node"},
        {{"dev", "sim run", "sim sweep", "sim scale", "mcp config"},
         {"timeout"},
         OptionRule::unused,
         {},
         "it is the timeout of a request to a node"},
    };
}

// Whether the result of the command has no name for `-o name` to print.
bool is_nameless(const Invocation& call) {
    constexpr auto nameless = std::to_array<std::string_view>(
        {"apply",     "policy show", "export",      "import",        "act",        "claim",
         "invite",    "new",         "openapi",     "backup",        "restore",    "journal check",
         "dev heal",  "load",        "acp",         "mcp",           "mcp config", "cluster secret",
         "task save", "task saved",  "task inputs", "task feedback", "transact"});
    const std::string_view name = call.command->name;
    const auto is_under = [&](std::string_view word) { return name.starts_with(word); };
    return std::ranges::find(nameless, name) != nameless.end() || is_under("sim ") ||
           is_under("bench ") || is_under("hook ") || is_under("mesh ");
}

bool is_listed_in(std::span<const std::string_view> names, std::string_view name) {
    return std::ranges::find(names, name) != names.end();
}

// Spelling out a default changes nothing, so it is always allowed.
bool has_default_value(const Invocation& call, std::string_view name) {
    // It has no fallback, because setting it also limits the events.
    if (name == "history-size") return call.text(name) == "256M";
    const auto& options = call.command->options;
    const auto option = std::ranges::find(options, name, &Option::name);
    return option != options.end() && !option->fallback.empty() &&
           option->fallback == call.text(name);
}

// How `other` is written in a message; empty if the call does not have it.
std::string written_as(const Invocation& call, std::string_view other) {
    if (other == "json" && !call.has(other) && call.format != Format::text) {
        return "--output " + call.text("output");
    }
    return call.has(other) ? fmt::format("--{}", other) : std::string();
}

// Completes "--option has no effect ..."; empty if the rule is satisfied.
std::string violation_of(const OptionRule& rule, const Invocation& call) {
    if (rule.kind == OptionRule::unused) return fmt::format("on starling {}", call.command->name);
    std::string missing;
    for (const std::string_view other : rule.others) {
        const std::string written = written_as(call, other);
        if (!written.empty()) return rule.kind == OptionRule::excludes ? "with " + written : "";
        missing += fmt::format("{} --{}", missing.empty() ? "without" : " or", other);
    }
    return rule.kind == OptionRule::needs ? missing : "";
}

}  // namespace

std::span<const OptionRule> option_rules() {
    static const std::vector<OptionRule> all = [] {
        std::vector<OptionRule> rules = command_rules();
        std::ranges::move(node_option_rules(), std::back_inserter(rules));
        std::ranges::move(task_option_rules(), std::back_inserter(rules));
        std::ranges::move(common_rules(), std::back_inserter(rules));
        return rules;
    }();
    return all;
}

std::optional<Error> ineffective_option(
    const Invocation& call, std::span<const std::string_view> flags,
    const std::function<std::string(std::string_view)>& written) {
    if (call.help) return std::nullopt;
    const auto no_effect = [&](std::string_view option, std::string_view where,
                               std::string_view why = {}) {
        return field_error("bad_option", std::string(option),
                           fmt::format("{} has no effect {}{}{}", written(option), where,
                                       why.empty() ? "" : "; ", why),
                           fmt::format("starling help {}", call.command->name));
    };
    if (is_listed_in(flags, "output") && is_listed_in(flags, "json") &&
        call.text("output") != "json") {
        return no_effect("output", "with --json");
    }
    if (is_listed_in(flags, "output") && call.format == Format::name && is_nameless(call)) {
        return no_effect("output name", fmt::format("on starling {}", call.command->name),
                         "its result has no name, use --json");
    }
    if (is_listed_in(flags, "verbose") && is_listed_in(flags, "quiet")) {
        return no_effect("verbose", "with --quiet");
    }
    if (call.command->name == "man" && is_listed_in(flags, "out") && !call.words.empty()) {
        return Error{ErrorCode::invalid, "bad_option",
                     "--out writes all pages and takes no command name", "starling help man",
                     Changed::no};
    }
    if (call.command->name == "help" && is_listed_in(flags, "all") && !call.words.empty()) {
        return no_effect("all", "with a command name");
    }
    for (const OptionRule& rule : option_rules()) {
        if (!is_listed_in(rule.commands, call.command->name)) continue;
        for (const std::string_view option : rule.options) {
            if (!is_listed_in(flags, option) || has_default_value(call, option)) continue;
            const std::string where = violation_of(rule, call);
            if (!where.empty()) return no_effect(option, where, rule.why);
        }
    }
    return std::nullopt;
}

std::string unused_node_warning(const Invocation& call, std::span<const std::string_view> flags) {
    const Command& command = *call.command;
    const bool describes_program = command.group == "about" || command.name == "openapi";
    const std::string_view option = is_listed_in(flags, "node") ? "node" : "url";
    if (describes_program && is_listed_in(flags, option)) {
        return fmt::format("--{} has no effect on starling {}; it sends no request to a node",
                           option, command.name);
    }
    const bool is_in_task = is_listed_in(commands_in_task, command.name) ||
                            (command.name == "task offer" && call.has("name"));
    if (is_in_task && is_listed_in(flags, option)) {
        return fmt::format("--{} has no effect; a step goes to the node of its task's worker",
                           option);
    }
    const bool has_both = is_listed_in(flags, "node") && is_listed_in(flags, "url");
    return has_both ? "--url has no effect with --node" : "";
}

}  // namespace starling::cli
