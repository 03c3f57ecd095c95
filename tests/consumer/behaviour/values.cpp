// Values, errors, text files and versions.
#include "tests/consumer/behaviour/check.hpp"
#include <starling/starling.hpp>
#include <starling/text_file.hpp>

#include <array>

namespace behaviour {
namespace {

using starling::Changed;
using starling::Error;
using starling::ErrorCode;
using starling::Value;

template <class... Handlers>
struct Overloaded : Handlers... {
    using Handlers::operator()...;
};

template <class... Handlers>
Overloaded(Handlers...) -> Overloaded<Handlers...>;

// One handler for each alternative, as a program has that writes values somewhere.
std::string text_of(const Value& value) {
    return std::visit(
        Overloaded{
            [](std::monostate) { return std::string("null"); },
            [](bool truth) { return std::string(truth ? "true" : "false"); },
            [](std::int64_t number) { return std::to_string(number); },
            [](double number) { return std::to_string(static_cast<int>(number * 10)); },
            [](const std::string& text) { return text; },
            [](const Value::Bytes& bytes) { return std::to_string(bytes.size()) + " bytes"; },
            [](const Value::List& list) {
                std::string all;
                for (const Value& each : list) all += text_of(each) + ",";
                return all;
            },
            [](const Value::Map& map) {
                std::string all;
                for (const auto& [name, each] : map) all += name + "=" + text_of(each) + ",";
                return all;
            }},
        value.alternatives());
}

void use_value() {
    const Value null;
    const Value truth = true;
    const Value small = 7;
    const Value number = std::int64_t{1} << 40;
    const Value half = 0.5;
    const Value literal = "seven";
    const Value text = std::string("text");
    const Value bytes = Value::Bytes{1, 2, 3};
    const Value list = Value::List{1, "two", Value()};
    const Value map = Value::Map{{"price", 100}, {"tags", Value::List{"new", true}}};
    const std::array all{null, truth, small, number, half, literal, text, bytes, list, map};
    std::string told;
    for (const auto& each : all) told += text_of(each) + ";";
    check(told ==
              "null;true;7;1099511627776;5;seven;text;3 bytes;1,two,null,;"
              "price=100,tags=new,true,,;",
          "each value is what it was made of");

    const Value::Alternatives& alternatives = map.alternatives();
    check(std::holds_alternative<Value::Map>(alternatives), "a map is a map");
    check(null.is_null() && !small.is_null(), "only null is null");
    const auto* price = map.as<Value::Map>();
    check(price != nullptr && price->find(std::string_view("price")) != price->end(),
          "a map is searched by any text");
    const std::int64_t* seven = small.as<std::int64_t>();
    check(seven != nullptr && *seven == 7, "an integer is read as one");
    check(small.as<double>() == nullptr && *half.as<double>() == 0.5, "types do not mix");
    check(*truth.as<bool>() && *text.as<std::string>() == "text", "pointers show the value");
    check(small == Value(7) && small != number, "values compare");
    Value changed = small;
    changed = "other";
    check(changed == "other", "a value takes another type");
}

std::string_view code_text(ErrorCode code) {
    switch (code) {
        case ErrorCode::invalid:
            return "invalid";
        case ErrorCode::not_found:
            return "not_found";
        case ErrorCode::conflict:
            return "conflict";
        case ErrorCode::no_quorum:
            return "no_quorum";
        case ErrorCode::unknown:
            return "unknown";
        case ErrorCode::overloaded:
            return "overloaded";
        case ErrorCode::would_deadlock:
            return "would_deadlock";
        case ErrorCode::failed:
            return "failed";
    }
    return {};
}

std::string_view changed_text(Changed changed) {
    switch (changed) {
        case Changed::no:
            return "no";
        case Changed::yes:
            return "yes";
        case Changed::unknown:
            return "unknown";
    }
    return {};
}

starling::Result<int> refuse() {
    return starling::failure(ErrorCode::invalid, "bad", "a thing was bad");
}

starling::Result<void> refuse_all() {
    return starling::failure(ErrorCode::unknown, "worse", "no answer", "ask again",
                             Changed::unknown);
}

void use_errors() {
    for (const auto code : {ErrorCode::invalid, ErrorCode::not_found, ErrorCode::conflict,
                            ErrorCode::no_quorum, ErrorCode::unknown, ErrorCode::overloaded,
                            ErrorCode::would_deadlock, ErrorCode::failed}) {
        const std::string_view name = starling::name_of(code);
        check(name == code_text(code), "an error code has its name");
    }
    for (const auto changed : {Changed::no, Changed::yes, Changed::unknown}) {
        check(starling::name_of(changed) == changed_text(changed), "Changed has its names");
    }
    const Error plain;
    check(plain.code == ErrorCode::failed && plain.changed == Changed::no, "an error's defaults");
    const auto refused = refuse();
    check(!refused && refused.error().hint.empty(), "failure() fits every Result");
    const starling::Result<void> all = refuse_all();
    check(!all && all.error().changed == Changed::unknown, "failure() takes what changed");
    check(refused.value_or(3) == 3, "a Result is a tl::expected");
}

void use_files() {
    const Scratch scratch;
    const std::string path = scratch.file("note.txt");
    const starling::Result<void> written = starling::write_text_file(path, "line\n");
    check(written.has_value(), "a text file is written");
    const starling::Result<std::string> read = starling::read_text_file(path);
    check(read && *read == "line\n", "a text file is read");
    const auto missing = starling::read_text_file(path + ".not");
    check(!missing && missing.error().name == "file_missing", "a missing file has its error");
}

// A program exports its own functions the same way.
STARLING_EXPORT int exported() {
    return STARLING_VERSION_MAJOR * 1'000'000 + STARLING_VERSION_MINOR * 1'000 +
           STARLING_VERSION_PATCH;
}

}  // namespace

void use_values() {
    use_value();
    use_errors();
    use_files();
    const std::string_view running = starling::version();
    check(running == STARLING_VERSION_TEXT, "the library is of the headers' version");
    const unsigned wire = starling::wire_version_number();
    check(wire >= 1 && exported() >= 1'000, "versions are numbers");
}

}  // namespace behaviour
