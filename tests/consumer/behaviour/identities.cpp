// starling/mesh.hpp: identities, mesh files, newcomers; and Node::admit with them.
#include "tests/consumer/behaviour/check.hpp"
#include <starling/starling.hpp>
#include <starling/text_file.hpp>

namespace behaviour {
namespace {

using namespace starling;

Identity use_identity(const std::string& directory) {
    const Result<Identity> made = make_identity(directory);
    const auto read = read_identity(directory);
    check(made && read && made->id == read->id && made->token == read->token &&
              read->directory == directory,
          "an identity is read as it was made");
    const auto twice = make_identity(directory);
    check(!twice && twice.error().name == "identity_exists", "an identity is made once");
    return must(made, "identity");
}

std::string use_mesh_file(const NewMesh& mesh, const Identity& ann) {
    const std::string text = must(make_mesh(mesh), "make_mesh");
    const Result<MeshSummary> summary = read_mesh(text);
    check(summary && summary->name == "shop" && summary->id.size() == 64 &&
              summary->members.size() == 1 && summary->members.at(0).id == ann.id,
          "a mesh file names its members");
    const auto moved = with_addresses(text, ann.id, {"127.0.0.1:0"});
    check(moved && read_mesh(*moved)->members.at(0).addresses.at(0) == "127.0.0.1:0",
          "a mesh file takes other addresses");
    const auto foreign = with_addresses(text, std::string(64, '0'), {});
    check(!foreign && foreign.error().name == "node_not_found", "only of its members");
    return *moved;
}

}  // namespace

void use_identities() {
    const Scratch scratch;
    const Identity ann = use_identity(scratch.file("ann"));
    const Identity bob = must(make_identity(scratch.file("bob")), "make_identity");
    const NewMesh mesh{.name = "shop",
                       .members = {{ann.token, {"127.0.0.1:1"}}},
                       .root_key_file = scratch.file("root")};
    const std::string text = use_mesh_file(mesh, ann);
    must(write_text_file(scratch.file("mesh.json"), text), "write");

    auto node = must(Node::open({.data_dir = ann.directory,
                                 .mesh_file = scratch.file("mesh.json"),
                                 .bind = "127.0.0.1:0"}),
                     "open");
    const Result<std::string> told = node.mesh_file().wait();
    check(told && read_mesh(*told)->name == "shop", "a node gives its mesh file");
    const Result<Admission> admission = certify(*told, {bob.token, {}}, mesh.root_key_file);
    check(admission && admission->id == bob.id && read_mesh(admission->mesh_file).has_value(),
          "a newcomer gets a certificate and a mesh file");
    const auto admitted = node.admit(admission->certificate, {"127.0.0.1:1"}).wait();
    check(admitted.has_value(), "a node admits who is certified");
    const auto members = node.members().wait();
    check(members && members->members.size() == 2, "the newcomer is a member");
}

}  // namespace behaviour
