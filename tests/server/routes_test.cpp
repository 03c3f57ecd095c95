#include "server/routes/routes.hpp"

#include "server/common/catalogue.hpp"
#include "server/common/json.hpp"
#include "server/common/places.hpp"
#include "tests/server/served_alone.hpp"
#include "tests/support/effort.hpp"

#include <filesystem>
#include <regex>
#include <set>
#include <vector>

namespace starling::cli::routes_test {
namespace {

std::string target_of(const Route& route) {
    static const std::regex parameter("\\{[a-z]+\\}");
    return std::regex_replace(std::string(route.path), parameter, "x");
}

Value sample_of(Field::Kind kind) {
    if (kind == Field::maps || kind == Field::texts) return Value::List{};
    return kind == Field::text ? Value("x") : Value(1);
}

constexpr std::string_view stranger = "~";  // no field is called so, and it is behind all that are

// Asks for what the row must be told, this field, and one that nobody takes: nothing happens.
std::string complaint_about(const ServedAlone& served, const Route& route,
                            const std::string& field) {
    if (route.method == "GET") {
        const std::string more = field.empty() ? "" : field + "=&";
        return served.ask("GET", target_of(route) + "?" + more + std::string(stranger) + "=1")
            .message;
    }
    Value::Map body{{std::string(stranger), 1}};
    for (const Field& each : route.fields) {
        body[std::string(each.name)] =
            each.need == Field::required ? sample_of(each.kind) : Value();
    }
    if (!field.empty()) body.try_emplace(field);
    return served.ask(route.method, target_of(route), json_text(body)).message;
}

std::string unknown(std::string_view field) {
    return "unknown field " + std::string(field);
}

// The fields of all rows, and every word in quotes in the sources of the handlers: what a handler
// takes is among them.
std::set<std::string> possible_fields() {
    static const std::regex quoted("\"([a-z][a-z_]*)\"");
    std::set<std::string> words;
    for (const Route& route : routes()) {
        for (const Field& field : route.fields) words.emplace(field.name);
    }
    const auto root = environment_value("STARLING_SOURCE_DIR");
    REQUIRE(root);
    std::vector<std::filesystem::directory_entry> entries;
    for (const char* folder : {"/server", "/features"}) {
        const std::filesystem::recursive_directory_iterator files(*root + folder);
        entries.insert(entries.end(), begin(files), end(files));
    }
    const std::regex of_handlers("^(server|features/[a-z_]+)/(routes|tools)[./]");
    for (const auto& entry : entries) {
        const std::string path = entry.path().lexically_relative(*root);
        if (entry.is_directory() || !std::regex_search(path, of_handlers)) continue;
        const auto text = read_text(entry.path());
        REQUIRE(text);
        for (auto each = std::sregex_iterator(text->begin(), text->end(), quoted);
             each != std::sregex_iterator(); ++each) {
            words.insert((*each)[1]);
        }
    }
    return words;
}

TEST_CASE("every route is told once, with a summary and what its fields mean", "[cli][routes]") {
    std::set<std::pair<std::string_view, std::string_view>> told;
    for (const Route& route : routes()) {
        INFO(route.method << ' ' << route.path);
        CHECK(told.emplace(route.method, route.path).second);
        CHECK_FALSE(route.summary.empty());
        std::set<std::string_view> names;
        for (const Field& field : route.fields) {
            CHECK(names.insert(field.name).second);
            CHECK_FALSE(field.help.empty());
        }
    }
}

TEST_CASE("every route answers, and takes the fields of its row and no others", "[cli][routes]") {
    const ServedAlone served;
    const auto words = possible_fields();
    std::size_t unlisted = 0;
    for (const Route& route : routes()) {
        INFO(route.method << ' ' << route.path);
        CHECK(served.ask(route.method, target_of(route)).name != "route_unknown");
        CHECK(complaint_about(served, route, "") == unknown(stranger));
        for (const std::string& word : words) {
            INFO(word);
            const bool listed =
                std::ranges::find(route.fields, word, &Field::name) != route.fields.end();
            // Unknown fields all take the same path, so a sample is enough for the sanitizers.
            if (is_sanitized && !listed && ++unlisted % 50 != 0) continue;
            CHECK((complaint_about(served, route, word) != unknown(word)) == listed);
        }
    }
}

TEST_CASE("a path, a method or an action that there is not is answered with those that there are",
          "[cli][routes]") {
    const ServedAlone served;
    const Error path = served.ask("GET", "/v1/nothing");
    CHECK(path.name == "route_unknown");
    CHECK(path.hint == "starling explain E802");
    const Error method = served.ask("PATCH", "/v1/leases/x");
    CHECK(method.name == "method_not_allowed");
    CHECK(method.message == "/v1/leases/x takes GET, HEAD, POST");
    const Error action = served.ask("POST", "/v1/leases/x/steal");
    CHECK(action.name == "route_unknown");
    CHECK(action.message == "a lease takes acquire, renew or release");
}

TEST_CASE("a path with a missing or surplus /v1 is answered with the right path", "[cli][routes]") {
    const ServedAlone served;
    const Error missing = served.ask("GET", "/state/price/a");
    CHECK(missing.name == "route_unknown");
    CHECK(missing.message == "there is no path /state/price/a: the prefix /v1 is missing");
    CHECK(missing.hint == "use /v1/state/price/a");
    CHECK(served.ask("GET", "/v1/metrics").hint == "use /metrics");
    CHECK(served.ask("GET", "/nothing").message == "there is no path /nothing");
}

TEST_CASE("a name may be the word of an action, and may hold slashes", "[cli][routes]") {
    const ServedAlone served;
    const auto complaint = [&](const std::string& path) {
        return served.ask("POST", path).message;
    };
    CHECK(complaint("/v1/registers/x") == "the field value is missing");
    CHECK(complaint("/v1/registers/settle") == "the field value is missing");
    CHECK(complaint("/v1/registers/a/b") == "the field value is missing");
    CHECK(complaint("/v1/registers/a/b/settle") == "the field operation is missing");
    CHECK(complaint("/v1/registers/a%2Fsettle") == "the field value is missing");
    CHECK(complaint("/v1/decisions/a%2Fvotes") == "the field status_quo is missing");
    CHECK(complaint("/v1/decisions/a%2Fvotes/votes") == "the field option is missing");
}

TEST_CASE("a field in the wrong place is refused, as one that there is not", "[cli][routes]") {
    const ServedAlone served;
    CHECK(served.ask("PUT", "/v1/state/x?value=1").message == "value belongs in the body");
    CHECK(served.ask("GET", "/v1/status", R"({"wait": true})").message == "unknown field wait");
}

TEST_CASE("a field that stands twice in a query is refused, unless it is a list", "[cli][routes]") {
    const ServedAlone served;
    CHECK(served.ask("GET", "/v1/state?prefix=a&prefix=b").message == "prefix appears twice");
    CHECK(served.ask("GET", "/v1/serve?skill=a&skill=b&slots=x").message ==
          "slots must be a whole number");
}

TEST_CASE("the cycle of a deadlock survives the error document", "[cli][routes]") {
    Error error{ErrorCode::conflict, "deadlock", "a waits for b", "", Changed::no};
    CHECK_FALSE(document_of(error).contains("cycle"));
    error.cycle = {"a", "b"};
    CHECK(error_of_problem(problem(error).body).cycle == error.cycle);
}

TEST_CASE("the error document names the refused field in a member", "[cli][routes]") {
    const ServedAlone served;
    CHECK(served.ask("GET", "/v1/serve?skill=a&slots=x").field == "slots");
    CHECK(served.ask("POST", "/v1/registers/a", "{}").field == "value");
    const Error whole = served.ask("POST", "/v1/registers/a", "[]");
    CHECK(whole.name == "query_malformed");
    CHECK_FALSE(document_of(whole).contains("field"));
}

TEST_CASE("HEAD of a stream needs what GET needs", "[cli][routes]") {
    const ServedAlone served;
    CHECK(served.ask("GET", "/v1/inbox").message == "the field agent is missing");
    CHECK(served.ask("HEAD", "/v1/inbox?agent=ann").name.empty());
}

}  // namespace
}  // namespace starling::cli::routes_test
