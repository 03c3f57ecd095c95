#include "runtime/driver/startup.hpp"

#include "base/durations.hpp"
#include "base/limits.hpp"
#include "base/via_address.hpp"
#include "gossip/claim.hpp"
#include "node/services/members/ephemeral_rules.hpp"
#include "runtime/driver/peer_file.hpp"
#include "runtime/identity/key_file.hpp"
#include "runtime/os/address.hpp"

#include "journal/files.hpp"
#include <sodium.h>

#include <algorithm>
#include <cstdint>
#include <span>
#include <utility>

namespace starling::io {
namespace {

constexpr std::uint64_t history_min = 1024ULL * 1024;

// A mesh of one, written down so that the next start finds the same.
Result<MeshFile> make_own_mesh(const std::string& directory, const Token& token) {
    const std::string root_path = directory + "/root.key";
    const auto seed = file_exists(root_path) ? read_key(root_path) : make_key(root_path);
    if (!seed) return tl::unexpected<Error>(seed.error());
    const Candidate self{token, {}};
    auto mesh = make_mesh("", SigningKey(*seed), std::span(&self, 1));
    if (!mesh) return tl::unexpected<Error>(std::move(mesh.error()));
    const auto kept =
        write_file(directory + "/mesh.json", text_of(*mesh), Secrecy::secret, Existing::replace);
    if (!kept) return tl::unexpected<Error>(kept.error());
    return mesh;
}

Result<MeshFile> find_mesh(const DriverOptions& options, const Token& token) {
    const std::string own = options.data_dir + "/mesh.json";
    const bool alone = options.mesh_file.empty();
    if (!alone || file_exists(own)) return read_mesh_file(alone ? own : options.mesh_file);
    if (options.ephemeral > Duration{}) return tl::unexpected(node::ephemeral_voter_refusal());
    if (!options.via.empty()) return tl::unexpected(guest_founder_refusal());
    return make_own_mesh(options.data_dir, token);
}

std::uint64_t random_number() {
    std::uint64_t number = 0;
    randombytes_buf(&number, sizeof number);
    return number;
}

Result<node::Contact> find_self(const MeshFile& mesh, const NodeId& id, const std::string& source) {
    if (const node::Contact* self = mesh.find(id)) return *self;
    return failure(ErrorCode::invalid, "not_a_member",
                   "node " + id.brief() + "... is not in the mesh file " + source,
                   "admit it with `starling mesh admit TOKEN ADDRESS --root-key FILE`, then start "
                   "it with the mesh file that this prints");
}

// Without a peer to copy from, the node would serve an empty state as that of its mesh.
Result<void> check_peers_for_lost_journal(const DriverOptions& options, const NodeId& self) {
    const bool is_own = options.mesh_file.empty();
    auto mesh = read_mesh_file(is_own ? options.data_dir + "/mesh.json" : options.mesh_file);
    if (mesh) PeerFile(options.data_dir).add_to(*mesh);
    if (!mesh || mesh->members.size() > 1 || mesh->find(self) == nullptr) return {};
    return failure(ErrorCode::failed, "journal_missing",
                   "the journal " + journal::link_target(options.data_dir + "/journal.db") +
                       " is missing or empty, and this node knows no other member",
                   "run starling restore; to start empty, move all files out of " +
                       options.data_dir + (is_own ? "" : " and create a new mesh"));
}

// A certificate names the journal that its node had then. This one is another, and no node has run
// on it. A command such as `id show` may have created it, so the file's existence proves nothing.
bool has_lost_journal(const Ground& ground) {
    const journal::Journal& opened = *ground.journal.journal;
    return ground.journal.id != ground.self.certificate.journal && !owner_of(opened) &&
           !opened.read_failure();
}

}  // namespace

Error guest_founder_refusal() {
    return {ErrorCode::conflict, "voter_needed", "a node with --via cannot found a mesh",
            "use --via for a node that joins an existing mesh, and is not among its first --peers",
            Changed::no};
}

Result<Ground> prepare_ground(const DriverOptions& options) {
    auto identity = make_or_read_identity(options.data_dir);
    if (!identity) return tl::unexpected<Error>(std::move(identity.error()));
    // A refusal at this point leaves the files as they are.
    if (journal::is_absent(options.data_dir + "/journal.db")) {
        const auto checked = check_peers_for_lost_journal(options, identity->key.id());
        if (!checked) return tl::unexpected<Error>(checked.error());
    }
    auto journal = open_journal(options.data_dir, options.journal_vfs);
    if (!journal) return tl::unexpected<Error>(std::move(journal.error()));
    const Token token{identity->key.id(), identity->curve.key, journal->id};
    auto mesh = find_mesh(options, token);
    if (!mesh) return tl::unexpected<Error>(std::move(mesh.error()));
    auto self = find_self(*mesh, token.node, options.mesh_file);
    if (!self) return tl::unexpected<Error>(std::move(self.error()));
    Ground ground{std::move(*identity), std::move(*journal), std::move(*mesh), std::move(*self)};
    ground.began_alone = ground.mesh.members.size() == 1;
    // This also covers later starts, because the peers may have been down during the first one.
    if (ground.journal.id != ground.self.certificate.journal) {
        PeerFile(options.data_dir).add_to(ground.mesh);
    }
    if (has_lost_journal(ground)) {
        const auto checked = check_peers_for_lost_journal(options, token.node);
        if (!checked) return tl::unexpected<Error>(checked.error());
    }
    return ground;
}

std::vector<TraceRecord> journal_warnings(const Ground& ground) {
    std::vector<TraceRecord> warnings;
    if (has_lost_journal(ground))
        warnings.push_back({Event::journal_missing, 1, {ground.mesh.members.size() - 1}});
    const journal::Medium medium = journal::medium_at(ground.journal.journal->path());
    const std::uint64_t id = ground.identity.key.id().prefix();
    if (medium == journal::Medium::memory) warnings.push_back({Event::journal_on_tmpfs, 1, {id}});
    if (medium == journal::Medium::network)
        warnings.push_back({Event::journal_on_network, 1, {id}});
    return warnings;
}

Result<void> settle_ephemeral(const DriverOptions& options, const Ground& ground,
                              node::Setup& setup) {
    const std::string path = options.data_dir + "/ephemeral";
    std::optional<Duration> stored;
    if (file_exists(path)) {
        stored = parse_duration(read_file(path, limits::name_bytes).value_or(""));
        if (!stored || node::fault_in_ephemeral(*stored)) {
            return failure(ErrorCode::failed, "file_unreadable", path + " is damaged",
                           "delete it, and start the node with --ephemeral");
        }
    }
    setup.ephemeral =
        options.ephemeral > Duration{} ? options.ephemeral : stored.value_or(Duration{});
    if (!setup.is_ephemeral()) return {};
    if (auto refusal = node::ephemeral_refusal(setup, *ground.journal.journal)) {
        return tl::unexpected<Error>(std::move(*refusal));
    }
    setup.voting = Voting::decline;
    if (stored == setup.ephemeral) return {};
    return write_file(path, std::to_string(count_ms(setup.ephemeral)) + "ms", Secrecy::secret,
                      Existing::replace);
}

Result<void> check_addresses(const Options& options) {
    std::vector<std::string> others = options.join;
    if (!options.bind.empty()) others.push_back(options.bind);
    for (const std::string& each : others) {
        if (const auto parsed = parse_address(each); !parsed) return tl::unexpected(parsed.error());
    }
    if (const auto own = parse_addresses(options.advertise); !own)
        return tl::unexpected(own.error());
    const auto refused = [](const std::string& message, const char* hint) {
        return failure(ErrorCode::invalid, "invalid", message, hint);
    };
    if (!options.via.empty() && (!options.relay.empty() || !options.advertise.empty())) {
        return refused(std::string("--via cannot be combined with ") +
                           (options.relay.empty() ? "--advertise" : "--relay"),
                       "use --via only on a node that others cannot dial");
    }
    const auto given =
        parse_addresses(options.relay.empty() ? options.via : std::vector{options.relay});
    if (!given) return tl::unexpected<Error>(given.error());
    for (const Address& each : *given) {
        const auto numeric = lookup(each, Names::numeric_only);
        const bool names_no_host = !options.via.empty() && numeric && numeric->is_unspecified();
        if (each.port != 0 && !names_no_host &&
            via_address(each.text()).size() <= limits::address_bytes)
            continue;
        return failure(ErrorCode::invalid, "bad_address",
                       "\"" + each.text() + "\" is not a valid address of a relay",
                       "write host:port with a fixed port, for example 10.0.0.7:7848");
    }
    return {};
}

Result<std::string> api_endpoint_of(const DriverOptions& options,
                                    const std::vector<std::string>& addresses) {
    if (options.api.empty()) return std::string();
    auto api = parse_address(options.api);
    if (!api) return tl::unexpected<Error>(std::move(api.error()));
    if (const auto bound = lookup(*api, Names::numeric_only); bound && bound->is_unspecified()) {
        const Address own = parse_address(addresses.front()).value_or(Address{"127.0.0.1"});
        // A mesh on the loopback interface can still have clients on other machines.
        const auto outside = lookup({"192.0.2.1", 9}, Names::numeric_only);
        const auto routed = outside ? source_host_towards(*outside) : std::nullopt;
        api->host = is_loopback(own) ? routed.value_or("127.0.0.1") : own.host;
    }
    std::string endpoint = api->text() + " " + options.api_pin;
    if (endpoint.size() < gossip::Claim::attributes_bytes) return endpoint;
    return failure(ErrorCode::invalid, "bad_address",
                   "the address for remote clients is too long: " + options.api,
                   "use a host name of at most 200 bytes");
}

node::Setup setup_of(const Ground& ground, const DriverOptions& options) {
    return {
        .key = ground.identity.key,
        .genesis = ground.mesh.genesis,
        .certificate = ground.self.certificate,
        .journal = ground.journal.id,
        .boot = {},
        .addresses = {},
        .name = options.name,
        .contacts = std::make_shared<const std::vector<node::Contact>>(ground.mesh.members),
        .seeds = options.seeds,
        .random_seed = random_number(),
        .commons = {},
        .history_bytes = std::max(options.history_bytes, history_min),
        .history_age = options.history_age,
        .events_age = options.events_age,
        .events_bytes =
            options.events_bytes == 0
                ? 0
                : std::max(options.events_bytes, history_min / limits::event_bytes_part),
        .voting = options.via.empty() ? options.voting : Voting::decline,
        .rotations = ground.mesh.rotations,
        .causes_bytes = options.causes_bytes == 0 ? 0 : std::max(options.causes_bytes, history_min),
        .causes_age = options.causes_age,
        .level = ground.mesh.level,
        .peer_list = options.peer_list};
}

}  // namespace starling::io
