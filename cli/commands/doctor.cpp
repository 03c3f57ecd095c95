// starling doctor: prints the findings of a node.
#include "cli/client/asking.hpp"
#include "cli/commands.hpp"
#include "cli/terminal.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"

#include <fmt/format.h>

namespace starling::cli {
namespace {

std::string findings_text(const Value& diagnosis) {
    std::string text;
    for (const Value& finding : list_at(diagnosis, "items")) {
        text += fmt::format("{:<9}{:<14}{}\n", printable(text_at(finding, "severity")),
                            printable(text_at(finding, "check")),
                            printable(text_at(finding, "message")));
        const std::string advice = text_at(finding, "advice");
        if (!advice.empty()) text += fmt::format("{:<23}-> {}\n", "", printable(advice));
    }
    return text;
}

Result<Exit> run_doctor(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto diagnosis = client->get("/v1/doctor");
    auto printed = print(diagnosis, terminal, findings_text);
    if (!diagnosis) return printed;
    const std::string severity = text_at(*diagnosis, "severity");
    const bool passes = severity == "ok" || (severity == "warning" && !call.has("strict"));
    return passes ? Exit::ok : Exit::failed;
}

const std::vector<Command> doctor_table{
    {.name = "doctor",
     .group = "look",
     .summary = "check a node and its mesh, and say what to do about each finding",
     .options = {{"strict", "", "also exit with 1 after a warning"}},
     .examples = {"starling doctor", "starling doctor --strict --node dev-2",
                  "starling doctor --json | jq '.items[] | select(.severity != \"ok\")'"},
     .notes =
         "The node checks its readiness, the connections to and from up to 32 other members, "
         "the quorum margin, and the clocks, disks and versions of the members that respond "
         "within 2 s. It also reports stuck tasks, and limits that count the share of a "
         "removed node. The exit code is 0 if it finds no problem, 1 if it finds one, and 3 if "
         "the node itself is unreachable.",
     .run = run_doctor},
};

}  // namespace

std::span<const Command> doctor_commands() {
    return doctor_table;
}

}  // namespace starling::cli
