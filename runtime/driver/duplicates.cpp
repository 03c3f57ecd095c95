#include "runtime/driver/duplicates.hpp"

#include "runtime/identity/key_file.hpp"
#include "runtime/os/clocks.hpp"
#include "runtime/transport/transport.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <chrono>
#include <utility>

namespace starling::io {
namespace {

constexpr std::size_t rival_file_bytes_max = 4096;

std::string rival_path(const std::string& directory) {
    return directory + "/superseded";
}

// Every dial ends with an event, at the latest at its deadline.
Result<node::LinkNews> dial_own_key(const Identity& identity, const std::string& address) {
    const CurvePair& own = identity.curve;
    Poller poller;
    const auto opened = Transport::open(own, "127.0.0.1:0", poller);
    if (!opened) return tl::unexpected<Error>(opened.error());
    Transport& transport = **opened;
    if (transport.address() == address) return node::LinkNews::refused;  // the port was free
    transport.run({LinkAction::dial, identity.key.id(), own.key, LinkId{1}, {}}, address,
                  read_clocks());
    while (true) {
        transport.step(read_clocks());
        const auto events = transport.take_events();
        if (!events.empty()) return events.front().news;
        poller.wait(std::chrono::milliseconds{10});
    }
}

// A node denies a key only after it has proved its own.
bool proves_own_key(node::LinkNews news) {
    return news == node::LinkNews::connected || news == node::LinkNews::denied;
}

tl::unexpected<Error> duplicate_refusal(std::string message, const std::string& condition) {
    return failure(ErrorCode::failed, "node_duplicate", std::move(message),
                   "stop one of the two, and let it join with an empty data directory; this one "
                   "starts when the other has stopped" +
                       condition);
}

}  // namespace

Result<RivalProcess> check_rival(const std::string& directory, const Identity& own) {
    const std::string path = rival_path(directory);
    const auto stored = read_file(path, rival_file_bytes_max);
    if (!stored) return RivalProcess{};
    Decoder decoder;
    RivalProcess rival = decoded<RivalProcess>(decoder, view_of(*stored)).value_or(RivalProcess{});
    for (const std::string& address : rival.addresses) {
        const auto news = dial_own_key(own, address);
        if (!news) return tl::unexpected<Error>(news.error());
        if (proves_own_key(*news)) {  // I1
            return duplicate_refusal(
                fmt::format("a process at {} is running with the keys in {}", address, directory),
                "");
        }
        const bool is_gone = *news == node::LinkNews::refused || *news == node::LinkNews::lost;
        if (is_gone || !rival.has_returned) continue;
        return duplicate_refusal(  // I2
            fmt::format("a process at {} has superseded this node twice, and cannot be reached",
                        address),
            " and you have deleted " + path);
    }
    return rival;
}

Result<std::optional<std::string>> find_rival(const Identity& own,
                                              const std::vector<std::string>& addresses) {
    for (const std::string& address : addresses) {
        const auto news = dial_own_key(own, address);
        if (!news) return tl::unexpected<Error>(news.error());
        if (proves_own_key(*news)) return address;
    }
    return std::nullopt;
}

// If this fails, the next start supersedes the rival, which then yields in its turn.
void remember_rival(const std::string& directory, const RivalProcess& rival) {
    const Bytes record = encoded(rival);
    static_cast<void>(write_file(rival_path(directory), starling::text_of(record), Secrecy::secret,
                                 Existing::replace));
}

void forget_rival(const std::string& directory) {
    ::unlink(rival_path(directory).c_str());
}

Error yield_to_rival(const std::string& directory, const std::vector<std::string>& theirs,
                     const std::vector<std::string>& own, const RivalProcess& passed) {
    const bool is_elsewhere = !theirs.empty() && theirs != own;
    remember_rival(directory, {theirs, is_elsewhere && theirs == passed.addresses});
    return {ErrorCode::failed, "node_superseded",
            fmt::format("a newer process is running with this node's key{}, or the node's disk was "
                        "restored or lost and its clock is behind that of an earlier start",
                        is_elsewhere ? " at " + theirs.front() : ""),
            "start the node again: it rejoins unless a copy of its data directory is running",
            Changed::unknown};
}

}  // namespace starling::io
