// Single key presses from the terminal on standard input.
//
// The terminal echoes nothing and does not wait for Enter until this object is destroyed. Signals
// that would end the process arrive as input, so that the terminal is always restored.
//
// Not thread safe.
#pragma once

#include "cli/signals.hpp"

#include <termios.h>

#include <chrono>
#include <cstdint>
#include <string>

namespace starling::cli {

class Keyboard {
public:
    enum class Kind : std::uint8_t { nothing, typed, interrupted, closed };

    struct Input {
        Kind kind{};
        std::string bytes{};  // without escape sequences, such as those of the arrow keys
    };

    explicit Keyboard(Signals signals);
    Keyboard(const Keyboard&) = delete;
    Keyboard& operator=(const Keyboard&) = delete;
    ~Keyboard();

    [[nodiscard]] Input read(std::chrono::milliseconds timeout);

    // Drops what was typed but not read.
    static void discard();

private:
    enum class Escape : std::uint8_t { none, begun, parameters };

    [[nodiscard]] bool is_in_escape(char byte);

    Signals signals_;
    termios saved_{};
    Escape escape_ = Escape::none;
};

}  // namespace starling::cli
