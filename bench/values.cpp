// Measures a million live values: their memory, a start, reads, lists and writes.
//
//     scripts/build release bench_values && build/release/bench/values [KEYS]
//
// Keys of 22 bytes with values of 16, written by eight agents at three nodes: first in random order
// into memory, then read from a journal in the working directory, as a node does when it starts.
// Prints one JSON object per line.  `cpu` is processor time, which says more on a busy machine.
#include "crdt/values.hpp"

#include "base/rng.hpp"

#include "journal/journal.hpp"
#include <malloc.h>
#include <unistd.h>

#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <fstream>
#include <memory>
#include <numeric>
#include <optional>
#include <span>
#include <string>
#include <vector>

namespace starling::crdt {
namespace {

constexpr std::uint64_t turn_writes = 2000;
constexpr const char* path = "bench-values.journal";

struct Clock {
    std::chrono::steady_clock::time_point wall = std::chrono::steady_clock::now();
    std::clock_t cpu = std::clock();

    [[nodiscard]] double wall_s() const {
        return std::chrono::duration<double>(std::chrono::steady_clock::now() - wall).count();
    }

    [[nodiscard]] double cpu_s() const {
        return static_cast<double>(std::clock() - cpu) / CLOCKS_PER_SEC;
    }
};

double resident_bytes() {
    std::ifstream file("/proc/self/statm");
    double all = 0;
    double resident = 0;
    file >> all >> resident;
    return resident * static_cast<double>(sysconf(_SC_PAGESIZE));
}

std::string name_of(std::uint32_t number) {
    char name[32];
    std::snprintf(name, sizeof name, "orders/%04u/item%06u", number / 1000 % 10'000,
                  number % 1'000'000);
    return name;
}

Bytes value_of(std::uint64_t number) {
    Bytes value(16, 'v');
    store_u64(value, number);
    return value;
}

class None : public RecordSource {
public:
    void scan(Table, const Visit&) const override {}

    [[nodiscard]] std::optional<Bytes> read(Table, ByteView) const override { return {}; }
};

// Writes these keys; gives the processor time that took without the journal, which may be null.
double write(Values& values, const std::vector<std::uint32_t>& keys, journal::Journal* journal) {
    static std::uint64_t written = 0;
    double spent = 0;
    Effects out;
    std::vector<Change> changes;
    for (std::size_t i = 0; i < keys.size();) {
        const Clock clock;
        for (std::uint64_t turn = 0; turn < turn_writes && i < keys.size(); ++turn, ++i) {
            ++written;
            Origin origin;
            origin.node.bytes.fill(static_cast<std::uint8_t>(i % 3));
            const Author author{"agent-" + std::to_string(i % 8), "import", ""};
            const Stamp stamp{HybridTime::of(1'766'400'000'000 + written / 10, written % 10),
                              std::make_shared<const Author>(author), Cause::write};
            values.apply(Operation::assign(name_of(keys[i]), value_of(written)), {origin, written},
                         stamp, out, changes);
            changes.clear();
        }
        spent += clock.cpu_s();
        const Effects* const turns[] = {&out};
        if (journal != nullptr && !journal->commit(turns)) std::abort();
        while (journal != nullptr && journal->has_chores()) {
            if (!journal->do_chores() || !journal->checkpoint_if_due()) std::abort();
        }
        out.clear();
    }
    return spent;
}

void measure(const char* when, Values& values, double held, std::span<const std::uint32_t> keys) {
    const auto count = static_cast<double>(keys.size());
    const Clock reading;
    for (const std::uint32_t number : keys) {
        if (values.read(name_of(number)).size() != 1) std::abort();
    }
    const double read = reading.cpu_s();
    const Clock listing;
    std::string after;
    for (auto page = values.list("", after, 1000); !page.empty();
         page = values.list("", after, 1000)) {
        after = page.back().key;
    }
    std::printf(
        "{\"when\": \"%s\", \"bytes_a_key\": %.1f, \"read_cpu_ns\": %.0f, "
        "\"list_cpu_ns\": %.0f}\n",
        when, held / count, read * 1e9 / count, listing.cpu_s() * 1e9 / count);
}

std::unique_ptr<journal::Journal> opened() {
    journal::Options options;
    options.path = path;
    auto journal = journal::Journal::open(options);
    if (!journal) {
        std::fprintf(stderr, "%s\n", journal.error().message.c_str());
        std::abort();
    }
    return std::move(*journal);
}

void run(std::uint32_t count) {
    std::vector<std::uint32_t> keys(count);
    std::iota(keys.begin(), keys.end(), 0U);
    {
        const auto journal = opened();
        Values ascending(None{});
        write(ascending, keys, journal.get());
    }
    Rng(1).shuffle(std::span(keys));
    malloc_trim(0);
    double before = resident_bytes();
    const Clock clock;
    auto started = std::make_unique<Values>(*opened());
    std::printf("{\"start_s\": %.3f, \"start_cpu_s\": %.3f}\n", clock.wall_s(), clock.cpu_s());
    measure("started", *started, resident_bytes() - before, keys);
    started.reset();

    malloc_trim(0);
    before = resident_bytes();
    Values values(None{});
    const double first = write(values, keys, nullptr);
    measure("written", values, resident_bytes() - before, keys);
    const double again = write(values, keys, nullptr);
    std::printf("{\"write_cpu_ns\": %.0f, \"overwrite_cpu_ns\": %.0f}\n", first * 1e9 / count,
                again * 1e9 / count);
}

}  // namespace
}  // namespace starling::crdt

int main(int argc, char** argv) {
    std::remove(starling::crdt::path);
    starling::crdt::run(argc > 1 ? static_cast<std::uint32_t>(std::atol(argv[1])) : 1'000'000);
    std::remove(starling::crdt::path);
    return 0;
}
