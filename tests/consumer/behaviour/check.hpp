// Shared by the parts of this program: checks, and a directory that goes with them.
//
// Not thread safe.
#pragma once

#include <starling/error.hpp>

#include <filesystem>
#include <string>
#include <string_view>
#include <utility>

namespace behaviour {

// Prints what does not hold and remembers that something did not.
void check(bool holds, std::string_view sentence);

// How many checks did not hold.
[[nodiscard]] int failures();

// Ends the program when there is no value.
[[noreturn]] void give_up(const starling::Error& error, std::string_view what);

template <class T>
T must(starling::Result<T> result, std::string_view what) {
    if (!result) give_up(result.error(), what);
    if constexpr (!std::is_void_v<T>) return *std::move(result);
}

// A fresh directory, removed with everything in it.
class Scratch {
public:
    Scratch();
    ~Scratch();
    Scratch(const Scratch&) = delete;
    Scratch& operator=(const Scratch&) = delete;

    [[nodiscard]] std::string file(const std::string& name) const { return path_ / name; }

private:
    std::filesystem::path path_;
};

// ---- the parts: each uses some headers as programs do
void use_values();      // value, error, export, text_file, version
void use_names();       // enumerators and defaults
void use_identities();  // mesh
void use_node();        // node, options, pending, member, status
void use_state();       // state
void use_agreement();   // register, decision
void use_work();        // task
void use_agent();       // agent, run_agent, cassette
void use_simulator();   // sim, sim_models, sim_view

}  // namespace behaviour
