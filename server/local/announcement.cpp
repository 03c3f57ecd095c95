#include "server/local/announcement.hpp"

#include "server/common/descriptor.hpp"
#include "server/common/json.hpp"
#include "server/common/places.hpp"
#include <starling/local_nodes.hpp>

#include <fmt/format.h>
#include <unistd.h>

#include <filesystem>
#include <system_error>

namespace starling::cli {
namespace {

// A killed node's announcement would seem alive, because its socket answers again.
void forget_earlier_owners(const std::string& directory, const Value& announcement) {
    std::error_code ignored;
    for (const auto& entry : std::filesystem::directory_iterator(directory, ignored)) {
        const std::string name = entry.path().filename();
        if (!name.starts_with("node-") || !name.ends_with(".json")) continue;
        const Value told = Value::from_json(read_text(entry.path()).value_or("")).value_or(Value());
        if (told["socket"] == announcement["socket"])
            std::filesystem::remove(entry.path(), ignored);
    }
}

}  // namespace

Result<Announcement> Announcement::make(const LocalNode& node) {
    const auto directory = runtime_dir();
    if (!directory) return tl::unexpected(directory.error());
    detail::forget_killed_nodes();
    const std::string path =
        fmt::format("{}/node-{}-{}.json", *directory, ::getpid(), node.id.substr(0, 8));
    std::error_code ignored;
    const Value document =
        Value::Map{{"pid", std::int64_t{::getpid()}},
                   {"name", node.name},
                   {"id", node.id},
                   {"socket", std::filesystem::absolute(node.socket, ignored).string()}};
    forget_earlier_owners(*directory, document);
    const auto written = write_text(path, json_pages(document) + "\n");
    if (!written) return tl::unexpected(written.error());
    return Announcement(path);
}

Announcement::Announcement(Announcement&& other) noexcept : path_(std::exchange(other.path_, {})) {}

Announcement::~Announcement() {
    if (!path_.empty()) ::unlink(path_.c_str());
}

bool Announcement::is_lost() const {
    return !mark_of(path_);
}

}  // namespace starling::cli
