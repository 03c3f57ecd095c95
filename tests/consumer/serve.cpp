// Serves the socket of an embedded node, and uses it from a coroutine of a connected client.
#include <starling/co_task.hpp>
#include <starling/co_vote.hpp>
#include <starling/starling.hpp>

#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cstdlib>
#include <filesystem>
#include <iostream>

namespace {

namespace co = starling::co;
using namespace std::chrono_literals;

co::Async<starling::Result<int>> twice(co::Task& task, int number) {
    const auto locked = [] { return co::with_lock("aisle", co::sleep(1ms)); };
    const auto rested = STARLING_AWAIT(task.step(task.assignment().skill, locked));
    if (rested) co_return 2 * number;
    task.ctx().log_failure(rested.error());
    co_return task.raise(task.assignment().skill);
}

co::Async<starling::Result<int>> ask(starling::Ctx& c) {
    co::spawn(c, co::serve<int>({.skills = {"twice"}}, twice)).detach();
    const co::Mutex mutex;
    const auto turn = STARLING_AWAIT(mutex.lock());
    STARLING_AWAIT(starling::calls::offer({"twice", starling::to_value(21), "k"}));
    const auto ended = co::spawn(c, co::timeout(1min, starling::calls::task_result("k")));
    const auto task = STARLING_AWAIT(ended.join());
    if (!ended.done()) std::abort();
    const auto choose = [](const starling::VoteRequest&) { return starling::VoteChoice{"yes"}; };
    const auto elector = co::spawn(c, co::elect("ann", choose));
    const auto vote = STARLING_AWAIT(co::decide({"go on?", {"yes", "no"}, {"ann"}}));
    STARLING_AWAIT(starling::calls::set("rest", 1s));
    const auto rest = STARLING_AWAIT(starling::calls::get<std::chrono::seconds>("rest"));
    if (vote.value().decided != "yes" || rest.value() != 1s) std::abort();
    if (task.value().result.value().to<int>() != 42) std::abort();
    co_return STARLING_AWAIT(co::offer<int>({"twice", starling::to_value(21), "k"}));
}

// A program serves the socket and dies. Its forked child lives until this process ends.
void leave_orphan(const std::string& folder, const std::string& socket) {
    std::array<int, 2> ends{};
    if (pipe(ends.data()) != 0) std::abort();
    if (const pid_t program = fork(); program != 0)
        return static_cast<void>(waitpid(program, nullptr, 0));
    close(ends[1]);
    const auto node =
        starling::Node::open({.data_dir = folder + "/a", .serve = starling::local_socket(socket)});
    char byte = 0;
    std::_Exit(node && fork() == 0 && read(ends[0], &byte, 1) < 0 ? 1 : 0);
}

starling::Result<int> serve_and_ask(const std::string& folder) {
    const std::string socket = folder + "/socket";
    leave_orphan(folder, socket);
    auto node =
        starling::Node::open({.data_dir = folder + "/a", .serve = starling::local_socket(socket)});
    if (!node) return tl::unexpected(node.error());
    const auto rival =
        starling::Node::open({.data_dir = folder + "/b", .serve = starling::local_socket(socket)});
    if (rival || rival.error().name != "socket_in_use") std::abort();
    return starling::connect({"unix:" + socket}).and_then([](starling::Node client) {
        return co::run(client, ask);
    });
}

}  // namespace

int main() {
    std::string folder = std::filesystem::temp_directory_path() / "serve-XXXXXX";
    if (mkdtemp(folder.data()) == nullptr) return 1;
    const auto answer = serve_and_ask(folder);
    std::filesystem::remove_all(folder);
    if (!answer) std::cerr << answer.error().message << '\n';
    return answer == 42 ? 0 : 1;
}
