// How a command chooses between a local node and a connection string, and what differs for the
// latter.
//
// Not thread safe.
#pragma once

#include "cli/command.hpp"
#include <starling/error.hpp>
#include <starling/value.hpp>

#include <cstddef>
#include <deque>
#include <optional>
#include <set>
#include <string>

namespace starling::cli {

// The value of --url, or of --node if that is a connection string; empty for a local node. A flag
// takes precedence over the environment, and otherwise --node over --url.
[[nodiscard]] std::string url_option(const Invocation& call);

// Opens a connection string, or a file that holds one, and returns its path for HttpClient.
// Errors: bad_address, file_unreadable.
[[nodiscard]] Result<std::string> open_url(const std::string& url_or_file);

// Sets --as to the token's agent, for the commands that need a name or would make one up.
[[nodiscard]] Result<void> name_agent_by_token(Invocation& call);

// connection_lost if the client has moved to another node since node_moves() returned `before`.
[[nodiscard]] std::optional<Error> moved_during_listing(const std::string& path,
                                                        std::uint64_t before);

// The latest events that a reader has shown. Another node replays some of them
// (server/routes/events/portable_cursor.hpp).
class SeenEvents {
public:
    // False if another node has sent the event before. `moves` is the result of node_moves().
    [[nodiscard]] bool is_new(const Value& event, std::uint64_t moves);

private:
    std::set<std::size_t> hashes_;
    std::deque<std::size_t> order_;
};

}  // namespace starling::cli
