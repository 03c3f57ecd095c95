#include "crdt/event_types.hpp"

#include "base/limits.hpp"
#include "base/stored.hpp"

#include <algorithm>
#include <vector>

namespace starling::crdt {
namespace {

constexpr std::string_view deleted_events_key = "events_deleted";
constexpr std::size_t deleted_types_max = 200;

struct DeletedRecord {
    std::uint64_t first = 0;
    TypeNumbers ends;

    void encode(Writer& out) const {
        out.list(2);
        out.uint(first);
        write_type_numbers(out, ends);
    }

    static bool decode(Reader& in, DeletedRecord& out) {
        out.first = in.uint();
        out.ends = read_type_numbers(in);
        return in.ok();
    }
};

}  // namespace

void write_type_numbers(Writer& out, const TypeNumbers& numbers) {
    out.list(numbers.size());
    for (const auto& [type, number] : numbers) {
        out.list(2);
        out.text(type);
        out.uint(number);
    }
}

TypeNumbers read_type_numbers(Reader& in) {
    TypeNumbers numbers;
    Reader all = in.list(limits::list_entries);
    while (all.remaining() > 0) {
        Reader each = all.list(2);
        const std::string type(each.text(limits::name_bytes));
        numbers[type] = each.uint();
    }
    return numbers;
}

void TypeBytes::add(std::string_view type, std::uint64_t bytes) {
    auto found = bytes_.find(type);
    if (found == bytes_.end()) found = bytes_.emplace(type, 0).first;
    found->second += bytes;
    sum_ += bytes;
}

std::uint64_t TypeBytes::subtract(std::string_view type, std::uint64_t bytes) {
    const auto found = bytes_.find(type);
    if (found == bytes_.end()) return 0;
    bytes = std::min(bytes, found->second);
    sum_ -= bytes;
    if ((found->second -= bytes) == 0) bytes_.erase(found);
    return bytes;
}

std::uint64_t TypeBytes::fair_share(std::uint64_t room, std::uint64_t untyped) const {
    std::vector<std::uint64_t> sizes{untyped};
    for (const auto& [type, bytes] : bytes_) sizes.push_back(bytes);
    std::ranges::sort(sizes);
    for (std::size_t place = 0; place < sizes.size(); ++place) {
        const std::uint64_t share = room / (sizes.size() - place);
        if (sizes[place] > share) return share;
        room -= sizes[place];
    }
    return sizes.back() + room;
}

DeletedEvents::DeletedEvents(const RecordSource& records, std::uint64_t first) {
    DeletedRecord record;
    const ByteView key = view_of(deleted_events_key);
    if (const auto bytes = records.read(Table::meta, key)) {
        Decoder decoder;
        record = loaded_record<DeletedRecord>(decoder, Table::meta, key, *bytes);
    }
    ends_ = std::move(record.ends);
    if (record.first < first) ends_[""] = std::max(ends_[""], first);
}

void DeletedEvents::note(std::string_view type, std::uint64_t number) {
    std::uint64_t& end =
        ends_[std::string(type.starts_with(own_event_types) ? own_event_types : type)];
    end = std::max(end, number + 1);
    if (ends_.size() <= deleted_types_max) return;
    std::uint64_t& of_all = ends_[""];
    const auto lowest = std::ranges::min_element(std::next(ends_.begin()), ends_.end(), {},
                                                 &TypeNumbers::value_type::second);
    of_all = std::max(of_all, lowest->second);
    ends_.erase(lowest);
}

void DeletedEvents::store(std::uint64_t first, Effects& out) const {
    out.persist(Table::meta, view_of(deleted_events_key), DeletedRecord{first, ends_});
}

}  // namespace starling::crdt
