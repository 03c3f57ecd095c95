#include "cli/commands.hpp"

#include "cli/terminal.hpp"
#include "cli/texts.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/documents.hpp"
#include "server/documents/metrics.hpp"
#include "server/routes/routes.hpp"
#include "tests/cli/command_run.hpp"
#include "tests/server/test_place.hpp"

#include <algorithm>
#include <set>
#include <sstream>

namespace starling::cli::commands_test {
namespace {

// These talk to no node and end by themselves.
std::vector<std::vector<std::string>> local_commands() {
    std::vector<std::vector<std::string>> all{
        {"help"}, {"explain"}, {"sim", "run", "--nodes", "5", "--duration", "20s"}};
    for (const Command& command : commands()) {
        if (command.group == "about") all.push_back(example_words(command.examples.front()));
    }
    return all;
}

// These begin by asking a node.
bool asks_a_node(const Command& command) {
    static const std::set<std::string_view> groups{"look", "state", "work", "agreement"};
    static const std::set<std::string_view> asking{"leave", "invite", "mesh admit", "mesh show"};
    static const std::set<std::string_view> others{"run",
                                                   "feature serve",
                                                   "new",
                                                   "acp",
                                                   "load",
                                                   "bench registers",
                                                   "bench check",
                                                   "schedule next",
                                                   "task step",
                                                   "task save",
                                                   "task saved",
                                                   "task raise",
                                                   "task inputs",
                                                   "task feedback",
                                                   "task sleep",
                                                   "task wait-event",
                                                   "task ask-human",
                                                   "task lock",
                                                   "task unlock",
                                                   "task reserve",
                                                   "task settle",
                                                   "task charge",
                                                   "task usage",
                                                   "task decide"};
    return asking.contains(command.name) ||
           (groups.contains(command.group) && !others.contains(command.name));
}

// The first example of a command, for another node than it may name.
std::vector<std::string> example_for(const Command& command, const std::string& node) {
    auto words = example_words(command.examples.front());
    const auto named = std::ranges::find(words, "--node");
    if (named != words.end()) words.erase(named, named + 2);
    words.insert(std::ranges::find(words, "--"), {"--node", node});
    return words;
}

TEST_CASE("every command explains itself", "[cli][commands]") {
    for (const Command& command : commands()) {
        const std::string text = help_text(command);
        INFO(command.name);
        CHECK(text.find("usage: starling " + std::string(command.name)) != std::string::npos);
        CHECK(text.find(" \n") == std::string::npos);
        CHECK(text.find("--json") != std::string::npos);
        CHECK(text.find("examples") != std::string::npos);
        CHECK(help_text().find("  " + std::string(command.name) + " ") != std::string::npos);
    }
}

TEST_CASE("help fits on one screen and names only existing commands", "[cli][commands]") {
    constexpr std::size_t heading_width = 19;
    const std::string overview = run({"help"}).out;
    CHECK(std::ranges::count(overview, '\n') <= 23);  // and the prompt
    const std::size_t table = overview.find("Start a mesh");
    REQUIRE(table != std::string::npos);
    for (const auto& row :
         split(overview.substr(table, overview.find("\n\n", table) - table), '\n')) {
        for (std::string name : split(row.substr(heading_width), ',')) {
            name.erase(0, name.find_first_not_of(' '));
            INFO(name);
            CHECK(std::ranges::count(commands(), std::string_view(name), &Command::name) == 1);
        }
    }
    CHECK(run({"help", "--all"}).out == help_text());
}

TEST_CASE("help is wrapped at 80 columns, except for examples", "[cli][commands]") {
    std::string all = help_overview() + help_text();
    for (const Command& command : commands()) {
        const std::string text = help_text(command);
        all += text.substr(0, text.find("\nexamples\n"));
    }
    for (const std::string& line : split(all, '\n')) {
        INFO(line);
        CHECK(line.size() <= 80);
    }
}

TEST_CASE("every command answers --help and does nothing else", "[cli][commands]") {
    for (const Command& command : commands()) {
        INFO(command.name);
        auto words = split(command.name, ' ');
        words.emplace_back("--help");
        const Run told = run(words);
        CHECK(told.exit == Exit::ok);
        CHECK(told.out == help_text(command));
    }
}

TEST_CASE("what a command prints with --json is one JSON object of this API", "[cli][commands]") {
    for (auto words : local_commands()) {
        if (words.back() != "--json") words.emplace_back("--json");
        INFO(words.front());
        const auto document = json_value(run(words).out);
        REQUIRE(document);
        CHECK(text_at(*document, "apiVersion") == "starling/v1");
    }
}

TEST_CASE("every item of a result is one line of jsonl", "[cli][commands]") {
    std::istringstream lines(run({"explain", "-o", "jsonl"}).out);
    std::string line;
    std::size_t count = 0;
    while (std::getline(lines, line)) {
        REQUIRE(json_value(line));
        ++count;
    }
    CHECK(count == catalogue().size());
}

TEST_CASE("-o name prints names only", "[cli][commands]") {
    CHECK(run({"version", "-o", "name"}).out == "starling\n");
}

TEST_CASE("an error with --json is one JSON object on the other stream", "[cli][commands]") {
    const Run failed = run({"explain", "E99", "--json"});
    CHECK(failed.out.empty());
    const auto document = json_value(failed.err);
    REQUIRE(document);
    CHECK(text_at(*document, "name") == "unknown_code");
    CHECK(text_at(*document, "changed") == "no");
    CHECK(failed.exit == Exit::usage);
}

TEST_CASE("an error for people names code, next step and where to read on", "[cli][commands]") {
    CHECK(run({"explain", "E99"}).err ==
          "error E106: unknown error code or name E99\n  try: starling explain\n  see: starling "
          "explain "
          "E106\n");
}

TEST_CASE("a node that is not there is exit code 3 for every command that asks one",
          "[cli][commands]") {
    const TestPlace place;
    const std::string node = "unix:" + place / "none";
    for (const Command& command : commands()) {
        if (!asks_a_node(command)) continue;
        INFO(command.name);
        const Run failed = run(example_for(command, node));
        CHECK(failed.exit == Exit::unreachable);
        CHECK(failed.err.find(place / "none") != std::string::npos);
        CHECK(failed.err.find("try: starling dev") != std::string::npos);
    }
}

TEST_CASE("words that cannot be right are usage errors before any node is asked",
          "[cli][commands]") {
    const std::vector<std::vector<std::string>> wrong{
        {"set", "k", "1", "--type", "heap"},
        {"add", "k", "much"},
        {"register", "cas", "r"},
        {"register", "cas", "r", "1"},
        {"register", "cas", "r", "1", "--if-version", "new"},
        {"register", "cas", "r", "1", "--remove"},
        {"decide", "propose", "d", "q"},
    };
    for (auto words : wrong) {
        words.insert(words.end(), {"--node", "unix:/none"});
        INFO(words.front() + " " + words[1]);
        CHECK(run(words).exit == Exit::usage);
    }
}

TEST_CASE("a node named by host and port is a usage error with the next step", "[cli][commands]") {
    const Run failed = run({"members", "--node", "10.0.0.7:7848"});
    CHECK(failed.exit == Exit::usage);
    CHECK(failed.err.find("unix:PATH") != std::string::npos);
}

TEST_CASE("a table is as wide as its widest cells", "[cli][terminal]") {
    CHECK(table_text({{"A", "B"}, {"ë·", "x"}, {"1234", "y"}}) == "A     B\në·    x\n1234  y\n");
}

Metrics some_metrics() {
    Metrics metrics;
    metrics.counters = {{"gossip.member_dead", 2}, {"frames_sent", 7}};
    metrics.gauges = {{"members_alive", 5}};
    metrics.histograms = {
        {"award", {std::chrono::milliseconds(5)}, {1, 2}, std::chrono::milliseconds(1500)}};
    return metrics;
}

TEST_CASE("a simulated run refuses a load or faults that it cannot have", "[cli][sim]") {
    for (const char* option : {"--puts", "--tasks", "--cas", "--leases", "--decisions", "--edits",
                               "--crashes", "--partitions"}) {
        for (const char* value : {"-1", "many", "1000001"}) {
            INFO(option << ' ' << value);
            const Run refused = run({"sim", "run", std::string(option) + '=' + value});
            CHECK(refused.exit == Exit::usage);
            CHECK(refused.err.find(std::string(option).substr(2)) != std::string::npos);
        }
    }
}

TEST_CASE("metrics are Prometheus text", "[cli][show]") {
    const std::string text = metrics_text(some_metrics());
    CHECK(
        text.starts_with("# HELP starling_build_info Always 1; the labels name the version.\n"
                         "# TYPE starling_build_info gauge\n"
                         "starling_build_info{version=\""));
    CHECK(text.substr(text.find("\"} 1\n") + 5) ==
          "# HELP starling_events_total Internal events, by their name in the log.\n"
          "# TYPE starling_events_total counter\n"
          "starling_events_total{event=\"gossip.member_dead\"} 2\n"
          "# HELP starling_frames_sent_total Frames sent to other nodes.\n"
          "# TYPE starling_frames_sent_total counter\n"
          "starling_frames_sent_total 7\n"
          "# HELP starling_members_alive Live members, including this node.\n"
          "# TYPE starling_members_alive gauge\n"
          "starling_members_alive 5\n"
          "# HELP starling_award_seconds Time from the submission of a task to its assignment.\n"
          "# TYPE starling_award_seconds histogram\n"
          "starling_award_seconds_bucket{le=\"0.005000000\"} 1\n"
          "starling_award_seconds_bucket{le=\"+Inf\"} 3\n"
          "starling_award_seconds_sum 1.500000000\n"
          "starling_award_seconds_count 3\n");
}

TEST_CASE("a duration is exported only in seconds", "[cli][show]") {
    Metrics metrics;
    metrics.counters = {{"journal_busy_ns", 1'500'000'000}};
    const std::string text = metrics_text(metrics);
    CHECK(text.find("\nstarling_journal_busy_seconds_total 1.500000000\n") != std::string::npos);
    CHECK(text.find("_ns") == std::string::npos);
}

TEST_CASE("members are a table that ends with the mesh in a sentence", "[cli][show]") {
    Member ann;
    ann.id = std::string(64, 'a');
    ann.name = "ann";
    ann.addresses = {"10.0.0.5:7847"};
    ann.self = true;
    Member bob = ann;
    bob.name = "bob\x1b";
    bob.self = false;
    bob.state = MemberState::suspect;
    bob.last_heard = std::chrono::milliseconds(4100);
    const Value::List members{document_of(ann), document_of(bob)};
    Status status;
    status.mesh = std::string(64, 'b');
    status.mesh_name = "shop";
    status.suspect = 1;
    status.voters = 3;
    status.voters_available = status.voters_needed = 2;
    CHECK(members_text(members, Value(document_of(status))) ==
          "NODE     STATE    ADDR           ID        INC  VOTES  PATH  SEEN\n"
          "ann      alive    10.0.0.5:7847  aaaaaaaa  0    -      -     this node\n"
          "bob\\x1b  suspect  10.0.0.5:7847  aaaaaaaa  0    -      -     4.1s\n"
          "2 nodes · mesh shop (bbbbbbbb) · 1 suspect\n"
          "voters: 2 of 3 available, no more may fail\n");
}

TEST_CASE("members shows a path as direct only if it is known to be", "[cli][show]") {
    Status status;
    status.id = "aa";
    Member gateway;
    gateway.id = "bb";
    gateway.name = "gw";
    gateway.linked = true;
    Member far = gateway;
    far.id = "dd";
    far.name = "far";
    far.via = {"bb", "cc"};
    const auto shows = [&](std::string_view part) {
        const Value::List members{document_of(gateway), document_of(far)};
        return members_text(members, Value(document_of(status))).find(part) != std::string::npos;
    };
    CHECK(shows("direct"));
    CHECK(shows("via gw (3 hops)"));
    status.has_map = true;
    CHECK_FALSE(shows("direct"));
    gateway.hops = {{"aa", 100}};
    CHECK(shows("direct"));
    far.state = MemberState::dead;
    CHECK_FALSE(shows("via"));
}

TEST_CASE("the explanation of an unknown path names all that there are", "[cli][routes]") {
    const std::string explained = run({"explain", "E802"}).out;
    for (const Route& route : routes()) {
        CHECK(explained.find(route.path.substr(0, route.path.find("/{"))) != std::string::npos);
    }
}

}  // namespace
}  // namespace starling::cli::commands_test
