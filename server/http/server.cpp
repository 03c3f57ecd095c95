#include "server/http/server.hpp"

#include "base/memory_room.hpp"
#include "server/http/channel.hpp"
#include "server/http/json_meter.hpp"

#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

namespace starling::cli {
namespace {

using namespace std::chrono_literals;

constexpr auto silent_after = 200ms;  // a request follows its connection sooner than that
constexpr auto accept_pause = 200ms;
constexpr std::chrono::milliseconds memory_poll = 5ms;
constexpr std::chrono::milliseconds sweep_every = 1s;  // for heartbeats and stalled connections

Error http_error(ErrorCode code, std::string name, std::string message) {
    return Error{code, std::move(name), std::move(message), "", Changed::no};
}

// A large response is seldom behind another one, and then needs no copy.
void append_output(std::string& output, std::string text) {
    if (output.empty()) return output.swap(text);
    output += text;
}

Error error_of(Reading why) {
    if (why == Reading::body_too_large) {
        return http_error(ErrorCode::invalid, "body_too_large",
                          "the body is larger than 1 MiB; only requests that write keys, events, "
                          "messages and tasks may have up to 97 MiB");
    }
    if (why == Reading::value_too_long) return json_value_too_long();
    if (why == Reading::headers_too_large) {
        return http_error(ErrorCode::invalid, "http_malformed",
                          "the headers are larger than 16 KiB");
    }
    return http_error(ErrorCode::invalid, "http_malformed", "the request is not valid HTTP/1.1");
}

}  // namespace

Error HttpServer::full(std::string_view what) {
    Error error = http_error(ErrorCode::overloaded, "too_many_connections",
                             "this node has reached a connection limit: " + std::string(what));
    error.hint = "retry later, or use another node (--node)";
    return error;
}

Result<HttpServer> HttpServer::listen(const std::string& path, Handler handler,
                                      const HttpPatience& patience) {
    auto listener = listen_unix(path);
    if (!listener) return tl::unexpected(listener.error());
    return HttpServer(Place::unix_socket, path, std::move(*listener), std::move(handler), patience);
}

Result<HttpServer> HttpServer::listen_tcp(const std::string& address, Handler handler,
                                          const HttpPatience& patience) {
    auto listener = listen_loopback(address);
    if (!listener) return tl::unexpected(listener.error());
    return HttpServer(Place::tcp_port, std::move(listener->address), std::move(listener->fd),
                      std::move(handler), patience);
}

HttpServer::HttpServer(Place place, std::string path, Descriptor listener, Handler handler,
                       const HttpPatience& patience)
    : path_(std::move(path)),
      handler_(std::move(handler)),
      patience_(patience),
      descriptors_max_(descriptors_for_clients()) {
    if (place == Place::unix_socket) mark_ = mark_of(path_);
    doors_.push_back({place, std::move(listener)});
}

bool HttpServer::is_lost() const {
    return mark_ && mark_of(path_) != mark_;
}

Result<void> HttpServer::move_to(const std::string& path) {
    auto listener = listen_unix(path);
    if (!listener) return tl::unexpected(listener.error());
    doors_.front().listener = std::move(*listener);
    path_ = path;
    mark_ = mark_of(path);
    return {};
}

Result<std::string> HttpServer::also_listen(const std::string& address) {
    auto listener = listen_loopback(address);
    if (!listener) return tl::unexpected(listener.error());
    doors_.push_back({Place::tcp_port, std::move(listener->fd)});
    return std::move(listener->address);
}

HttpServer::~HttpServer() {
    const bool has_socket = !doors_.empty() && doors_.front().place == Place::unix_socket;
    if (has_socket && !is_lost()) ::unlink(path_.c_str());
}

void HttpServer::watch(int fd, std::function<void()> ready) {
    watched_.emplace_back(fd, std::move(ready));
}

HttpServer::Client* HttpServer::client(std::uint64_t id, std::uint64_t request) {
    const auto found = clients_.find(id);
    if (found == clients_.end() || found->second.gone) return nullptr;
    return found->second.request == request ? &wake(id) : nullptr;  // I5
}

HttpServer::Client& HttpServer::add(Client client) {
    Client& kept = clients_.emplace(next_, std::move(client)).first->second;
    return *(active_[next_++] = &kept);
}

HttpServer::Client& HttpServer::wake(std::uint64_t id) {
    Client& client = clients_.at(id);
    if (active_.emplace(id, &client).second) quiet_.remove(client.fd.get());
    return client;
}

// A client that does not take its answers is not read from either: its output stays bounded.
bool HttpServer::may_read(const Client& client) {
    return client.state == State::streaming || client.state == State::parting ||
           (client.state == State::reading && client.output.empty());
}

// The listeners, what is watched, the quiet streams, then the active clients by their ids.
std::vector<pollfd> HttpServer::polled() const {
    const bool accepts = Clock::now() >= accept_again_;
    std::vector<pollfd> fds;
    for (const Door& door : doors_) fds.push_back({accepts ? door.listener.get() : -1, POLLIN, 0});
    for (const auto& [fd, ready] : watched_) fds.push_back({fd, POLLIN, 0});
    fds.push_back({quiet_.fd(), POLLIN, 0});
    for (const auto& [id, each] : active_) {
        const Client& client = *each;
        int events = (may_read(client) ? POLLIN : 0) | (client.output.empty() ? 0 : POLLOUT);
        // A client that leaves a Unix socket is noticed without asking.
        const bool waits = client.place != Place::unix_socket && client.state == State::handling;
        if (waits) events |= POLLRDHUP;
        if (is_shaking_hands(client)) events = client.remote->tls.events();
        fds.push_back({client.fd.get(), static_cast<short>(events), 0});
    }
    return fds;
}

std::chrono::milliseconds HttpServer::until_due(std::chrono::milliseconds most) const {
    if (due_.empty()) return most;
    const auto left =
        std::chrono::ceil<std::chrono::milliseconds>(due_.begin()->first - Clock::now());
    return std::clamp(left, std::chrono::milliseconds(0), most);
}

// Connections that are added meanwhile have their turn with the next round.
void HttpServer::run_due() {
    std::vector<std::function<void()>> now;
    const auto end = due_.upper_bound(Clock::now());
    for (auto each = due_.begin(); each != end; ++each) now.push_back(std::move(each->second));
    due_.erase(due_.begin(), end);
    for (const auto& then : now) then();
}

void HttpServer::turn(std::chrono::milliseconds timeout, const std::vector<Pollable*>& others) {
    read_waiting();
    admit_queued();
    std::vector<pollfd> fds = polled();
    const std::size_t own = fds.size();
    for (const Pollable* each : others) fds.push_back({each->fd(), each->events(), 0});
    const bool more = std::ranges::any_of(active_, [](const auto& each) {
        return may_read(*each.second) && !each.second->in_request && !each.second->input.empty();
    });
    auto wait = more ? 0ms : clients_.empty() ? timeout : std::min(timeout, sweep_every);
    if (fds.front().fd < 0) wait = std::min<std::chrono::milliseconds>(wait, accept_pause);
    if (!memory_queue_.empty()) wait = std::min(wait, memory_poll);
    if (::poll(fds.data(), fds.size(), static_cast<int>(until_due(wait).count())) > 0) {
        auto fd = fds.begin() + static_cast<std::ptrdiff_t>(doors_.size() + watched_.size());
        QuietSockets::Ready ready;
        if ((fd++)->revents != 0) quiet_.append_ready(ready);
        for (const auto& [id, client] : active_) {
            if (const short events = (fd++)->revents; events != 0) ready.emplace_back(id, events);
        }
        std::ranges::sort(ready);
        for (const auto& [id, events] : ready) serve(id, wake(id), events);
        for (std::size_t i = 0; i < watched_.size(); ++i) {
            if (fds[i + doors_.size()].revents != 0) watched_[i].second();
        }
        for (std::size_t i = 0; i < doors_.size(); ++i) {
            if (fds[i].revents != 0) accept_all(doors_[i]);
        }
        for (std::size_t i = own; i < fds.size(); ++i) {
            Pollable& other = *others[i - own];  // a callback may have closed it
            if (fds[i].revents != 0 && other.fd() == fds[i].fd) other.on_ready();
        }
    }
    admit_queued();
    run_due();
    sweep_streams();
    drop_stalled();
    drop_gone();
}

std::optional<std::chrono::milliseconds> HttpServer::idle_for() const {
    const bool has_work = std::ranges::any_of(active_, [](const auto& each) {
        const Client& client = *each.second;
        const bool waits = client.state == State::reading && !client.in_request;
        return client.gone || (waits && may_read(client) && !client.input.empty());
    });
    std::vector<pollfd> fds = polled();
    if (has_work || ::poll(fds.data(), fds.size(), 0) > 0) return 0ms;
    if (clients_.empty() && due_.empty()) return std::nullopt;
    return until_due(sweep_every);
}

void HttpServer::accept_all(const Door& door) {
    constexpr int accepts_per_turn = 64;
    for (int i = 0; i < accepts_per_turn; ++i) {
        Descriptor fd(
            ::accept4(door.listener.get(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
        if (!fd.is_open()) {
            if (is_shortage(errno)) accept_again_ = Clock::now() + accept_pause;  // I6
            return;
        }
        admit(std::move(fd), door.place);
    }
}

void HttpServer::admit(Descriptor fd, Place place) {
    if (place == Place::tls_port) return admit_remote(std::move(fd));
    const bool spare = fd.get() < descriptors_max_;  // the system gives the lowest that is free
    const bool is_turned_away = place == Place::tcp_port && is_port_full();
    const bool fits =
        !is_turned_away && ((spare && is_free(Seat::asking, place)) || drop_silent(place));
    Client client{std::move(fd), place};
    client.since = Clock::now();
    client.is_writing = !fits && spare && is_free(Seat::parting, place);
    Client& kept = add(std::move(client));
    if (fits) return;
    kept.keep_alive = false;  // I1
    send(kept, problem(full(is_turned_away ? "its TCP port has 64 connections"
                            : spare        ? "256 clients are active"
                                           : "it has no file descriptors left for clients")));
    write_to(kept);
    kept.gone = kept.state != State::parting;
}

bool HttpServer::is_port_full() const {
    const auto taken = std::ranges::count_if(clients_, [](const auto& each) {
        const Client& client = each.second;
        return !client.gone && client.place == Place::tcp_port && client.state != State::parting;
    });
    return doors_.front().place == Place::unix_socket &&
           static_cast<std::size_t>(taken) >= http_port_connections;
}

// Under a low limit of descriptors, readers would otherwise keep workers from connecting at all.
std::size_t HttpServer::seats_of_readers() {
    return std::min(http_streams, static_cast<std::size_t>(descriptors_for_clients()) / 2);
}

HttpServer::Seat HttpServer::seat_of(const Client& client) {
    if (client.state == State::streaming) return client.stream_seat;
    if (client.state == State::parting) return Seat::parting;
    if (client.remote && !client.remote->has_asked) return Seat::greeting;
    return client.state == State::handling && client.patient ? Seat::waiting : Seat::asking;
}

bool HttpServer::is_free(Seat seat, Place place) const {
    const bool is_remote = place == Place::tls_port;
    const std::size_t asking = is_remote ? remote_connections_max : http_connections;
    const std::size_t most = seat == Seat::asking     ? asking
                             : seat == Seat::greeting ? remote_greeting_max
                             : seat == Seat::waiting  ? http_waiting
                             : seat == Seat::parting  ? http_parting
                             : seat == Seat::working  ? http_streams
                                                      : seats_of_readers();
    if (clients_.size() < most) return true;
    const auto taken = std::ranges::count_if(clients_, [&](const auto& each) {
        const Client& client = each.second;
        return !client.gone && (client.place == Place::tls_port) == is_remote &&
               seat_of(client) == seat;
    });
    return static_cast<std::size_t>(taken) < most;
}

// Closes the connection that has been silent longest, if there is one.
bool HttpServer::drop_silent(Place place) {
    Client* longest = nullptr;
    for (auto& [id, client] : clients_) {
        if ((client.place == Place::tls_port) != (place == Place::tls_port)) continue;
        if (seat_of(client) == Seat::greeting) continue;
        const bool silent = !client.gone && client.state == State::reading && !client.in_request &&
                            client.input.empty() && client.output.empty();
        if (silent && (longest == nullptr || client.since < longest->since)) longest = &client;
    }
    if (longest == nullptr || Clock::now() - longest->since < silent_after) return false;
    longest->fd = Descriptor();
    longest->gone = true;
    return true;
}

void HttpServer::serve(std::uint64_t id, Client& client, short events) {
    if (client.gone || events == 0) return;
    if (is_shaking_hands(client)) return shake_hands(client);
    if ((events & POLLOUT) != 0) write_to(client);
    if ((events & POLLIN) != 0) return read_from(id, client);
    if ((events & (POLLHUP | POLLERR | POLLRDHUP)) != 0) client.gone = true;
}

void HttpServer::read_from(std::uint64_t id, Client& client) {
    if (tls_of(client) != nullptr) return read_encrypted(id, client);
    const bool is_heard = client.state == State::reading;  // others have nothing more to say
    const int fd = client.fd.get();
    if (!(is_heard ? receive_some(fd, client.input) : pass_over(fd))) {
        client.gone = true;
        return;
    }
    if (is_heard) read_request(id, client);
}

// Requests that came together with the one before them.
void HttpServer::read_waiting() {
    for (const auto& [id, each] : active_) {
        Client& client = *each;
        const bool waits = !client.gone && client.state == State::reading && !client.in_request;
        if (waits && may_read(client) && !client.input.empty()) read_request(id, client);
    }
}

void HttpServer::read_request(std::uint64_t id, Client& client) {
    if (!client.in_request) {
        // Empty lines may precede a request (RFC 9112, section 2.2), as may a stream's goodbye.
        client.input.erase(0, client.input.find_first_not_of("\r\n"));
        if (client.input.empty()) return;
        client.since = Clock::now();
    }
    client.in_request = true;
    const Reading reading = client.reader.feed(client.input);
    const bool is_valid = reading == Reading::more || reading == Reading::complete;
    if (is_valid && queues_body(id, client)) return;
    if (reading == Reading::more && client.reader.is_asked_to_go_ahead(client.input)) {
        client.output += http_go_ahead;
        write_to(client);
    }
    if (reading == Reading::more) return;
    client.in_request = false;
    client.since = Clock::now();
    if (reading != Reading::complete) return turn_away(client, error_of(reading));
    if (client.refusal) {
        // The claim that failed covered a part of the body. The whole may be too large for a retry.
        const Error whole = no_memory_for_request({memory_.limit()}, client.reader.cost());
        return turn_away(client, whole.code == ErrorCode::invalid ? whole : *client.refusal);
    }
    HttpRequest request = client.reader.take();
    request.claim = std::move(client.claim);
    client.covered = 0;
    request.is_from_port = client.place != Place::unix_socket;
    request.is_remote = client.place == Place::tls_port;
    if (const auto error = take_remote_request(client, request)) return turn_away(client, *error);
    client.state = State::handling;
    client.patient = false;
    client.keep_alive = request.keep_alive;
    client.body = request.method == "HEAD" ? Body::none : Body::whole;
    client.remark.clear();
    const Exchange exchange(*this, id, ++client.request);
    const bool judged = request.is_from_port || admits_web_pages_ || !request.from_web_page;  // I7
    if (judged) return handler_(request, exchange);
    exchange.fail(http_error(ErrorCode::invalid, "origin_refused",
                             "web pages may not use this API (the request has an Origin header)"));
}

void HttpServer::turn_away(Client& client, const Error& why) {
    client.reader = RequestReader();
    client.claim = nullptr;
    client.body = Body::whole;
    client.keep_alive = false;
    client.is_writing = is_free(Seat::parting, client.place);
    send(client, problem(why));
}

void HttpServer::send(Client& client, const HttpResponse& response) {
    client.ended = nullptr;  // see Exchange::when_abandoned
    const auto connection = client.keep_alive ? Connection::keep : Connection::close;
    append_output(client.output, http_text(response, connection, client.body));
    client.state = client.keep_alive ? State::reading : State::last_words;
    client.since = Clock::now();
}

// A heartbeat that does not fit into the socket is skipped, so that it never stalls a stream.
// TLS cannot take back a record that it has begun to send.
void HttpServer::sweep_streams() {
    const auto now = Clock::now();
    if (now < swept_ + std::min(sweep_every, patience_.heartbeat) / 4) return;
    swept_ = now;
    shed_slow_readers(now);
    for (auto& [id, client] : clients_) {
        if (client.gone || client.state != State::streaming || !client.output.empty()) continue;
        if (now - client.since < patience_.heartbeat) {
            if (!client.remote && active_.contains(id) && quiet_.add(client.fd.get(), id))
                active_.erase(id);  // I8
            continue;
        }
        wake(id).since = now;
        client.output = client.is_chunked ? http_chunk(http_heartbeat) : http_heartbeat;
        write_to(client);
        if (client.output == http_heartbeat && !client.remote) client.output.clear();
    }
}

void HttpServer::write_to(Client& client) {
    if (client.output.empty()) return;
    TlsStream* tls = tls_of(client);
    const std::string_view rest = std::string_view(client.output).substr(client.sent);
    const auto count = tls != nullptr ? tls->send(rest) : send_some(client.fd.get(), rest);
    if (!count) client.gone = true;
    if (!count || *count == 0) return;
    client.sent += *count;
    if (rest.size() - *count <= std::max(client.sent, http_queued_bytes)) {
        client.output.erase(0, std::exchange(client.sent, 0));
    }
    if (client.output.empty() && client.output.capacity() > 4 * http_queued_bytes) {
        client.output.shrink_to_fit();
    }
    client.since = Clock::now();
    if (client.output.empty() && client.state == State::last_words) part_from(client);
    if (client.drained && client.output.size() < http_room_below) {
        std::exchange(client.drained, {})();
    }
}

// A connection that is closed while the other side writes fails there, before the answer is read.
void HttpServer::part_from(Client& client) {
    if (client.is_chunked && client.keep_alive) return read_again(client);
    if (TlsStream* tls = tls_of(client)) tls->finish();
    client.gone = !client.is_writing || ::shutdown(client.fd.get(), SHUT_WR) != 0;
    if (!client.gone) client.state = State::parting;
}

bool HttpServer::is_stalled(const Client& client, Clock::time_point now) const {
    const auto stands = now - client.since;
    switch (client.state) {
        case State::reading:
            return stands > (client.in_request ? patience_.request : patience_.idle);
        case State::queued:
            return false;
        case State::handling:
            return !client.patient && stands > patience_.stalled;
        case State::streaming:
            return !client.output.empty() && stands > patience_.stalled;
        case State::last_words:
            return stands > patience_.stalled;
        case State::parting:
            return stands > patience_.request;
    }
    return false;
}

void HttpServer::drop_stalled() {
    const auto now = Clock::now();
    for (const auto& [id, each] : active_) {
        Client& client = *each;
        if (client.remote && !client.gone) drop_if_overdue(client, now);
        if (client.gone || !is_stalled(client, now)) continue;
        if (client.state == State::handling) {
            send(client, problem(http_error(ErrorCode::unknown, "timed_out",
                                            "the node did not respond within 30 s")));
            continue;
        }
        client.gone = true;
    }
}

void HttpServer::drop_gone() {
    for (auto each = active_.begin(); each != active_.end();) {
        Client& client = *each->second;
        if (!client.gone && client.state == State::last_words && client.ended) {
            if (const auto ended = take_ended(client)) ended();
        }
        if (!client.gone) {
            ++each;
            continue;
        }
        const auto ended = take_ended(client);
        clients_.erase(each->first);
        each = active_.erase(each);
        if (ended) ended();
    }
}

}  // namespace starling::cli
