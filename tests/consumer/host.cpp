// A program that has its own log, event loop, signal handlers and handlers that throw, and runs an
// agent while its peers are killed and started again.
//
//   consumer_host [SECONDS]          consumer_host peer DIRECTORY MESH_FILE
//
// It ends with 0 when everything was written, each task was done, every exception was caught, and
// signals reached the program's own handler.
#include <starling/starling.hpp>
#include <starling/text_file.hpp>

#include <spdlog/async.h>
#include <spdlog/sinks/ostream_sink.h>
#include <spdlog/spdlog.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <iostream>
#include <map>
#include <sstream>
#include <stdexcept>
#include <string>
#include <vector>

namespace host {
namespace {

using namespace std::chrono_literals;
using namespace starling;
using Clock = std::chrono::steady_clock;

std::atomic<int> signals_heard{0};
int bell = -1;

extern "C" void on_signal(int /*number*/) {
    ++signals_heard;
    const std::uint64_t one = 1;
    [[maybe_unused]] const auto written = ::write(bell, &one, sizeof one);
}

template <class T>
T must(Result<T> result, const char* what) {
    if (!result) throw std::runtime_error(what + (": " + result.error().message));
    if constexpr (!std::is_void_v<T>) return std::move(*result);
}

// Another node of the mesh: it works at tasks until it is killed.
int run_peer(const std::string& directory, const std::string& mesh) {
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    Node node = must(Node::open({.data_dir = directory, .mesh_file = mesh}), "open a peer");
    const auto serving = node.serve({.skills = {"double"}, .slots = 4}, [](Task&& task) {
        const auto* number = task.payload().as<std::int64_t>();
        static_cast<void>(task.finish(number == nullptr ? 0 : 2 * *number));
    });
    node.run();
    return 0;
}

class Peers {
public:
    Peers(std::vector<std::string> directories, std::string mesh)
        : directories_(std::move(directories)), mesh_(std::move(mesh)) {
        for (const std::string& directory : directories_) pids_.push_back(start(directory));
    }

    Peers(const Peers&) = delete;
    Peers& operator=(const Peers&) = delete;

    ~Peers() {
        for (const pid_t pid : pids_) end(pid);
    }

    void kill_next() {
        const std::size_t place = killed_++ % pids_.size();
        end(pids_[place]);
        pids_[place] = start(directories_[place]);
    }

    [[nodiscard]] std::size_t killed() const { return killed_; }

private:
    [[nodiscard]] pid_t start(const std::string& directory) const {
        const pid_t pid = ::fork();
        if (pid != 0) return pid;
        ::execl("/proc/self/exe", "peer", "peer", directory.c_str(), mesh_.c_str(), nullptr);
        ::_exit(127);
    }

    static void end(pid_t pid) {
        ::kill(pid, SIGKILL);
        ::waitpid(pid, nullptr, 0);
    }

    std::vector<std::string> directories_;
    std::string mesh_;
    std::vector<pid_t> pids_;
    std::size_t killed_ = 0;
};

// What the program did and heard.
struct Account {
    std::int64_t writes = 0;
    std::int64_t offered = 0;
    std::int64_t done = 0;
    std::int64_t wrong = 0;
    int thrown = 0;
    int caught = 0;
    int signals = 0;
    int turns = 0;
};

class Host {
public:
    Host(Node& node, Account& account) : node_(node), account_(account) {
        loop_ = ::epoll_create1(EPOLL_CLOEXEC);
        bell = ::eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
        for (const int fd : {node_.event_fd(), bell}) {
            epoll_event event{};
            event.events = EPOLLIN;
            event.data.fd = fd;
            ::epoll_ctl(loop_, EPOLL_CTL_ADD, fd, &event);
        }

        struct sigaction action {};

        action.sa_handler = on_signal;
        ::sigaction(SIGUSR1, &action, nullptr);
    }

    Host(const Host&) = delete;
    Host& operator=(const Host&) = delete;

    ~Host() {
        ::close(loop_);
        ::close(bell);
    }

    void turn(std::chrono::milliseconds timeout) {
        std::array<epoll_event, 4> events{};
        const int count = ::epoll_wait(loop_, events.data(), 4, static_cast<int>(timeout.count()));
        for (int i = 0; i < count; ++i) {
            std::uint64_t rung = 0;
            if (events[static_cast<std::size_t>(i)].data.fd == bell) {
                [[maybe_unused]] const auto taken = ::read(bell, &rung, sizeof rung);
            } else {
                poll();
            }
        }
    }

    // Writes, offers and signals to itself; every seventh answer throws.
    void work() {
        const std::int64_t number = ++account_.turns;
        node_.set("host/" + std::to_string(number % 100), number)
            .then([this, number](const Result<Written>& written) {
                if (written) ++account_.writes;
                if (number % 7 != 0) return;
                ++account_.thrown;
                throw std::runtime_error("a handler of the program");
            });
        if (number % 5 == 0) offer(number);
        ++account_.signals;
        ::kill(::getpid(), SIGUSR1);
    }

private:
    void poll() {
        try {
            node_.poll(0ms);
        } catch (const std::runtime_error& error) {
            ++account_.caught;
            spdlog::debug("caught: {}", error.what());
        }
    }

