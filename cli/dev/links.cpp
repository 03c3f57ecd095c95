#include "cli/commands.hpp"
#include "cli/dev/selection.hpp"
#include "cli/terminal.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/http/client.hpp"

#include <fmt/format.h>

#include <chrono>
#include <string>
#include <vector>

namespace starling::cli {
namespace {

using std::chrono::milliseconds;

struct TrialNode {
    std::string name;
    std::string id;
    std::string socket;
};

Result<std::vector<TrialNode>> nodes_that_run(const Invocation& call) {
    const auto mesh = selected_running_dev(call);
    if (!mesh) return tl::unexpected(mesh.error());
    const auto answer = HttpClient(mesh->control, call.timeout).get("/v1/dev/nodes");
    if (!answer) return tl::unexpected(answer.error());
    std::vector<TrialNode> nodes;
    for (const Value& each : list_at(*answer, "items")) {
        if (number_at(each, "pid") == 0) continue;
        nodes.push_back({text_at(each, "name"), text_at(each, "id"), text_at(each, "socket")});
    }
    return nodes;
}

Result<TrialNode> node_named(const std::vector<TrialNode>& nodes, const std::string& word) {
    const std::string named = word.starts_with('@') ? "1" : word.substr(0, word.rfind('@'));
    const std::string name = parse_number(named) ? "dev-" + named : named;
    for (const TrialNode& node : nodes) {
        if (node.name == name) return node;
    }
    return failure(ErrorCode::not_found, "node_not_found",
                   "the dev mesh has no running node " + printable(name), "starling dev nodes");
}

// Each side gets the order about the other.
Result<void> order(const Invocation& call, const TrialNode& one, const TrialNode& other,
                   const Value::Map& disturbance) {
    for (const auto& [at, peer] : {std::pair{&one, &other}, std::pair{&other, &one}}) {
        Value::Map body = disturbance;
        body["peer"] = peer->id;
        const auto answer = HttpClient(at->socket, call.timeout).post("/v1/disturb", body);
        if (!answer) return tl::unexpected(answer.error());
    }
    return {};
}

// Between the node that the first word names and all others, or the one that `other` names.
Result<std::vector<std::string>> order_all(const Invocation& call, const std::string& other,
                                           const Value::Map& disturbance) {
    const auto nodes = nodes_that_run(call);
    if (!nodes) return tl::unexpected(nodes.error());
    const auto node = node_named(*nodes, call.words.front());
    if (!node) return tl::unexpected(node.error());
    std::vector<TrialNode> others = *nodes;
    if (!other.empty()) {
        const auto found = node_named(*nodes, other);
        if (!found) return tl::unexpected(found.error());
        if (found->name == node->name) {
            return failure(ErrorCode::invalid, "invalid", node->name + " has no link to itself",
                           "name two different nodes");
        }
        others = {*found};
    }
    std::vector<std::string> names;
    for (const TrialNode& each : others) {
        if (each.name == node->name) continue;
        const auto ordered = order(call, *node, each, disturbance);
        if (!ordered) return tl::unexpected(ordered.error());
        names.push_back(each.name);
    }
    return names;
}

Result<Value> lasts_of(const Invocation& call) {
    if (!call.has("for")) return Value(std::int64_t{0});
    const auto time = parse_duration(call.text("for"));
    if (time && time->count() > 0) return Value(std::int64_t{time->count()});
    return failure(ErrorCode::invalid, "bad_option", "--for must be a duration such as 7s or 1m",
                   fmt::format("starling help {}", call.command->name));
}

Result<Exit> told(const Invocation& call, Terminal& terminal, std::string_view done,
                  const Result<std::vector<std::string>>& others, const Value& lasts) {
    if (!others) return tl::unexpected(others.error());
    std::string names;
    Value::List items;
    for (const std::string& name : *others) {
        names += (names.empty() ? "" : ", ") + name;
        items.emplace_back(Value::Map{{"name", name}});
    }
    const std::int64_t ms = *lasts.as<std::int64_t>();
    terminal.result(
        {{"name", call.words.front()}, {"items", std::move(items)}, {"lasts_ms", lasts}}, [&] {
            const std::string end =
                ms == 0 ? "until starling dev heal" : "for " + duration_text(milliseconds(ms));
            return fmt::format("{} {} {} {}", call.words.front(), done, names, end);
        });
    return Exit::ok;
}

Result<Exit> dev_cut(const Invocation& call, Terminal& terminal) {
    const auto lasts = lasts_of(call);
    if (!lasts) return tl::unexpected(lasts.error());
    const std::string other = call.words.size() > 1 ? call.words[1] : "";
    const auto others = order_all(call, other, {{"cut", true}, {"lasts_ms", *lasts}});
    return told(call, terminal, "is partitioned from", others, *lasts);
}

Result<Exit> dev_slow(const Invocation& call, Terminal& terminal) {
    const auto lasts = lasts_of(call);
    if (!lasts) return tl::unexpected(lasts.error());
    const auto delay = parse_duration(call.words[2]);
    if (!delay) {
        return failure(ErrorCode::invalid, "invalid",
                       printable(call.words[2]) + " is not a valid duration, such as 30ms",
                       "starling help dev slow");
    }
    const auto others = order_all(
        call, call.words[1], {{"delay_ms", std::int64_t{delay->count()}}, {"lasts_ms", *lasts}});
    return told(call, terminal, fmt::format("has {} ms of added latency to", delay->count()),
                others, *lasts);
}

Result<Exit> dev_heal(const Invocation& call, Terminal& terminal) {
    const auto nodes = nodes_that_run(call);
    if (!nodes) return tl::unexpected(nodes.error());
    for (std::size_t i = 0; i < nodes->size(); ++i) {
        for (std::size_t j = i + 1; j < nodes->size(); ++j) {
            const auto ordered = order(call, (*nodes)[i], (*nodes)[j], {});
            if (!ordered) return tl::unexpected(ordered.error());
        }
    }
    terminal.result({{"nodes", static_cast<std::int64_t>(nodes->size())}},
                    [] { return "all links are restored"; });
    return Exit::ok;
}

const std::vector<Command> dev_link_table{
    {.name = "dev cut",
     .group = "run",
     .summary = "partition a dev node from all other nodes, or from one",
     .usage = "NODE [NODE]",
     .options = {{"for", "TIME", "how long the fault lasts (default until starling dev heal)"},
                 dev_name_option},
     .examples = {"starling dev cut dev-5 --for 7s", "starling dev cut dev-1 dev-2"},
     .notes = "The nodes keep running but drop all traffic between them. Root privileges are not "
              "required.",
     .run = dev_cut},
    {.name = "dev slow",
     .group = "run",
     .summary = "add latency between two nodes of the dev mesh",
     .usage = "NODE NODE TIME",
     .options = {{"for", "TIME", "how long the fault lasts (default until starling dev heal)"},
                 dev_name_option},
     .examples = {"starling dev slow dev-1 dev-2 30ms"},
     .notes = "The delay applies in each direction, so a round trip takes twice as long.",
     .run = dev_slow},
    {.name = "dev heal",
     .group = "run",
     .summary = "undo all dev cut and dev slow faults",
     .options = {dev_name_option},
     .examples = {"starling dev heal"},
     .run = dev_heal},
};

}  // namespace

std::span<const Command> dev_link_commands() {
    return dev_link_table;
}

}  // namespace starling::cli
