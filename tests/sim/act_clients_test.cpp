// Each invariant of the clients that act on strict keys is broken once on purpose.
#include "quorum/record.hpp"
#include "sim/clients/act_load.hpp"
#include "tests/sim/desk.hpp"

#include <catch2/catch.hpp>

#include <map>
#include <optional>
#include <string>

namespace starling::sim::act_clients_test {
namespace {

// One history for all nodes.
class Truth {
public:
    bool forgets = false;     // acts whose agents died
    bool admits_all = false;  // every act is acquired and written

    Names play() {
        while (load_.next_time()) {
            load_.act(*load_.next_time(), desk_);
            for (; next_ < desk_.asked.size(); ++next_) serve(Asked(desk_.asked[next_]));
        }
        load_.conclude(20s);
        return broken(findings_);
    }

private:
    void serve(const Asked& asked) {
        if (node::is_call<node::WriteAsk>(asked.request)) {
            const auto write = node::request_from<node::WriteAsk>(decoder_, asked.request);
            return take(asked, write->steps.front());
        }
        if (node::is_call<node::ActAsk>(asked.request)) {
            const node::ActAnswer acquired{{LockPhase::acquired}, 1h};
            if (admits_all) answer(load_, asked, acquired, false);
            return;
        }
        if (node::is_call<node::ActEndAsk>(asked.request)) return answer(load_, asked, Written{});
        const auto get = node::request_from<node::GetAsk>(decoder_, asked.request);
        EntryPage page;
        for (const auto& [key, bytes] : records_) {
            if (!bytes || key != get->key) continue;
            Entry entry;
            entry.key = key;
            const auto record = quorum::Record::from(*bytes);
            for (const auto& each : record->acts) {
                if (!forgets || each.runs) entry.acts.push_back({each.id, {}, {}, 0, each.runs});
            }
            page.entries.push_back(entry);
        }
        answer(load_, asked, page);
    }

    void take(const Asked& asked, const WriteStep& step) {
        quorum::Edit edit{.merges = true, .next = quorum::Record{step.value, {}, {}, {}}};
        edit.step =
            step.action == WriteAction::begin ? quorum::ActStep::begin : quorum::ActStep::end;
        edit.act = step.act;
        const auto verdict = quorum::apply_edit(records_[step.key], edit);
        if (verdict == quorum::EditVerdict::changed) answer(load_, asked, Written{"1", 1});
    }

    Findings findings_;
    ActLoad load_{setup_of(100'000, 500ms), findings_};
    Desk desk_;
    Decoder decoder_;
    std::size_t next_ = 0;
    std::map<std::string, std::optional<Bytes>> records_;
};

TEST_CASE("records that keep account of acts break nothing", "[sim][act_load]") {
    CHECK(Truth().play().empty());
}

TEST_CASE("an act that broke off and is forgotten is found", "[sim][act_load]") {
    Truth truth;
    truth.forgets = true;
    CHECK(truth.play() == Names{"broken_acts_are_told"});
}

TEST_CASE("overlapping acts and the write of a lost act are found", "[sim][act_load]") {
    Truth truth;
    truth.admits_all = true;
    CHECK_THAT(truth.play(),
               Catch::Contains(Names{"acts_are_exclusive", "lost_acts_write_nothing"}));
}

}  // namespace
}  // namespace starling::sim::act_clients_test
