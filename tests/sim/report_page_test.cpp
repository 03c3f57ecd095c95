#include "sim/report/charts.hpp"
#include "sim/report/page.hpp"
#include "sim/report/svg.hpp"

#include <catch2/catch.hpp>

#include <string>

namespace starling::sim::report_page_test {
namespace {

using namespace std::chrono_literals;

bool contains(const std::string& text, std::string_view part) {
    return text.find(part) != std::string::npos;
}

Plan small_plan() {
    Options options;
    options.nodes = 3;
    options.seed = 5;
    options.duration = 20s;
    return *default_plan(options);
}

TEST_CASE("a run whose story is told is the run that is not told", "[sim][report]") {
    const Plan plan = small_plan();
    CHECK(run_and_tell(plan).report.trace_hash == run(plan).trace_hash);
}

TEST_CASE("a story knows every fault that struck, and its end", "[sim][report]") {
    const ToldRun told = run_and_tell(small_plan());
    REQUIRE_FALSE(told.story.strikes.empty());
    for (const Strike& strike : told.story.strikes) {
        CHECK(strike.from >= strike.fault.at);
        CHECK(strike.to <= told.story.ends);
    }
    CHECK(told.story.staleness.size() > 10);
    CHECK(told.story.wrong.size() == 3);
    CHECK(told.story.wrong[0].size() == 20);
}

TEST_CASE("a page has the verdict, the plan and the command, and loads nothing", "[sim][report]") {
    const std::string page = page_of(run_and_tell(small_plan()), "starling sim run a<b.plan");
    CHECK(contains(page, "every invariant held"));
    CHECK(contains(page, "starling sim run a&lt;b.plan"));
    CHECK(contains(page, "[run]"));
    for (const char* outside : {"http:", "https:", "src=", "url(", "@import"}) {
        CHECK_FALSE(contains(page, outside));
    }
}

TEST_CASE("what broke stands on the page", "[sim][report]") {
    ToldRun told = run_and_tell(small_plan());
    told.report.invariants["members_agree"] = {1, 1, Violation{1s, 0, "planted <here>"}};
    const std::string page = page_of(told, "again");
    CHECK(contains(page, "an invariant was violated"));
    CHECK(contains(page, "planted &lt;here&gt;"));
    CHECK(contains(page, R"("invariants":[{"name":"members_agree")"));
}

TEST_CASE("what had nothing to check is named apart from what held", "[sim][report]") {
    ToldRun told = run_and_tell(small_plan());
    told.report.invariants = {{"members_agree", {3, 0, {}}}, {"replicas_agree", {}}};
    const std::string page = page_of(told, "again");
    CHECK(contains(page, "3 checks of 1 invariant, 0 violated; 1 had nothing to check."));
    CHECK(contains(page, "<code>members_agree</code>"));
    CHECK(contains(page, "Nothing to check in this run: replicas_agree."));
}

TEST_CASE("figures are compared with their targets, and no samples are no success",
          "[sim][report]") {
    ToldRun told;
    told.story.bytes_sent = {0};
    told.story.staleness_by_period.healthy = {51ms};
    told.report.register_calls = {{0ms, 200ms}};
    const std::string page = page_of(told, "</script>");
    CHECK(contains(page, R"("value":"51","unit":"ms","note":"Over target of 50 ms","tone":"bad")"));
    CHECK(contains(page, R"("note":"Within target of 200 ms","tone":"ok")"));
    CHECK(contains(page, R"("note":"No samples; the target is 200 ms","tone":"")"));
    CHECK(contains(page, ">Context staleness (logarithmic)</text>"));
    CHECK(page.find("</script>") == page.rfind("</script>"));
}

TEST_CASE("the bar of a cancelled task ends when the task does", "[sim][report]") {
    Story story;
    story.ends = 40s;
    story.tasks.push_back({.offered = 1s, .awarded = {2s}, .started = 3s, .abandoned = 5s});
    const std::string chart = task_chart(story).svg;
    CHECK(contains(chart, "ended: 3 s to 5 s"));
    CHECK_FALSE(contains(chart, "to 40 s"));
}

ToldRun hundred_nodes_with(const std::vector<Fault>& faults) {
    ToldRun told;
    told.story.nodes = 100;
    told.story.ends = 30s;
    told.story.wrong.resize(100);
    told.story.bytes_sent.resize(100);
    for (const Fault& fault : faults) told.story.strikes.push_back({fault, 5s, 9s});
    return told;
}

Fault crash_of(std::uint32_t host) {
    Fault crash;
    crash.host = host;
    return crash;
}

TEST_CASE("the charts of a large mesh have the nodes with faults, and say what they omit",
          "[sim][report]") {
    Fault link;
    link.kind = FaultKind::cut;
    link.left = {70};
    link.right = {98};
    const ToldRun told = hundred_nodes_with({crash_of(89), link});
    for (const Picture& chart :
         {ribbon_chart(told.story), accuracy_chart(told.story), traffic_chart(told.story, true)}) {
        for (const char* name : {">node 61<", ">node 71<", ">node 90<", ">node 99<"}) {
            CHECK(contains(chart.svg, name));
        }
        CHECK_FALSE(contains(chart.svg, ">node 62<"));
    }
    CHECK(contains(ribbon_chart(told.story).svg, "crash at 5 s for 4 s"));
    CHECK(contains(page_of(told, ""), "It shows 64 of the 100 nodes, including all with a fault."));
}

TEST_CASE("the chart of faults grows until it has every node with a fault", "[sim][report]") {
    std::vector<Fault> crashes;
    for (std::uint32_t host = 20; host < 100; ++host) crashes.push_back(crash_of(host));
    const ToldRun told = hundred_nodes_with(crashes);
    const std::string chart = ribbon_chart(told.story).svg;
    for (const Fault& crash : crashes) {
        CHECK(contains(chart, ">node " + std::to_string(crash.host + 1) + "<"));
    }
    const std::string page = page_of(told, "");
    CHECK(contains(page, "It shows 80 of the 100 nodes, including all with a fault."));
    CHECK(contains(page, "each node sent. It shows 64 of the 100 nodes.<"));
}

TEST_CASE("a page says how long packets are lost", "[sim][report]") {
    ToldRun told = hundred_nodes_with({});
    told.report.plan.healed_at = 20s;
    told.report.plan.network.loss = 50'000;
    CHECK(contains(page_of(told, ""), "5% of the packets are lost until 20 s."));
}

TEST_CASE("a time is told in three digits", "[sim][report]") {
    CHECK(brief(0s) == "0");
    CHECK(brief(1500us) == "1.5 ms");
    CHECK(brief(40s) == "40 s");
    CHECK(brief(250us) == "250 us");
}

TEST_CASE("a count has thousands separators", "[sim][report]") {
    CHECK(with_commas(0) == "0");
    CHECK(with_commas(999) == "999");
    CHECK(with_commas(1000) == "1,000");
    CHECK(with_commas(123456789) == "123,456,789");
}

TEST_CASE("a percentile is the smallest sample that so many are not above", "[sim][report]") {
    const std::vector<Duration> samples = {1ms, 2ms, 3ms, 4ms};
    CHECK(percentile(samples, 50) == 2ms);
    CHECK(percentile(samples, 51) == 3ms);
    CHECK(percentile(samples, 100) == 4ms);
    CHECK_FALSE(percentile({}, 50));
}

TEST_CASE("text in a picture is no markup", "[sim][report]") {
    CHECK(escaped("<a href=\"x\">&") == "&lt;a href=&quot;x&quot;&gt;&amp;");
}

}  // namespace
}  // namespace starling::sim::report_page_test
