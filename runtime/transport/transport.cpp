#include "runtime/transport/transport.hpp"

#include "base/limits.hpp"
#include "base/via_address.hpp"
#include "node/links/envelope.hpp"

#include <algorithm>
#include <cerrno>
#include <system_error>

namespace starling::io {
namespace {

constexpr std::size_t late_frames_max = 16'384;
constexpr Duration told_again = std::chrono::seconds{10};
constexpr Duration names_reviewed_every = std::chrono::milliseconds{250};
constexpr Duration names_retried_every = std::chrono::seconds{3};
constexpr std::uint64_t never_answered = UINT64_MAX;  // a ticket that no resolver gave

bool is_hello(ByteView frame) {
    const auto header = node::read_header(frame);
    return header && header->kind == Kind::hello;
}

// An IPv4 address as a number, also one that came over a socket for both; zero for everything else.
std::uint64_t packed(std::string address) {
    constexpr std::string_view mapped = "::ffff:";
    if (address.starts_with(mapped)) address.erase(0, mapped.size());
    const auto endpoint = lookup({std::move(address), 0}, Names::numeric_only);
    if (!endpoint || endpoint->family() != AF_INET) return 0;
    return ntohl(reinterpret_cast<const sockaddr_in*>(endpoint->get())->sin_addr.s_addr);
}

}  // namespace

Transport::Transport(const CurvePair& own, Poller& poller, std::shared_ptr<NameBook> names)
    : own_(own), poller_(poller), names_(std::move(names)), resolver_(names_) {
    poller_.add(resolver_.fd(), Interest::readable, *this);
}

Result<std::unique_ptr<Transport>> Transport::open(const CurvePair& own, const std::string& bind,
                                                   Poller& poller,
                                                   std::shared_ptr<NameBook> names) {
    std::unique_ptr<Transport> transport(new Transport(own, poller, std::move(names)));
    auto inlet = Inlet::open(transport->context_, poller, own, bind);
    if (!inlet) return tl::unexpected<Error>(std::move(inlet.error()));
    transport->inlet_ = std::move(*inlet);
    return transport;
}

Transport::~Transport() {
    poller_.remove(resolver_.fd());
}

void Transport::run(const LinkCommand& command, std::string_view address, Moment now) {
    switch (command.action) {
        case LinkAction::dial:
            return dial(command, address, now);
        case LinkAction::probe:
            return probe(command, address, now);
        case LinkAction::admit:
            return admit(command.peer, command.curve);
        case LinkAction::expel:
            return expel(command.curve);
        case LinkAction::hang_up:
            break;
    }
    const auto found = links_.find(command.peer);
    if (found == links_.end()) return;
    drop_queue(*found->second, DropReason::link_ended);
    links_.erase(found);
}

void Transport::dial(const LinkCommand& command, std::string_view address, Moment now) {
    const auto older = links_.find(command.peer);
    if (older != links_.end()) {  // I1
        drop_queue(*older->second, DropReason::link_replaced);
        links_.erase(older);
    }
    auto made =
        std::make_unique<Link>(poller_, command.peer, command.link, command.curve, now.boot_time);
    Link& link = *made;
    links_.emplace(command.peer, std::move(made));
    if (disturbances_->of(command.peer, now.boot_time).cut) return;  // until its deadline
    const auto relay = relay_in(address);
    link.is_relayed = relay.has_value();
    const auto parsed = parse_address(relay.value_or(address));
    if (!parsed) return end(link, {node::LinkNews::unreachable, EINVAL});
    link.ways = Ways(lookup_all(*parsed, Names::numeric_only));
    if (link.ways.has_next()) return connect(link, now);
    link.name = *parsed;
    link.ticket = ask_name(*parsed);
}

std::optional<Endpoint> Transport::door_to_guest(const Endpoint& relay, const NodeId& guest) {
    try {
        if (!relay_caller_) relay_caller_.emplace();
    } catch (const std::system_error& lack) {
        errno = lack.code().value();
        return std::nullopt;
    }
    return relay_caller_->open(relay, guest);
}

// The next address of the host; the link ends when there is none.
void Transport::connect(Link& link, Moment now) {
    while (const auto to = link.ways.next()) {
        const auto door = link.is_relayed ? door_to_guest(*to, link.peer()) : to;
        auto socket =
            door ? PushSocket::open(context_, poller_, own_, link.curve(), *door) : nullptr;
        if (socket) {
            link.connect(std::move(socket), *door, now.boot_time);
            stirred_ = true;
            return;
        }
        link.ways.note({node::LinkNews::unreachable, static_cast<std::uint32_t>(errno)});
    }
    const Probe::Outcome all = link.ways.verdict();
    const bool is_shut = all.news == node::LinkNews::refused || all.news == node::LinkNews::lost;
    end(link, {link.is_relayed && is_shut ? node::LinkNews::unreachable : all.news, all.detail});
}

void Transport::probe(const LinkCommand& command, std::string_view address, Moment now) {
    // I8. Only the dial that follows can tell.
    if (relay_in(address))
        return tell(command.peer, command.link, node::LinkNews::probe_accepted, 0);
    const auto parsed = parse_address(address);
    if (!parsed) return tell(command.peer, command.link, node::LinkNews::unreachable, EINVAL);
    NamedProbe probe{command.peer, command.link, 0, now.boot_time + limits::probe_timeout};
    if (disturbances_->of(command.peer, now.boot_time).cut) {
        probe.ticket = never_answered;
    } else {
        probe.ways = Ways(lookup_all(*parsed, Names::numeric_only));
        if (probe.ways.has_next()) {
            probe_next(probe, now);
        } else {
            probe.ticket = ask_name(*parsed);
        }
    }
    probes_.push_back(std::move(probe));
    stirred_ = true;
}

void Transport::probe_next(NamedProbe& probe, Moment now) {
    probe.deadline = now.boot_time + limits::probe_timeout;
    probe.probe = std::make_unique<Probe>(poller_, *probe.ways.next(), probe.deadline);
}

std::uint64_t Transport::ask_name(const Address& address) {
    resolver_.ask(++last_ticket_, address);
    return last_ticket_;
}

SendVerdict Transport::send(const NodeId& to, Kind kind, ByteView body, Moment now) {
    if (body.size() > limits::body_bytes) {
        drop(to, kind, DropReason::too_large);
        return SendVerdict::too_large;
    }
    const auto found = links_.find(to);
    if (found == links_.end()) {
        drop(to, kind, DropReason::no_link);
        return SendVerdict::no_link;
    }
    Link& link = *found->second;
    now_ = now.boot_time;
    const LinkRule rule = disturbances_->of(to, now.boot_time);
    if (rule.cut || lossy_.contains(to)) {
        lossy_.insert(to);
        drop(to, kind, DropReason::cut);
        return SendVerdict::no_link;
    }
    const node::FrameHeader header{level_, kind, link.id(), node::sent_ms_of(now.boot_time)};
    const bool is_bundled = rule.delay <= Duration{0} && Bundle::may_hold(kind, body.size());
    if (!is_bundled || !link.bundle.has_room_for(body.size())) put_bundle(link);  // I10
    if (is_bundled) {
        link.bundle.add(node::header_bytes(header), body);
        bundling_.insert(to);
        return SendVerdict::queued;
    }
    QueuedFrame frame = framed(header, body);
    if (rule.delay <= Duration{0}) return put(link, frame);
    if (late_.size() >= late_frames_max) {
        drop(to, kind, DropReason::all_full);
        return SendVerdict::all_full;
    }
    late_.emplace(now.boot_time + rule.delay, LateFrame{to, link.id(), std::move(frame)});
    return SendVerdict::queued;
}

void Transport::flush() {
    for (const NodeId& peer : std::exchange(bundling_, {})) {
        if (const auto link = links_.find(peer); link != links_.end()) put_bundle(*link->second);
    }
}

void Transport::put_bundle(Link& link) {
    if (link.bundle.empty()) return;
    if (link.is_free_for(Lane::bulk, link.bundle.size(), now_)) {
        QueuedFrame message = link.bundle.take();
        put(link, message);
        return;
    }
    for (QueuedFrame& message : link.bundle.take_by_lane(link.waiting_bundle_bytes())) {
        put(link, message);
    }
}

SendVerdict Transport::put(Link& link, QueuedFrame& frame) {
    const NodeId to = link.peer();
    const Kind kind = frame.kind;
    const std::size_t size = frame.size;
    if (link.send_at_once(frame, now_)) {
        frames_sent_ += frame.frames;
        return SendVerdict::sent;
    }
    LinkQueue& queue = link.queue();
    const auto is_same = [&](QueuedFrame& waiting) {
        return waiting.kind == kind && std::ranges::equal(node::body_of(view_in(waiting.message)),
                                                          node::body_of(view_in(frame.message)));
    };
    if (queue.repeats(frame, is_same)) return SendVerdict::queued;
    // Stalled links must not take the room that a healthy one needs for a moment.
    if (queued_bytes_ + size > limits::all_queues_bytes && !queue.is_empty(frame.lane)) {
        drop(to, frame, DropReason::all_full);
        return SendVerdict::all_full;
    }
    const bool greeted = kind == Kind::hello && link.greet(frame);  // I2
    if (!greeted && !queue.has_room_for(frame)) {
        drop(to, frame, DropReason::queue_full);
        return SendVerdict::queue_full;
    }
    if (!greeted) queue.push(std::move(frame));
    queued_bytes_ += size;
    flush(link);
    return queue.empty() ? SendVerdict::sent : SendVerdict::queued;
}

void Transport::flush(Link& link) {
    queued_bytes_ -= link.queue().bytes();
    frames_sent_ += link.flush(level_, now_);
    queued_bytes_ += link.queue().bytes();
}

void Transport::deliver_late(Moment now) {
    while (!late_.empty() && late_.begin()->first <= now.boot_time) {
        LateFrame late = std::move(late_.begin()->second);
        late_.erase(late_.begin());
        const auto found = links_.find(late.to);
        if (found == links_.end() || found->second->id() != late.link) {
            drop(late.to, late.frame.kind, DropReason::link_ended);
        } else {
            put(*found->second, late.frame);
        }
    }
}

void Transport::end_lossy(Moment now) {  // I6
    for (auto each = lossy_.begin(); each != lossy_.end();) {
        if (disturbances_->of(*each, now.boot_time).cut) {
            ++each;
            continue;
        }
        const auto link = links_.find(*each);
        if (link != links_.end()) end(*link->second, {node::LinkNews::lost, 0});
        each = lossy_.erase(each);
    }
}

void Transport::step(Moment now) {
    stirred_ = false;
    now_ = now.boot_time;
    if (!lossy_.empty()) end_lossy(now);
    deliver_late(now);
    take_names(now);
    review_names(now.boot_time);
    step_links(now);
    step_probes(now);
    trace_denials();
    keep_door(now);
}

void Transport::take_names(Moment now) {
    for (Resolver::Answer& answer : resolver_.take()) {
        const Ways ways(answer.endpoints, answer.is_remembered);
        bool is_awaited = false;
        for (const std::uint64_t ticket : answer.tickets) {
            is_awaited = take_name(ticket, ways, now) || is_awaited;
        }
        if (!is_awaited) resolver_.keep(std::move(answer));
    }
}

void Transport::review_names(BootTime now) {  // I9
    if (now < review_names_at_) return;
    review_names_at_ = now + names_reviewed_every;
    unresolved_ = names_->unresolved(now);
    if (unresolved_.empty() || now < retry_names_at_) return;
    retry_names_at_ = now + names_retried_every;
    for (const auto& [peer, link] : links_) {
        if (link->name && unresolved_.contains(link->name->text())) resolver_.refresh(*link->name);
    }
}

// False: nobody waits for it any more.
bool Transport::take_name(std::uint64_t ticket, const Ways& ways, Moment now) {
    const auto probe = std::ranges::find(probes_, ticket, &NamedProbe::ticket);
    if (probe != probes_.end()) {
        probe->ticket = 0;
        probe->ways = ways;
        if (probe->ways.has_next()) probe_next(*probe, now);
        return true;
    }
    const auto waiting = std::ranges::find_if(
        links_, [&](const auto& entry) { return entry.second->ticket == ticket; });
    if (waiting == links_.end()) return false;
    Link& link = *waiting->second;
    link.ticket = 0;
    link.ways = ways;
    connect(link, now);
    return true;
}

void Transport::step_links(Moment now) {
    std::vector<std::pair<Link*, Link::End>> ended;
    for (const auto& [peer, link] : links_) {
        bool connected = false;
        const auto how = link->step(now, connected);
        if (connected) tell(peer, link->id(), node::LinkNews::connected, 0);
        if (how) {
            ended.emplace_back(link.get(), *how);
            continue;
        }
        flush(*link);
    }
    for (const auto& [link, how] : ended) {
        if (link->is_connected()) {
            end(*link, how);
            continue;
        }
        link->ways.note({how.news, how.detail});
        connect(*link, now);
    }
}

void Transport::step_probes(Moment now) {
    std::erase_if(probes_, [&](NamedProbe& each) {
        const auto outcome = outcome_of(each, now);
        if (outcome) tell(each.peer, each.link, outcome->news, outcome->detail);
        return outcome.has_value();
    });
}

// Once every address was tried, or one accepted.
std::optional<Probe::Outcome> Transport::outcome_of(NamedProbe& probe, Moment now) {
    while (probe.probe) {
        const auto outcome = probe.probe->outcome(now.boot_time);
        if (!outcome || outcome->news == node::LinkNews::probe_accepted) return outcome;
        probe.ways.note(*outcome);
        probe.probe.reset();
        if (probe.ways.has_next()) probe_next(probe, now);
    }
    if (probe.ticket == 0) return probe.ways.verdict();
    if (now.boot_time < probe.deadline) return std::nullopt;
    return Probe::Outcome{node::LinkNews::timed_out, ETIMEDOUT};
}

void Transport::end(Link& link, Link::End end) {
    drop_queue(link, DropReason::link_ended);
    tell(link.peer(), link.id(), end.news, end.detail);  // I4
    links_.erase(links_.find(link.peer()));
}

void Transport::drop_queue(Link& link, DropReason reason) {
    if (!link.bundle.empty()) {
        QueuedFrame unsent = link.bundle.take();
        drop(link.peer(), unsent, reason);
    }
    queued_bytes_ -= link.queue().bytes();
    link.queue().clear([&](QueuedFrame& frame) { drop(link.peer(), frame, reason); });
}

void Transport::drop(const NodeId& to, QueuedFrame& queued, DropReason reason) {
    for_each_frame(view_in(queued.message), [&](ByteView frame) {
        if (const auto header = node::read_header(frame)) drop(to, header->kind, reason);
    });
}

void Transport::drop(const NodeId& to, Kind kind, DropReason reason) {
    ++frames_dropped_;
    traced_.push_back(
        {Event::send_dropped,
         3,
         {to.prefix(), static_cast<std::uint64_t>(kind), static_cast<std::uint64_t>(reason)}});
}

void Transport::tell(const NodeId& peer, LinkId link, node::LinkNews news, std::uint32_t detail) {
    events_.push_back({peer, link, news, detail});
}

void Transport::trace_denials() {
    for (const Denial& denial : inlet_->allowed().take_denials()) {
        traced_.push_back({Event::key_refused, 2, {denial.curve.prefix(), packed(denial.address)}});
    }
}

void Transport::keep_door(Moment now) {
    const auto sent_away = inlet_->door_keeper().step(now.boot_time);
    stirred_ = stirred_ || inlet_->door_keeper().is_stirred();
    if (!sent_away) return;
    sent_away_ += *sent_away;
    const bool is_told = told_of_descriptors_ && now.boot_time - *told_of_descriptors_ < told_again;
    if (is_told) return;
    told_of_descriptors_ = now.boot_time;
    traced_.push_back(
        {Event::descriptors_out, 2, {descriptor_limit(), std::exchange(sent_away_, 0)}});
}

node::Backlog Transport::collect(std::size_t frames_max) {
    return inlet_->ready() ? inlet_->collect(frames_max) : node::Backlog::drained;
}

void Transport::deliver(Moment now, const Inlet::OnFrame& on_frame) {
    inlet_->deliver([&](const NodeId& from, ByteView frame) {
        ++frames_received_;
        if (disturbances_->of(from, now.boot_time).cut) {  // I7
            if (is_hello(frame)) held_hellos_.insert_or_assign(from, copy_of(frame));
            return;
        }
        const auto held = held_hellos_.extract(from);
        if (held && !is_hello(frame)) on_frame(from, held.mapped());
        on_frame(from, frame);
    });
}

std::vector<node::LinkEvent> Transport::take_events() {
    return std::exchange(events_, {});
}

std::vector<TraceRecord> Transport::take_traced() {
    return std::exchange(traced_, {});
}

std::optional<BootTime> Transport::next_deadline() const {
    std::optional<BootTime> next = inlet_->door_keeper().next_deadline();
    for (const auto& [peer, link] : links_) next = earlier(next, link->deadline());
    for (const NamedProbe& probe : probes_) next = earlier(next, probe.deadline);
    if (!late_.empty()) next = earlier(next, late_.begin()->first);
    return next;
}

std::vector<Endpoint> Transport::reached() const {
    std::vector<Endpoint> all;
    for (const auto& [peer, link] : links_) {
        if (link->is_connected()) all.push_back(link->dialled());
    }
    return all;
}

TransportNumbers Transport::numbers() const {
    TransportNumbers numbers;
    numbers.links = static_cast<std::size_t>(std::ranges::count_if(
        links_, [](const auto& entry) { return entry.second->is_connected(); }));
    numbers.queued_bytes = queued_bytes_;
    numbers.frames_sent = frames_sent_;
    numbers.frames_received = frames_received_;
    numbers.frames_dropped = frames_dropped_;
    numbers.frames_ignored = inlet_->ignored();
    numbers.keys_denied = inlet_->allowed().denied();
    return numbers;
}

}  // namespace starling::io
