#include "runtime/cluster/cluster_start.hpp"

#include "node/services/members/ephemeral_rules.hpp"
#include "runtime/cluster/enrolment.hpp"
#include "runtime/cluster/placement.hpp"
#include "runtime/driver/own_address.hpp"
#include "runtime/driver/startup.hpp"
#include "runtime/identity/cluster_secret.hpp"
#include "runtime/identity/key_file.hpp"
#include "runtime/os/clocks.hpp"
#include "runtime/os/lan_group.hpp"
#include <starling/cluster.hpp>

#include <fmt/format.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include <algorithm>
#include <chrono>
#include <fstream>
#include <iostream>
#include <set>
#include <utility>

namespace starling::io {
namespace {

constexpr Duration waiting_logged_after = std::chrono::milliseconds{500};
constexpr Duration waiting_logged_again = std::chrono::seconds{30};
constexpr std::size_t cluster_name_bytes_max = 256;

// The node's trace log does not exist yet, and its records hold only numbers.
void log_cluster_warning(const LogOptions& log, std::string_view event, std::string text) {
    if (!log.on || log.level > Level::warn) return;
    const auto since = std::chrono::duration_cast<std::chrono::microseconds>(
        read_clocks().wall.time_since_epoch());
    const LogRecord record{LogLevel::warn,
                           static_cast<std::uint64_t>(since.count()),
                           event,
                           {{"message", std::move(text)}}};
    if (!log.file.empty()) std::ofstream(log.file, std::ios::app) << record.line() << '\n';
    if (log.file.empty() && !log.handler) std::cerr << record.line() + '\n';
    try {
        if (log.handler) log.handler(record);
    } catch (...) {  // dropped, as Options::log says
    }
}

// Kubernetes and Docker mount secrets read-only and with such a mode, for one container alone.
Result<void> check_secret_is_private(const std::string& path) {
    struct stat status {};

    struct statvfs mount {};

    if (::stat(path.c_str(), &status) != 0 || (status.st_mode & S_IROTH) == 0) return {};
    if (::statvfs(path.c_str(), &mount) == 0 && (mount.f_flag & ST_RDONLY) != 0) return {};
    return failure(ErrorCode::invalid, "key_open", "other users can read the secret " + path,
                   "chmod 600 " + path);
}

Result<void> check_cluster_options(const Options& options) {
    const auto refused = [](const char* message, const char* hint) {
        return failure(ErrorCode::invalid, "bad_peers", message, hint);
    };
    if (options.secret_file.empty()) {
        return refused(options.lan ? "--lan needs --secret-file" : "--peers needs --secret-file",
                       "create a secret with starling cluster secret, and give it to every node");
    }
    if (!options.mesh_file.empty()) {
        return refused("--mesh cannot be combined with --secret-file",
                       "pass either a mesh file, or a secret and --peers");
    }
    const auto bind = parse_address(options.bind);
    if (options.lan && bind && is_loopback(*bind)) {
        return refused("--lan cannot be combined with a --bind on the loopback interface",
                       "omit --bind, or use 0.0.0.0:PORT");
    }
    if (options.peers.empty() && !options.lan && !file_exists(options.data_dir + "/mesh.json")) {
        return refused("--secret-file needs --peers, because the node has no mesh yet",
                       "add --peers a:7847,b:7847,c:7847, or --lan");
    }
    if (!options.peers.empty()) {
        if (const auto list = parse_peers(options.peers); !list)
            return tl::unexpected(list.error());
    }
    return check_secret_is_private(options.secret_file);
}

bool uses_secret(const Options& options) {
    return !options.secret_file.empty() || !options.peers.empty() || options.lan;
}

std::string directory_in_cluster(const std::string& given, const PeerList& list) {
    return list.is_slurm ? fmt::format("{}/task-{}", given, list.own.value_or(0)) : given;
}

Result<MeshFile> wait_for_mesh(Enrolment& enrolment, const Options& options,
                               const LogOptions& log) {
    const BootTime began = read_clocks().boot_time;
    BootTime logged_at = began;
    std::string logged;
    while (true) {
        auto mesh = enrolment.step();
        if (!mesh) return tl::unexpected<Error>(std::move(mesh.error()));
        if (auto& found = *mesh) return std::move(*found);
        const BootTime now = read_clocks().boot_time;
        const std::string text = enrolment.waiting_for();
        if (now - logged_at >= (text == logged ? waiting_logged_again : waiting_logged_after)) {
            log_cluster_warning(log, "cluster.waiting", text);
            logged = text;
            logged_at = now;
        }
        const bool is_late =
            options.join_timeout > Duration{0} && now - began >= options.join_timeout;
        if (!is_late && (!options.on_waiting || options.on_waiting(text))) continue;
        return failure(
            ErrorCode::failed, "cluster_unreachable", "the node has no mesh, and stopped " + text,
            options.peers.empty()
                ? "start a member with --lan; starling cluster secret --found creates one"
                : "start the founders with the same secret and the same list, and open "
                  "their port for both TCP and UDP");
    }
}

void apply_placement(const Options& options, const PeerList& list, const Placement& place,
                     const std::optional<Endpoint>& sponsor, DriverOptions& driver) {
    driver.bind = place.socket.bound().text();
    driver.name = name_in_cluster(options.name, list, place);
    driver.listed.clear();
    if (!place.own.empty()) driver.listed = {place.own};
    if (place.own.empty() && options.advertise.empty() && place.socket.bound().is_unspecified()) {
        driver.peers = peer_endpoints(list, sponsor);
    }
}

// With the node's addresses, so that it also restarts without --peers.
Result<void> store_cluster_mesh(MeshFile mesh, const NodeId& self, const DriverOptions& driver) {
    const auto own = OwnAddress::find(driver, driver.bind, mesh, self);
    if (!own) return tl::unexpected<Error>(own.error());
    const bool is_listed = driver.advertise.empty() && !driver.listed.empty();
    for (node::Contact& member : mesh.members) {
        if (member.certificate.node == self && driver.via.empty())
            member.addresses = is_listed ? driver.listed : (*own)->current();
    }
    return write_file(driver.data_dir + "/mesh.json", text_of(mesh), Secrecy::secret,
                      Existing::replace);
}

Result<DatagramSocket> first_start(const Options& options, PeerList list, const SigningKey& root,
                                   DriverOptions& driver) {
    const auto identity = make_or_read_identity(driver.data_dir);
    if (!identity) return tl::unexpected<Error>(identity.error());
    const auto earlier_mesh = mesh_of(driver.data_dir);
    if (!earlier_mesh) return tl::unexpected<Error>(earlier_mesh.error());
    const auto journal = open_journal(driver.data_dir);  // locks the directory during the wait
    if (!journal) return tl::unexpected<Error>(journal.error());
    const auto stored = read_founding_record(driver.data_dir);
    if (!stored) return tl::unexpected<Error>(stored.error());
    auto place = list.entries.empty() ? placed_at(driver.bind, "")
                                      : take_place(options, list, stored->entry, false);
    if (!place) return tl::unexpected<Error>(std::move(place.error()));
    const bool is_ephemeral = options.ephemeral > Duration{};
    const bool only_joins = is_ephemeral || !options.via.empty();
    if (only_joins && is_listed_founder(list, *place)) {
        return tl::unexpected(is_ephemeral ? node::ephemeral_voter_refusal()
                                           : guest_founder_refusal());
    }
    // A node with the journal of a mesh must not report that it belongs to none.
    if (earlier_mesh->has_value() || only_joins) list.founders = 0;
    const Token token{identity->key.id(), identity->curve.key, journal->id};
    Enrolment enrolment({driver.data_dir, list, place->own, root, token, *stored, options.lan},
                        place->socket);
    auto mesh = wait_for_mesh(enrolment, options, driver.log);
    if (!mesh) return tl::unexpected<Error>(std::move(mesh.error()));
    place->own = enrolment.own();
    apply_placement(options, list, *place, enrolment.sponsor(), driver);
    const auto kept = store_cluster_mesh(std::move(*mesh), token.node, driver);
    if (!kept) return tl::unexpected<Error>(kept.error());
    return std::move(place->socket);
}

// If all nodes may have moved, only the list says where to look for them. Otherwise its entries
// would be tried in vain for every member that is down.
void seed_after_move(const PeerList& list, const std::string& own, const MeshFile& mesh,
                     const node::Contact& self, DriverOptions& driver) {
    const bool is_known = std::ranges::any_of(mesh.members, [&](const node::Contact& member) {
        return !member.addresses.empty() && list.find(member.addresses.front()).has_value();
    });
    const bool has_moved =
        !own.empty() &&
        self.addresses != (driver.advertise.empty() ? driver.listed : driver.advertise);
    if (is_known && !has_moved) return;
    for (std::size_t i = 0; i < std::min(list.entries.size(), node::founders_max); ++i) {
        if (list.entries[i].text() != own) driver.seeds.push_back(list.entries[i].text());
    }
}

// A member needs no secret, so it restarts with one that a rotation has replaced or introduced.
Result<DatagramSocket> later_start(const Options& options, const PeerList& list,
                                   const MeshFile& mesh, const node::Contact& self,
                                   DriverOptions& driver) {
    if (list.entries.empty()) {
        auto socket = open_cluster_port(driver.bind, PortInUse::wait);
        if (socket) driver.bind = socket->bound().text();
        return socket;
    }
    const auto stored = read_founding_record(driver.data_dir);
    if (!stored) return tl::unexpected<Error>(stored.error());
    auto place = take_place(options, list, stored->entry, true);
    if (!place) return tl::unexpected<Error>(std::move(place.error()));
    apply_placement(options, list, *place, std::nullopt, driver);
    seed_after_move(list, place->own, mesh, self, driver);
    return std::move(place->socket);
}

// The name may come from --peers, which a member does not need to restart. It is only a label, so
// a failure to store it does not stop the node.
void keep_cluster_name(DriverOptions& driver) {
    const std::string path = driver.data_dir + "/cluster.name";
    const std::string stored = read_file(path, cluster_name_bytes_max).value_or("");
    if (driver.name.empty()) driver.name = stored;
    if (driver.name.empty() && driver.lan) driver.name = short_host_name();
    if (driver.name == stored) return;
    static_cast<void>(write_file(path, driver.name, Secrecy::secret, Existing::replace));
}

bool is_joined_by_secret(const MeshFile& mesh) {
    return mesh.genesis.has_secret || !mesh.rotations.steps.empty();
}

// A member admits nodes without knowing the secret. The driver reports faults in these files.
std::optional<ClusterPort> start_without_secret(DriverOptions& driver) {
    const std::string path =
        driver.mesh_file.empty() ? driver.data_dir + "/mesh.json" : driver.mesh_file;
    if (!file_exists(path)) return std::nullopt;
    const auto mesh = read_mesh_file(path);
    if (!mesh || !is_joined_by_secret(*mesh)) return std::nullopt;
    const auto identity = read_identity(driver.data_dir);
    const node::Contact* self = identity ? mesh->find(identity->key.id()) : nullptr;
    if (self == nullptr) return std::nullopt;
    auto socket = open_cluster_port(driver.bind, PortInUse::wait);
    if (!socket) {
        log_cluster_warning(driver.log, "cluster.not_admitting",
                            "new nodes cannot join through this node: " + socket.error().message);
        return std::nullopt;
    }
    driver.bind = socket->bound().text();
    return ClusterPort{std::move(*socket), identity->key, self->certificate, {}};
}

// The members of the mesh file come first, because the node can connect only to those.
PetitionSetup petition_of(const MeshFile& mesh, const node::Contact& self, const PeerList& list,
                          const SigningKey& root) {
    const ClusterRequest request{{}, 0, encoded(self.certificate)};
    PetitionSetup setup{signed_datagram(DatagramKind::request, encoded(request), root), {}};
    std::vector<std::string> texts;
    for (const node::Contact& member : mesh.members) {
        if (!member.addresses.empty()) texts.push_back(member.addresses.front());
    }
    for (const Address& entry : list.entries) texts.push_back(entry.text());
    std::set<std::string> seen(self.addresses.begin(), self.addresses.end());
    for (const std::string& text : texts) {
        const auto address = parse_address(text);
        if (address && seen.insert(text).second) setup.peers.push_back(*address);
    }
    return setup;
}

// `socket` is the one of a first start, if this is one.
Result<std::optional<ClusterPort>> start_member(const Options& options, const PeerList& list,
                                                const SigningKey& root,
                                                std::optional<DatagramSocket> socket,
                                                DriverOptions& driver) {
    const auto identity = read_identity(driver.data_dir);
    if (!identity) return tl::unexpected<Error>(identity.error());
    const auto mesh = read_mesh_file(driver.data_dir + "/mesh.json");
    if (!mesh) return tl::unexpected<Error>(mesh.error());
    const node::Contact* self = mesh->find(identity->key.id());
    if (self == nullptr) return std::nullopt;  // the driver reports it
    if (!is_joined_by_secret(*mesh)) {
        return failure(ErrorCode::invalid, "mesh_foreign",
                       fmt::format("{} belongs to mesh {}, which was not started with a secret",
                                   driver.data_dir, mesh->genesis.mesh_id().brief()),
                       "choose another data directory with --dir");
    }
    auto opened = socket ? Result<DatagramSocket>(std::move(*socket))
                         : later_start(options, list, *mesh, *self, driver);
    if (!opened) return tl::unexpected<Error>(std::move(opened.error()));
    ClusterPort port{std::move(*opened), identity->key, self->certificate,
                     petition_of(*mesh, *self, list, root),
                     SurveySetup{std::make_unique<SigningKey>(root), list.entries}};
    if (!options.lan) return port;
    auto group = open_lan_group();
    if (!group) return tl::unexpected<Error>(std::move(group.error()));
    port.lan_group = std::move(*group);
    return port;
}

Result<std::optional<ClusterPort>> cluster_port_of(const Options& options, DriverOptions& driver) {
    if (!uses_secret(options)) return start_without_secret(driver);
    const auto list = options.peers.empty() ? PeerList{} : parse_peers(options.peers);
    if (!list) return tl::unexpected<Error>(list.error());
    const auto seed = read_cluster_secret(options.secret_file);
    if (!seed) return tl::unexpected<Error>(seed.error());
    driver.data_dir = directory_in_cluster(options.data_dir, *list);
    driver.peer_list = list->texts();
    const SigningKey root(*seed);
    if (file_exists(driver.data_dir + "/mesh.json")) {
        return start_member(options, *list, root, std::nullopt, driver);
    }
    auto socket = first_start(options, *list, root, driver);
    if (!socket) return tl::unexpected<Error>(std::move(socket.error()));
    return start_member(options, *list, root, std::move(*socket), driver);
}

}  // namespace

Result<std::optional<ClusterPort>> enter_cluster(const Options& options, DriverOptions& driver) {
    auto port = cluster_port_of(options, driver);
    if (port && port->has_value()) keep_cluster_name(driver);
    return port;
}

}  // namespace starling::io

