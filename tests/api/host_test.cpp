// What a node does to the program that runs it, and what it leaves alone.
#include "tests/server/test_place.hpp"
#include <starling/mesh.hpp>
#include <starling/node.hpp>
#include <starling/text_file.hpp>

#include <catch2/catch.hpp>
#include <dlfcn.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <ucontext.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <memory>
#include <mutex>
#include <optional>
#include <stdexcept>
#include <thread>
#include <vector>

namespace starling::host_test {
namespace {

using namespace std::chrono_literals;

template <class T>
T must(Result<T> result) {
    if (!result) FAIL(result.error().name + ": " + result.error().message);
    return std::move(*result);
}

// Waits for the reason why a node closed by itself.
class Ending {
public:
    std::function<void(const Error&)> heard() {
        return [this](const Error& why) {
            const std::scoped_lock lock(mutex_);
            why_ = why;
            ++times_;
            changed_.notify_all();
        };
    }

    std::string name() {
        std::unique_lock lock(mutex_);
        changed_.wait_for(lock, 20s, [this] { return why_.has_value(); });
        return why_ ? why_->name : "nothing";
    }

    int times() {
        const std::scoped_lock lock(mutex_);
        return times_;
    }

private:
    std::mutex mutex_;
    std::condition_variable changed_;
    std::optional<Error> why_;
    int times_ = 0;
};

// A limit of this process for as long as this lives.
class Limit {
public:
    Limit(__rlimit_resource_t resource, rlim_t most) : resource_(resource) {
        ::getrlimit(resource, &before_);
        const rlimit less{most, before_.rlim_max};
        ::setrlimit(resource, &less);
    }

    Limit(const Limit&) = delete;
    Limit& operator=(const Limit&) = delete;

