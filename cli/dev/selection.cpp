#include "cli/dev/selection.hpp"

#include <cstdlib>

namespace starling::cli {

Result<std::string> select_dev(const Invocation& call) {
    if (call.has("name")) {
        const std::string name = call.text("name");
        const auto valid = detail::check_dev_name(name, "--name");
        if (!valid) return tl::unexpected(valid.error());
        ::setenv("STARLING_DEV", name.c_str(), 1);  // NOLINT(concurrency-mt-unsafe): one thread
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
