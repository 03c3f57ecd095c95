// Encoded calls, as a local or remote client sends them. An input is one call with its prefixes.
//
// The call is checked against the rights of a token and then served by a one-node mesh in memory.
// With --seeds=DIR the target writes two requests of each kind there and exits.
#include "base/assert.hpp"
#include "node/calls/all_asks.hpp"
#include "node/services/tokens/call_rights.hpp"
#include "tests/node/village.hpp"

#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <fstream>
#include <span>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

namespace starling::node {
namespace {

using namespace std::chrono_literals;

template <class... Asks>
std::vector<Bytes> default_requests(const AskList<Asks...>* /*asks*/) {
    return {request_bytes(Asks{})...};
}

// Most calls refuse an empty name, so this replaces each empty string by "a". It may also change a
// byte of a number, which only makes that seed less useful.
Bytes with_names(ByteView request) {
    constexpr std::uint8_t empty_string = 0xa0;
    Bytes named = number_bytes(number_of(request));
    for (const std::uint8_t byte : request.subspan(named.size())) {
        append(named, byte == empty_string ? Bytes{empty_string + 1, 'a'} : Bytes{byte});
    }
    return named;
}

void write_seeds(const std::string& directory) {
    for (const Bytes& request : default_requests(static_cast<const AllAsks*>(nullptr))) {
        const std::string path = directory + "/call-" + std::to_string(number_of(request));
        std::ofstream(path, std::ios::binary) << starling::text_of(request);
        std::ofstream(path + "-named", std::ios::binary) << starling::text_of(with_names(request));
    }
}

// The check rewrites a call, which must remain a call of the same kind.
void check_rights(ByteView request, std::vector<std::string> scopes) {
    const TokenInfo token{.id = "0123456789abcdef", .agent = "agent", .allow = std::move(scopes)};
    Decoder decoder;
    const auto checked = check_call(token, decoder, without_prefixes(request));
    if (checked)
        STARLING_ASSERT(number_of(checked->request) == number_of(without_prefixes(request)));
}

void serve_in_memory(ByteView request) {
    Village mesh(1);
    mesh.run(20ms);
    const CallId call = mesh.call_bytes(0, request);
    mesh.run(10ms);
    mesh.end_call(0, call);
    mesh.run(2ms);
}

}  // namespace
}  // namespace starling::node

extern "C" int LLVMFuzzerInitialize(int* count, char*** arguments) {
    constexpr std::string_view option = "--seeds=";
    for (const std::string_view argument :
         std::span(*arguments, static_cast<std::size_t>(*count))) {
        if (!argument.starts_with(option)) continue;
        starling::node::write_seeds(std::string(argument.substr(option.size())));
        std::exit(0);
    }
    return 0;
}

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* bytes, std::size_t size) {
    const starling::ByteView request{bytes, size};
    starling::node::check_rights(request, {"read", "work", "write:a/"});
    starling::node::check_rights(request, {"admin"});
    starling::node::serve_in_memory(request);
    return 0;
}
