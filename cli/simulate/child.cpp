#include "cli/simulate/child.hpp"

#include "base/assert.hpp"
#include "cli/simulate/guard.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <exception>
#include <utility>

// The control function of jemalloc. Its address is null with sanitizers, and in test programs.
extern "C" [[gnu::weak]] int mallctl(const char* name, void* old_value, std::size_t* old_size,
                                     void* new_value, std::size_t new_size);

namespace starling::cli {
namespace {

constexpr int threw_exit = 79;
constexpr std::size_t flush_at = 64UL * 1024;
constexpr std::size_t read_max = 64UL * 1024;
constexpr std::size_t errors_max = 64UL * 1024;  // more than this is not kept
constexpr rlim_t errors_file_max = 16UL << 20U;
constexpr char guarded_mark = 'g';  // the first byte of every child
constexpr char open_mark = 'o';

void limit(int resource, rlim_t soft, rlim_t hard) {
    const rlimit limits{soft, hard};
    ::setrlimit(static_cast<__rlimit_resource_t>(resource), &limits);
}

// In the child: away from the one who asked, before the doors close.
void leave_home(int errors, pid_t parent, Duration cpu) {
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (::getppid() != parent) ::_exit(threw_exit);  // it died before prctl
    for (const int number : {SIGABRT, SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGXCPU, SIGTERM}) {
        ::signal(number, SIG_DFL);
    }
    ::dup2(errors, STDERR_FILENO);
    const auto seconds =
        static_cast<rlim_t>(std::max<std::int64_t>(1, cpu / std::chrono::seconds{1}));
    limit(RLIMIT_CPU, seconds, seconds + 1);
    limit(RLIMIT_CORE, 0, 0);
    limit(RLIMIT_FSIZE, errors_file_max, errors_file_max);
}

// Every turn of a simulation uses another node's memory, so huge pages save many misses of the TLB.
// jemalloc keeps the addresses of a freed block, with their advice, and serves later requests from
// them. A heap that grows beyond them uses ordinary pages.
void use_huge_pages() {
    constexpr std::size_t addresses = 1UL << 30U;
    constexpr std::size_t page = 2UL << 20U;
    void* const block = std::aligned_alloc(page, addresses);
    if (block == nullptr) return;
    ::madvise(block, addresses, MADV_HUGEPAGE);
    std::free(block);
    mallctl("arena.0.purge", nullptr, nullptr, nullptr, 0);
}

// jemalloc reads the clock to age its free pages, unless it may keep them for ever.
void keep_memory() {
    if (mallctl == nullptr) return;
    ssize_t never = -1;
    mallctl("arena.0.dirty_decay_ms", nullptr, nullptr, &never, sizeof never);
    use_huge_pages();
}

[[noreturn]] void carry_out(const Work& work, int result) {
    try {
        Outlet outlet(result);
        keep_memory();
        const char mark = close_doors(result) ? guarded_mark : open_mark;
        outlet.write({&mark, 1});
        outlet.flush();  // told even if the work says nothing
        work(outlet);
        outlet.flush();
    } catch (const std::exception& error) {
        std::fprintf(stderr, "starling: %s\n", error.what());
        ::_exit(threw_exit);
    }
    ::_exit(0);
}

std::string text_in(int file) {
    std::string text(errors_max, '\0');
    const ssize_t size = ::pread(file, text.data(), text.size(), 0);
    text.resize(static_cast<std::size_t>(std::max<ssize_t>(0, size)));
    return text;
}

Duration duration_of(const timeval& time) {
    return std::chrono::seconds(time.tv_sec) + std::chrono::microseconds(time.tv_usec);
}

// "assertion FILE:LINE", so that two different ones count as two.
std::string assertion_in(std::string_view errors) {
    constexpr std::string_view said = "assertion failed at ";
    const std::size_t begin = errors.rfind(said);
    if (begin == std::string_view::npos) return "abort";
    std::string_view place = errors.substr(begin + said.size());
    while (place.starts_with("../")) place.remove_prefix(3);  // as the build directory lies
    return "assertion " + std::string(place.substr(0, place.find(": ")));
}

Ended ended_of(const ChildEnd& end, std::string errors) {
    Ended ended;
    ended.cpu = duration_of(end.used.ru_utime) + duration_of(end.used.ru_stime);
    ended.memory = static_cast<std::uint64_t>(end.used.ru_maxrss) * 1024;
    if (end.signal == SIGABRT) {
        ended.ending = Ending::assertion;
        ended.what = assertion_in(errors);
    } else if (end.signal == SIGXCPU) {
        ended.ending = Ending::out_of_time;
        ended.what = "CPU time limit exceeded";
    } else if (end.signal != 0) {
        ended.ending = Ending::signal;
        ended.what = fmt::format("signal {}", end.signal);
    } else if (end.code == forbidden_exit) {
        ended.ending = Ending::forbidden;
        ended.what = "forbidden " + forbidden_call(errors).value_or("call");
    } else if (end.code != 0) {
        ended.ending = Ending::threw;
        ended.what = "exception";
    }
    ended.errors = std::move(errors);
    return ended;
}

}  // namespace

void Outlet::write(std::string_view bytes) {
    buffer_ += bytes;
    if (buffer_.size() >= flush_at) flush();
}

void Outlet::flush() {
    std::string_view rest = buffer_;
    while (!rest.empty()) {
        const ssize_t size = ::write(fd_, rest.data(), rest.size());
        if (size < 0 && errno == EINTR) continue;
        if (size < 0) ::_exit(threw_exit);  // nobody reads any more
        rest.remove_prefix(static_cast<std::size_t>(size));
    }
    buffer_.clear();
}

Result<SimChild> SimChild::start(const Work& work, Duration cpu) {
    auto pipe = make_pipe();
    if (!pipe) return tl::unexpected(system_error("pipe", "", errno));
    Descriptor errors(::memfd_create("errors", MFD_CLOEXEC));
    if (!errors.is_open()) return tl::unexpected(system_error("memfd_create", "", errno));
    const pid_t parent = ::getpid();
    const pid_t pid = ::fork();
    if (pid < 0) return tl::unexpected(system_error("fork", "", errno));
    if (pid == 0) {
        leave_home(errors.get(), parent, cpu);
        carry_out(work, pipe->in.get());
    }
    return SimChild(pid, std::move(pipe->out), std::move(errors));
}

bool SimChild::read(std::string& bytes) {
    std::array<char, read_max> part{};
    ssize_t size = 0;
    do {
        size = ::read(bytes_.get(), part.data(), part.size());
    } while (size < 0 && errno == EINTR);
    if (size <= 0) return false;
    std::string_view came(part.data(), static_cast<std::size_t>(size));
    if (!std::exchange(began_, true)) {
        guarded_ = came.front() == guarded_mark;
        came.remove_prefix(1);
    }
    bytes += came;
    return true;
}

Ended SimChild::end() {
    STARLING_ASSERT(child_.is_running());
    const ChildEnd end = child_.reap();
    return ended_of(end, text_in(errors_.get()));
}

Result<void> SimCrew::start(std::uint64_t number, const Work& work) {
    STARLING_ASSERT(has_room());
    auto child = SimChild::start(work, cpu_);
    if (!child) return tl::unexpected(child.error());
    members_.push_back({number, std::move(*child), {}});
    return {};
}

std::optional<SimCrew::Done> SimCrew::wait(const Signals& signals) {
    STARLING_ASSERT(!is_idle());
    for (;;) {
        std::vector<pollfd> waits{{signals.fd(), POLLIN, 0}};
        for (const Member& member : members_) waits.push_back({member.child.fd(), POLLIN, 0});
        if (::poll(waits.data(), waits.size(), -1) < 0) continue;  // EINTR
        if (waits.front().revents != 0 && signals.take()) return std::nullopt;
        for (std::size_t place = 0; place < members_.size(); ++place) {
            if (waits[place + 1].revents == 0) continue;
            if (auto done = read(place)) return done;
        }
    }
}

void SimCrew::drop_above(std::uint64_t number) {
    std::erase_if(members_, [&](const Member& member) { return member.number > number; });
}

std::optional<SimCrew::Done> SimCrew::read(std::size_t place) {
    Member& member = members_[place];
    if (member.child.read(member.bytes)) return std::nullopt;
    Done done{member.number, std::move(member.bytes), member.child.end(),
              member.child.was_guarded()};
    members_.erase(members_.begin() + static_cast<std::ptrdiff_t>(place));
    return done;
}

}  // namespace starling::cli
