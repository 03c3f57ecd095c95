#include "cli/exec/results.hpp"

#include "server/common/json.hpp"
#include "server/common/places.hpp"
#include "server/http/message.hpp"

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <system_error>

namespace starling::cli {
namespace {

constexpr auto kept_for = std::chrono::hours(24);  // as long as a node knows a task that has ended
constexpr std::string_view suffix = ".json";
constexpr std::size_t listed_max = 256;
constexpr std::size_t file_bytes = http_answer_bytes;  // as much as a node could have told

bool is_id(std::string_view text) {
    return !text.empty() && text.find_first_not_of("0123456789abcdef") == std::string_view::npos;
}

}  // namespace

std::string Results::path_of(const std::string& task) const {
    return directory_ + "/" + task + std::string(suffix);
}

bool Results::keep(const Value& task, const Value& result) const {
    if (!make_private_directories(directory_) || !is_id(text_at(task, "id"))) return false;
    std::error_code cause;
    std::filesystem::permissions(directory_, std::filesystem::perms::owner_all, cause);
    const Value kept = Value::Map{{"id", text_at(task, "id")},
                                  {"skill", text_at(task, "skill")},
                                  {"payload", at(task, "payload")},
                                  {"feedback", at(task, "feedback")},
                                  {"result", result}};
    return write_text(path_of(text_at(task, "id")), json_text(kept) + "\n").has_value();
}

std::optional<Value> Results::find(const Value& task) const {
    const std::string id = text_at(task, "id");
    if (!is_id(id)) return std::nullopt;
    const auto text = read_text(path_of(id), file_bytes);
    const auto kept = text ? json_value(*text) : Result<Value>(Value());
    if (!kept || text_at(*kept, "id") != id) return std::nullopt;
    if (json_text(at(*kept, "payload")) != json_text(at(task, "payload"))) return std::nullopt;
    if (at(*kept, "feedback") != at(task, "feedback")) return std::nullopt;  // it was rejected
    return at(*kept, "result");
}

void Results::forget(const std::string& task) const {
    std::error_code ignored;
    if (is_id(task)) std::filesystem::remove(path_of(task), ignored);
}

std::vector<std::string> Results::tasks_of(const std::vector<std::string>& skills) const {
    std::vector<std::string> found;
    std::error_code cause;
    const auto now = std::filesystem::file_time_type::clock::now();
    for (const auto& file : std::filesystem::directory_iterator(directory_, cause)) {
        const std::string id = file.path().stem().string();
        if (!is_id(id) || file.path().extension() != suffix) continue;
        const auto written = std::filesystem::last_write_time(file.path(), cause);
        if (cause || now - written > kept_for) {
            forget(id);
            continue;
        }
        const auto text = read_text(file.path().string(), file_bytes);
        const auto kept = text ? json_value(*text) : Result<Value>(Value());
        if (kept && std::ranges::find(skills, text_at(*kept, "skill")) != skills.end()) {
            found.push_back(id);
        }
        if (found.size() == listed_max) break;
    }
    return found;
}

}  // namespace starling::cli
