// A runner that gives each request a thread, and whose programs answer by printing a value.
//
// The node limits how many requests it delivers, and may withdraw one by its id. A derived class
// calls join() in its destructor, because the threads use its members.
#pragma once

#include "cli/exec/runner.hpp"

#include <list>
#include <thread>

namespace starling::cli {

// Says why the program gave no answer. Empty if it gave one.
[[nodiscard]] std::string answer_failure(const ProgramEnd& end);

class JobRunner : public Runner {
public:
    JobRunner(const HttpClient& client, std::vector<std::string> words, Terminal& terminal);

    // The requests go to another handler, or to this one after it has reconnected.
    void on_node_lost() override;
    void halt() override;
    [[nodiscard]] std::size_t running() const override;

protected:
    struct Job {
        Value request;
        Halt halt;
        std::thread thread;
        bool is_stopped = false;  // guarded by lock_, like has_ended
        bool has_ended = false;
    };

    void start(const Value& request);
    void stop(const std::string& id);  // an empty id stops all jobs
    void join();                       // kills the programs that still run

    // Runs on the job's own thread, without the lock.
    virtual void work(Job& job) = 0;

private:
    std::list<Job> jobs_;  // guarded by lock_
};

}  // namespace starling::cli
