#include "runtime/api/worker_build.hpp"

#include "base/characters.hpp"
#include "base/hash.hpp"
#include <starling/task_build.hpp>

#include <cstdio>
#include <fstream>

namespace starling::detail {
namespace {

std::string hash_of_executable() {
    std::ifstream file("/proc/self/exe", std::ios::binary);
    if (!file) return "unreadable";
    Hasher hasher("starling/v1/executable");
    std::string part(std::size_t{64} * 1024, '\0');
    while (file.read(part.data(), std::ssize(part)).gcount() > 0)
        hasher.add(std::string_view(part).substr(0, static_cast<std::size_t>(file.gcount())));
    return hasher.finish().hex().substr(0, 16);
}

}  // namespace

ServeOptions with_own_build(ServeOptions options, const SendCall& send) {
    if (options.build) return options;
    static const std::string build = hash_of_executable();
    options.build = build;
    for (const std::string& skill : options.skills) {
        auto request = calls::stranded_tasks(skill, {build, options.agent, options.revision});
        if (!request.call) continue;
        const auto warn = [read = request.read](ByteView body, bool /*last*/) {
            const auto stranded = read(body, {});
            if (!stranded) return;
            for (const auto& each : stranded->items)
                std::fprintf(stderr, "starling: %s\n", printable(each.message).c_str());
        };
        static_cast<void>(send(std::move(request.call->bytes), warn));
    }
    return options;
}

}  // namespace starling::detail
