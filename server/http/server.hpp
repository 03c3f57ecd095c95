// HTTP/1.1 over a Unix socket, a loopback TCP port and a TLS port (remote_peer.hpp): a loop that a
// thread turns, and handlers called in that thread.
//
//   accept ──> reading ──request──> handling ──reply──> writing ──> reading (kept alive) | closed
//                                      └──begin_stream──> streaming ──> closed | reading (chunks)
//
// Invariants:
//   I1  At most 256 connections ask, 1,024 wait for a late answer, 1,024 read streams and 1,024
//       work through streams, and no kind locks out another.  One more is answered with 503, unless
//       there is a connection that says nothing: the one that is silent longest makes room.
//       Others of this machine can dial a port: one beside a Unix socket has 64 connections in all,
//       and so never takes the seats of the socket.
//   I2  At most 1 MiB, or one event, waits for a reader of a stream; past that it gets the event
//       `lagged` and the end. Assignments and events with large values do not count, as long as
//       all clients together stay within stream_backlog_max(), or 1 GiB for a worker.
//   I3  A request is handled after the one before it on its connection was answered.
//   I4  A connection that stalls is closed: 10 s for a request, 60 s idle, 30 s for handling or
//       writing.  Whoever is refused while it writes has 10 s to read why, if there are not more
//       than 64 such.
//   I5  An answer that comes after its request was given up never answers the next one.
//   I6  The last descriptors of the process are left to the rest of it.  When there are none,
//       accepting pauses.
//   I7  A request of a web page (it has an Origin) reaches no handler of a Unix socket, except
//       after admit_web_pages(). Then, and on a TCP port, the handler checks Origin and Host.
//   I8  A local stream without output costs a turn nothing from the next sweep on.
//   I9  Under a memory limit, a body above 64 KiB is read and handled only while it has a claim for
//       its cost. Such requests wait their turn, unread, and are refused if no room appears.
//   I10 Readers of streams that are behind for a second hold stream_backlog_max() together. Past
//       that, the connections with the largest backlogs are closed.
//
// Not thread safe: one thread turns it and replies.
#pragma once

#include "server/common/descriptor.hpp"
#include "server/http/client_sockets.hpp"
#include "server/http/message.hpp"
#include "server/http/remote_peer.hpp"
#include <starling/error.hpp>
#include <starling/value.hpp>

#include <chrono>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

struct pollfd;

namespace starling {
class Node;
struct Metrics;
}  // namespace starling

namespace starling::cli {

inline constexpr std::size_t http_connections = 256;      // that ask, or say nothing
inline constexpr std::size_t http_waiting = 1024;         // for an answer without a deadline
inline constexpr std::size_t http_streams = 1024;         // of each StreamUse
inline constexpr std::size_t http_port_connections = 64;  // of a port beside a Unix socket
inline constexpr std::size_t http_parting = 64;           // that were refused and still write
inline constexpr std::size_t http_queued_bytes = 1024 * 1024;
inline constexpr std::size_t http_large_event_bytes = 72 * 1024;       // and more
inline constexpr std::size_t http_room_below = http_queued_bytes / 4;  // has_room() of a stream

class HttpServer;
class Pollable;

// Clients that serve work or hold a lock through a stream have seats that readers cannot take.
enum class StreamUse : std::uint8_t { reading, working };

// One request on its way to an answer.  Copyable; answering after the client is gone does nothing.
class Exchange {
public:
    Exchange(HttpServer& server, std::uint64_t connection, std::uint64_t request)
        : server_(&server), connection_(connection), request_(request) {}

    void reply(const HttpResponse& response) const;
    void reply(const Value& document, unsigned status = 200) const;
    void fail(const Error& error) const;  // as application/problem+json
    void reply_stream_head() const;       // to HEAD, where GET would begin a stream

    // Says this in an answer that has nothing found, too.
    void remark_when_empty(std::string remark) const;

    // This answer may take as long as the client waits for it.  False: as many wait as may, and the
    // client was told so; do nothing for it.
    [[nodiscard]] bool be_patient() const;

    // Calls this once if the client disconnects before it has been answered.
    void when_abandoned(std::function<void()> then) const;

    // Begins a stream of events; `ended` is called once, when the client is gone or too slow, or at
    // once when there are as many streams as there may be.
    void begin_stream(std::function<void()> ended, StreamUse use = StreamUse::reading) const;
    // A client that reconnects sends the last `id` as the header Last-Event-ID.
    void push(std::string_view event, std::string_view text, std::string_view id = {}) const;
    // The same for a worker's assignment, which may wait in any size: its slots bound their number.
    void push_assignment(std::string_view event, std::string_view text) const;

    // Little waits for the reader of the stream: whoever has a choice pushes only then.
    [[nodiscard]] bool has_room() const;
    // Calls this once when there is room again, if the client is still there.
    void when_drained(std::function<void()> then) const;
    // What waits is still sent.
    void end_stream() const;
    void end_stream(const Error& why, std::string_view id = {}) const;  // as the event `error`

