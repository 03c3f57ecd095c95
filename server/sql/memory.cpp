#include "server/sql/memory.hpp"

#include <sqlite3.h>

namespace starling::cli {
namespace {

sqlite3_mem_methods plain_allocator{};
thread_local SqlMemory* memory_of_query = nullptr;

// `old` may be null.
void* counted_realloc(void* old, int size) {
    const auto allocate = [&] {
        return old == nullptr ? plain_allocator.xMalloc(size) : plain_allocator.xRealloc(old, size);
    };
    SqlMemory* memory = memory_of_query;
    if (memory == nullptr) return allocate();
    const int before = old == nullptr ? 0 : plain_allocator.xSize(old);
    if (!memory->take(size - before)) return nullptr;
    void* block = allocate();
    memory->add((block == nullptr ? before : plain_allocator.xSize(block)) - size);
    return block;
}

void counted_free(void* block) {
    if (memory_of_query != nullptr) memory_of_query->add(-plain_allocator.xSize(block));
    plain_allocator.xFree(block);
}

bool wrap_sqlite_allocator() noexcept {
    if (sqlite3_config(SQLITE_CONFIG_GETMALLOC, &plain_allocator) != SQLITE_OK) return false;
    sqlite3_mem_methods counted = plain_allocator;
    counted.xMalloc = [](int size) { return counted_realloc(nullptr, size); };
    counted.xRealloc = counted_realloc;
    counted.xFree = counted_free;
    // The statistics take a global lock for each allocation, which queries would share with the
    // journal.
    sqlite3_config(SQLITE_CONFIG_MEMSTATUS, 0);
    return sqlite3_config(SQLITE_CONFIG_MALLOC, &counted) == SQLITE_OK;
}

const bool is_allocator_wrapped = wrap_sqlite_allocator();

}  // namespace

SqlMemory::SqlMemory(std::size_t limit) : left_(static_cast<std::int64_t>(limit)) {
    memory_of_query = this;
}

SqlMemory::~SqlMemory() {
    memory_of_query = nullptr;
}

bool SqlMemory::is_enforced() {
    return is_allocator_wrapped;
}

// NOLINTNEXTLINE(misc-no-recursion): values have a bounded depth
std::int64_t sql_weight_of(const Value& value) {
    std::int64_t weight = sizeof(Value);
    if (const auto* text = value.as<std::string>()) return weight + std::ssize(*text);
    if (const auto* bytes = value.as<Value::Bytes>()) return weight + std::ssize(*bytes);
    if (const auto* list = value.as<Value::List>()) {
        for (const Value& item : *list) weight += sql_weight_of(item);
    } else if (const auto* map = value.as<Value::Map>()) {
        for (const auto& [name, item] : *map) weight += std::ssize(name) + sql_weight_of(item);
    }
    return weight;
}

}  // namespace starling::cli
