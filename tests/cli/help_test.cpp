// Completions, man pages, the command reference and the OpenAPI document have all that there is.
#include "cli/help/help.hpp"

#include "cli/commands.hpp"
#include "cli/help/conventions.hpp"
#include "server/common/json.hpp"
#include "server/common/places.hpp"
#include "server/routes/openapi/openapi.hpp"
#include "server/routes/routes.hpp"
#include "tests/cli/command_run.hpp"
#include "tests/server/test_place.hpp"

#include <fmt/format.h>

#include <filesystem>
#include <regex>
#include <set>

namespace starling::cli::help_test {
namespace {

std::string source(const std::string& path) {
    const auto root = environment_value("STARLING_SOURCE_DIR");
    REQUIRE(root);
    const auto text = read_text(*root + "/" + path);
    REQUIRE(text);
    return *text;
}

bool has(const std::string& text, std::string_view part) {
    return text.find(part) != std::string::npos;
}

TEST_CASE("the page about the command line has each exit code and each variable", "[cli][help]") {
    const std::string page = source("docs/reference/cli.md");
    std::size_t lines = 0;
    const auto check = [&](const std::string& line) {
        INFO("docs/reference/cli.md needs this line:\n" << line);
        CHECK(has(page, "\n" + line + "\n"));
        ++lines;
    };
    for (const ExitMeaning& each : exit_meanings()) {
        check(fmt::format("| {} | {} |", static_cast<int>(each.exit), each.meaning));
    }
    for (const auto table : {variables_read(), variables_set()}) {
        for (const Variable& each : table)
            check(fmt::format("| `{}` | {} |", each.name, each.meaning));
    }
    const std::regex row("\n\\| (?:[0-9]+|`[A-Z_]+`) \\|");
    CHECK(std::distance(std::sregex_iterator(page.begin(), page.end(), row), {}) ==
          static_cast<std::ptrdiff_t>(lines));
}

TEST_CASE("every exit code of an error is explained", "[cli][help]") {
    std::set<Exit> explained;
    for (const ExitMeaning& each : exit_meanings()) explained.insert(each.exit);
    for (const CatalogueEntry& entry : catalogue()) CHECK(explained.contains(entry.exit));
}

TEST_CASE("every variable that the sources name is explained", "[cli][help]") {
    std::set<std::string> explained;
    for (const auto table : {variables_read(), variables_set()}) {
        for (const Variable& each : table) explained.emplace(each.name);
    }
    const auto root = environment_value("STARLING_SOURCE_DIR");
    REQUIRE(root);
    const std::regex quoted("\"(STARLING_[A-Z]+(?:_[A-Z]+)*)");
    std::vector<std::filesystem::directory_entry> entries;
    for (const char* folder : {"/cli", "/server", "/features"}) {
        const std::filesystem::recursive_directory_iterator files(*root + folder);
        entries.insert(entries.end(), begin(files), end(files));
    }
    for (const auto& entry : entries) {
        if (entry.path().extension() != ".cpp") continue;
        const auto text = read_text(entry.path());
        REQUIRE(text);
        for (auto each = std::sregex_iterator(text->begin(), text->end(), quoted);
             each != std::sregex_iterator(); ++each) {
            INFO(entry.path());
            CHECK(explained.contains((*each)[1]));
        }
    }
}

TEST_CASE("each shell is offered every command and option", "[cli][help]") {
    for (const char* shell : {"bash", "zsh", "fish"}) {
        const auto script = completion_for(shell);
        REQUIRE(script);
        for (const Command& command : commands()) {
            INFO(shell << ' ' << command.name);
            const std::string last(command.name.substr(command.name.find(' ') + 1));
            CHECK(has(*script, last));
            for (const Option& option : command.options) CHECK(has(*script, option.name));
        }
    }
    CHECK_FALSE(completion_for("csh"));
}

TEST_CASE("man pages and completions are written as they lie below /usr/share", "[cli][help]") {
    const TestPlace place;
    CHECK(run({"man", "--out", place / "share"}).exit == Exit::ok);
    for (const Command& command : commands()) {
        const ManPage page = man_page(command);
        INFO(page.file);
        CHECK(read_text(place / "share/man/man1/" + page.file) == page.text);
        CHECK(has(page.text, ".SH EXAMPLES"));
    }
    for (const char* file : {"man/man1/starling.1", "zsh/site-functions/_starling",
                             "bash-completion/completions/starling"}) {
        CHECK(std::filesystem::exists(place / "share/" + file));
    }
}

TEST_CASE("the OpenAPI document has every route with its fields", "[cli][openapi]") {
    const auto printed = json_value(run({"openapi"}).out);
    REQUIRE(printed);
    CHECK(*printed == Value(openapi_document()));
    std::set<std::string> ids;
    for (const Route& route : routes()) {
        std::string method(route.method);
        for (char& letter : method) letter = static_cast<char>(std::tolower(letter));
        INFO(method << ' ' << route.path);
        const Value& operation = at(at(at(*printed, "paths"), route.path), method);
        CHECK(ids.insert(text_at(operation, "operationId")).second);
        const std::string text = json_text(operation);
        for (const Field& field : route.fields) {
            CHECK(has(text, fmt::format("\"{}\"", field.name)));
        }
    }
}

}  // namespace
}  // namespace starling::cli::help_test
