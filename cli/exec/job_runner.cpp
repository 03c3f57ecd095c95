#include "cli/exec/job_runner.hpp"

#include "cli/typed.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace starling::cli {
namespace {

constexpr std::size_t answer_output_bytes = 512 * 1024;  // JSON escapes take room

}  // namespace

std::string answer_failure(const ProgramEnd& end) {
    const std::string said = end.last_words.empty() ? "" : ": " + printable(end.last_words);
    switch (end.how) {
        case ProgramEnd::How::exited:
            if (end.number != 0) return fmt::format("exit code {}{}", end.number, said);
            return without_newline(end.output).empty() ? "the program printed nothing" + said : "";
        case ProgramEnd::How::signalled:
            return fmt::format("the program was killed by signal {}{}", end.number, said);
        case ProgramEnd::How::output_too_long:
            return "the program printed more than 512 KiB";
        case ProgramEnd::How::not_started:
            return "the program could not be started";
        case ProgramEnd::How::over_limit:
            return "the program exceeded --run-limit";
        case ProgramEnd::How::halted:
            break;
    }
    return "the program was stopped";
}

JobRunner::JobRunner(const HttpClient& client, std::vector<std::string> words, Terminal& terminal)
    : Runner(client, std::move(words), answer_output_bytes, terminal) {}

void JobRunner::on_node_lost() {
    stop({});
}

void JobRunner::halt() {
    {
        const std::scoped_lock held(lock_);
        ending_ = true;
    }
    stop({});
}

std::size_t JobRunner::running() const {
    const std::scoped_lock held(lock_);
    return static_cast<std::size_t>(std::ranges::count(jobs_, false, &Job::has_ended));
}

void JobRunner::start(const Value& request) {
    const std::scoped_lock held(lock_);
    for (Job& job : jobs_) {
        if (job.has_ended) job.thread.join();
    }
    jobs_.remove_if([](const Job& job) { return job.has_ended; });
    if (ending_) return;
    Job& job = jobs_.emplace_back();
    job.request = request;
    job.thread = std::thread([this, &job] {
        work(job);
        const std::scoped_lock ending(lock_);
        job.has_ended = true;
        ring();
    });
}

void JobRunner::stop(const std::string& id) {
    const std::scoped_lock held(lock_);
    for (Job& job : jobs_) {
        if (!id.empty() && text_at(job.request, "id") != id) continue;
        job.is_stopped = true;
        job.halt.ask();
    }
    changed_.notify_all();
}

void JobRunner::join() {
    kill();
    for (Job& job : jobs_) job.thread.join();
}

}  // namespace starling::cli
