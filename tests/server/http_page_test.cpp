// docs/reference/http-responses.md lists every field of the responses.
// scripts/docs checks the routes and the links.
#include "server/common/places.hpp"
#include "server/common/words.hpp"
#include "server/documents/documents.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <regex>
#include <set>

namespace starling::cli::http_page_test {
namespace {

using Lines = std::vector<std::string>;
using Names = std::set<std::string>;

Lines page() {
    const auto root = environment_value("STARLING_SOURCE_DIR");
    REQUIRE(root);
    const auto text = read_text(*root + "/docs/reference/http-responses.md");
    REQUIRE(text);
    return split(*text, '\n');
}

// What stands in the first brackets of the pattern, wherever it fits.
Names matches(const std::string& text, const std::string& pattern) {
    Names found;
    const std::regex expression(pattern);
    for (auto each = std::sregex_iterator(text.begin(), text.end(), expression);
         each != std::sregex_iterator(); ++each) {
        found.insert((*each)[1]);
    }
    return found;
}

void add_names(const Value::Map& document, Names& names) {
    for (const auto& [name, unused] : document) names.insert(name);
}

template <class... Documents>
Names names_of(const Documents&... documents) {
    Names names;
    (add_names(document_of(documents), names), ...);
    return names;
}

// The names in the first cells of the table below a heading.
Names told_below(const Lines& lines, const std::string& heading) {
    Names names;
    const auto begin = std::ranges::find(lines, "### " + heading);
    const auto end = std::find_if(begin == lines.end() ? begin : begin + 1, lines.end(),
                                  [](const std::string& each) { return each.starts_with('#'); });
    for (auto line = begin; line != end; ++line) {
        if (!line->starts_with("| `")) continue;
        names.merge(matches(line->substr(0, line->find(" | ")), "`([a-z_]+)`"));
    }
    return names;
}

TEST_CASE("the page about HTTP explains each field of the answers", "[cli][http_page]") {
    const Lines lines = page();
    Entry siblings;
    siblings.type = KeyType::multi_value;
    Entry strict;
    strict.type = KeyType::strict;
    PastChange act;
    act.act = "began";
    Error refusal;
    refusal.agent = refusal.rule = "support";
    StateChange change;
    change.phase = Phase::change;
    MemberEvent event;
    event.phase = Phase::change;
    TaskInfo task;
    task.result.emplace();
    task.offer.emplace();
    const std::pair<const char*, Names> documents[]{
        {"Error", names_of(refusal)},
        {"Page", names_of(MemberPage{}, EntryPage{}, HistoryPage{}, TaskPage{}, AgentPage{})},
        {"Status", names_of(Status{})},
        {"Member", names_of(Member{})},
        {"Member event", names_of(event)},
        {"Agent", names_of(AttachedAgent{})},
        {"Written", names_of(Written{})},
        {"Entry", names_of(siblings, strict)},
        {"Conflict", names_of(Contest{})},
        {"State event", names_of(change)},
        {"Change", names_of(act)},
        {"Register", names_of(RegisterState{})},
        {"Lease", names_of(Lease{})},
        {"Decision", names_of(Decision{})},
        {"Vote", names_of(Vote{})},
        {"Task", names_of(task)},
        {"Attempt", names_of(TaskAttempt{})},
        {"Worker", names_of(WorkerInfo{})},
        {"Bid", names_of(Bid{})},
        {"Bid request", names_of(BidRequest{})},
        {"Bid entry", names_of(BidEntry{})},
        {"Report", names_of(TaskReport{})},
    };
    for (const auto& [heading, names] : documents) {
        INFO(heading);
        CHECK(told_below(lines, heading) == names);
    }
}

}  // namespace
}  // namespace starling::cli::http_page_test
