#include "node/services/tasks/divergence.hpp"

#include "base/hash.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

constexpr std::size_t diverged_names_max = 32;

Value list_of_names(const std::vector<std::string>& names) {
    return Value::List(names.begin(), names.end());
}

}  // namespace

Divergence trimmed_divergence(Divergence given) {
    for (std::string* text : {&given.reason, &given.build, &given.call, &given.next})
        *text = auction::cut_text(std::move(*text));
    for (auto* names : {&given.recorded, &given.unused, &given.changed}) {
        names->resize(std::min(names->size(), diverged_names_max));
        for (std::string& name : *names) name = auction::cut_text(std::move(name));
    }
    return given;
}

Bytes stored_divergence(const Divergence& trimmed) {
    Bytes bytes;
    Writer out(bytes);
    write_field(out, trimmed);
    return bytes;
}

std::optional<Divergence> shown_stop(const Bytes& stored) {
    if (stored.empty()) return std::nullopt;
    Decoder decoder;
    Reader in = decoder.parse(stored);
    Divergence stop;
    each_field(stop, [&](std::string_view, auto& field) { read_field(in, field); });
    if (!in.ok() || stop.reason.empty()) return std::nullopt;
    if (!stop.next.empty()) return stop;
    std::string name;
    for (const char each : stop.recorded.empty() ? "NAME" : stop.recorded.front())
        name.append(each == '"' || each == '\\' ? "\\" : "").push_back(each);
    stop.next = "roll back, or deploy changed={\"" + name +
                R"(": "reuse"} to take the recorded result, or "repeat" to do the work again)";
    return stop;
}

Value diverged_event_data(const auction::Record& task, const std::string& worker,
                          const Divergence& divergence) {
    return Value::Map{{"task", task.id.hex()},
                      {"key", task.spec.key},
                      {"skill", task.spec.skill},
                      {"worker", worker},
                      {"stopped", !divergence.reason.empty()},
                      {"reason", divergence.reason},
                      {"build", divergence.build},
                      {"call", divergence.call},
                      {"recorded", list_of_names(divergence.recorded)},
                      {"unused", list_of_names(divergence.unused)},
                      {"changed", list_of_names(divergence.changed)}};
}

std::uint64_t build_of_worker(const Value::Map& labels, const std::string& stream) {
    const auto label = labels.find("starling_build");
    const auto* build = label == labels.end() ? nullptr : label->second.as<std::string>();
    if (build == nullptr) return Hasher("starling/v1/own-build").add(stream).finish64();
    return Hasher("starling/v1/build").add(*build).finish64();
}

}  // namespace starling::node
