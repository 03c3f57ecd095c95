#include "cli/dev/selection.hpp"

#include <fmt/format.h>

#include <cstdlib>

namespace starling::cli {
namespace {

// The mesh that --name or an argument NODE@NAME selects, or an empty string.
Result<std::string> dev_name_in(const Invocation& call) {
    std::string name;
    if (call.has("name")) {
        name = call.text("name");
        const auto valid = detail::check_dev_name(name, "--name");
        if (!valid) return tl::unexpected(valid.error());
    }
    for (const std::string& word : call.words) {
        const std::size_t sign = word.rfind('@');
        if (sign == std::string::npos) continue;
        const std::string named = word.substr(sign + 1);
        const auto valid = detail::check_dev_name(named, "NODE@NAME");
        if (!valid) return tl::unexpected(valid.error());
        if (!name.empty() && name != named) {
            return failure(ErrorCode::invalid, "bad_option",
                           fmt::format("the command names two dev meshes, {} and {}", name, named),
                           "name only one of them");
        }
        name = named;
    }
    return name;
}

}  // namespace

Result<std::string> select_dev(const Invocation& call) {
    auto name = dev_name_in(call);
    if (!name) return name;
    if (!name->empty()) {
        ::setenv("STARLING_DEV", name->c_str(), 1);  // NOLINT(concurrency-mt-unsafe): one thread
    }
    return detail::selected_dev_name();
}

Result<DevMesh> selected_running_dev(const Invocation& call) {
    const auto name = select_dev(call);
    if (!name) return tl::unexpected(name.error());
    if (auto mesh = running_dev()) return std::move(*mesh);
    return tl::unexpected(detail::dev_not_running(*name));
}

std::string dev_name_flag(const std::string& name) {
    return name == detail::default_dev_name ? "" : " --name " + name;
}

}  // namespace starling::cli
