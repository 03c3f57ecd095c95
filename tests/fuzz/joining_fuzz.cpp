// What a node or client is given to join a mesh: tokens, invitations, secrets, connection strings,
// addresses and lists of peers. No check resolves a name or opens a socket.
#include "base/assert.hpp"
#include "node/kit/token_grant.hpp"
#include "runtime/cluster/peer_list.hpp"
#include "runtime/cluster/slurm.hpp"
#include "runtime/identity/checked_word.hpp"
#include "runtime/identity/cluster_secret.hpp"
#include "runtime/identity/identity.hpp"
#include "runtime/identity/invitation_line.hpp"
#include "runtime/identity/invitation_messages.hpp"
#include "runtime/os/address.hpp"
#include "runtime/transport/relay_greeting.hpp"
#include "server/common/connection_string.hpp"
#include "tests/fuzz/parsers.hpp"
#include "tests/fuzz/scratch.hpp"

namespace starling::fuzz {
namespace {

void check_node_token(std::string_view text) {
    const auto token = io::parse_token(text);
    if (!token) return;
    STARLING_ASSERT(io::parse_token(io::text_of(*token)) == *token);
}

void check_invitation(std::string_view text) {
    const auto line = io::parse_invitation(text);
    if (!line) return;
    STARLING_ASSERT(io::parse_invitation(io::text_of(*line)) == *line);
}

// These two add a valid checksum, which a mutated word almost never has.
void check_node_token_contents(std::string_view bytes) {
    check_node_token(io::word_of({"st1_", "starling/v1/token"}, view_of(bytes)));
}

void check_invitation_contents(std::string_view bytes) {
    check_invitation(io::word_of({"slj1_", "starling/v1/invitation"}, view_of(bytes)));
}

void check_invitation_message(std::string_view bytes) {
    ignore(io::answer_in(view_of(bytes)));
    const auto message = io::guest_message_in(view_of(bytes));
    if (!message) return;
    const Bytes once = io::message_bytes(*message);
    const auto again = io::guest_message_in(once);
    STARLING_ASSERT(again && io::message_bytes(*again) == once);
}

// A token has only one spelling.
void check_access_token(std::string_view text) {
    if (const auto chain = node::parse_grant(text)) {
        STARLING_ASSERT(node::grant_text(*chain) == text);
        ignore(chain->expires_ms(), node::is_signed_chain(*chain, MeshId{}, Verifier{}));
    }
    if (const auto token = node::parse_access_token(text)) {
        STARLING_ASSERT(token->key.id() == token->chain.grants.back().holder);
    }
}

void check_key_file(std::string_view contents) {
    const std::string path = Scratch::write("key", contents);
    std::filesystem::permissions(path, std::filesystem::perms::owner_read);
    ignore(io::read_root_key(path), io::read_cluster_secret(path));
}

void check_connection_string(std::string_view text) {
    ignore(cli::without_tokens(text));
    const auto parsed = cli::ConnectionString::parse(text);
    if (!parsed) return;
    const auto again = cli::ConnectionString::parse(parsed->text());
    STARLING_ASSERT(again && again->token == parsed->token && again->term == parsed->term);
    STARLING_ASSERT(again->addresses == parsed->addresses && again->pins == parsed->pins);
}

void check_address(std::string_view text) {
    ignore(cli::host_and_port(text));
    const auto address = io::parse_address(text);
    if (!address) return;
    const auto again = io::parse_address(address->text());
    STARLING_ASSERT(again && again->host == address->host && again->port == address->port);
}

void check_peers(std::string_view text) {
    const auto peers = io::parse_peers(text);
    if (!peers) return;
    STARLING_ASSERT(peers->founders <= peers->entries.size());
}

// The relay reads as this does. Each step must want more, and no greeting is long.
void check_relay_greeting(std::string_view bytes) {
    using Step = io::RelayGreeting::Step;
    for (std::size_t size = 0; size <= bytes.size(); ++size) {
        const auto greeting = io::RelayGreeting::of(view_of(bytes.substr(0, size)));
        if (greeting.step == Step::guest) STARLING_ASSERT(!greeting.responds_to({}, {}));
        if (greeting.step == Step::broken || greeting.step >= Step::caller) return;
        STARLING_ASSERT(greeting.wanted > size && greeting.wanted <= 105);
    }
}

void check_slurm_lists(std::string_view text) {
    ignore(io::expand_hostlist(text), io::expand_task_counts(text));
}

}  // namespace
}  // namespace starling::fuzz

STARLING_FUZZ_PARSERS({'t', check_node_token}, {'T', check_node_token_contents},
                      {'i', check_invitation}, {'I', check_invitation_contents},
                      {'m', check_invitation_message}, {'g', check_access_token},
                      {'k', check_key_file}, {'c', check_connection_string}, {'a', check_address},
                      {'p', check_peers}, {'s', check_slurm_lists}, {'r', check_relay_greeting})
