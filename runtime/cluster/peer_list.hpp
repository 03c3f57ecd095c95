// The value of --peers as a list of addresses.
//
//   a:7847,b,c                        the entries as given; the default port is 7847
//   slurm[:PORT]                      the tasks of the job step
//   statefulset:SERVICE:PORT[:COUNT]  the first pods, this pod and the service
//   dns:NAME:PORT                     one entry that is no founder
//
// Reads environment variables and the host name, but resolves no name. Thread safe.
#pragma once

#include "runtime/os/address.hpp"
#include <starling/error.hpp>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace starling::io {

struct PeerList {
    std::vector<Address> entries{};  // distinct, with hosts in lower case
    std::size_t founders = 0;
    // Set if the scheduler tells the node which entry it is.
    std::optional<std::size_t> own{};
    std::string name{};
    bool is_slurm = false;

    [[nodiscard]] std::vector<std::string> texts() const;

    // The index of this address, however its host is capitalized.
    [[nodiscard]] std::optional<std::size_t> find(std::string_view address) const;
};

// Error bad_peers.
[[nodiscard]] Result<PeerList> parse_peers(std::string_view text);

// $HOSTNAME or the machine's name, up to the first dot.
[[nodiscard]] std::string short_host_name();

[[nodiscard]] std::string variable_or_empty(const char* name);
[[nodiscard]] std::optional<std::uint64_t> whole_number_in(std::string_view text);
[[nodiscard]] std::vector<std::string_view> parts_between(std::string_view text, char separator);

}  // namespace starling::io
