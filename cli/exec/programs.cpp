#include "cli/exec/programs.hpp"

#include "cli/exec/last_words.hpp"
#include "server/common/descriptor.hpp"
#include "server/common/places.hpp"
#include "server/common/words.hpp"

#include <fcntl.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <optional>
#include <utility>

namespace starling::cli {
namespace {

using Clock = std::chrono::steady_clock;
using std::chrono::milliseconds;

void unblock(int fd) {
    ::fcntl(fd, F_SETFL, ::fcntl(fd, F_GETFL) | O_NONBLOCK);
}

bool is_executable(const std::string& path) {
    return ::access(path.c_str(), X_OK) == 0;
}

enum class Pause : std::uint8_t { ended, over, late, halted };

// What goes in and comes out until the child ended; its limits kept.
class Conversation {
public:
    Conversation(Descriptor to, Descriptor from, const std::string& input, std::size_t output_max,
                 LastWords& errors)
        : to_(std::move(to)),
          from_(std::move(from)),
          input_(input),
          output_max_(output_max),
          errors_(errors) {
        unblock(to_.get());
        unblock(from_.get());
        if (input_.empty()) to_ = Descriptor();
    }

    // Returns early, with the child alive, when it printed too much, took too long or `halt` (-1:
    // none) is readable.
    Pause hold(Child& child, std::optional<Clock::time_point> deadline, int halt) {
        while (!over()) {
            std::array<pollfd, 5> polled{{child.awaited(),
                                          {from_.is_open() ? from_.get() : -1, POLLIN, 0},
                                          {to_.is_open() ? to_.get() : -1, POLLOUT, 0},
                                          {halt, POLLIN, 0},
                                          errors_.awaited()}};
            ::poll(polled.data(), polled.size(), child.wait_ms(remaining_ms(deadline)));
            const bool has_ended = child.has_ended(polled[0]);
            if (!has_ended && remaining_ms(deadline) == 0) return Pause::late;
            if (polled[1].revents != 0) read();
            if (polled[2].revents != 0) write();
            if (polled[4].revents != 0) errors_.go_on();
            if (!has_ended) {
                if (polled[3].revents != 0) return Pause::halted;
                continue;
            }
            while (from_.is_open() && read()) {
            }
            return over() ? Pause::over : Pause::ended;
        }
        return Pause::over;
    }

    [[nodiscard]] bool over() const { return output_.size() > output_max_; }

    [[nodiscard]] std::string take_output() { return std::move(output_); }

private:
    static int remaining_ms(const std::optional<Clock::time_point>& deadline) {
        if (!deadline) return -1;
        const auto left = std::chrono::ceil<milliseconds>(*deadline - Clock::now()).count();
        return static_cast<int>(std::clamp<std::int64_t>(left, 0, 3'600'000));
    }

    // Whether something came; what is over the limit is not kept.
    bool read() {
        std::array<char, 4096> buffer{};
        const auto count = ::read(from_.get(), buffer.data(), buffer.size());
        if (count < 0 && (errno == EAGAIN || errno == EINTR)) return false;
        if (count <= 0) from_ = Descriptor();
        if (count > 0 && !over()) output_.append(buffer.data(), static_cast<std::size_t>(count));
        return count > 0 && !over();
    }

    void write() {
        const auto count = ::write(to_.get(), input_.data() + sent_, input_.size() - sent_);
        if (count < 0 && (errno == EAGAIN || errno == EINTR)) return;
        if (count > 0) sent_ += static_cast<std::size_t>(count);
        if (count < 0 || sent_ == input_.size()) to_ = Descriptor();  // it need not read it all
    }

    Descriptor to_;
    Descriptor from_;
    const std::string& input_;
    std::size_t output_max_;
    LastWords& errors_;
    std::size_t sent_ = 0;
    std::string output_;
};

}  // namespace

ProgramEnd program_end(const ChildEnd& end) {
    if (end.signal != 0) return {ProgramEnd::How::signalled, end.signal};
    return {ProgramEnd::How::exited, end.code};
}

Halt::Halt() : wake_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {}

void Halt::ask() {
    const std::uint64_t one = 1;
    // Full or closed: then it was asked already, or cannot be.
    if (::write(wake_.get(), &one, sizeof one) < 0) return;
}

void Halt::reset() {
    ::eventfd_t asked = 0;
    static_cast<void>(::eventfd_read(wake_.get(), &asked));
}

std::string Programs::path_of(const std::string& program) {
    if (program.find('/') != std::string::npos) return is_executable(program) ? program : "";
    for (const std::string& folder : split(environment_value("PATH").value_or("/bin"), ':')) {
        if (std::string path = (folder + '/').append(program); is_executable(path)) return path;
    }
    return {};
}

Result<std::vector<std::string>> Programs::check(std::vector<std::string> words) {
    const std::string& program = words.front();
    if (!path_of(program).empty()) return words;
    return failure(ErrorCode::invalid, "program_missing",
                   printable(program) + " is not an executable file, here or on PATH",
                   program.ends_with(".py")
                       ? "put python3 before a script; an Agent runs with python -m starling run"
                       : "check the path and its permissions");
}

Child Programs::start(const std::array<int, 3>& files, const std::vector<std::string>& variables) {
    const std::scoped_lock held(lock_);
    if (stopped_) return {};
    Child child = Child::start(words_, variables, files);
    if (child.is_running()) running_.insert(child.pid());
    return child;
}

ProgramEnd Programs::reap(Child& child) {
    child.wait();
    const std::scoped_lock held(lock_);  // the number is free for others once it is reaped
    running_.erase(child.pid());
    return program_end(child.reap());
}

ProgramEnd Programs::run(const std::string& input, const std::vector<std::string>& variables,
                         milliseconds limit, const Halt* halt,
                         const std::function<void()>& before_stop) {
    auto in = make_pipe();
    auto out = make_pipe();
    auto errors = make_pipe();
    if (!in || !out || !errors) return {ProgramEnd::How::not_started, errno};
    LastWords last_words(std::move(errors->out));
    std::optional<Clock::time_point> deadline;
    if (limit.count() > 0) deadline = Clock::now() + limit;
    Child child = start({in->out.get(), out->in.get(), errors->in.get()}, variables);
    if (!child.is_running()) return {ProgramEnd::How::not_started, errno};
    for (Descriptor* childs : {&in->out, &out->in, &errors->in}) *childs = Descriptor();
    Conversation conversation(std::move(in->in), std::move(out->out), input, output_max_,
                              last_words);
    const Pause pause = conversation.hold(child, deadline, halt == nullptr ? -1 : halt->fd());
    if (pause == Pause::halted || pause == Pause::late) {
        if (before_stop) before_stop();
        child.signal(SIGTERM);
        static_cast<void>(conversation.hold(child, Clock::now() + grace, -1));
    }
    if (pause != Pause::ended) child.signal(SIGKILL);
    ProgramEnd end = reap(child);
    end.output = conversation.take_output();
    last_words.finish();
    end.last_words = last_words.line();
    end.errors = last_words.tail();
    if (pause == Pause::late) end.how = ProgramEnd::How::over_limit;
    if (end.output.size() > output_max_) end.how = ProgramEnd::How::output_too_long;
    if (pause == Pause::halted) end.how = ProgramEnd::How::halted;
    return end;
}

void Programs::stop() {
    const std::scoped_lock held(lock_);
    stopped_ = true;
    for (const pid_t pid : running_) ::kill(-pid, SIGKILL);
}

}  // namespace starling::cli
