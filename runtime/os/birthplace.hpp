// The process in which something was made.  A child of fork() has a copy of a node without its
// threads, and locks that nobody will open: it must touch none of them.
//
// Thread safe.
#pragma once

namespace starling::io {

class Birthplace {
public:
    Birthplace();

    // Whether this process was forked from the one where this was made.
    [[nodiscard]] bool is_left() const;

private:
    unsigned forks_;  // up to then, between the first process and this one
};

}  // namespace starling::io
