#include "runtime/driver/driver_loop.hpp"

#include "base/limits.hpp"
#include "node/calls/addresses.hpp"
#include "node/links/envelope.hpp"
#include "runtime/identity/identity.hpp"
#include "runtime/os/clocks.hpp"
#include "runtime/os/memory.hpp"
#include "runtime/os/thread.hpp"

#include <algorithm>
#include <filesystem>
#include <set>
#include <string>
#include <utility>

namespace starling::io {
namespace {

// The watchdog counts seconds without a turn, so an idle driver turns more often than that.
constexpr Duration idle_max = std::chrono::milliseconds{500};

constexpr Duration watch_round = std::chrono::seconds{1};
constexpr Duration low_memory_doubted_for = 3 * watch_round;  // then the watchdog takes over

Error stalled(Duration within) {
    return {
        ErrorCode::failed, "node_stalled",
        "the event loop has stalled for " + std::to_string(within / std::chrono::seconds{1}) + " s",
        "this is a bug: please report it with the log", Changed::unknown};
}

// A node that went on would tell its peers that it has these values.
Error values_deleted() {
    return {ErrorCode::failed, "journal_damaged", "journal.db-values has been deleted or moved",
            journal::lost_values_hint, Changed::unknown};
}

// With less free memory or disk space than this, the buffers for bursts stay small.
constexpr std::uint64_t tight_below_bytes = 256 * 1024 * 1024;

std::uint64_t stored_bytes_of(const Effects& turn) {
    std::uint64_t bytes = 0;
    for (const Stored& record : turn.stored()) bytes += record.key.size + record.value.size;
    return bytes;
}

LogRecord stall_record(Duration waited) {
    return {
        LogLevel::error, 0, "node.disk_stalled", {{"waited_ms", std::to_string(count_ms(waited))}}};
}

}  // namespace

DriverLoop::DriverLoop(Parts parts, node::Setup setup)
    : poller_(std::move(parts.poller)),
      transport_(std::move(parts.transport)),
      relay_(std::move(parts.relay)),
      guest_(std::move(parts.guest)),
      log_(*parts.log),
      address_(std::move(parts.address)),
      peer_file_(std::move(parts.peer_file)),
      swap_(parts.directory),
      on_failure_(std::move(parts.on_failure)),
      on_superseded_(std::move(parts.on_superseded)) {
    setup.swap = &swap_;
    const Moment now = read_clocks();
    TurnStore::Turn first = turns_.next();
    core_ =
        std::make_unique<node::NodeCore>(std::move(setup), verifier_, *parts.journal, now, *first);
    read_failure_ = parts.journal->read_failure();
    if (!read_failure_) read_failure_ = core_->must_stop();
    transport_->set_level(core_->level());
    watchdog_ = std::make_unique<Watchdog>(watching(parts));
    journal_ = std::make_unique<JournalThread>(std::move(parts.journal),
                                               [this](const Error& why) { end_by_itself(why); });
    for (Poller* poller : {poller_.get(), &stall_poller_}) {
        poller->add(journal_->fd(), Interest::readable, nudge_);
        poller->add(calls_.fd(), Interest::readable, nudge_);
    }
    if (!read_failure_) carry_out(std::move(first), now);
}

DriverLoop::~DriverLoop() {
    poller_->remove(calls_.fd());
    poller_->remove(journal_->fd());
}

void DriverLoop::stop(Duration within) {
    stop_within_ = within;
    stopping_ = true;
    calls_.close();
    calls_.ring();
}

WatchdogOptions DriverLoop::watching(const Parts& parts) {
    WatchdogOptions options;
    options.round = watch_round;
    options.rounds_max = static_cast<unsigned>(parts.turn_within / watch_round);
    options.on_hang = [this, within = parts.turn_within] { end_by_itself(stalled(within)); };
    options.directory = parts.directory;
    options.journal = std::filesystem::path(parts.journal->path()).filename();
    options.silent = &silent_rounds_;
    return options;
}

// I5.  The driver's thread may be the one that hangs: it need not help.
void DriverLoop::end_by_itself(const Error& why) {
    if (failed_.exchange(true)) return;
    stopping_ = true;
    ready_ = false;
    calls_.end_all();
    on_failure_(why);
    calls_.ring();
}

bool DriverLoop::is_turning() const {
    return silent_rounds_ < limits::turn_healthy_within / watch_round;
}

void DriverLoop::run() {
    while (!stopping_) {
        wait();
        if (!waits_for_disk()) turn();
    }
    finish();
}

// I7
bool DriverLoop::waits_for_disk() {
    const bool was_stalled = stall_.is_stalled();
    if (was_stalled) journal_->quieten();
    const Moment now = read_clocks();
    stall_.observe(handed_, journal_->durable(), now.boot_time);
    if (!stall_.is_stalled()) return false;
    ready_ = false;
    if (!was_stalled) {
        release(now);
        if (const LogHandler write = log_.writer()) write(stall_record(stall_.waited()));
    }
    refuse_calls();
    watchdog_->turned();
    publish(now, Duration{0});
    return true;
}

void DriverLoop::refuse_calls() {
    for (const auto& [call, response] : stall_.abandon_calls()) {
        calls_.answer(call, response, true);
        core_->on_call_ended(call);
    }
    for (PostedCall& call : calls_.take()) waiting_calls_.push_back(std::move(call));
    std::set<CallId> kept;  // the end of such a call must not overtake it
    for (PostedCall& call : std::exchange(waiting_calls_, {})) {
        if (call.has_ended && !kept.contains(call.id)) {
            end_call(call.id);
        } else if (const auto refusal =
                       call.has_ended ? std::nullopt : stall_.refusal_of(call.request)) {
            calls_.answer(call.id, *refusal, true);
        } else {
            kept.insert(call.id);
            waiting_calls_.push_back(std::move(call));
        }
    }
}

void DriverLoop::wait() {
    if (stall_.is_stalled()) return stall_poller_.wait(idle_max);
    if (backlog_ == node::Backlog::left || transport_->busy() || !own_frames_.empty()) {
        poller_->wait(Duration{0});
        return;
    }
    const BootTime now = read_clocks().boot_time;
    const auto wake = wake_at();
    const Duration pause = wake ? std::clamp(*wake - now, Duration{0}, idle_max) : idle_max;
    poller_->wait(pause);
}

std::optional<BootTime> DriverLoop::wake_at() const {
    return earlier(core_->next_deadline(), transport_->next_deadline());
}

// The allocator keeps the small blocks of removed values. Returning them takes time in proportion
// to the heap, so it happens only when half of the values have gone.
void DriverLoop::return_memory() {
    constexpr std::size_t values_min = 10'000;
    const std::size_t values = core_->stored_values();
    values_peak_ = std::max(values_peak_, values);
    if (values_peak_ < values_min || values > values_peak_ / 2) return;
    values_peak_ = values;
    return_free_memory();
}

// The call bypasses the queue, which refuses calls when it is full. No caller has its id.
void DriverLoop::follow_address(Moment now, Effects& out) {
    if (auto addresses = address_->look(now.boot_time, *transport_, guest_.get(), out)) {
        core_->on_call({}, node::request_bytes(node::OwnAddressesAsk{std::move(*addresses)}), now,
                       out);
    }
}

void DriverLoop::turn() {
    if (!failed_) release(read_clocks());  // what is durable does not wait for this turn's work
    // I6. Input that arrives during a pause or a slow turn must not be dated before it. A voter
    // would think a lease older than it is, and the timeout of a call could end at once.
    for (PostedCall& call : calls_.take()) waiting_calls_.push_back(std::move(call));
    const node::Backlog frames = transport_->collect(limits::frames_per_turn);
    const Moment now = read_clocks();
    TurnStore::Turn turn = turns_.next();
    tell_health(now, *turn);
    follow_address(now, *turn);
    if (relay_)
        relay_->review(now.boot_time, [&](const NodeId& id) { return core_->is_removed(id); });
    backlog_ = take_in(now, *turn);
    if (frames == node::Backlog::left) backlog_ = frames;
    core_->on_tick(now, backlog_, *turn);
    transport_->set_level(core_->level());
    ready_ = core_->ready() && !failed_;
    return_memory();
    swap_.page_out();
    const node::NodeCore::Memory memory = core_->memory();
    memory_->follow(memory.limit, memory.for_responses);
    if (const auto boot = core_->superseded()) return give_way(*boot);
    release(now);
    carry_out(std::move(turn), now);
    if (const auto why = core_->must_stop()) {
        journal_->close();  // so that the next start knows it too
        return end_by_itself(*why);
    }
    if (journal_->has_value_files() && watchdog_->are_values_deleted())
        return end_by_itself(values_deleted());
    release(now);
    watchdog_->turned();
    publish(now, read_clocks().boot_time - now.boot_time);
}

node::Backlog DriverLoop::take_in(Moment now, Effects& out) {
    transport_->step(now);
    core_->on_unresolved_names(transport_->unresolved());
    for (const node::LinkEvent& event : transport_->take_events()) core_->on_link(event, now, out);
    transport_->deliver(now, [&](const NodeId& from, ByteView frame) {
        core_->on_frame(from, frame, now, out);
        for (const node::RoutedFrame& inner : core_->take_routed()) {
            core_->on_frame(inner.from, inner.frame, now, out);
        }
    });
    for (const Bytes& frame : std::exchange(own_frames_, {})) {
        core_->on_frame(core_->id(), frame, now, out);
    }
    const auto calls = take_calls(now, out);
    take_fetched(now, out);
    return calls;
}

node::Backlog DriverLoop::take_calls(Moment now, Effects& out) {
    // While the disk is far behind, calls wait: they are what makes it write most.
    if (turns_.size() >= limits::journal_batches_waiting) return node::Backlog::drained;
    for (std::size_t i = 0; i < limits::calls_per_turn && !waiting_calls_.empty(); ++i) {
        const PostedCall call = std::move(waiting_calls_.front());
        waiting_calls_.pop_front();
        take_call(call, now, out);
        watchdog_->on_traffic(call.request.size());
    }
    return waiting_calls_.empty() ? node::Backlog::drained : node::Backlog::left;
}

void DriverLoop::take_call(const PostedCall& call, Moment now, Effects& out) {
    if (call.has_ended) return end_call(call.id);
    stall_.on_call(call.id, call.request);
    core_->on_call(call.id, call.request, now, out);
}

void DriverLoop::end_call(CallId call) {
    stall_.on_call_ended(call);
    if (calls_.forget(call)) core_->on_call_ended(call);
}

void DriverLoop::take_fetched(Moment now, Effects& out) {
    for (const Fetched& fetched : journal_->take_fetched()) {
        core_->on_fetched(fetched.tag, fetched.records, now, out);
    }
}

// Freed memory counts until the allocator returns it, and a sample may be that of a brief peak.
// Neither may hold up a response, or begin the refusal of writes.
std::uint64_t DriverLoop::measure_memory(BootTime now) {
    const node::NodeCore::Memory memory = core_->memory();
    node::DriverHealth sampled;
    sampled.memory_used = watchdog_->memory_used();
    const bool is_low = sampled.is_memory_low(memory.limit);
    if (!memory.is_low) calm_at_ = now;
    const bool is_new = is_low && now < calm_at_ + low_memory_doubted_for;
    if ((memory.is_awaited || is_new) && memory_->reclaim()) watchdog_->sample_memory();
    return watchdog_->memory_used();
}

void DriverLoop::tell_health(Moment now, Effects& out) {
    node::DriverHealth health;
    if (const auto oldest = turns_.oldest()) health.oldest_batch = now.boot_time - *oldest;
    health.last_turn = last_turn_;
    health.free_bytes = watchdog_->free_bytes();
    const bool is_disk_tight = health.free_bytes < tight_below_bytes;
    // Deleted data leaves its space in the file, but the journal's logs need some outside of it.
    if (health.free_bytes >= limits::disk_floor_bytes &&
        health.free_bytes != journal::free_bytes_unknown) {
        health.free_bytes += journal_->unused_bytes();
    }
    health.is_journal_deleted = watchdog_->is_journal_deleted();
    health.memory_used = measure_memory(now.boot_time);
    health.memory_claimed = memory_->claimed();
    health.memory_allowed = watchdog_->memory_allowed();
    health.handed = handed_;
    health.durable = journal_->durable();
    core_->on_health(health, out);
    const node::NodeCore::Memory memory = core_->memory();
    watchdog_->set_memory_low(memory.is_low);
    const bool is_tight = memory.limit > 0 && health.memory_used + tight_below_bytes > memory.limit;
    turns_.set_tight(is_tight);
    journal_->set_tight(is_tight || is_disk_tight);
}

void DriverLoop::carry_out(TurnStore::Turn turn, Moment now) {
    const Effects& wanted = *turn;
    log_.write(wanted.traced());
    if (peer_file_) peer_file_->follow(wanted.traced(), calls_);
    for (const LinkCommand& command : wanted.links()) {
        transport_->run(command, starling::text_of(wanted.view(command.address)), now);
    }
    send(wanted, Gate::open, now);
    transport_->flush();
    answer(wanted, Gate::open);
    const auto waits = [](const auto& each) { return each.gate == Gate::durable; };
    const bool promises = std::ranges::any_of(wanted.outgoing(), waits) ||
                          std::ranges::any_of(wanted.answers(), waits);
    if (!wanted.stored().empty()) {
        watchdog_->on_handed(stored_bytes_of(wanted));
        journal_->hand(wanted, ++handed_, promises);
    } else if (promises) {
        journal_->hurry();
    }
    order_fetches(wanted);
    for (const Answer& each : wanted.answers()) watchdog_->on_traffic(each.body.size);
    log_.write(transport_->take_traced());
    if (promises || !wanted.stored().empty()) {
        turns_.hold(std::move(turn), handed_, now.boot_time);
    } else {
        turns_.recycle(std::move(turn));
    }
}

void DriverLoop::order_fetches(const Effects& turn) {
    for (const Fetch& fetch : turn.fetches()) {
        journal_->fetch({fetch.tag, fetch.table, copy_of(turn.view(fetch.first)),
                         copy_of(turn.view(fetch.last))});
    }
}

void DriverLoop::send(const Effects& turn, Gate gate, Moment now) {
    for (const Outgoing& frame : turn.outgoing()) {
        if (frame.gate != gate) continue;
        if (frame.to == core_->id()) {
            keep_own(frame.kind, turn.view(frame.body), now);
        } else if (!core_->route(frame.to, frame.kind, turn.view(frame.body), now)) {
            transport_->send(frame.to, frame.kind, turn.view(frame.body), now);
        }
    }
}

void DriverLoop::keep_own(Kind kind, ByteView body, Moment now) {
    node::FrameHeader fields;
    fields.kind = kind;
    fields.sent_ms = node::sent_ms_of(now.boot_time);
    const auto header = node::header_bytes(fields);
    Bytes& frame = own_frames_.emplace_back(header.begin(), header.end());
    frame.insert(frame.end(), body.begin(), body.end());
}

void DriverLoop::answer(const Effects& turn, Gate gate) {
    for (const Answer& each : turn.answers()) {
        if (each.gate != gate || !stall_.on_answer(each.call, each.last)) continue;
        calls_.answer(each.call, turn.view(each.body), each.last);
    }
}

void DriverLoop::release(Moment now) {
    const std::uint64_t durable = journal_->durable();
    while (TurnStore::Turn due = turns_.take_due(durable)) {
        send(*due, Gate::durable, now);
        answer(*due, Gate::durable);
        watchdog_->on_durable(stored_bytes_of(*due));
        turns_.recycle(std::move(due));
    }
    transport_->flush();
    log_.write(transport_->take_traced());
}

void DriverLoop::finish() {
    // The rest of the time is for the threads to end.
    const BootTime deadline = read_clocks().boot_time + stop_within_.load() / 4 * 3;
    while (!failed_ && !turns_.empty() && read_clocks().boot_time < deadline) {
        poller_->wait(std::chrono::milliseconds{10});
        const Moment now = read_clocks();
        transport_->step(now);
        release(now);
        watchdog_->turned();
    }
    ready_ = false;
    for (const PostedCall& call : waiting_calls_) {
        if (call.has_ended) calls_.forget(call.id);
    }
    calls_.end_all();
    relay_.reset();
    guest_.reset();
    transport_.reset();
    watchdog_.reset();  // the disk may take longer than a driver may
    journal_->close();
}

// Two processes with one key would contradict each other: the older one ends before it says more.
// Where the boot was this node's own, on a disk that is gone, its next process goes beyond it
// however far its clock is behind.
void DriverLoop::give_way(Boot boot) {
    const Error why = on_superseded_(core_->rival_addresses());
    const TurnStore::Turn last = turns_.next();
    keep_boot(boot, *last);
    journal_->hand(*last, ++handed_);
    journal_->close();
    end_by_itself(why);
}

void DriverLoop::publish(Moment now, Duration worked) {
    last_turn_ = worked;
    const std::scoped_lock lock(numbers_mutex_);
    const auto oldest = turns_.oldest();
    numbers_.oldest_batch = oldest ? now.boot_time - *oldest : Duration{0};
    numbers_.last_turn = worked;
    numbers_.longest_turn = std::max(numbers_.longest_turn, worked);
    ++numbers_.turns;
    numbers_.batches = handed_;
    numbers_.batches_waiting = handed_ - journal_->durable();
    numbers_.calls_open = calls_.open();
    numbers_.transport = transport_->numbers();
}

LoopNumbers DriverLoop::numbers() const {
    const std::scoped_lock lock(numbers_mutex_);
    return numbers_;
}

}  // namespace starling::io