    // A remote client may act on a lock for this long without noticing that its stream has ended,
    // so the stream's `ended` is not called earlier. The client waives that by sending any byte.
    void promise_for(std::chrono::nanoseconds time) const;

    // Adds the metrics of the TLS port, if there is one.
    void measure_server(Metrics& metrics) const;

    // That of the TLS port; null if there is none.
    [[nodiscard]] const ServerCertificate* server_certificate() const;

    // Responds with 101 and takes the socket away from the server. Not open if the client is gone.
    [[nodiscard]] Descriptor upgrade(std::string_view protocol) const;

    // Takes the socket away from the server before anything was sent, for a caller that writes the
    // response itself. Not open if the client is gone. REQUIRES: it is not of the TLS port.
    [[nodiscard]] Descriptor take_socket() const;

    [[nodiscard]] bool is_open() const;

    // The Unix user id of a client on a loopback port; nothing if it cannot be determined.
    [[nodiscard]] std::optional<std::uint32_t> peer_user() const;

    // Calls this once, in the server's thread, when the delay has passed; whether the client is
    // still there or not.  What is due after the server's end is dropped.
    void later(std::chrono::milliseconds delay, std::function<void()> then) const;

private:
    HttpServer* server_;
    std::uint64_t connection_;
    std::uint64_t request_;  // its number on the connection
};

// How long a connection may stand still.
struct HttpPatience {
    std::chrono::milliseconds request = std::chrono::seconds{10};    // from its first byte on
    std::chrono::milliseconds idle = std::chrono::seconds{60};       // between two requests
    std::chrono::milliseconds stalled = std::chrono::seconds{30};    // in handling, or in writing
    std::chrono::milliseconds heartbeat = std::chrono::seconds{15};  // of an idle stream
};

// See detail::memory_limit() and detail::claim_memory().
struct HttpMemory {
    std::function<std::uint64_t()> limit = [] { return std::uint64_t{0}; };
    std::function<Result<std::shared_ptr<void>>(std::uint64_t, std::chrono::nanoseconds)> claim{};
};

// The node is embedded, and outlives the result.
[[nodiscard]] HttpMemory memory_of(Node& node);

class HttpServer {
public:
    using Handler = std::function<void(const HttpRequest& request, const Exchange& exchange)>;

    [[nodiscard]] static Result<HttpServer> listen(const std::string& path, Handler handler,
                                                   const HttpPatience& patience = {});

    // On a TCP port that only this machine reaches; see listen_loopback().
    [[nodiscard]] static Result<HttpServer> listen_tcp(const std::string& address, Handler handler,
                                                       const HttpPatience& patience = {});

    // Serves a loopback port as well; where it is.
    [[nodiscard]] Result<std::string> also_listen(const std::string& address);

    // Serves a TLS port as well. Its requests have `is_remote`.
    // `certificate` outlives the server. Its owner may replace it between two turns.
    void listen_tls(Descriptor listener, const ServerCertificate& certificate);

    // Closes the TLS port and disconnects the remote clients, so that they move to another node at
    // once. REQUIRES: no turn follows.
    void dismiss_remote_clients();

    void admit_web_pages() { admits_web_pages_ = true; }  // I7

    void stay_within(HttpMemory memory) { memory_ = std::move(memory); }  // I9, I10

    HttpServer(HttpServer&&) noexcept = default;
    HttpServer& operator=(HttpServer&&) = delete;
    ~HttpServer();  // closes everything and removes the socket

    // Calls `ready` in turn() whenever `fd`, which outlives the server, is readable.
    void watch(int fd, std::function<void()> ready);

    // Serves what is there, waiting up to `timeout` for something.  Looks after `others`, too.
    void turn(std::chrono::milliseconds timeout, const std::vector<Pollable*>& others = {});

    // How long turn() has nothing to do unless a client or a watched descriptor acts; nothing if
    // there is no such limit. For a caller on virtual time, which cannot let turn() wait.
    [[nodiscard]] std::optional<std::chrono::milliseconds> idle_for() const;

    // Its Unix socket is not where it was made: somebody removed it.
    [[nodiscard]] bool is_lost() const;

    // Makes the Unix socket anew, at this path; whoever is connected stays.
    [[nodiscard]] Result<void> move_to(const std::string& path);

    // Of the Unix socket, or host:port.
    [[nodiscard]] const std::string& path() const { return path_; }

    [[nodiscard]] std::size_t connections() const { return clients_.size(); }

private:
    friend class Exchange;
    using Clock = std::chrono::steady_clock;
    // Parting: it was refused and may not have read that yet; what it still writes is dropped.
    // Queued: its request waits for memory.
    enum class State : std::uint8_t { reading, queued, handling, streaming, last_words, parting };
    // Each has its bound, once for local clients and once for remote ones.
    enum class Seat : std::uint8_t { greeting, asking, waiting, reading, working, parting };
    enum class Place : std::uint8_t { unix_socket, tcp_port, tls_port };

    struct Door {
        Place place{};
        Descriptor listener;
    };

