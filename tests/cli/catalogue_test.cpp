#include "server/common/catalogue.hpp"

#include "cli/terminal.hpp"
#include "server/common/json.hpp"
#include "server/common/places.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <cctype>
#include <filesystem>
#include <map>
#include <regex>
#include <set>
#include <vector>

namespace starling::cli::catalogue_test {
namespace {

namespace fs = std::filesystem;

using Pair = std::pair<std::string, std::string>;  // a name, and the name of its ErrorCode
using Pairs = std::set<Pair>;

// The matches that begin with `word`. A search of whole files with std::regex is much slower.
std::vector<std::smatch> matches_at(const std::string& text, const std::string& word,
                                    const std::regex& pattern) {
    std::vector<std::smatch> found;
    for (auto at = text.find(word); at != std::string::npos; at = text.find(word, at + 1)) {
        const auto begin = text.begin() + static_cast<std::ptrdiff_t>(at);
        if (at > 0 &&
            (begin[-1] == '_' || std::isalnum(static_cast<unsigned char>(begin[-1])) != 0))
            continue;
        std::smatch match;
        if (std::regex_search(begin + static_cast<std::ptrdiff_t>(word.size()), text.end(), match,
                              pattern, std::regex_constants::match_continuous)) {
            found.push_back(match);
        }
    }
    return found;
}

// The function or lambda with a parameter `name` whose body `place` is in; empty if none is near.
std::string helper_around(const std::string& text, std::string::const_iterator place) {
    static const std::regex head(
        R"re((\w+)(?: = \[[^\]]*\])?\([^()]*(?:string|string_view|char\*)&? name[,)])re");
    const auto begin = place - std::min<std::ptrdiff_t>(place - text.begin(), 500);
    std::string helper;
    for (std::sregex_iterator each(begin, place, head), end; each != end; ++each)
        helper = (*each)[1];
    return helper;
}

// The pairs in the forms that the first test below lists. It misses a name that is computed.
Pairs pairs_in(const std::string& text) {
    static const std::regex names(
        R"re((\w+)(?:\s*: ErrorCode::(\w+))?,\s*(?:[^,;?"]*\?\s*"(\w+)"\s*:\s*)?"(\w+)"\s*,)re");
    static const std::regex passed_on(R"re((\w+),\s*(?:std::move\()?name\)?,)re");
    static const std::regex call(R"re(\(\s*(?:\w+,\s*)?"([a-z_0-9]+)",)re");
    Pairs pairs;
    std::ptrdiff_t read_until = 0;
    for (const std::smatch& each : matches_at(text, "ErrorCode::", names)) {
        if (each[0].first - text.begin() < read_until) continue;  // the second code of a choice
        read_until = each[0].second - text.begin();
        pairs.emplace(each[each[3].matched ? 3 : 4], each[1]);
        pairs.emplace(each[4], each[each[2].matched ? 2 : 1]);
    }
    Pairs helpers{{"field_error", "invalid"}};
    for (const std::smatch& each : matches_at(text, "ErrorCode::", passed_on))
        helpers.emplace(helper_around(text, each[0].first), each[1]);
    for (const auto& [helper, kind] : helpers) {
        if (helper.empty()) continue;
        for (const std::smatch& each : matches_at(text, helper, call)) pairs.emplace(each[1], kind);
    }
    return pairs;
}

// Each pair with one file that has it.
std::map<Pair, std::string> pairs_in_tree(const fs::path& root) {
    std::map<Pair, std::string> pairs;
    for (const char* folder : {"base", "include", "crdt", "gossip", "quorum", "auction", "node",
                               "features", "runtime", "journal", "sim", "server", "cli"}) {
        for (const auto& entry : fs::recursive_directory_iterator(root / folder)) {
            const std::string kind = entry.path().extension();
            if (kind != ".cpp" && kind != ".hpp") continue;
            const std::string text = read_text(entry.path()).value();
            for (const Pair& pair : pairs_in(text)) pairs.emplace(pair, entry.path());
        }
    }
    return pairs;
}

