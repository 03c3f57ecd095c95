#include "runtime/transport/splice.hpp"

#include "runtime/os/tcp_stream.hpp"

#include <algorithm>
#include <utility>

namespace starling::io {

void PollRound::wait(BootTime until) {
    ::poll(asked_.data(), asked_.size(), poll_ms(until));
    ready_ = std::exchange(asked_, {});
    std::erase_if(ready_, [](const pollfd& each) { return each.revents == 0; });
    std::ranges::sort(ready_, {}, &pollfd::fd);
}

short PollRound::happened(const Descriptor& socket) const {
    const auto found = std::ranges::lower_bound(ready_, socket.get(), {}, &pollfd::fd);
    return found != ready_.end() && found->fd == socket.get() ? found->revents : short{0};
}

Splice::Splice(Descriptor one, Descriptor other) : ends_{std::move(one), std::move(other)} {
    for (const Descriptor& end : ends_) tune_as_link(end.get());
}

void Splice::ask(PollRound& round) const {
    for (std::size_t end = 0; end < 2; ++end) {
        const int reads = unwritten_.at(end).empty() ? POLLIN : 0;
        const int writes = unwritten_.at(1 - end).empty() ? 0 : POLLOUT;
        round.ask(ends_.at(end).get(), static_cast<short>(reads | writes));
    }
}

bool Splice::pump(const PollRound& round) {
    const int happened = round.happened(ends_[0]) | round.happened(ends_[1]);
    if (happened == 0) return true;
    return pass_on(0) && pass_on(1) && (happened & (POLLERR | POLLHUP)) == 0;
}

bool Splice::pass_on(std::size_t from) {
    constexpr std::size_t bytes_max = std::size_t{32} * 1024;  // I1
    Bytes& bytes = unwritten_.at(from);
    if (bytes.empty() && !receive_now(ends_.at(from), bytes, bytes_max)) return false;
    if (bytes.empty()) return true;
    const auto sent = send_now(ends_.at(1 - from), bytes);
    if (sent) bytes.erase(bytes.begin(), bytes.begin() + static_cast<std::ptrdiff_t>(*sent));
    return sent.has_value();
}

}  // namespace starling::io
