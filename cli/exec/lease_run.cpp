// `starling lease run`: a program that runs only while it holds a lease (leased_child.hpp).
#include "cli/causes/traces.hpp"
#include "cli/client/asking.hpp"
#include "cli/commands.hpp"
#include "cli/exec/lease_keeper.hpp"
#include "cli/exec/leased_child.hpp"
#include "cli/exec/programs.hpp"
#include "cli/signals.hpp"
#include "server/common/json.hpp"
#include "server/common/random_name.hpp"
#include "server/http/message.hpp"

#include <chrono>
#include <csignal>

namespace starling::cli {

using std::chrono::milliseconds;

Result<Exit> lease_run(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto term = duration_of(call, "term");
    const auto wait = duration_of(call, "wait");
    if (!term || !wait) return tl::unexpected(term ? wait.error() : term.error());
    auto words = Programs::check({call.words.begin() + 1, call.words.end()});
    if (!words) return tl::unexpected(words.error());
    const auto signals = Signals::block({SIGINT, SIGTERM, SIGHUP});  // before the first thread
    if (!signals) return tl::unexpected(signals.error());
    trace_command(*client, call.text("as"), "runs a program under the lease " + call.words[0]);
    const auto* patience = wait->as<std::int64_t>();
    const std::string name = percent_encoded(call.words[0]);
    const std::string query = query_of({{"session", random_name()},
                                        {"holder", call.text("as")},
                                        {"term_ms", json_text(*term)},
                                        {"timeout_ms", std::to_string(call.timeout.count())}});
    const LeaseKeeper keeper(*client, {.name = call.words[0],
                                       .target = "/v1/holds/" + name + query,
                                       .wait = milliseconds(patience == nullptr ? 0 : *patience)});
    const auto granted = wait_for_grant(keeper, *signals);
    if (!granted) return tl::unexpected(granted.error());
    if (!*granted) return Exit::interrupted;
    const std::uint64_t fence = keeper.fence();
    const auto end = run_tenant(*words,
                                {"STARLING_FENCE=" + std::to_string(fence),
                                 node_variable(client->path()), traceparent_variable()},
                                keeper, *signals);
    // The node also releases it when the stream ends, but the next command must find it free.
    static_cast<void>(
        client->post("/v1/leases/" + name + "/release", Value::Map{{"fence", fence}}));
    if (!end) return tl::unexpected(end.error());
    if (terminal.format() != Format::text) {
        terminal.result({{"lease", call.words[0]},
                         {"fence", static_cast<std::int64_t>(fence)},
                         {"lost", end->lost},
                         {"exit_code", std::int64_t{end->code}}},
                        [] { return std::string(); });
    }
    return verdict_of(*end, call.words[0], words->front());
}

}  // namespace starling::cli
