#include "runtime/identity/identity.hpp"

#include "node/links/rollback_marks.hpp"
#include "runtime/identity/checked_word.hpp"
#include "runtime/identity/key_file.hpp"

#include <sodium.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <memory>
#include <optional>
#include <thread>
#include <utility>

namespace starling::io {
namespace {

constexpr WordForm token_form{"st1_", "starling/v1/token"};

constexpr std::string_view boot_key = "boot";
constexpr std::string_view mesh_key = "mesh_id";
constexpr std::string_view owner_key = "node_id";

tl::unexpected<Error> bad_token(std::string_view text, const std::string& why) {
    constexpr std::size_t shown = 24;
    const std::string begin(text.empty() ? "an empty string" : text.substr(0, shown));
    return failure(ErrorCode::invalid, "bad_token",
                   begin + (text.size() > shown ? "..." : "") + " is not a valid token: " + why,
                   "copy the whole line that `starling id new` printed");
}

Result<void> commit(journal::Journal& journal, const Effects& effects) {
    const Effects* turns[] = {&effects};
    return journal.commit(turns);
}

Result<void> check_readable(const journal::Journal& journal) {
    if (journal.read_failure()) return tl::unexpected<Error>(*journal.read_failure());
    return {};
}

// Of whom a journal is that is not ours.
std::string other_than(const std::string& self, ByteView owner) {
    const ByteView brief = owner.first(std::min<std::size_t>(4, owner.size()));
    return to_hex(brief) + "..., not to " + self + "...";
}

// A process that was killed holds its lock until its last write has ended.
Result<std::unique_ptr<journal::Journal>> open_unlocked(journal::Options options) {
    // Nodes that write the same at the same time should not all be busy with their logs at once.
    options.log_file_bytes -= randombytes_uniform(1024 * 1024);
    constexpr int tries = 20;
    constexpr std::chrono::milliseconds rest{50};
    for (int i = 1;; ++i) {
        auto journal = journal::Journal::open(options);
        const bool is_locked = !journal && journal.error().name == "journal_locked";
        if (!is_locked || i == tries) return journal;
        std::this_thread::sleep_for(rest);
    }
}

}  // namespace

std::string text_of(const Token& token) {
    Bytes bytes;
    for (const ByteView part : {token.node.view(), token.curve.view(), token.journal.view()}) {
        append(bytes, part);
    }
    return word_of(token_form, bytes);
}

Result<Token> parse_token(std::string_view text) {
    const auto bytes = bytes_in(token_form, text);
    if (!bytes) return bad_token(text, bytes.error());
    if (bytes->size() != NodeId::size + CurveKey::size + JournalId::size) {
        return bad_token(text, "it has the wrong length");
    }
    ByteView rest(*bytes);
    Token token;
    const auto take = [&rest](auto& id) {
        copy_into(id.bytes, rest.first(id.size));
        rest = rest.subspan(id.size);
    };
    take(token.node);
    take(token.curve);
    take(token.journal);
    return token;
}

Result<Identity> read_identity(const std::string& directory) {
    auto seed = read_key(directory + "/node.key");
    if (!seed) return tl::unexpected<Error>(std::move(seed.error()));
    auto secret = read_key(directory + "/curve.key");
    if (!secret) return tl::unexpected<Error>(std::move(secret.error()));
    return Identity{SigningKey(*seed), CurvePair::of(*secret)};
}

Result<Identity> make_or_read_identity(const std::string& directory) {
    if (auto prepared = prepare_directory(directory); !prepared) {
        return tl::unexpected<Error>(std::move(prepared.error()));
    }
    const bool has_node = file_exists(directory + "/node.key");
    const bool has_curve = file_exists(directory + "/curve.key");
    if (has_node || has_curve) return read_identity(directory);
    for (const char* name : {"/node.key", "/curve.key"}) {
        if (auto made = make_key(directory + name); !made) {
            return tl::unexpected<Error>(std::move(made.error()));
        }
    }
    return read_identity(directory);
}

Result<OpenJournal> open_journal(const std::string& directory, const std::string& vfs) {
    auto journal = open_unlocked({directory + "/journal.db", vfs});
    if (!journal) return tl::unexpected<Error>(std::move(journal.error()));
    const auto known = (*journal)->read(Table::meta, view_of(node::journal_id_key));
    if (auto readable = check_readable(**journal); !readable) {
        return tl::unexpected<Error>(std::move(readable.error()));
    }
    if (known) {
        const auto id = JournalId::from_bytes(*known);
        if (!id) {
            return failure(ErrorCode::failed, "journal_damaged",
                           "journal " + (*journal)->path() + ": its id is damaged",
                           "restore the file from a backup");
        }
        return OpenJournal{std::move(*journal), *id};
    }
    JournalId id;
    randombytes_buf(id.bytes.data(), id.bytes.size());
    Effects effects;
    effects.persist(Table::meta, view_of(node::journal_id_key), id.view());
    if (auto kept = commit(**journal, effects); !kept) {
        return tl::unexpected<Error>(std::move(kept.error()));
    }
    return OpenJournal{std::move(*journal), id};
}

Result<Token> token_of(const std::string& directory) {
    const auto identity = make_or_read_identity(directory);
    if (!identity) return tl::unexpected<Error>(identity.error());
    const auto opened = open_journal(directory);
    if (!opened) return tl::unexpected<Error>(opened.error());
    return Token{identity->key.id(), identity->curve.key, opened->id};
}

Result<std::optional<MeshId>> mesh_of(const std::string& directory) {
    const auto opened = open_journal(directory);
    if (!opened) return tl::unexpected<Error>(opened.error());
    const auto mesh = mesh_of(*opened->journal);
    if (auto readable = check_readable(*opened->journal); !readable) {
        return tl::unexpected<Error>(std::move(readable.error()));
    }
    return mesh;
}

std::optional<MeshId> mesh_of(const journal::Journal& journal) {
    const auto mesh = journal.read(Table::meta, view_of(mesh_key));
    return mesh ? MeshId::from_bytes(*mesh) : std::nullopt;
}

void keep_owner(const JournalOwner& owner, Effects& out) {
    out.persist(Table::meta, view_of(owner_key), owner.node.view());
    out.persist(Table::meta, view_of(mesh_key), owner.mesh.view());
}

std::optional<NodeId> owner_of(const journal::Journal& journal) {
    const auto node = journal.read(Table::meta, view_of(owner_key));
    return node ? NodeId::from_bytes(*node) : std::nullopt;
}

Result<Boot> begin_boot(journal::Journal& journal, const JournalOwner& owner, WallTime wall) {
    const auto node = journal.read(Table::meta, view_of(owner_key));
    const auto mesh = journal.read(Table::meta, view_of(mesh_key));
    const auto last = journal.read(Table::meta, view_of(boot_key));
    if (auto readable = check_readable(journal); !readable) {
        return tl::unexpected<Error>(std::move(readable.error()));
    }
    const std::string belongs = "journal " + journal.path() + " belongs to ";
    if (node && !equal(*node, owner.node.view())) {
        return failure(ErrorCode::invalid, "journal_foreign",
                       belongs + "node " + other_than(owner.node.brief(), *node),
                       "restore the journal.db that belongs to the keys in this directory");
    }
    if (mesh && !equal(*mesh, owner.mesh.view())) {
        return failure(
            ErrorCode::invalid, "mesh_foreign",
            belongs + "mesh " + other_than(owner.mesh.brief(), *mesh),
            "use the mesh file of that mesh, or choose another data directory with --dir");
    }
    const std::uint64_t next = last && last->size() == 8 ? load_u64(*last) + 1 : 0;
    // Copies of a disk that is ahead of the clock would otherwise all choose the same number.
    constexpr std::uint32_t spread = 1U << 16U;
    const Boot boot{next <= wall_ms(wall) ? wall_ms(wall) : next + randombytes_uniform(spread)};
    Effects effects;
    keep_owner(owner, effects);
    keep_boot(boot, effects);
    if (auto kept = commit(journal, effects); !kept) {  // I3
        return tl::unexpected<Error>(std::move(kept.error()));
    }
    return boot;
}

void keep_boot(Boot boot, Effects& out) {
    std::array<std::uint8_t, 8> number{};
    store_u64(number, boot.value);
    out.persist(Table::meta, view_of(boot_key), number);
}

}  // namespace starling::io
