#include "features/marks/service/mark_service.hpp"

#include "base/hash.hpp"
#include "base/value_codec.hpp"
#include "crdt/stamped_id.hpp"
#include "features/marks/service/mark_numbers.hpp"
#include "node/kit/public_values.hpp"
#include "node/kit/reserved.hpp"
#include "node/kit/service_type.hpp"
#include "node/kit/write_hook.hpp"

#include <algorithm>
#include <charconv>
#include <optional>
#include <utility>
#include <vector>

namespace starling::node {
namespace {

constexpr std::string_view deposit_prefix = "starling/mark/";
constexpr std::string_view mark_id_prefix = "starling/mark-id/";
constexpr char deposit_separator = '#';
constexpr std::size_t deposit_writer_digits = 16;
constexpr std::size_t mark_key_bytes = 200;
constexpr std::chrono::hours mark_half_life_max{30 * 24};
constexpr std::size_t deposits_read_max = 100'000;  // bounds the time of one event loop iteration
constexpr std::size_t deposits_per_page = 512;

Result<void> check_mark(const MarkAddAsk& ask) {
    if (ask.key.size() > mark_key_bytes) {
        return failure(ErrorCode::invalid, "text_too_long",
                       "the key of the mark has " + std::to_string(ask.key.size()) +
                           " bytes, the limit is " + std::to_string(mark_key_bytes),
                       "use a shorter key");
    }
    if (auto shape = crdt::checked(crdt::Operation::clear(ask.key)); !shape) return shape;
    if (ask.key.starts_with(reserved_prefix)) {
        return failure(ErrorCode::invalid, "invalid",
                       "cannot mark '" + ask.key + "': the key is reserved",
                       "use a key outside starling/");
    }
    if (!is_mark_amount(ask.amount)) {
        return failure(ErrorCode::invalid, "invalid",
                       "the amount for '" + ask.key + "' is not a number from -1e9 to 1e9",
                       "scale the amounts down");
    }
    const Duration half_life = ask.options.half_life;
    if (half_life >= std::chrono::milliseconds{1} && half_life <= mark_half_life_max) return {};
    return failure(ErrorCode::invalid, "duration_out_of_range",
                   "the half-life is " + std::to_string(count_ms(half_life)) + " ms",
                   "use at least 1 ms and at most 30 days");
}

std::uint64_t mark_half_life_ms(const MarkAddAsk& ask) {
    return static_cast<std::uint64_t>(count_ms(ask.options.half_life));
}

std::string deposit_key(const MarkAddAsk& ask, const crdt::Origin& origin) {
    Hasher writer("starling/v1/mark-writer");
    writer.add(crdt::key_of(origin)).add(mark_half_life_ms(ask));
    return std::string(deposit_prefix) + ask.key + deposit_separator +
           writer.finish().hex().substr(0, deposit_writer_digits);
}

Bytes deposit_bytes(const crdt::Deposit& deposit) {
    return value_bytes(Value::List{deposit.amount, static_cast<std::int64_t>(deposit.time_ms),
                                   static_cast<std::int64_t>(deposit.half_life_ms)});
}

// Another node wrote the value, so it may be anything.
std::optional<crdt::Deposit> deposit_in(const crdt::View& view) {
    const Value value = view.type == crdt::Type::lww ? detail::unpacked(view.value) : Value();
    const auto* list = value.as<Value::List>();
    if (list == nullptr || list->size() < 3) return std::nullopt;
    const auto* amount = (*list)[0].as<std::int64_t>();
    const auto* time = (*list)[1].as<std::int64_t>();
    const auto* half_life = (*list)[2].as<std::int64_t>();
    if (amount == nullptr || time == nullptr || half_life == nullptr) return std::nullopt;
    const crdt::Deposit deposit{*amount, static_cast<std::uint64_t>(*time),
                                static_cast<std::uint64_t>(*half_life)};
    return deposit.is_valid() ? std::optional(deposit) : std::nullopt;
}

void merge_deposit(const crdt::View& view, std::map<std::string, crdt::FadingSum>& sums) {
    const std::string_view name = std::string_view(view.key).substr(deposit_prefix.size());
    const std::size_t end = name.rfind(deposit_separator);
    const auto deposit = deposit_in(view);
    if (!deposit || end > mark_key_bytes) return;
    std::uint64_t writer = 0;
    std::from_chars(name.data() + end + 1, name.data() + name.size(), writer, 16);
    sums[std::string(name.substr(0, end))].merge(writer, view.version.counter, *deposit);
}

}  // namespace

void MarkService::on(CallId call, const MarkAddAsk& ask, const Turn& turn) {
    auto added = check_mark(ask);
    if (added) added = ask.options.id.empty() ? add(ask, turn) : add_once(ask, turn);
    if (!added) return turn.out.answer(call, Failed{added.error()});
    Sums sums;
    gather(ask.key + deposit_separator, sums, turn);
    const std::int64_t units = sums[ask.key].strength_at(wall_ms(turn.now.mesh_time()));
    turn.out.answer(call, Ok{MarkStrength{ask.key, mark_number(units)}});
}

// The store remembers an id together with the keys of its write, but the key of a deposit differs
// between nodes and restarts. The id therefore goes on a second write, in the same commit, whose
// key is the same everywhere and which leaves no value.
Result<void> MarkService::add_once(const MarkAddAsk& ask, const Turn& turn) {
    Hasher request("starling/v1/mark-request");
    request.add(static_cast<std::uint64_t>(mark_units(ask.amount))).add(mark_half_life_ms(ask));
    crdt::WriteInfo info;
    info.idempotency_key = crdt::stamped(ask.options.id, request.finish());
    const std::string key = std::string(mark_id_prefix) + ask.key;
    const std::vector<crdt::Operation> receipt{crdt::Operation::assign(key, value_bytes(Value())),
                                               crdt::Operation::clear(key, crdt::Type::lww)};
    const auto first = store_.known_write(receipt, info, turn.now);
    if (!first) {
        const bool differs = first.error().name == "id_differs";
        return tl::unexpected(differs ? crdt::id_differs(ask.options.id, ask.key) : first.error());
    }
    hooks_.hold_id(crdt::IdentifiedWrite::of(info.idempotency_key, receipt), turn);
    if (first->has_value()) return {};
    if (auto added = add(ask, turn); !added) return added;
    const auto written = store_.write(receipt, info, turn.neighbours, turn.now, turn.out);
    if (written) return {};
    Error error = written.error();
    error.changed = Changed::yes;
    return tl::unexpected(std::move(error));
}

Result<void> MarkService::add(const MarkAddAsk& ask, const Turn& turn) {
    const std::uint64_t now_ms = wall_ms(turn.now.mesh_time());
    const std::string key = deposit_key(ask, store_.origin());
    crdt::Deposit before{0, now_ms, mark_half_life_ms(ask)};
    for (const crdt::View& view : store_.read(key, turn.out)) {
        before = deposit_in(view).value_or(before);
    }
    const auto after = before.topped_up(mark_units(ask.amount), now_ms);
    if (!after) {
        return failure(ErrorCode::invalid, "invalid",
                       "the marks of this node on '" + ask.key + "' would exceed 9e9",
                       "scale the amounts down, or use a shorter half-life");
    }
    auto operation = crdt::Operation::assign(key, deposit_bytes(*after));
    operation.expires_ms = after->faded_at();  // I2
    const auto written =
        store_.write({std::move(operation)}, {}, turn.neighbours, turn.now, turn.out);
    if (!written) return tl::unexpected(written.error());
    return {};
}

void MarkService::on(CallId call, const MarkListAsk& ask, const Turn& turn) {
    const auto refuse = [&](std::string message, std::string hint) {
        turn.out.answer(call, Failed{Error{ErrorCode::invalid, "invalid", std::move(message),
                                           std::move(hint), Changed::no}});
    };
    if (ask.top == 0 || ask.top > marks_top_max) {
        return refuse("top is " + std::to_string(ask.top), "ask for 1 to 1000 marks");
    }
    Sums sums;
    if (!gather(ask.prefix, sums, turn)) {
        return refuse("the marks under '" + ask.prefix + "' have more than 100,000 deposits",
                      "use a longer prefix, or a shorter half-life");
    }
    MarkList list;
    for (const auto& [key, sum] : sums) {
        const std::int64_t units = sum.strength_at(wall_ms(turn.now.mesh_time()));
        if (units == 0 || !key.starts_with(ask.prefix)) continue;
        list.items.push_back({key, mark_number(units)});
    }
    std::ranges::stable_sort(list.items, std::ranges::greater{}, &MarkStrength::strength);
    list.more = list.items.size() > ask.top;
    if (list.more) list.items.resize(ask.top);
    turn.out.answer(call, Ok{std::move(list)});
}

bool MarkService::gather(const std::string& prefix, Sums& sums, const Turn& turn) {
    const std::string stored = std::string(deposit_prefix) + prefix;
    std::string after;
    for (std::size_t count = 0; count <= deposits_read_max;) {
        const auto views = store_.list(stored, after, deposits_per_page, turn.out);
        for (const crdt::View& view : views) merge_deposit(view, sums);
        count += views.size();
        if (views.size() < deposits_per_page) return count <= deposits_read_max;
        after = views.back().key;
    }
    return false;
}

STARLING_REGISTER_SERVICE(MarkService)

}  // namespace starling::node
