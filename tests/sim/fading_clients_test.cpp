// Each invariant of the clients of marks and of expiring keys is broken once on purpose.
#include "features/marks/load.hpp"
#include "sim/clients/expiry_load.hpp"
#include "tests/sim/desk.hpp"

#include <catch2/catch.hpp>

#include <functional>
#include <map>
#include <set>
#include <string>

namespace starling::sim::fading_clients_test {
namespace {

constexpr std::uint64_t start_ms = 1'000'000;

// Plays a load for 10 s against one replica, which both hosts list at 200 s.
template <class Serve>
Names play(Workload& load, const Findings& findings, Serve serve) {
    Desk desk;
    for (std::size_t next = 0; load.next_time();) {
        const Duration now = *load.next_time();
        desk.wall = WallTime{std::chrono::milliseconds{start_ms} + now};
        load.act(now, desk);
        for (; next < desk.asked.size(); ++next) {
            const Asked asked = desk.asked[next];
            load.on_answer(asked.host, asked.call, serve(asked, wall_ms(desk.wall)), true, now);
        }
    }
    load.conclude(200s);
    return broken(findings);
}

// Without a mistake, the even keys keep their amounts and the odd ones fade completely.
Names marks_with(const std::function<void(std::uint32_t host, MarkList& list)>& spoil) {
    Findings findings;
    MarkLoad load(setup_of(5000, 10s, 200s), Plan{}, findings);
    Decoder decoder;
    std::map<std::string, double> sums;
    std::set<std::string> ids;
    return play(load, findings, [&](const Asked& asked, std::uint64_t) {
        if (const auto mark = node::request_from<node::MarkAddAsk>(decoder, asked.request)) {
            const bool is_new = mark->options.id.empty() || ids.insert(mark->options.id).second;
            if (is_new && mark->options.half_life > 1h) sums[mark->key] += mark->amount * 0.99995;
            return encoded(node::Ok{MarkStrength{}});
        }
        MarkList list;
        for (const auto& [key, sum] : sums) list.items.push_back({key, sum});
        spoil(asked.host, list);
        return encoded(node::Ok{list});
    });
}

TEST_CASE("lost, diverging and lingering marks are found", "[sim][marks]") {
    CHECK(marks_with([](std::uint32_t, MarkList&) {}).empty());
    CHECK(marks_with([](std::uint32_t, MarkList& list) { list.items.at(0).strength -= 1; }) ==
          Names{"marks_add_up"});
    CHECK(marks_with([](std::uint32_t host, MarkList& list) {
              list.items.at(0).strength -= host;
          }) == Names{"marks_add_up", "replicas_agree_on_marks"});
    CHECK(marks_with([](std::uint32_t, MarkList& list) {
              list.items.push_back({"trail/1", 0.5});
          }) == Names{"marks_fade"});
}

Names expiries_with(const std::function<bool(std::uint32_t host, const Entry& entry)>& flips) {
    Findings findings;
    ExpiryLoad load(setup_of(5000, 10s, 200s), Plan{}, findings);
    Decoder decoder;
    std::map<std::string, Entry> entries;
    return play(load, findings, [&](const Asked& asked, std::uint64_t now_ms) {
        if (const auto write = node::request_from<node::WriteAsk>(decoder, asked.request)) {
            const WriteStep& step = write->steps.at(0);
            Entry& entry = entries[step.key];
            entry.key = step.key;
            entry.values = {step.value};
            entry.expires_ms = step.ttl ? now_ms + static_cast<std::uint64_t>(*step.ttl / 1ms) : 0;
            return encoded(node::Ok{Written{"1", 1}});
        }
        EntryPage page;
        for (const auto& [key, entry] : entries) {
            const bool lives = entry.expires_ms == 0 || entry.expires_ms > now_ms;
            if (lives != flips(asked.host, entry)) page.entries.push_back(entry);
        }
        return encoded(node::Ok{page});
    });
}

TEST_CASE("a removed later write and a lingering expired value are found", "[sim][expiry]") {
    CHECK(expiries_with([](std::uint32_t, const Entry&) { return false; }).empty());
    CHECK(expiries_with([](std::uint32_t, const Entry& entry) { return entry.expires_ms == 0; }) ==
          Names{"expiry_spares_later_writes"});
    CHECK(expiries_with([](std::uint32_t host, const Entry& entry) {
              return host == 1 && entry.expires_ms == 0;
          }) == Names{"expiry_spares_later_writes", "replicas_agree_on_expiry"});
    CHECK(expiries_with([](std::uint32_t, const Entry& entry) {
              return entry.expires_ms != 0 && entry.expires_ms < 2 * start_ms;
          }) == Names{"expired_values_are_hidden", "expired_values_are_removed"});
}

}  // namespace
}  // namespace starling::sim::fading_clients_test