TEST_CASE("the search finds each form in which the sources make an error", "[cli][catalogue]") {
    CHECK(pairs_in(R"(failure(ErrorCode::invalid, "a", "");)") == Pairs{{"a", "invalid"}});
    CHECK(pairs_in(R"(field_error("a", "slots", "");)") == Pairs{{"a", "invalid"}});
    CHECK(pairs_in(R"({ErrorCode::failed, x == 1 ? "a" : "b", ""})") ==
          Pairs{{"a", "failed"}, {"b", "failed"}});
    CHECK(pairs_in(R"({x ? ErrorCode::unknown : ErrorCode::failed, "a", ""})") ==
          Pairs{{"a", "unknown"}, {"a", "failed"}});
    CHECK(pairs_in(R"({x ? ErrorCode::unknown : ErrorCode::failed, x ? "a" : "b", ""})") ==
          Pairs{{"a", "unknown"}, {"b", "failed"}});
    CHECK(pairs_in(R"(Error refuse(Call call, std::string name) {
                          return {ErrorCode::conflict, std::move(name), ""};
                      }
                      refuse(call, "a", ""); not_refuse("b", "");)") == Pairs{{"a", "conflict"}});
}

TEST_CASE("codes and names are unique, codes ascend", "[cli][catalogue]") {
    std::set<std::string_view> names;
    std::string_view last;
    for (const CatalogueEntry& entry : catalogue()) {
        INFO(entry.name);
        CHECK(last < entry.code);
        last = entry.code;
        CHECK(names.insert(entry.name).second);
        CHECK_FALSE(entry.meaning.empty());
        CHECK_FALSE(entry.next.empty());
    }
}

TEST_CASE("an entry is found by its code in any case and by its name", "[cli][catalogue]") {
    REQUIRE(entry_of(std::string_view("e202")) != nullptr);
    CHECK(entry_of(std::string_view("e202"))->name == "node_unreachable");
    CHECK(entry_of(std::string_view("node_unreachable"))->code == "E202");
    CHECK(entry_of(std::string_view("E999")) == nullptr);
}

TEST_CASE("an error of any code has an entry", "[cli][catalogue]") {
    for (const ErrorCode code : {ErrorCode::invalid, ErrorCode::not_found, ErrorCode::conflict,
                                 ErrorCode::no_quorum, ErrorCode::unknown, ErrorCode::overloaded,
                                 ErrorCode::would_deadlock, ErrorCode::failed}) {
        const Error error{code, "a name nobody knows", "", "", Changed::no};
        CHECK(entry_of(error).name == name_of(code));
    }
}

TEST_CASE("an error without a next step of its own has that of its entry", "[cli][catalogue]") {
    const Error bare{ErrorCode::invalid, "query_malformed", "max must be a number", "",
                     Changed::no};
    CHECK(text_at(Value(document_of(bare)), "hint") == entry_of(bare).next);
    CHECK(next_step({ErrorCode::invalid, "query_malformed", "", "do this", Changed::no}) ==
          "do this");
}

TEST_CASE("every error in the tree has the code that the catalogue gives its name",
          "[cli][catalogue][bulk]") {
    const auto root = environment_value("STARLING_SOURCE_DIR");
    REQUIRE(root);
    const auto pairs = pairs_in_tree(*root);
    CHECK(pairs.size() > 250);
    Pairs allowed;
    for (const CatalogueEntry& entry : catalogue())
        allowed.emplace(entry.name, name_of(entry.kind));
    for (const auto& [pair, file] : pairs) {
        INFO(file << " gives " << pair.first << " with ErrorCode::" << pair.second);
        CHECK(allowed.contains(pair));
    }
}

}  // namespace
}  // namespace starling::cli::catalogue_test
