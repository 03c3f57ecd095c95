#include "cli/help/conventions.hpp"

#include <array>

namespace starling::cli {
namespace {

constexpr auto exits = std::to_array<ExitMeaning>({
    {Exit::ok, "done"},
    {Exit::failed, "the command failed; the message says why"},
    {Exit::usage, "the command line, or a file that it names, is invalid"},
    {Exit::unreachable, "the node is unreachable"},
    {Exit::timed_out, "the request timed out; a write may still take effect"},
    {Exit::precondition, "a precondition failed; nothing changed"},
    {Exit::no_quorum, "a quorum of voters is not reachable"},
    {Exit::no_bidder, "a task was dead-lettered"},
    {Exit::not_permitted, "denied by a key, file permissions or the policy"},
    {Exit::invariant_broken, "a simulated run violated an invariant"},
    {Exit::retry_later, "in a program of starling run: the node is overloaded or has no quorum"},
    {Exit::interrupted, "the command was interrupted"},
});

constexpr auto read_variables = std::to_array<Variable>({
    {"STARLING_NODE", "the node to connect to, like --node"},
    {"STARLING_URL", "the connection string of a mesh on other machines, like --url"},
    {"STARLING_DEV", "the name of the dev mesh to use, as given to starling dev --name"},
    {"STARLING_TIMEOUT", "how long to wait for a response, like --timeout"},
    {"STARLING_OPTION",
     "sets most options: STARLING_LOG_FILE sets --log-file; flags take precedence"},
    {"TRACEPARENT", "the cause of what the command does, as a W3C traceparent"},
    {"XDG_RUNTIME_DIR",
     "sockets are in its starling subdirectory; if unset, in TMPDIR/starling-UID"},
    {"XDG_STATE_HOME",
     "keys and journals are in its starling subdirectory (default ~/.local/state)"},
    {"TMPDIR", "the directory for temporary files (default /tmp)"},
    {"TZDIR", "the database of time zones for schedules (default /usr/share/zoneinfo)"},
    {"NOTIFY_SOCKET", "where starling node reports its readiness and status to systemd"},
    {"WATCHDOG_USEC", "the period within which starling node reports its progress to systemd"},
    {"WATCHDOG_PID", "the process that WATCHDOG_USEC applies to"},
    {"CLAUDE_PROJECT_DIR", "the project directory for starling hook check"},
});

constexpr auto set_variables = std::to_array<Variable>({
    {"STARLING_EVENT_ID", "the id of the event or message, with starling run --on or --on-mail"},
    {"STARLING_EVENT_SOURCE", "the source of that event; source and id together identify it"},
    {"STARLING_NODE", "the node that the command uses, so that the program uses the same one"},
    {"STARLING_SOCKET", "the path of that node's socket; empty if the node is remote"},
    {"STARLING_TASK_ID", "the current task; tasks that the program offers become its subtasks"},
    {"STARLING_TASK_RUN", "how starling task step and the commands like it find their worker"},
    {"STARLING_STEP_NAME", "the step whose command runs, with starling task step"},
    {"STARLING_STEP_KEY", "the idempotency key of that step, for other systems"},
    {"STARLING_STEP_CONTEXT", "makes Starling's own calls inside that step idempotent"},
    {"STARLING_SKILL", "the skill that the task needs"},
    {"STARLING_SCHEDULED_AT", "the due time of a task that a schedule made; otherwise empty"},
    {"STARLING_FEATURE", "the feature to compute, with starling feature serve"},
    {"STARLING_SUBJECT", "the subject to compute it for"},
    {"STARLING_COMPUTATION", "that computation, which lends its slot to starling feature get"},
    {"STARLING_BEHIND", "1 if the node is missing writes that the submitting node had seen"},
    {"STARLING_FENCE", "the fencing token of the lease that is held while the program runs"},
    {"STARLING_CLAIM", "the claim that the program runs under"},
    {"STARLING_ACT", "the acts that the program runs in, so that its writes are their own"},
    {"STARLING_RECORD", "the value of the act's key, as JSON"},
    {"TRACEPARENT", "the step that started the program, and the cause of what the program does"},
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