    struct Client {
        Descriptor fd;
        Place place{};
        RequestReader reader{};
        std::string input{};
        std::string output{};
        std::size_t sent = 0;         // of a long output, which is not moved after each send
        std::size_t large_bytes = 0;  // of the exempt events in the output, at most
        State state = State::reading;
        Seat stream_seat = Seat::asking;  // until its stream begins
        bool keep_alive = true;
        bool is_chunked = false;  // its stream, if the request begins one (remote_peer.hpp, I6)
        Body body = Body::whole;  // what it gets of an answer
        std::string remark{};     // see Exchange::remark_when_empty
        bool patient = false;     // the answer has no deadline
        bool in_request = false;  // its first bytes came
        bool is_writing = false;  // a request that nobody will read
        bool gone = false;
        std::uint64_t request = 0;  // how many began
        Clock::time_point since{};  // of the first byte of a request, or of the last progress
        std::function<void()> ended{};
        std::function<void()> drained{};
        std::unique_ptr<RemotePeer> remote{};  // on the TLS port, or behind a proxy
        std::shared_ptr<void> claim{};         // I9
        std::uint64_t covered = 0;             // the cost for which the claim suffices
        std::unique_ptr<Error> refusal{};      // for when the body has been read
        Clock::time_point behind_since{};      // its stream's output was last empty
    };

    HttpServer(Place place, std::string path, Descriptor listener, Handler handler,
               const HttpPatience& patience);

    void accept_all(const Door& door);
    void admit(Descriptor fd, Place place);
    [[nodiscard]] bool drop_silent(Place place);
    [[nodiscard]] bool is_port_full() const;
    [[nodiscard]] static std::size_t seats_of_readers();
    [[nodiscard]] static Seat seat_of(const Client& client);
    [[nodiscard]] bool is_free(Seat seat, Place place) const;
    void serve(std::uint64_t id, Client& client, short events);
    void read_from(std::uint64_t id, Client& client);
    void read_request(std::uint64_t id, Client& client);
    void read_waiting();
    void turn_away(Client& client, const Error& why);
    void write_to(Client& client);
    void part_from(Client& client);
    [[nodiscard]] static Error full(std::string_view what);
    void send(Client& client, const HttpResponse& response);
    void sweep_streams();
    [[nodiscard]] bool is_stalled(const Client& client, Clock::time_point now) const;
    void drop_stalled();
    void drop_gone();
    void run_due();
    [[nodiscard]] std::chrono::milliseconds until_due(std::chrono::milliseconds most) const;
    [[nodiscard]] Client* client(std::uint64_t id, std::uint64_t request);
    Client& add(Client client);
    Client& wake(std::uint64_t id);  // I8
    [[nodiscard]] static bool may_read(const Client& client);
    [[nodiscard]] std::vector<pollfd> polled() const;

    // In server_memory.cpp.
    [[nodiscard]] bool queues_body(std::uint64_t id, Client& client);
    void admit_queued();
    [[nodiscard]] static bool is_reader(const Client& client);
    void push(Client& client, std::string event, bool is_large);
    void end_stream(Client& client) const;
    [[nodiscard]] std::size_t queued_bytes() const;
    void shed_slow_readers(Clock::time_point now);

    // In remote_peer.cpp.
    void admit_remote(Descriptor fd);
    [[nodiscard]] bool drop_greeting();
    [[nodiscard]] static bool is_shaking_hands(const Client& client);
    [[nodiscard]] static TlsStream* tls_of(Client& client);  // null if it is not encrypted
    void shake_hands(Client& client);
    void read_encrypted(std::uint64_t id, Client& client);
    [[nodiscard]] std::size_t buffered_bytes() const;
    [[nodiscard]] std::optional<Error> take_remote_request(Client& client,
                                                           const HttpRequest& request);
    [[nodiscard]] std::shared_ptr<RemoteSession> session_named(const std::string& header) const;
    void drop_if_overdue(Client& client, Clock::time_point now);
    void read_again(Client& client);
    [[nodiscard]] std::function<void()> take_ended(Client& client);  // empty if it must wait

    std::string path_;
    std::optional<FileMark> mark_;  // of the Unix socket
    std::vector<Door> doors_;
    RemotePort remote_port_;
    Handler handler_;
    HttpPatience patience_;
    bool admits_web_pages_ = false;
    std::map<std::uint64_t, Client> clients_;  // by a number that is never used again
    std::map<std::uint64_t, Client*> active_;  // all but the quiet streams
    QuietSockets quiet_;
    HttpMemory memory_;
    std::list<std::uint64_t> memory_queue_;
    Clock::time_point admitted_at_{};  // when a body last left that queue with a claim
    Clock::time_point swept_{};
    std::uint64_t next_ = 1;
    int descriptors_max_;               // those from here on are not for clients
    Clock::time_point accept_again_{};  // no descriptor was left
    std::vector<std::pair<int, std::function<void()>>> watched_;
    std::multimap<Clock::time_point, std::function<void()>> due_;  // see Exchange::later
};

// An error as application/problem+json, with the HTTP status that fits.
[[nodiscard]] HttpResponse problem(const Error& error);

// The error of a body made by problem(); answer_malformed for anything else.
[[nodiscard]] Error error_of_problem(std::string_view body);

}  // namespace starling::cli
