#include "cli/help/conventions.hpp"

#include <array>

namespace starling::cli {
namespace {

constexpr auto exits = std::to_array<ExitMeaning>({
    {Exit::ok, "done"},
    {Exit::failed, "it failed; the message says why"},
    {Exit::usage, "the command line or a file it names cannot be right"},
    {Exit::unreachable, "no node answers"},
    {Exit::timed_out, "no answer in time; a change may still happen"},
    {Exit::precondition, "something else is there than the call expects: nothing changed"},
    {Exit::no_quorum, "too few voters can be reached"},
    {Exit::no_bidder, "a task was given up"},
    {Exit::not_permitted, "a key, a mode or a rule forbids it"},
    {Exit::invariant_broken, "a simulated run broke an invariant"},
    {Exit::interrupted, "it was interrupted"},
});

constexpr auto read_variables = std::to_array<Variable>({
    {"STARLING_NODE", "the node to ask, as --node"},
    {"STARLING_TIMEOUT", "how long to wait for an answer, as --timeout"},
    {"STARLING_OPTION", "any option of the command: STARLING_LOG_FILE is --log-file; a flag wins"},
    {"XDG_RUNTIME_DIR", "sockets lie in its folder starling; without it in starling-UID of TMPDIR"},
    {"XDG_STATE_HOME", "keys and journals lie in its folder starling (default ~/.local/state)"},
    {"TMPDIR", "the folder for what is temporary (default /tmp)"},
    {"CLAUDE_PROJECT_DIR", "the project whose files starling hook check is asked about"},
});

constexpr auto set_variables = std::to_array<Variable>({
    {"STARLING_EVENT_ID",
     "the id of the event or message, for a program of starling run --on or --on-mail"},
    {"STARLING_EVENT_SOURCE", "the source of that event; source and id together identify it"},
    {"STARLING_NODE", "the node that the command asked, so that the program asks the same"},
    {"STARLING_SOCKET", "the path of its socket"},
    {"STARLING_TASK_ID", "the task that the program does: what it offers is part of it"},
    {"STARLING_SKILL", "the skill that the task needs"},
    {"STARLING_BEHIND", "1 when its node does not have all that the offering node had seen"},
    {"STARLING_FENCE", "of the lease that is held while the program runs"},
    {"STARLING_CLAIM", "the claim that the program works within"},
    {"STARLING_RECORD", "the value of the key that an act is about, as JSON"},
});

}  // namespace

std::span<const ExitMeaning> exit_meanings() {
    return exits;
}

std::span<const Variable> variables_read() {
    return read_variables;
}

std::span<const Variable> variables_set() {
    return set_variables;
}

}  // namespace starling::cli