namespace starling {

Result<void> detail::check_options(const Options& options) {
    if (auto fault = node::fault_in_ephemeral(options.ephemeral)) return tl::unexpected(*fault);
    if (auto checked = io::check_addresses(options); !checked) return checked;
    if (io::uses_secret(options)) return io::check_cluster_options(options);
    if (options.mesh_file.empty()) return {};
    return io::read_mesh_file(options.mesh_file).map([](const io::MeshFile& /*mesh*/) {});
}

std::string make_cluster_secret() {
    return io::new_cluster_secret();
}

Result<std::string> found_cluster(const std::string& data_dir) {
    const std::string path = data_dir + "/mesh.json";
    const auto identity = io::make_or_read_identity(data_dir);
    if (!identity) return tl::unexpected<Error>(identity.error());
    const auto earlier_mesh = io::mesh_of(data_dir);
    if (io::file_exists(path) || (earlier_mesh && earlier_mesh->has_value())) {
        return failure(ErrorCode::conflict, "file_exists", data_dir + " already belongs to a mesh",
                       "choose an empty directory");
    }
    const auto journal = io::open_journal(data_dir);
    if (!journal) return tl::unexpected<Error>(journal.error());
    const std::string secret = io::new_cluster_secret();
    const SigningKey root(io::root_seed_in(secret));
    const io::Candidate self{{identity->key.id(), identity->curve.key, journal->id}, {}};
    io::MeshFile mesh{.genesis = {}, .members = {}, .level = release_levels().max};
    mesh.genesis.root = root.id();
    mesh.genesis.has_secret = true;
    mesh.genesis.voters = {{self.token.node, self.token.journal}};
    auto contact = io::certify(mesh, root, self, 1, gossip::role_holds_secret);
    if (!contact) return tl::unexpected<Error>(std::move(contact.error()));
    mesh.members.push_back(std::move(*contact));
    return io::write_file(path, io::text_of(mesh), io::Secrecy::secret, io::Existing::replace)
        .map([&] { return secret; });
}

Result<std::string> node_directory(const Options& options) {
    if (options.peers.empty()) return options.data_dir;
    return io::parse_peers(options.peers).map([&](const io::PeerList& list) {
        return io::directory_in_cluster(options.data_dir, list);
    });
}

}  // namespace starling