    void offer(std::int64_t number) {
        ++account_.offered;
        auto task = node_.offer_and_wait({.skill = "double", .payload = number});
        task.finished.then([this, number](const Result<TaskInfo>& info) {
            ++account_.done;
            if (info && info->result == Value(2 * number)) return;
            ++account_.wrong;
            std::cerr << "task " << number << ": ";
            if (!info) {
                std::cerr << info.error().message << '\n';
                return;
            }
            std::cerr << name_of(info->state) << ", " << info->result.value_or(Value()).json();
            for (const auto& attempt : info->attempts) std::cerr << "; " << attempt.reason;
            std::cerr << '\n';
        });
    }

    Node& node_;
    Account& account_;
    int loop_ = -1;
};

struct Place {
    std::string path;

    Place() {
        std::string pattern = std::filesystem::temp_directory_path() / "consumer-XXXXXX";
        if (::mkdtemp(pattern.data()) == nullptr) throw std::runtime_error("mkdtemp");
        path = pattern;
    }

    Place(const Place&) = delete;
    Place& operator=(const Place&) = delete;

    ~Place() {
        std::error_code ignored;
        std::filesystem::remove_all(path, ignored);
    }

    [[nodiscard]] std::string operator/(const std::string& name) const { return path + "/" + name; }
};

std::string make_mesh_file(const Place& place) {
    NewMesh mesh{.name = "host", .root_key_file = place / "root.key"};
    // Of this process alone, below the ports of outgoing connections.
    const auto process = static_cast<unsigned>(::getpid());
    const std::string host = "127." + std::to_string(64 + process / 65536 % 64) + "." +
                             std::to_string(process / 256 % 256) + "." +
                             std::to_string(process % 256) + ":";
    int port = 21000;
    for (const char* name : {"host", "peer-1", "peer-2"}) {
        const Identity identity = must(make_identity(place / name), "make an identity");
        mesh.members.push_back({identity.token, {host + std::to_string(++port)}});
    }
    must(write_text_file(place / "mesh.json", must(make_mesh(mesh), "make a mesh")), "write it");
    return place / "mesh.json";
}

int told(const Account& account, const Peers& peers, std::size_t log_bytes, bool is_closed) {
    std::cout << account.writes << " writes, " << account.done << " of " << account.offered
              << " tasks (" << account.wrong << " wrong), " << account.caught << " of "
              << account.thrown << " exceptions, " << signals_heard << " of " << account.signals
              << " signals, " << peers.killed() << " peers killed, " << log_bytes
              << " bytes of log\n";
    const bool all = account.writes == account.turns && account.done == account.offered &&
                     account.wrong == 0 && account.caught == account.thrown && account.thrown > 0 &&
                     signals_heard > 0 && peers.killed() > 0 && log_bytes > 0 && is_closed;
    return all ? 0 : 1;
}

int run(std::chrono::seconds time) {
    std::ostringstream lines;
    spdlog::init_thread_pool(1024, 1);
    const auto sink = std::make_shared<spdlog::sinks::ostream_sink_mt>(lines);
    const auto log =
        std::make_shared<spdlog::async_logger>("starling", sink, spdlog::thread_pool());
    spdlog::set_default_logger(log);

    const Place place;
    const std::string mesh = make_mesh_file(place);
    Peers peers({place / "peer-1", place / "peer-2"}, mesh);
    Account account;
    Node node = must(
        Node::open({.data_dir = place / "host",
                    .mesh_file = mesh,
                    .log_level = LogLevel::info,
                    .log = [](const LogRecord& record) { spdlog::info("{}", record.text()); }}),
        "open a node");
    must(node.when_ready().wait(1min), "be ready");
    Host host(node, account);
    auto next_work = Clock::now();
    auto next_kill = next_work + 1s;
    const auto end = next_work + time;
    while (Clock::now() < end) {
        host.turn(20ms);
        if (Clock::now() >= next_work) {
            host.work();
            next_work += 20ms;
        }
        if (Clock::now() < next_kill) continue;
        peers.kill_next();
        next_kill += 3s;
    }
    const auto patience = Clock::now() + 2min;
    const auto is_waiting = [&] {
        return account.done < account.offered || account.writes < account.turns;
    };
    while (is_waiting() && Clock::now() < patience) host.turn(100ms);
    const bool is_closed = node.healthy() && node.close().has_value();
    spdlog::shutdown();
    return told(account, peers, lines.str().size(), is_closed);
}

}  // namespace
}  // namespace host

int main(int count, char** words) {
    try {
        if (count == 4 && std::string(words[1]) == "peer")
            return host::run_peer(words[2], words[3]);
        return host::run(std::chrono::seconds(count > 1 ? std::atoi(words[1]) : 6));
    } catch (const std::exception& error) {
        std::cerr << "consumer_host: " << error.what() << '\n';
        return 1;
    }
}