    ~Limit() { ::setrlimit(resource_, &before_); }

private:
    __rlimit_resource_t resource_;
    rlimit before_{};
};

Options options_at(const std::string& directory) {
    Options options;
    options.data_dir = directory;
    options.log_level = LogLevel::off;
    return options;
}

std::size_t open_descriptors() {
    const std::filesystem::directory_iterator all("/proc/self/fd");
    return static_cast<std::size_t>(std::distance(begin(all), end(all)));
}

TEST_CASE("a disk that takes no more closes the node, and the program goes on", "[api][host]") {
    std::signal(SIGXFSZ, SIG_IGN);
    const cli::TestPlace place;
    Ending ending;
    Options options = options_at(place / "ann");
    options.on_closed = ending.heard();
    Node node = must(Node::open(options));
    REQUIRE(node.when_ready().wait(1min));
    std::string heard;
    {
        const Limit files(RLIMIT_FSIZE, 4096);  // no file grows
        node.set("colour", "blue").then([&](const Result<Written>& written) {
            heard = written ? "written" : written.error().name;
        });
        CHECK(ending.name() == "journal_failed");
    }
    CHECK_FALSE(node.healthy());
    const auto late = node.status().wait();
    REQUIRE_FALSE(late);
    CHECK(late.error().name == "node_closed");
    CHECK_THAT(late.error().message, Catch::Contains("journal"));
    node.run();  // ends at once, with what was due
    CHECK(heard == "node_closed");
    CHECK_FALSE(node.close());
    CHECK(ending.times() == 1);
    node = must(Node::open(options_at(place / "ann")));
    CHECK(node.when_ready().wait(1min));
}

TEST_CASE("the node that a copy of its data directory replaced closes", "[api][host]") {
    const cli::TestPlace place;
    NewMesh mesh;
    for (const char* name : {"ann", "bob"}) {
        mesh.members.push_back({must(make_identity(place / name)).token, {"127.0.0.1:9"}});
    }
    mesh.root_key_file = place / "root.key";
    REQUIRE(write_text_file(place / "mesh.json", must(make_mesh(mesh))));
    std::filesystem::copy(place / "ann", place / "copy");
    std::filesystem::permissions(place / "copy", std::filesystem::perms::owner_all);
    const auto options = [&](const std::string& name, std::vector<std::string> join) {
        Options all = options_at(place / name);
        all.mesh_file = place / "mesh.json";
        all.bind = "127.0.0.1:0";
        all.join = std::move(join);
        return all;
    };
    const Node bob = must(Node::open(options("bob", {})));
    Ending ending;
    Options watched = options("ann", {bob.bound()});
    watched.on_closed = ending.heard();
    const Node ann = must(Node::open(watched));
    REQUIRE(ann.when_ready().wait(1min));
    const Node copy = must(Node::open(options("copy", {bob.bound()})));
    CHECK(ending.name() == "node_superseded");
    CHECK_FALSE(ann.healthy());
    CHECK(ann.status().wait().error().name == "node_closed");
    CHECK(copy.healthy());
    CHECK(bob.healthy());
}

TEST_CASE("the program may close its node where it hears of the end", "[api][host]") {
    std::signal(SIGXFSZ, SIG_IGN);
    const cli::TestPlace place;
    std::optional<Node> node;
    std::atomic<bool> closed{false};
    Options options = options_at(place / "ann");
    options.on_closed = [&](const Error&) {
        node.reset();
        closed = true;
        throw std::runtime_error("nobody minds");
    };
    node = must(Node::open(options));
    REQUIRE(node->when_ready().wait(1min));
    const Limit files(RLIMIT_FSIZE, 4096);
    static_cast<void>(node->set("colour", "blue"));
    for (int i = 0; i < 2000 && !closed; ++i) std::this_thread::sleep_for(10ms);
    CHECK(closed);
}

TEST_CASE("the program's log gets records from the level on", "[api][host]") {
    const cli::TestPlace place;
    std::mutex mutex;
    std::vector<LogRecord> records;
    Options options = options_at(place / "ann");
    options.log_level = LogLevel::info;
    options.log = [&](const LogRecord& record) {
        const std::scoped_lock lock(mutex);
        records.push_back(record);
        throw std::runtime_error("nobody minds");
    };
    Node node = must(Node::open(options));
    REQUIRE(node.when_ready().wait(1min));
    REQUIRE(node.close());
    const std::size_t told = records.size();
    REQUIRE(told > 0);
    const auto started = std::ranges::find(records, "node.started", &LogRecord::event);
    REQUIRE(started != records.end());
    CHECK(started->level == LogLevel::info);
    CHECK_THAT(started->text(),
               Catch::StartsWith("node.started node=" + node.id().substr(0, 16) + " boot="));
    CHECK(std::ranges::none_of(
        records, [](const LogRecord& each) { return each.level == LogLevel::debug; }));
}

TEST_CASE("the program's limit of open files stays as it is", "[api][host]") {
    const cli::TestPlace place;
    const Limit few(RLIMIT_NOFILE, 200);
    const Node node = must(Node::open(options_at(place / "ann")));
    rlimit after{};
    REQUIRE(::getrlimit(RLIMIT_NOFILE, &after) == 0);
    CHECK(after.rlim_cur == 200);
}

TEST_CASE("a program without descriptors gets an error", "[api][host]") {
    // The sanitizer opens a pipe to check the type of the exception that reports the failure.
    if (::secure_getenv("STARLING_POINTER_CHECKS") != nullptr) {
        WARN("skipped: pointer checks need descriptors");
        return;
    }
    const cli::TestPlace place;
    for (const std::size_t left : {0U, 1U, 5U, 20U, 30U}) {
        const Limit few(RLIMIT_NOFILE, open_descriptors() + left);
        const auto node = Node::open(options_at(place / "ann"));
        REQUIRE_FALSE(node);
        CHECK(node.error().name == "system_failed");
    }
    CHECK(Node::open(options_at(place / "ann")));
}

TEST_CASE("a node writes nothing to the working directory", "[api][host]") {
    const cli::TestPlace place;
    const auto before = std::filesystem::current_path();
    const std::string empty = place / "empty";
    std::filesystem::create_directory(empty);
    std::filesystem::current_path(empty);
    {
        Node node = must(Node::open(options_at(place / "ann")));
        CHECK(node.when_ready().wait(1min));
    }
    CHECK(std::filesystem::is_empty(empty));
    std::filesystem::current_path(before);
}

TEST_CASE("stop ends one run, not those that follow", "[api][host]") {
    const cli::TestPlace place;
    Node node = must(Node::open(options_at(place / "ann")));
    for (int round = 0; round < 3; ++round) {
        bool answered = false;
        node.status().then([&](const Result<Status>&) {
            answered = true;
            node.stop();
        });
        node.run();
        CHECK(answered);
    }
    node.stop();
    node.run();  // ends at once
    std::thread other([&] {
        std::this_thread::sleep_for(50ms);
        node.stop();
    });
    node.run();
    other.join();
    bool polled = false;
    node.status().then([&](const Result<Status>&) { polled = true; });
    node.poll(1min);  // waits for the answer
    CHECK(polled);
}

TEST_CASE("the largest time waits for the answer", "[api][host]") {
    const cli::TestPlace place;
    Node node = must(Node::open(options_at(place / "ann")));
    constexpr auto longest = std::chrono::milliseconds::max();
    constexpr auto longest_time = Node::Time::max();
    CHECK(node.when_ready(longest_time).wait(longest));
    CHECK(node.status().wait(longest));
    CHECK(node.register_cas("leader", "ann", {.timeout = longest_time}).wait(longest));
    CHECK(node.lease_await("shift", {.wait = longest_time, .timeout = longest_time}).wait(longest));
    CHECK(node.set("colour", "blue", {.within = longest_time}).wait(longest));
    auto offered = node.offer_and_wait({.skill = "none"}, longest_time);
    CHECK(offered.acknowledged.wait(longest));
    CHECK_FALSE(offered.finished.ready());
    bool polled = false;
    node.status().then([&](const Result<Status>&) { polled = true; });
    node.poll(longest);
    CHECK(polled);
    const auto watch = node.watch_members();
    CHECK(node.next_event(longest));
}

TEST_CASE("an atomic write that is too large is refused as such, however large", "[api][host]") {
    const cli::TestPlace place;
    Node node = must(Node::open(options_at(place / "ann")));
    REQUIRE(node.when_ready().wait(1min));
    const auto refusal = [&](std::size_t steps, std::size_t bytes) {
        std::vector<WriteStep> all;
        for (std::size_t i = 0; i < steps; ++i) {
            all.push_back(WriteStep::set("key/" + std::to_string(i), std::string(bytes, 'x')));
        }
        const auto written = node.write(all).wait();
        return written ? "written" : written.error().name;
    };
    CHECK(refusal(2, 50'000) == "written");
    for (const std::size_t steps : {3U, 6U, 200U, 256U}) {
        CHECK(refusal(steps, 65'536) == "batch_too_large");
    }
    for (const std::size_t steps : {257U, 1000U, 1001U, 5000U}) {
        CHECK(refusal(steps, 1) == "too_many_operations");
    }
}

TEST_CASE("a node that goes lets go of what nobody took", "[api][host]") {
    const cli::TestPlace place;
    const auto held = std::make_shared<int>(0);
    {
        Node node = must(Node::open(options_at(place / "ann")));
        REQUIRE(node.when_ready().wait(1min));
        const Watch watch = must(node.watch_members([held](const MemberEvent&) {}));
        node.status().then([held](const Result<Status>&) {});
        REQUIRE(node.status().wait(1min));  // behind the first member and the first status
        CHECK(held.use_count() > 1);
    }
    CHECK(held.use_count() == 1);
}

// In the child: 0 when everything ended soon and said so.
int use_in_child(Node& node, Pending<Status>& asked, std::optional<Watch>& watch) {
    const auto is_closed = [](const auto& answer) {
        return !answer && answer.error().name == "node_closed";
    };
    if (!is_closed(asked.wait(1min))) return 1;
    if (!is_closed(node.status().wait(1min))) return 2;
    if (!is_closed(node.set("colour", "red").wait(1min))) return 3;
    if (node.healthy() || node.ready()) return 4;
    node.run();
    watch.reset();
    static_cast<void>(node.close());
    return 0;
}

constexpr int hung = 100;
constexpr int hung_in_sanitizer = 101;

// The address sanitizer of GCC 12 does not release the locks of its allocator at a fork, so a child
// can hang in any `new`. The interrupted instruction shows whose lock the child waits for.
void report_hang(int /*signal*/, siginfo_t* /*info*/, void* context) {
    const mcontext_t& registers = static_cast<ucontext_t*>(context)->uc_mcontext;
#ifdef __aarch64__
    const auto address = registers.pc;
#else
    const auto address = registers.gregs[REG_RIP];
#endif
    Dl_info library{};
    // NOLINTNEXTLINE(performance-no-int-to-ptr): the kernel gives the address as a number.
    const bool is_known = ::dladdr(reinterpret_cast<void*>(address), &library) != 0;
    const bool in_sanitizer = is_known && std::strstr(library.dli_fname, "libasan") != nullptr;
    ::_exit(in_sanitizer ? hung_in_sanitizer : hung);
}

void exit_after_ten_seconds() {
    struct sigaction action {};

    action.sa_sigaction = report_hang;
    action.sa_flags = SA_SIGINFO;
    ::sigaction(SIGALRM, &action, nullptr);
    ::alarm(10);
}

TEST_CASE("a child of fork does not hang on its copy of the node", "[api][host]") {
    const cli::TestPlace place;
    std::optional<Node> node = must(Node::open(options_at(place / "ann")));
    REQUIRE(node->when_ready().wait(1min));
    // While other threads use the node, so that locks are held at some forks.
    std::atomic<bool> ends{false};
    std::thread busy([&] {
        while (!ends) static_cast<void>(node->status().wait());
    });
    std::thread polling([&] {
        while (!ends) node->poll(1ms);
    });
    int failed = 0;
    int passed = 0;
    for (int round = 0; round < 35 && passed < 30 && failed == 0; ++round) {
        auto asked = node->status();
        std::optional<Watch> watch = must(node->watch_members());
        const pid_t child = ::fork();
        if (child == 0) {
            exit_after_ten_seconds();
            const int result = use_in_child(*node, asked, watch);
            node.reset();
            ::_exit(result);
        }
        int status = 0;
        REQUIRE(::waitpid(child, &status, 0) == child);
        if (WIFEXITED(status) && WEXITSTATUS(status) == hung_in_sanitizer) continue;
        failed = status;
        ++passed;
    }
    ends = true;
    busy.join();
    polling.join();
    CHECK(failed == 0);
    CHECK(passed == 30);
    CHECK(node->status().wait());
}

}  // namespace
}  // namespace starling::host_test
