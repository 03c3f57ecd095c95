// The client cpp of bench/wide, which uses starling::connect(). client_loop.py describes the
// protocol. The library has no JSON parser, so this client reads its inputs from the mesh.
#include <starling/connect.hpp>
#include <starling/starling.hpp>

#include <chrono>
#include <cstdint>
#include <ctime>
#include <exception>
#include <functional>
#include <iomanip>
#include <iostream>
#include <map>
#include <stdexcept>
#include <string>
#include <utility>

namespace {

using starling::Value;
using Call = std::function<Value(const std::string& argument, std::int64_t number)>;

template <typename T>
T checked(starling::Result<T> result) {
    if (!result) throw std::runtime_error(result.error().message);
    return std::move(*result);
}

void print_text(const std::string& text) {
    std::cout << '"';
    for (const char letter : text) {
        if (letter == '"' || letter == '\\' || letter == '\n') std::cout << '\\';
        std::cout << (letter == '\n' ? 'n' : letter);
    }
    std::cout << '"';
}

// It covers the values of inputs.py, which have no bytes and no other control character.
void print_json(const Value& value) {
    const char* separator = "";
    if (const auto* map = value.as<Value::Map>()) {
        std::cout << '{';
        for (const auto& [name, field] : *map) {
            std::cout << std::exchange(separator, ",") << std::quoted(name) << ':';
            print_json(field);
        }
        std::cout << '}';
    } else if (const auto* list = value.as<Value::List>()) {
        std::cout << '[';
        for (const Value& item : *list) {
            std::cout << std::exchange(separator, ",");
            print_json(item);
        }
        std::cout << ']';
    } else if (const auto* text = value.as<std::string>()) {
        print_text(*text);
    } else if (const auto* integer = value.as<std::int64_t>()) {
        std::cout << *integer;
    } else if (const auto* fraction = value.as<double>()) {
        std::cout << *fraction;
    } else if (const auto* flag = value.as<bool>()) {
        std::cout << std::boolalpha << *flag;
    } else {
        std::cout << "null";
    }
}

Value value_of(starling::Node& node, const std::string& key) {
    return checked(node.get(key).wait()).entries.at(0).value();
}

Value listing(starling::Node& node, const std::string& prefix) {
    Value::List values;
    for (std::string after;;) {
        const auto page = checked(node.list(prefix, after).wait());
        for (const auto& entry : page.entries) values.push_back(entry.value());
        if (!page.more) return values;
        after = page.last;
    }
}

std::map<std::string, Call> cells(starling::Node& node, std::map<std::string, Value::Map>& inputs) {
    const Call value = [&](const std::string& size, std::int64_t number) -> Value {
        if (!inputs.contains(size))
            inputs[size] = *value_of(node, "value/" + size).as<Value::Map>();
        Value::Map fields = inputs[size];
        fields["n"] = number;
        return fields;
    };
    const auto version = [](auto pending) -> Value { return checked(pending.wait()).version; };
    using Text = const std::string&;
    using Number = std::int64_t;
    return {
        {"get", [&](Text s, Number) { return value_of(node, "value/" + s); }},
        {"set",
         [=, &node](Text s, Number n) { return version(node.set("value/" + s, value(s, n))); }},
        {"ls", [&](Text c, Number) { return listing(node, c + "/"); }},
        {"members", [&](Text c, Number) { return value_of(node, "set/" + c); }},
        {"insert",
         [=, &node](Text c, Number n) {
             return version(node.insert("inserts/" + c, "e" + std::to_string(n % 10)));
         }},
        {"add", [=, &node](Text, Number) { return version(node.add("counter", 1)); }},
        {"publish",
         [=, &node](Text s, Number n) {
             return version(node.publish({.type = "note", .data = value(s, n)}));
         }},
        {"send",
         [=, &node](Text s, Number n) {
             return version(node.send({.to = "absent", .data = value(s, n)}, {.agent = "cpp"}));
         }},
        {"offer",
         [=, &node](Text s, Number n) {
             auto task = node.offer_and_wait({.skill = "echo", .payload = value(s, n)});
             return checked(task.finished.wait()).result.value_or(Value());
         }},
        {"strict-set",
         [=, &node](Text s, Number n) { return version(node.set("strict/a", value(s, n))); }},
        {"latest",
         [&](Text, Number) {
             return checked(node.latest("strict/a").wait()).entries.at(0).value();
         }},
    };
}

void serve() {
    auto node = checked(starling::connect({.timeout = std::chrono::minutes(2)}));
    std::map<std::string, Value::Map> inputs;
    const auto table = cells(node, inputs);
    std::string feature;
    std::string argument;
    std::int64_t first = 0;
    std::int64_t count = 0;
    while (std::cin >> feature >> argument >> first >> count) {
        const Call& call = table.at(feature);
        const std::clock_t before = std::clock();
        const auto began = std::chrono::steady_clock::now();
        Value result;
        for (std::int64_t n = first; n < first + count; ++n) result = call(argument, n);
        const double cpu = static_cast<double>(std::clock() - before) / CLOCKS_PER_SEC;
        const std::chrono::duration<double> elapsed = std::chrono::steady_clock::now() - began;
        print_json(Value::List{cpu, elapsed.count(), std::move(result)});
        std::cout << '\n' << std::flush;
    }
}

}  // namespace

int main() {
    std::ios::sync_with_stdio(false);
    std::cout << std::setprecision(17);
    try {
        serve();
        return 0;
    } catch (const std::exception& error) {
        std::cerr << "cpp: " << error.what() << '\n';
        return 1;
    }
}
