#include "server/common/json.hpp"
#include "server/common/places.hpp"
#include "tests/cli/command_run.hpp"
#include "tests/server/test_place.hpp"

#include <cstdlib>
#include <filesystem>
#include <fstream>

namespace starling::cli::new_agent_test {
namespace {

std::string text_of(const std::string& path) {
    const auto text = read_text(path);
    REQUIRE(text);
    return *text;
}

// While a test lasts, python3 is a program that ends with this exit code.
class Python {
public:
    explicit Python(int exit_code) : path_(environment_value("PATH").value_or("")) {
        const std::string program = place_ / "python3";
        std::ofstream(program) << "#!/bin/sh\nexit " << exit_code << '\n';
        std::filesystem::permissions(program, std::filesystem::perms::owner_all);
        ::setenv("PATH", place_.path().c_str(), 1);  // NOLINT(concurrency-mt-unsafe)
    }

    Python(const Python&) = delete;
    Python& operator=(const Python&) = delete;

    ~Python() { ::setenv("PATH", path_.c_str(), 1); }  // NOLINT(concurrency-mt-unsafe)

private:
    TestPlace place_;
    std::string path_;
};

TEST_CASE("a new agent has the text of the Python package and the name of its file",
          "[cli][new_agent]") {
    const TestPlace place;
    const Python python(0);
    const std::string path = place / "gr\"ü.py";
    CHECK(run({"new", path}).exit == Exit::ok);
    std::string text =
        text_of(*environment_value("STARLING_SOURCE_DIR") + "/python/starling/new_agent.txt");
    text.replace(text.find("NAME"), 4, "\"gr\\\"ü\"");
    CHECK(text_of(path) == text);
}

TEST_CASE("a new agent is never written over a file", "[cli][new_agent]") {
    const TestPlace place;
    const std::string path = place / "agent.py";
    std::ofstream(path) << "mine";
    const Run refused = run({"new", path});
    CHECK(refused.exit == Exit::failed);
    CHECK(refused.err.find("error E609: " + path) == 0);
    CHECK(text_of(path) == "mine");
}

TEST_CASE("a new agent that cannot be written is an error that names the cause",
          "[cli][new_agent]") {
    const TestPlace place;
    CHECK(run({"new", place / "none/agent.py"}).err.find("No such file or directory") !=
          std::string::npos);
    CHECK(run({"new", place / "\xff.py"}).exit == Exit::usage);
    CHECK(std::filesystem::is_empty(place.path()));
}

TEST_CASE("a new agent comes with the next step and with what is missing for it",
          "[cli][new_agent]") {
    const TestPlace place;
    {
        const Python python(0);
        const Run told = run({"new", place / "a.py"});
        CHECK(told.out == "wrote " + (place / "a.py") + "\n");
        CHECK(told.err ==
              "next: starling dev, in another terminal; then python3 " + (place / "a.py") + "\n");
    }
    const Python without_package(1);
    const Run told = run({"new", place / "b.py"});
    CHECK(told.err.find("missing: the Python package") == 0);
    CHECK(told.err.find("pip install ./python") != std::string::npos);
    const auto document = json_value(run({"new", place / "c.py", "--json"}).out);
    REQUIRE(document);
    CHECK(text_at(*document, "path") == place / "c.py");
    CHECK(at(*document, "python").is_null());
}

}  // namespace
}  // namespace starling::cli::new_agent_test
