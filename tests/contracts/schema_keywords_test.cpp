// The combining keywords, references, formats, and the limits on work.
#include "base/json_schema.hpp"
#include "tests/contracts/schemas.hpp"

#include <catch2/catch.hpp>

#include <string>

namespace starling {
namespace {

TEST_CASE("multipleOf divides decimal numbers exactly", "[schema]") {
    const auto divides = [](const std::string& divisor, const std::string& number) {
        return fault("{\"multipleOf\": " + divisor + "}", number).empty();
    };
    for (const char* price : {"19.99", "0.07", "-4.35", "0", "1e300", "9223372036854775807"}) {
        CHECK(divides("0.01", price));
    }
    CHECK_FALSE(divides("0.01", "19.991"));
    CHECK_FALSE(divides("0.01", "1e-300"));
    CHECK_FALSE(divides("0.1", "0.30000000000000004"));
    CHECK(divides("19.99", "59.97"));
    CHECK_FALSE(divides("19.99", "60"));
    CHECK(divides("2", "-9223372036854775808"));
    CHECK_FALSE(divides("2", "9007199254740993"));
    CHECK(divides("2.5", "10"));
    CHECK_FALSE(divides("3", "1e300"));
}

TEST_CASE("each keyword reports the place in the value and its rule", "[schema]") {
    CHECK(fault(R"({"prefixItems": [{}, {"type": "null"}]})", "[1, 2]") ==
          "/1 /prefixItems/1/type");
    CHECK(fault(R"({"items": [{}], "additionalItems": false})", "[1, 2]") == "/1 /additionalItems");
    CHECK(fault(R"({"contains": {"const": 1}})", "[2]") == " /contains");
    CHECK(fault(R"({"contains": {"const": 1}, "maxContains": 1})", "[1, 1]") == " /maxContains");
    CHECK(fault(R"({"allOf": [{}, {"minimum": 2}]})", "1") == " /allOf/1/minimum");
    CHECK(fault(R"({"not": {"const": 1}})", "1") == " /not");
    CHECK(fault(R"({"if": {"minimum": 1}, "then": {"maximum": 2}})", "3") == " /then/maximum");
    CHECK(fault(R"({"if": {"minimum": 1}, "else": false})", "0") == " /else");
    const std::string one = R"({"a": 1})";
    CHECK(fault(R"({"patternProperties": {"^a": false}})", one) == "/a /patternProperties/^a");
    CHECK(fault(R"({"propertyNames": {"minLength": 2}})", one) == "/a /propertyNames/minLength");
    CHECK(fault(R"({"dependentRequired": {"a": ["b"]}})", one) == " /dependentRequired/a");
    CHECK(fault(R"({"dependencies": {"a": {"required": ["b"]}}})", one) ==
          " /dependencies/a/required");
}

TEST_CASE("only subschemas that match count as having evaluated a member", "[schema]") {
    const std::string closed = R"({"unevaluatedProperties": false, "anyOf": [
        {"properties": {"a": {"const": 1}}}, {"properties": {"b": {"const": 1}}}]})";
    CHECK(fault(closed, R"({"a": 1, "b": 1})").empty());
    CHECK(fault(closed, R"({"a": 1, "b": 2})") == "/b /unevaluatedProperties");
    const std::string pair = R"({"allOf": [{"prefixItems": [{}, {}]}], "unevaluatedItems": false})";
    CHECK(fault(pair, "[1, 2]").empty());
    CHECK(fault(pair, "[1, 2, 3]") == "/2 /unevaluatedItems");
}

