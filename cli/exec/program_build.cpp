#include "cli/exec/program_build.hpp"

#include "base/hash.hpp"
#include "cli/client/asking.hpp"
#include "cli/exec/programs.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/http/message.hpp"

#include <filesystem>
#include <fstream>
#include <system_error>

namespace starling::cli {
namespace {

// Empty unless the word names a regular file.
std::string hash_of_named_file(const std::string& word) {
    std::error_code ignored;
    if (!std::filesystem::is_regular_file(word, ignored)) return {};
    std::ifstream file(word, std::ios::binary);
    Hasher hasher("starling/v1/program-file");
    std::string part(std::size_t{64} * 1024, '\0');
    while (file.read(part.data(), std::ssize(part)).gcount() > 0)
        hasher.add(std::string_view(part).substr(0, static_cast<std::size_t>(file.gcount())));
    return hasher.finish().hex();
}

bool is_script_file(const std::string& path) {
    std::ifstream file(path, std::ios::binary);
    return file.get() == '#' && file.get() == '!';
}

}  // namespace

Result<ProgramBuild> ProgramBuild::of(const Invocation& call) {
    ProgramBuild build;
    build.revision_ = call.text("revision");
    build.is_repeatable_ = call.has("repeatable");
    for (const std::string& pair : call.texts("changed")) {
        const std::size_t sign = pair.rfind('=');
        if (sign == std::string::npos ||
            !build.changed_.emplace(pair.substr(0, sign), pair.substr(sign + 1)).second) {
            return failure(
                ErrorCode::invalid, "bad_option",
                "--changed: expected NAME=HOW once for each name, got " + printable(pair),
                "write it like --changed audit=add");
        }
    }
    Hasher hasher("starling/v1/program");
    for (const std::string& word : call.words) {
        const bool is_program = &word == &call.words.front();
        const std::string path = is_program ? Programs::path_of(word) : word;
        const std::string hash = hash_of_named_file(path);
        hasher.add(word).add(hash);
        if (hash.empty() || !build.script_.empty() || (is_program && !is_script_file(path)))
            continue;
        build.script_ = path;
        build.script_hash_ = hash;
    }
    build.hash_ = hasher.finish().hex().substr(0, 16);
    return build;
}

Value::Map ProgramBuild::fields() const {
    return {{"build", hash_},
            {"revision", revision_},
            {"changed", changed_},
            {"repeatable", is_repeatable_}};
}

Value ProgramBuild::stop_for(const Value& task) const {
    const bool has_owner = !at(at(task, "replay"), "owner").is_null();
    if (!has_owner || !revision_.empty() || hash_of_named_file(script_) == script_hash_) return {};
    return Value::Map{{"reason", printable(script_) + " has changed since its worker started"},
                      {"next", "starling task accept " + text_at(task, "id") +
                                   "  # once the worker has restarted"}};
}

void ProgramBuild::warn_of_stranded_tasks(const HttpClient& client, const Invocation& call,
                                          Runner& runner) const {
    for (const std::string& skill : split(call.text("skill"), ',')) {
        const auto stranded = client.get("/v1/stranded" + query_of({{"skill", skill},
                                                                    {"build", hash_},
                                                                    {"agent", call.text("as")},
                                                                    {"revision", revision_}}));
        if (!stranded) return;
        for (const Value& each : list_at(*stranded, "items"))
            runner.note(printable(text_at(each, "message")));
    }
}

}  // namespace starling::cli
