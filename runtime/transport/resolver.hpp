// Looks host names up in threads of its own, because a name server may take seconds to answer.
//
//   ask(ticket, address) ──> thread ──> wake ──> take() ──nobody waits any more──> keep()
//        ^                                                                           │
//        └───────────────────── answered at once, a minute long ────────────────────┘
//
// Invariants:
//   I1  One slow name holds up no other, while fewer than lookups_max are slow.
//   I2  A name is looked up once at a time: whoever asks meanwhile gets the same answer.
//   I3  An answer that came too late for who asked is there for who asks next: a name server that
//       is dead costs each lookup five seconds, and a dial does not wait for so long.
//   I4  With a NameBook, a name that does not resolve yields its last addresses, and one whose
//       lookups are slow yields them at once, while its lookup goes on.
//
// Threads start with questions and stay.  Destruction does not wait for a name server: the threads
// then end by themselves, holding on to what they need.  Numeric addresses never come here.
//
// Used by one thread.
#pragma once

#include "base/moment.hpp"
#include "runtime/os/address.hpp"
#include "runtime/os/descriptor.hpp"
#include "runtime/transport/name_book.hpp"

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

namespace starling::io {

class Resolver {
public:
    static constexpr std::size_t lookups_max = 16;  // at once

    struct Answer {
        Address address;
        std::vector<std::uint64_t> tickets;  // of all who asked
        std::vector<Endpoint> endpoints;     // as lookup_all() gives them; none: nobody knows it
        bool is_remembered = false;          // I4: the host may have moved since
    };

    explicit Resolver(std::shared_ptr<NameBook> book = nullptr);
    Resolver(const Resolver&) = delete;
    Resolver& operator=(const Resolver&) = delete;
    ~Resolver();

    void ask(std::uint64_t ticket, const Address& address);

    // Looks the name up for the book, and for the next caller.
    void refresh(const Address& address);

    // Readable while there are answers.
    [[nodiscard]] int fd() const;
    [[nodiscard]] std::vector<Answer> take();

    // For who asks next (I3).
    void keep(Answer answer);

private:
    struct Shared;

    struct Kept {
        std::vector<Endpoint> endpoints;
        BootTime since{};
    };

    void begin_lookup(const Address& address);
    static void run(const std::shared_ptr<Shared>& shared);

    std::shared_ptr<Shared> shared_;
    std::map<std::string, Kept> kept_;  // by host:port
};

}  // namespace starling::io
