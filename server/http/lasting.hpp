// Talking to a node that restarts meanwhile: what passes by itself, pauses between two attempts,
// and streams that go on when the node is back.
//
//   LastingStream   opening ──200──> streaming ──node gone──> away ──pause──> opening ..
//                      └ the first answer is an error, or one that does not pass ──> ended
//                        the directory of the socket is gone, as when starling dev ended ──> ended
//
//   Pauses pauses;
//   while (!(answer = client.post(..)) && passes(answer.error())) sleep(pauses.next());
//
// Invariants:
//   I1  `ended` is called at most once, and nothing after it.
//   I2  `away` is called once for each time that the node goes, `back` once for each time that it
//       comes back.
//
// Not thread safe: one loop owns a stream.
#pragma once

#include "server/http/channel.hpp"
#include <starling/error.hpp>

#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <vector>

namespace starling::cli {

// Whether the same request may succeed a little later: the node restarts, or is busy or full.
[[nodiscard]] bool passes(const Error& error);

// How long to wait before the next attempt: 50 ms, longer each time, at most 2 s.
class Pauses {
public:
    [[nodiscard]] std::chrono::milliseconds next();

    void reset() { *this = Pauses{}; }

private:
    std::chrono::milliseconds next_{50};
};

class LastingStream {
public:
    using Clock = HttpChannel::Clock;

    enum class Lasts : std::uint8_t { over_restarts, once };

    struct Listener {
        EventStream::Take take;
        std::function<void(const Error& why)> ended;
        std::function<void()> away = [] {};
        std::function<void()> back = [] {};
        bool waits_for_disk = false;  // or else a first `disk_stalled` ends a lasting stream
    };

    // `patience`: how long the node may take to accept the stream.
    LastingStream(const std::string& path, std::string target, std::chrono::milliseconds patience,
                  Lasts lasts, Listener listener);
    LastingStream(const LastingStream&) = delete;
    LastingStream& operator=(const LastingStream&) = delete;

    void set_body(std::string body) { stream_.set_body(std::move(body)); }

    void open();
    void close();  // without a call of `ended`

    [[nodiscard]] bool is_closed() const { return state_ == State::closed; }

    // poll_streams() calls turn() after every round, and at `due()` at the latest.
    void turn(Clock::time_point now);

    [[nodiscard]] Clock::time_point due() const { return due_; }

    [[nodiscard]] Pollable& wire() { return stream_; }

private:
    enum class State : std::uint8_t { closed, opening, streaming, away };

    void on_event(std::string_view name, const Value& event);
    void on_lost(const Error& why);

    EventStream stream_;
    const std::string path_;
    const std::chrono::milliseconds patience_;
    const Lasts lasts_;
    const Listener listener_;
    Pauses pauses_;
    State state_ = State::closed;
    bool accepted_ = false;  // at least once
    bool told_away_ = false;
    bool was_lost_ = false;  // at least once
    std::optional<Error> refusal_;
    Clock::time_point due_ = Clock::time_point::max();
};

// One round of a loop over streams and what else it looks after: until something is ready or due.
void poll_streams(const std::vector<LastingStream*>& streams, std::vector<Pollable*> others = {});

}  // namespace starling::cli
