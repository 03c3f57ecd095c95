// Where things lie on this machine: data of nodes, sockets, what tells which nodes run.
//
//   $XDG_STATE_HOME/starling/ (default ~/.local/state)       identities, journals, logs
//   $XDG_RUNTIME_DIR/starling/ (default TMP/starling-UID)    sockets, what nodes leave: not kept
//
// Thread safe as far as the environment is not changed.
#pragma once

#include <starling/error.hpp>
#include <starling/local_nodes.hpp>

#include <optional>
#include <string>
#include <string_view>

namespace starling::cli {

[[nodiscard]] std::optional<std::string> environment_value(const std::string& name);

// A directory there.  home_missing: neither HOME nor XDG_STATE_HOME says where that is.
[[nodiscard]] Result<std::string> state_dir(std::string_view name);

using detail::runtime_dir;

inline constexpr std::size_t text_bytes = 16 * 1024 * 1024;

// A whole file; file_unreadable names it and the cause.
[[nodiscard]] Result<std::string> read_text(const std::string& path, std::size_t most = text_bytes);

// Whether a file could be written there, as far as that can be known; else file_unwritable.
[[nodiscard]] Result<void> check_writable(const std::string& path);

// Whether a device, a pipe or a socket lies there: written to, never replaced.
[[nodiscard]] bool is_special(const std::string& path);

// Writes a file that must not be there: file_exists, and it stays as it is.
[[nodiscard]] Result<void> write_new_text(const std::string& path, std::string_view text);

// Creates the directory and its missing parents with mode 0700. Existing ones keep their mode.
[[nodiscard]] Result<void> make_private_directories(const std::string& path);

// Creates an empty file with mode 0600 if there is none, for a stream that opens it next and
// reports any failure.
void create_private_file(const std::string& path);

// Replaces a file at once: a reader sees the old text or the new one.  What is special is written
// to.  The new file has mode 0600.
[[nodiscard]] Result<void> write_text(const std::string& path, std::string_view text);

}  // namespace starling::cli