TEST_CASE("a union reports the alternative that the value was meant for", "[schema]") {
    const std::string pets = R"({"oneOf": [{"$ref": "#/$defs/cat"}, {"$ref": "#/$defs/dog"}],
        "discriminator": {"propertyName": "kind"}, "$defs": {
        "cat": {"properties": {"kind": {"const": "cat"}, "age": {"type": "integer"}}},
        "dog": {"properties": {"kind": {"const": "dog"}, "age": {"minimum": 0}}}}})";
    CHECK(fault(pets, R"({"kind": "dog", "age": -0.5})") == "/age /oneOf/1/properties/age/minimum");
    CHECK(fault(pets, R"({"kind": "cow"})") == "/kind /oneOf");
    CHECK(words(pets, R"({"kind": "cow"})") == R"("cow" is not one of "cat", "dog")");
    CHECK(words(pets, "{}") ==
          "an object matches both /oneOf/0 and /oneOf/1, but only one alternative may match");
    const std::string untagged = R"({"anyOf": [{"required": ["card"]},
        {"required": ["iban"], "properties": {"iban": {"type": "string"}}}]})";
    CHECK(fault(untagged, R"({"iban": 1})") == "/iban /anyOf/1/properties/iban/type");
    CHECK(words(untagged, "{}") ==
          "an object matches none of the alternatives in anyOf (for /anyOf/0: it lacks the "
          "required field card)");
}

