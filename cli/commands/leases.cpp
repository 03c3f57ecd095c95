#include "cli/client/asking.hpp"
#include "cli/commands.hpp"
#include "cli/local_nodes.hpp"
#include "cli/texts.hpp"
#include "server/common/json.hpp"
#include "server/common/random_name.hpp"
#include "server/common/words.hpp"
#include "server/documents/documents.hpp"
#include "server/http/message.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <thread>

namespace starling::cli {
namespace {

using namespace std::chrono_literals;
using std::chrono::milliseconds;
using Clock = std::chrono::steady_clock;

// One request waits so long at most: a node learns late that its client is gone.
constexpr milliseconds wait_of_one_request = 5s;
constexpr milliseconds ask_again_after = 200ms;

std::string lease_path(const Invocation& call) {
    return "/v1/leases/" + percent_encoded(call.words[0]);
}

// Whether who waits for a lease asks again after this.
bool may_pass(const Error& error) {
    constexpr std::array names{"not_applied",      "no_quorum",    "overloaded",
                               "timed_out",        "unknown",      "connection_lost",
                               "node_unreachable", "disk_stalled", "commit_stalled"};
    return std::ranges::find(names, error.name) != names.end();
}

// A lost answer does no harm: every request names the same session.
Result<Exit> lease_acquire(const Invocation& call, Terminal& terminal) {
    const auto term = duration_of(call, "term");
    const auto wait = duration_of(call, "wait");
    if (!term || !wait) return tl::unexpected(term ? wait.error() : term.error());
    const auto socket = node_socket(call);
    if (!socket) return tl::unexpected(socket.error());
    const auto* patience = wait->as<std::int64_t>();
    const auto until = Clock::now() + milliseconds(patience == nullptr ? 0 : *patience);
    const std::string session = random_name();
    while (true) {
        const auto left = std::chrono::ceil<milliseconds>(until - Clock::now());
        const milliseconds now = std::clamp(left, 0ms, wait_of_one_request);
        const HttpClient client(*socket, call.timeout + now + 500ms, !call.timeout_given);
        const auto answer = client.post(lease_path(call) + "/acquire",
                                        Value::Map{{"holder", call.text("as")},
                                                   {"session", session},
                                                   {"term_ms", *term},
                                                   {"wait_ms", std::int64_t{now.count()}},
                                                   {"timeout_ms", timeout_value(call)}});
        if (answer || Clock::now() >= until || !may_pass(answer.error())) {
            return print_named(client, answer, terminal, lease_text);
        }
        std::this_thread::sleep_for(ask_again_after);
    }
}

// Renews or releases.
Result<Exit> change_lease(const Invocation& call, Terminal& terminal, const std::string& action,
                          Value::Map body) {
    const auto fence = parse_number(call.words[1]);
    if (!fence || *fence > INT64_MAX) {
        return failure(ErrorCode::invalid, "invalid",
                       printable(call.words[1]) + " is not a valid fencing token",
                       "starling lease show " + printable(call.words[0]));
    }
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    body["fence"] = static_cast<std::int64_t>(*fence);
    body["timeout_ms"] = timeout_value(call);
    const auto answer = client->post(lease_path(call) + "/" + action, Value(std::move(body)));
    return print_named(*client, answer, terminal, lease_text);
}

Result<Exit> lease_renew(const Invocation& call, Terminal& terminal) {
    const auto term = duration_of(call, "term");
    if (!term) return tl::unexpected(term.error());
    return change_lease(call, terminal, "renew", {{"term_ms", *term}});
}

Result<Exit> lease_release(const Invocation& call, Terminal& terminal) {
    return change_lease(call, terminal, "release", {});
}

Result<Exit> lease_show(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto answer =
        client->get(fmt::format("{}?timeout_ms={}", lease_path(call), call.timeout.count()));
    return print_named(*client, answer, terminal, lease_text);
}

constexpr Option holder_option{"as", "AGENT", "the agent name to display"};
constexpr Option wait_option{"wait", "TIME", "how long to wait for the lease to become available"};

const std::vector<Command> lease_table{
    {.name = "lease run",
     .group = "agreement",
     .summary = "run a program while holding a lease",
     .usage = "NAME -- CMD ARGS...",
     .words_max = 1024,
     .options = {{"term", "TIME", "lease duration (TTL) if this machine fails, 100ms to 1h", "15s"},
                 wait_option,
                 holder_option},
     .examples = {"starling lease run nightly -- sh backup.sh",
                  "starling lease run deploy --wait 10m -- make deploy"},
     .notes = "The environment has STARLING_FENCE, a fencing token that increases with each "
              "holder. The lease is renewed until the program and all processes that it started "
              "have exited, and survives a node restart. If the lease is lost, they receive "
              "SIGTERM, then SIGKILL 2 s later. Exit code 5: the lease has another holder, and the "
              "program did not run; 1: the program failed, and the message has its exit code.",
     .run = lease_run},
    {.name = "lease acquire",
     .group = "agreement",
     .summary = "acquire a lease",
     .usage = "NAME",
     .options = {{"term", "TIME", "lease duration (TTL), 100ms to 1h", "10s"},
                 wait_option,
                 holder_option},
     .examples = {"starling lease acquire printer --term 30s --as press-1",
                  "starling lease acquire printer --wait 1m"},
     .notes = "Each call is a separate holder, so a second call fails with exit code 5 until the "
              "first lease expires or is released. Use the fencing token to renew the lease. The "
              "token increases with each holder; pass it to the systems that you write to.",
     .run = lease_acquire},
    {.name = "lease renew",
     .group = "agreement",
     .summary = "renew a lease",
     .usage = "NAME FENCE",
     .options = {{"term", "TIME", "lease duration (default unchanged)"}},
     .examples = {"starling lease renew printer 4"},
     .run = lease_renew},
    {.name = "lease release",
     .group = "agreement",
     .summary = "release a lease",
     .usage = "NAME FENCE",
     .examples = {"starling lease release printer 4"},
     .run = lease_release},
    {.name = "lease show",
     .group = "agreement",
     .summary = "show the holder of a lease",
     .usage = "NAME",
     .examples = {"starling lease show printer"},
     .run = lease_show},
    {.name = "lease ls",
     .group = "agreement",
     .summary = "list held leases and their holders",
     .usage = "[PREFIX]",
     .options = {{"limit", "N", "show at most N items (default all)"}},
     .examples = {"starling lease ls", "starling lease ls nightly/ --json"},
     .notes = "LEFT is known only for leases held through the selected node. To list the leases of "
              "acts and claims, use the prefix act/ or claim/.",
     .run = lease_ls},
};

}  // namespace

std::span<const Command> lease_commands() {
    return lease_table;
}

}  // namespace starling::cli
