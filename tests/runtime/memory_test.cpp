#include "runtime/os/memory.hpp"

#include "tests/journal/scratch.hpp"

#include <catch2/catch.hpp>

#include <filesystem>
#include <fstream>
#include <string>

namespace starling::io::memory_test {

TEST_CASE("the memory limit is the lowest one of the control groups above", "[io][memory]") {
    const tests::Scratch scratch;
    const std::filesystem::path root = scratch.path();
    const auto write = [&](const std::string& path, const std::string& text) {
        std::filesystem::create_directories((root / path).parent_path());
        std::ofstream(root / path) << text << '\n';
    };
    CHECK(memory_allowed(root) == 0);
    write("proc/self/cgroup", "4:memory:/pod/a:b\n1:cpu:/\n0::/pod/app");
    write("sys/fs/cgroup/pod/app/memory.max", "max");
    write("sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712");
    CHECK(memory_allowed(root) == 0);
    write("sys/fs/cgroup/pod/memory.max", "2000");
    CHECK(memory_allowed(root) == 2000);
    write("sys/fs/cgroup/memory/pod/a:b/memory.limit_in_bytes", "1000");
    CHECK(memory_allowed(root) == 1000);
    write("sys/fs/cgroup/pod/app/memory.high", "900");
    CHECK(memory_allowed(root) == 900);
    write("proc/self/cgroup", "4:cpu,memory:/pod/a:b");
    CHECK(memory_allowed(root) == 1000);
    CHECK(memory_used() > 0);
}

}  // namespace starling::io::memory_test
