#include "runtime/os/thread.hpp"

#include <pthread.h>

#include <csignal>
#include <utility>

namespace starling::io {

namespace {

// This thread hears no signal for as long as it lives, also if it ends by an exception.
class Deafness {
public:
    Deafness() {
        sigset_t all;
        sigfillset(&all);
        pthread_sigmask(SIG_BLOCK, &all, &before_);
    }

    Deafness(const Deafness&) = delete;
    Deafness& operator=(const Deafness&) = delete;

    ~Deafness() { pthread_sigmask(SIG_SETMASK, &before_, nullptr); }

private:
    sigset_t before_{};
};

}  // namespace

std::thread start_thread(const std::string& name, std::function<void()> body) {
    const Deafness now;  // a new thread inherits it: no moment remains in which it could get one
    std::thread thread(std::move(body));
    pthread_setname_np(thread.native_handle(), name.substr(0, 15).c_str());
    return thread;
}

}  // namespace starling::io
