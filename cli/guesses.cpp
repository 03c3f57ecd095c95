#include "cli/guesses.hpp"

#include <algorithm>

namespace starling::cli {

std::span<const Guess> guesses() {
    static const std::vector<Guess> all{
        {{"publish", "pub", "emit", "produce", "event send", "event emit"}, "event publish"},
        {{"events", "tail", "subscribe", "sub", "listen", "event watch"}, "event tail"},
        {{"groups", "consumers"}, "group ls"},
        {{"offer", "submit", "enqueue", "task submit", "task add", "task create", "task run"},
         "task offer"},
        {{"tasks", "jobs", "queue"}, "task ls"},
        {{"task get", "task status", "task logs"}, "task show"},
        {{"task wait"}, "task result"},
        {{"step"}, "task step"},
        {{"task checkpoint"}, "task save"},
        {{"bids", "task why"}, "task bids"},
        {{"cancel", "task kill", "task stop"}, "task cancel"},
        {{"dlq", "dlq ls"}, "dead ls"},
        {{"dlq show"}, "dead show"},
        {{"retry", "requeue", "task retry", "dead retry", "dlq requeue"}, "dead requeue"},
        {{"worker", "work", "consume", "exec"}, "run"},
        {{"mail send", "message", "msg"}, "send"},
        {{"messages", "mailbox"}, "mail ls"},
        {{"lock", "mutex", "flock"}, "lease run"},
        {{"unlock"}, "lease release"},
        {{"locks", "leases"}, "lease ls"},
        {{"claims"}, "claim ls"},
        {{"cas", "register set"}, "register cas"},
        {{"read", "cat"}, "get"},
        {{"write"}, "set"},
        {{"patch"}, "update"},
        {{"incr", "increment"}, "add"},
        {{"policy apply", "policy set"}, "apply"},
        {{"nodes", "peers", "node ls", "node list"}, "members"},
        {{"workers", "skills", "ps"}, "agents"},
        {{"info", "health", "ping", "node status"}, "status"},
        {{"up", "dev up", "dev start"}, "dev"},
        {{"dev ps", "dev status"}, "dev nodes"},
        {{"dev kill"}, "dev restart"},
        {{"dev down"}, "dev stop"},
        {{"dev reset", "dev clean"}, {}, "starling dev --reset starts a dev mesh without its data"},
        {{"dev partition"}, "dev cut"},
        {{"server", "daemon", "node start", "node run"}, "node"},
        {{"node stop"}, "leave"},
        {{"mcp serve", "mcp start"}, "mcp"},
        {{"start", "serve", "init"},
         {},
         "starling dev starts a three-node mesh on this machine; starling node starts one node"},
        {{"stop", "down", "shutdown"},
         {},
         "starling dev stop stops a dev mesh; starling leave, Ctrl-C or SIGTERM stops one node"},
        {{"logs", "dev logs", "dev log", "node logs"},
         {},
         "starling node logs to standard error or --log-file; starling dev writes a log file for "
         "each node below its data directory; starling event tail prints events"},
        {{"recover"}, "mesh recover"},
        {{"replay"},
         {},
         "python -m starling replay MODULE:AGENT checks new Python code against running tasks; "
         "starling sim replay repeats a simulation"},
    };
    return all;
}

const Guess* guess_for(std::string_view typed) {
    for (const Guess& guess : guesses()) {
        if (std::ranges::find(guess.typed, typed) != guess.typed.end()) return &guess;
    }
    return nullptr;
}

}  // namespace starling::cli
