#include "runtime/transport/resolver.hpp"

#include "runtime/os/clocks.hpp"
#include "runtime/os/thread.hpp"

#include <condition_variable>
#include <deque>
#include <mutex>
#include <system_error>
#include <thread>
#include <utility>

namespace starling::io {
namespace {

constexpr Duration kept_for = std::chrono::minutes{1};

}  // namespace

struct Resolver::Shared {
    std::mutex mutex;
    std::condition_variable changed;
    std::map<std::string, std::vector<std::uint64_t>> asked;  // tickets of each name, by host:port
    std::deque<Address> questions;                            // that no thread took yet
    std::vector<Answer> answers;
    std::size_t threads = 0;
    std::size_t idle = 0;  // of these
    bool ended = false;
    Wake wake;
    std::shared_ptr<NameBook> book;

    // With the mutex held.
    void answer(const Address& address, std::vector<Endpoint> endpoints) {
        if (book) book->on_answer(address, endpoints, read_clocks().boot_time);
        auto tickets = asked.extract(address.text());
        const bool is_remembered = book && endpoints.empty();
        if (is_remembered) endpoints = book->remembered(address);
        give({address, std::move(tickets.mapped()), std::move(endpoints), is_remembered});
    }

    void give(Answer answer) {
        answers.push_back(std::move(answer));
        wake.ring();
    }
};

Resolver::Resolver(std::shared_ptr<NameBook> book) : shared_(std::make_shared<Shared>()) {
    shared_->book = std::move(book);
}

Resolver::~Resolver() {
    const std::scoped_lock lock(shared_->mutex);
    shared_->ended = true;
    shared_->book.reset();  // a late answer must not write to the directory of a closed node
    shared_->changed.notify_all();
}

void Resolver::ask(std::uint64_t ticket, const Address& address) {
    const std::string text = address.text();
    const BootTime now = read_clocks().boot_time;
    auto kept = kept_.extract(text);
    const bool is_fresh = !kept.empty() && now - kept.mapped().since < kept_for;
    const std::scoped_lock lock(shared_->mutex);
    if (is_fresh && !shared_->asked.contains(text)) {
        return shared_->give({address, {ticket}, std::move(kept.mapped().endpoints)});
    }
    const bool is_slow = shared_->book && shared_->book->is_slow(address, now);
    auto remembered = is_slow ? shared_->book->remembered(address) : std::vector<Endpoint>();
    const auto [asked, is_first] = shared_->asked.try_emplace(text);
    if (remembered.empty()) {
        asked->second.push_back(ticket);
    } else {
        shared_->give({address, {ticket}, std::move(remembered), true});  // I4
    }
    if (is_first) begin_lookup(address);  // I2
}

void Resolver::refresh(const Address& address) {
    const std::scoped_lock lock(shared_->mutex);
    if (shared_->asked.try_emplace(address.text()).second) begin_lookup(address);
}

// With the mutex held.
void Resolver::begin_lookup(const Address& address) {
    if (shared_->book) shared_->book->on_lookup(address, read_clocks().boot_time);
    shared_->questions.push_back(address);
    shared_->changed.notify_one();
    if (shared_->questions.size() <= shared_->idle || shared_->threads == lookups_max) return;
    try {
        start_thread("starling-names", [shared = shared_] { run(shared); }).detach();
        ++shared_->threads;
    } catch (const std::system_error&) {  // no room for a thread
        if (shared_->threads > 0) return;
        shared_->questions.pop_back();
        shared_->answer(address, {});
    }
}

int Resolver::fd() const {
    return shared_->wake.fd();
}

std::vector<Resolver::Answer> Resolver::take() {
    shared_->wake.quiet();
    const std::scoped_lock lock(shared_->mutex);
    return std::exchange(shared_->answers, {});
}

void Resolver::keep(Answer answer) {
    const BootTime now = read_clocks().boot_time;
    std::erase_if(kept_, [&](const auto& each) { return now - each.second.since >= kept_for; });
    if (answer.endpoints.empty() || answer.is_remembered) return;
    kept_.insert_or_assign(answer.address.text(), Kept{std::move(answer.endpoints), now});
}

void Resolver::run(const std::shared_ptr<Shared>& shared) {
    std::unique_lock lock(shared->mutex);
    while (true) {
        ++shared->idle;
        shared->changed.wait(lock, [&] { return shared->ended || !shared->questions.empty(); });
        --shared->idle;
        if (shared->ended) return;
        const Address address = std::move(shared->questions.front());
        shared->questions.pop_front();
        lock.unlock();
        auto endpoints = lookup_all(address, Names::ask);
        lock.lock();
        shared->answer(address, std::move(endpoints));
    }
}

}  // namespace starling::io
