// Each conversion that works without a tree is compared with the one that builds it.
#include "base/encoded_value.hpp"
#include "node/calls/call.hpp"
#include "node/kit/public_values.hpp"
#include "runtime/json/json_forms.hpp"
#include "server/common/json.hpp"
#include "server/documents/documents.hpp"
#include "server/documents/entry_json.hpp"
#include "tests/cli/any_value.hpp"

#include <catch2/catch.hpp>

#include <string>
#include <thread>
#include <vector>

namespace starling::cli::unopened_values_test {
namespace {

std::size_t below(std::size_t end) {
    return *rc::gen::resize(rc::kNominalSize, rc::gen::inRange<std::size_t>(0, end));
}

std::string one_of(const std::vector<std::string>& texts) {
    return texts[below(texts.size())];
}

std::string fault_text(const Value& value, std::size_t most) {
    const auto fault = detail::fault_in(value, most);
    return fault ? fault->name + ": " + fault->message : "";
}

// Everything that may be done with an unopened value.
std::string uses_of(const Value& value) {
    const Value wrapped = Value::Map{{"$map", value}};
    Bytes field;
    Writer out(field);
    write_value(out, value);
    return value.json() + value.json(2) + wrapped.json() + to_hex(value_bytes(value)) +
           to_hex(value_bytes(wrapped)) + to_hex(field) + to_hex(value_bytes(value[0])) +
           std::to_string(value.alternatives().index()) + fault_text(value, 20) +
           fault_text(wrapped, limits::value_bytes);
}

std::string uses_of(const Result<Value>& value) {
    if (value) return uses_of(*value);
    return value.error().name + value.error().message + value.error().hint;
}

std::string uses_of(const std::optional<Value>& value) {
    return value ? uses_of(*value) : "malformed";
}

std::string any_json_string() {
    static const std::vector<std::string> usual{"",        "a",
                                                "b",       "ab",
                                                "é",       "🐦",
                                                "\\n",     "\\\"",
                                                "\\\\",    "\\/",
                                                "\\u0061", "\\u00E9",
                                                "\\u0000", "\\ud83d\\udc26",
                                                "\\u4e16", "\x7f",
                                                "$",       "a text of more than thirty-two bytes"};
    static const std::vector<std::string> wrong{
        "\\ud83d", "\\udc26", "\\ud83d\\u0061", "\\u12",        "\\u+123",  "\\x",
        "\n",      "\xff",    "\xc3",           "\xed\xa0\x80", "\xc0\x80", "\xf4\x90\x80\x80"};
    std::string text = "\"";
    for (std::size_t left = below(4); left > 0; --left)
        text += one_of(below(80) == 0 ? wrong : usual);
    return text + '"';
}

std::string any_json_scalar() {
    static const std::vector<std::string> usual{"null",
                                                "true",
                                                "false",
                                                "0",
                                                "-0",
                                                "-0.0",
                                                "0.0",
                                                "1.0",
                                                "1.10",
                                                "1e3",
                                                "1E+3",
                                                "1e-05",
                                                "0.1",
                                                "1.5e+300",
                                                "5e-324",
                                                "999999999999999.0",
                                                "10000000000000000000",
                                                "-9223372036854775808",
                                                R"({"$base64":"AP8="})",
                                                R"({"\u0024double":"NaN"})",
                                                R"({"$base64-text":"/w=="})",
                                                R"({"$map":[["b",1],["$map",[]]]})",
                                                R"({"$map":[1]})",
                                                R"({"$base64":"AP8=","a":1})",
                                                R"({"$ref":"a"})"};
    static const std::vector<std::string> wrong{"01",
                                                "-01",
                                                "01.0",
                                                "1.",
                                                ".5",
                                                ".0",
                                                "-",
                                                "+1",
                                                "1e",
                                                "1e999",
                                                "1.0.0",
                                                "nul",
                                                "NaN",
                                                "9007199254740993.0",
                                                "9223372036854775809",
                                                "0.10000000000000000001",
                                                R"({"$base64":"!"})"};
    switch (below(5)) {
        case 0:
            return std::to_string(any_whole() >> below(64));
        case 1:
            return Value(any_double()).json();
        case 2:
            return any_json_string();
        default:
            return one_of(below(20) == 0 ? wrong : usual);
    }
}

// Its keys are in any order, and may repeat.
// NOLINTNEXTLINE(misc-no-recursion): `depth` bounds it
std::string any_json_container(int depth) {
    const auto blank = [] { return one_of({"", "", " ", "\n\t\r "}); };
    const bool is_object = below(2) == 0;
    std::string text = is_object ? "{" : "[";
    const std::size_t count = below(depth == 0 && below(8) == 0 ? 20 : 5);
    for (std::size_t index = 0; index < count; ++index) {
        text += index > 0 ? "," + blank() : blank();
        if (is_object) text += any_json_string() + blank() + ":" + blank();
        text += depth > 0 && below(2) == 0 ? any_json_container(depth - 1) : any_json_scalar();
    }
    return text + blank() + (is_object ? "}" : "]");
}

template <class Sequence>
void damage(Sequence& bytes) {
    const std::size_t at = below(bytes.size());
    const std::size_t how = below(3);
    if (how == 0) bytes[at] = static_cast<typename Sequence::value_type>(below(256));
    if (how == 1) bytes.erase(bytes.begin() + static_cast<std::ptrdiff_t>(at));
    if (how == 2) bytes.push_back(bytes[at]);
}

Entry any_entry() {
    Entry entry;
    each_field(entry, []<class Field>(std::string_view /*name*/, Field& field) {
        if (below(4) == 0) return;
        if constexpr (std::same_as<Field, std::string>) {
            field = any_text();
        } else if constexpr (std::same_as<Field, std::vector<Value>>) {
            for (std::size_t left = below(3); left > 0; --left) field.push_back(any_value(2));
        } else if constexpr (std::same_as<Field, std::vector<Act>>) {
            field.push_back({any_text(), any_text(), any_text(), below(1000), true});
        } else if constexpr (std::same_as<Field, KeyType>) {
            field = static_cast<KeyType>(below(5));
        } else {
            field = static_cast<Field>(below(std::size_t{1} << below(48)));
        }
    });
    return entry;
}

}  // namespace

TEST_CASE("an unopened value behaves like the value that its bytes encode", "[cli][values]") {
    CHECK(holds(500, [] {
        const Value value = Value::List{any_value()};
        const auto same = value_from(value_bytes(value));
        RC_ASSERT(same && encoding_of(*same) != nullptr);
        RC_ASSERT(*same == value);
        RC_ASSERT(*same != Value(Value::List()));
        RC_ASSERT(uses_of(*same) == uses_of(value));
    }));
}

TEST_CASE("damaged bytes and trailers are read as the decoder reads them", "[cli][values]") {
    CHECK(holds(1500, [] {
        const bool has_more = below(3) == 0;
        Bytes bytes;
        Writer out(bytes);
        out.list(has_more ? 2 : 1);
        encode_value(out, any_value(2));
        if (has_more) encode_value(out, any_value(1));
        if (below(4) > 0) damage(bytes);
        RC_ASSERT(uses_of(value_from(bytes)) == uses_of(tree_from(bytes)));
    }));
}

TEST_CASE("bytes that are not canonical become an ordinary value", "[cli][values]") {
    const std::string hex =
        GENERATE("9182a16201a16102", "9182a16101a16102", "9191cc7f", "9191d001", "9191d0e0",
                 "9191d1ff80", "9191d90161", "91dc000101", "9191ca3f800000",
                 "9191cfffffffffffffffff", "918120c4040000803f");
    const Bytes bytes = from_hex(hex).value();
    CHECK(encoding_of(value_from(bytes).value()) == nullptr);
    CHECK(uses_of(value_from(bytes)) == uses_of(tree_from(bytes)));
}

TEST_CASE("JSON that is read in one pass gives the same value or error", "[cli][values]") {
    int packed = 0;
    int refused = 0;
    CHECK(holds(1500, [&] {
        std::string text = any_json_container(static_cast<int>(below(3)));
        if (below(4) == 0) damage(text);
        const auto value = Value::from_json(text);
        packed += value && encoding_of(*value) != nullptr ? 1 : 0;
        refused += value ? 0 : 1;
        RC_ASSERT(uses_of(value) == uses_of(io::tree_from_json(text)));
    }));
    CHECK(packed > 500);
    CHECK(refused > 200);
}

TEST_CASE("each width of a header is converted in one pass", "[cli][values]") {
    const std::size_t size = GENERATE(15U, 16U, 31U, 32U, 127U, 128U, 255U, 256U, 32'768U, 65'536U);
    const auto number = static_cast<std::int64_t>(size);
    Value::Map map;
    while (map.size() < std::min<std::size_t>(size, 256)) map[std::to_string(map.size())] = 1;
    const Value value = Value::List{std::string(size, 'a'),
                                    Value::Bytes(size),
                                    Value::List(size),
                                    map,
                                    number,
                                    -number,
                                    -number - 1,
                                    number * number,
                                    -number * number / 2,
                                    -number * number / 2 - 1};
    const std::string text = value.json();
    const Value same = Value::from_json(text).value();
    CHECK(encoding_of(same) != nullptr);
    CHECK(is_same(same, value));
    CHECK((same.json() == text));
}

TEST_CASE("strings of any length are printed whole at any offset", "[cli][values]") {
    CHECK(holds(100, [] {
        Value::Map map;
        for (int left = 12; left > 0; --left) {
            const auto any_long_text = [] {
                return std::string(below(2) == 0 ? below(20) : 1015 + below(20), 'a') +
                       one_of({"", "", "b", "\n", "é"});
            };
            std::string key = any_long_text();
            map[std::move(key)] = below(4) == 0 ? Value(any_whole()) : Value(any_long_text());
        }
        const Value value = Value::List{map};
        RC_ASSERT(value_from(value_bytes(value)).value().json() == value.json());
    }));
}

TEST_CASE("a value near the limit of depth gets the same error in one pass", "[cli][values]") {
    const std::size_t depth = GENERATE(14U, 15U, 16U, 17U, 64U, 65U);
    const std::string text = std::string(depth, '[') + std::string(depth, ']');
    const auto value = io::tree_from_json(text);
    CHECK(uses_of(Value::from_json(text)) == uses_of(value));
    const Bytes bytes = value_bytes(value.value_or(Value()));
    CHECK(uses_of(value_from(bytes)) == uses_of(tree_from(bytes)));
}

TEST_CASE("a list with too many items for the decoder is not canonical", "[cli][values]") {
    for (const std::size_t count : {limits::codec_items - 2, limits::codec_items - 1}) {
        Bytes bytes;
        Writer(bytes).list(count);
        bytes.resize(bytes.size() + count);
        CHECK(canonical_extent(bytes).has_value() == (count + 1 < limits::codec_items));
    }
}

TEST_CASE("a page that is printed directly has the text of its document", "[cli][values]") {
    CHECK(holds(300, [] {
        EntryPage page{.entries = {}, .more = below(2) == 0, .as_of = {}, .last = any_text()};
        if (below(2) == 0) page.as_of = Duration(below(10'000'000));
        for (std::size_t left = below(3); left > 0; --left) page.entries.push_back(any_entry());
        Decoder decoder;
        const auto same = node::answer_from<EntryPage>(decoder, encoded(node::Ok{page}));
        Value::Map document = document_of(page);
        RC_ASSERT(page_json(same.value()) == json_text(document));
        Value::List keys;
        for (const Entry& entry : page.entries) {
            Value::Map item = document_of(entry);
            item.erase("value");
            item.erase("siblings");
            keys.emplace_back(std::move(item));
        }
        document["items"] = std::move(keys);
        RC_ASSERT(page_json(page, true) == json_text(document));
    }));
}

TEST_CASE("reading a field of a request leaves the document in it unopened", "[cli][values]") {
    const Value document = Value::List(2000, Value::Map{{"role", "user"}});
    Value request = Value::Map{{"small", Value::List{1}}, {"value", document}};
    request = Value::Map{{"params", Value::Map{{"arguments", request}}}};
    const Value read = Value::from_json(request.json()).value();
    const Value& arguments = read["params"]["arguments"];
    CHECK(encoding_of(arguments["small"]) == nullptr);
    CHECK(encoding_of(arguments["value"]) != nullptr);
    CHECK(arguments["value"][1999]["role"] == Value("user"));
    CHECK((read == request));
}

TEST_CASE("a deep value holds only a few copies of its bytes", "[cli][values]") {
    Value value = std::string(2000, 'a');
    for (int level = 0; level < 12; ++level) value = Value::List{value};
    const Value read = value_from(value_bytes(value)).value();
    int copies = 0;
    for (const Value* at = &read; !at->is_null(); at = &(*at)[0])
        copies += encoding_of(*at) != nullptr ? 1 : 0;
    CHECK(copies == 4);
}

TEST_CASE("threads that open one value at the same time get the same tree", "[cli][values]") {
    const Bytes bytes = value_bytes(Value::List(20'000, Value::Map{{"n", 1}}));
    for (int round = 0; round < 20; ++round) {
        const Value value = value_from(bytes).value();
        const Value::List* theirs = nullptr;
        std::thread other([&] { theirs = value.as<Value::List>(); });
        const auto* ours = value.as<Value::List>();
        other.join();
        REQUIRE(ours == theirs);
        REQUIRE(ours->size() == 20'000);
    }
}

}  // namespace starling::cli::unopened_values_test
