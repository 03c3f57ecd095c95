#include "quorum/idle_values.hpp"

#include "base/fetch_tags.hpp"

#include <utility>

namespace starling::quorum {
namespace {

constexpr std::uint64_t idle_value_tags = first_tag(Fetcher::idle_values);
constexpr std::uint64_t parked_bytes_max = 32ULL * 1024 * 1024;

std::uint64_t parked_size_of(const IdleValues::Parked& parked) {
    constexpr std::uint64_t request_bytes = 1024;
    const auto* accept = std::get_if<Accept>(&parked.request);
    const auto* value =
        accept == nullptr ? nullptr : std::get_if<Bytes>(&accept->state.snapshot.contents);
    return request_bytes + (value == nullptr ? 0 : value->size());
}

}  // namespace

void IdleValues::note_use(const std::string& name, std::size_t bytes) {
    const bool may_leave = bytes > (uses_cache_ ? value_bytes_min : 0);
    auto cached = cached_.find(name);
    if (cached != cached_.end()) {
        bytes_ -= cached->second.bytes;
        order_.erase(cached->second.place);
        if (!may_leave) cached_.erase(cached);
    } else if (may_leave) {
        cached = cached_.try_emplace(name).first;
    }
    if (!may_leave) return;
    cached->second = {bytes, order_.insert(order_.end(), &cached->first)};
    bytes_ += bytes;
}

std::string IdleValues::take_idle() {
    std::string name = *order_.front();
    note_use(name, 0);
    return name;
}

void IdleValues::read(const std::string& name, Effects& out) {
    if (tags_.contains(name)) return;
    const std::uint64_t tag = idle_value_tags | ++last_tag_;
    tags_.emplace(name, tag);
    readings_.emplace(tag, Reading{name});
    out.fetch(tag, Table::registers, view_of(name), view_of(name));
}

void IdleValues::park(const std::string& name, Parked parked, Effects& out) {
    if (parked_bytes_ >= parked_bytes_max) return;  // I2
    read(name, out);
    Reading& reading = readings_.at(tags_.at(name));
    const std::uint64_t bytes = parked_size_of(parked);
    reading.bytes += bytes;
    parked_bytes_ += bytes;
    reading.parked.push_back(std::move(parked));
}

std::optional<IdleValues::Reading> IdleValues::take_read(std::uint64_t tag) {
    auto reading = readings_.extract(tag);
    if (!reading) return std::nullopt;
    tags_.erase(reading.mapped().name);
    parked_bytes_ -= reading.mapped().bytes;
    return std::move(reading.mapped());
}

void IdleValues::clear() {
    const std::uint64_t last_tag = last_tag_;
    *this = {};
    last_tag_ = last_tag;  // I3
}

}  // namespace starling::quorum