TEST_CASE("a reference can be recursive, and can name an anchor or an id", "[schema]") {
    CHECK(fault(R"({"type": "array", "items": {"$ref": "#"}})", "[[], [[1]]]") ==
          "/1/0/0 /items/items/items/type");
    CHECK(fault(R"({"$id": "T0", "maxItems": 1, "items": {"$ref": "T0"}})", "[[1, 2]]") ==
          "/0 /items/maxItems");
    const std::string parts = R"({"$defs": {"a b": {"$anchor": "n", "minimum": 1}}, )";
    CHECK(fault(parts + R"("$ref": "#n"})", "0") == " /minimum");
    CHECK(fault(parts + R"("$ref": "#/$defs/a%20b", "maximum": 2})", "3") == " /maximum");
    CHECK(refusal(parts + R"("$ref": "#n", "maximum": 2,
                              "$schema": "http://json-schema.org/draft-07/schema#"})") ==
          "/maximum: drafts 6 and 7 ignore keywords beside $ref");
}

TEST_CASE("schemas that earlier releases stored keep their meaning", "[schema]") {
    CHECK(fault(R"({"format": "email"})", R"("no address")").empty());
    CHECK(refusal(R"({"format": 7, "$id": 7, "$defs": {"unused": {"junk": 1}}})").empty());
    CHECK(refusal(R"({"$schema": "any", "$ref": "#/$defs/a", "$defs": {"a": {}}})").empty());
    const std::string outer = R"({"$defs": {"a": {"type": "null"}}, "items": {"$id": "inner", )";
    const std::string from_root = outer + R"("items": {"$ref": "#/$defs/a"}}})";
    CHECK(fault(from_root, "[[1]]") == "/0/0 /items/items/type");
    CHECK_FALSE(schema(from_root).ambiguity());
    const std::string both = outer + R"("$defs": {"a": {}}, "items": {"$ref": "#/$defs/a"}}})";
    CHECK(fault(both, "[[1]]") == "/0/0 /items/items/type");
    CHECK(schema(both).ambiguity());
}

TEST_CASE("a reference cycle that consumes nothing is refused", "[schema]") {
    const std::string why = "/$ref: the schema refers to itself without descending into the value";
    CHECK(refusal(R"({"$ref": "#"})") == why);
    CHECK(refusal(R"({"anyOf": [{}, {"not": {"$ref": "#"}}]})") == "/anyOf/1/not" + why);
    CHECK(refusal(R"({"dependentSchemas": {"a": {"$ref": "#"}}})") == "/dependentSchemas/a" + why);
}

// Definitions 0 to `levels`, each of which uses the next one `copies` times.
Value chain_of(int levels, std::size_t copies, bool descends) {
    const auto to = [](int level) {
        return Value::Map{{"$ref", "#/$defs/" + std::to_string(level)}};
    };
    Value::Map definitions{{std::to_string(levels), true}};
    for (int level = 0; level < levels; ++level) {
        const Value next = descends ? Value::Map{{"items", to(level + 1)}} : to(level + 1);
        definitions[std::to_string(level)] =
            copies == 1 ? next : Value::Map{{"allOf", Value::List(copies, next)}};
    }
    Value::Map document = to(0);
    document["$defs"] = definitions;
    return document;
}

TEST_CASE("references that multiply are refused, or validated once for each value", "[schema]") {
    const auto doubling = Schema::parse(chain_of(30, 2, false));
    REQUIRE_FALSE(doubling);
    CHECK(doubling.error().message.ends_with("too many subschemas apply to one value"));
    CHECK_FALSE(Schema::parse(chain_of(4000, 1, false)).value().fault_in(1));
    Value deep = 1;
    for (int level = 0; level < 14; ++level) deep = Value::List{deep};
    CHECK_FALSE(Schema::parse(chain_of(14, 20, true)).value().fault_in(deep));
}

TEST_CASE("a value nested deeper than any node accepts is refused", "[schema]") {
    Value deep = 1;
    for (int level = 0; level < 600; ++level) deep = Value::List{std::move(deep)};
    const auto found = schema(R"({"not": {"not": {"items": {"$ref": "#"}}}})").fault_in(deep);
    REQUIRE(found);
    CHECK(found->what == "the value is too large to validate");
}

TEST_CASE("formats are checked when the contract asks", "[schema]") {
    const std::string fields = R"({"properties": {"at": {"format": "date-time"},
                                                  "id": {"format": "uuid"}}, "assertFormats": )";
    const std::string naive = R"({"at": "2030-01-31T09:30:00"})";
    CHECK(fault(fields + "true}", naive) == "/at /properties/at/format");
    CHECK(fault(fields + "false}", naive).empty());
    CHECK(fault(fields + R"(["uuid"]})", naive).empty());
    CHECK(fault(fields + R"(["uuid"]})", R"({"id": "7"})") == "/id /properties/id/format");
    CHECK(refusal(fields + R"(["uid"]})").starts_with("/assertFormats: "));
    CHECK(refusal(R"({"items": {"assertFormats": true}})").starts_with("/items/assertFormats: "));
    CHECK(refusal(R"({"assertFormats": true, "format": "isbn"})") ==
          R"(/format: contracts cannot check the format "isbn")");
    CHECK(refusal(R"({"assertFormats": true, "format": "cuid", "pattern": "^c"})").empty());
    CHECK(refusal(R"({"assertFormats": true, "format": "password"})").empty());
}

TEST_CASE("each format accepts a valid string and rejects a near miss", "[schema]") {
    const auto [format, valid, invalid] = GENERATE(table<const char*, const char*, const char*>({
        {"date-time", "1998-12-31T15:59:60.1-08:00", "1998-12-31T23:58:60Z"},
        {"date", "2000-02-29", "1900-02-29"},
        {"time", "23:59:59+01:00", "24:00:00Z"},
        {"duration", "P4DT12H30M5S", "P1YT"},
        {"email", "a.b+c@example.com", "a..b@example.com"},
        {"hostname", "a-b.example", "a-.example"},
        {"ipv4", "192.0.2.255", "192.0.2.256"},
        {"ipv6", "::ffff:192.0.2.1", "1::2::3"},
        {"uri", "https://[::1]:80/a?b#c", "/a"},
        {"uri-reference", "/a", "/a b"},
        {"uuid", "2EB8AA08-AA98-11EA-B4AA-73B441D16380", "2eb8aa08aa9811eab4aa73b441d16380"},
        {"uuid4", "2eb8aa08-aa98-41ea-b4aa-73b441d16380", "2eb8aa08-aa98-11ea-b4aa-73b441d16380"},
        {"json-pointer", "/a~1b", "/a~2"},
        {"ipvanyaddress", "::1", "::1/128"},
        {"ipvanynetwork", "192.0.2.0/24", "192.0.2.0/33"},
        {"ipv6interface", "::1/128", "::1/129"},
        {"base64", "aGk=", "aGk"},
        {"base64url", "a-_k", "a+/k"},
    }));
    const auto parsed = Schema::parse(Value::Map{{"assertFormats", true}, {"format", format}});
    CHECK_FALSE(parsed.value().fault_in(valid));
    CHECK(parsed.value().fault_in(invalid));
}

}  // namespace
}  // namespace starling
