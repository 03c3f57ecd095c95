// Two nodes that have the same events, and groups that handle one event at a time and in order, as
// those of production do.
#pragma once

#include "node/calls/groups.hpp"
#include "node/calls/mail.hpp"
#include "node/calls/state.hpp"
#include "node/kit/public_values.hpp"
#include "node/services/events/event_values.hpp"
#include "node/services/groups/mail/mail.hpp"
#include "node/services/groups/records/group_outputs.hpp"
#include "tests/sim/desk.hpp"

#include <algorithm>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace starling::sim {

class GroupTruth {
public:
    // What the nodes show at the end.
    std::function<void(std::uint32_t host, std::vector<CloudEvent>& events)> last_look =
        [](std::uint32_t, std::vector<CloudEvent>&) {};

    std::uint64_t resets = 0;    // of all groups
    std::int64_t miscounts = 0;  // added to each count that a handler sets

    Names play(Workload& load, const Findings& findings) {
        while (load.next_time()) {
            load.act(*load.next_time(), desk_);
            for (; next_ < desk_.asked.size(); ++next_) serve(load, Asked(desk_.asked[next_]));
        }
        load.conclude(30s);
        return broken(findings);
    }

private:
    struct Group {
        Asked member;
        GroupOptions options;
        std::uint64_t reset = 1;
        std::deque<CloudEvent> waiting{};  // the first one is with the member
        std::string work{};                // its id
    };

    void serve(Workload& load, const Asked& asked) {
        Decoder decoder;
        if (const auto join = node::request_from<node::GroupServeAsk>(decoder, asked.request)) {
            admit(load, asked, join->options);
        } else if (const auto reader =
                       node::request_from<node::MailReceiveAsk>(decoder, asked.request)) {
            admit(load, asked, mailbox(reader->agent));
        } else if (const auto send =
                       node::request_from<node::MailSendAsk>(decoder, asked.request)) {
            const WriteStep step = node::sending_of(send->letter, send->options.agent);
            add(load, step.key, *detail::packed(step.value), send->options.agent);
            answer(load, asked, Published{send->letter.id, 2, "w" + send->letter.id});
        } else if (const auto done =
                       node::request_from<node::MailReportAsk>(decoder, asked.request)) {
            end(load, {.id = done->work, .end = done->report.end, .output = done->report.reply});
        } else if (const auto write = node::request_from<node::WriteAsk>(decoder, asked.request)) {
            const WriteStep& step = write->steps.front();
            add(load, step.key, *detail::packed(step.value), write->options.agent);
            answer(load, asked, Written{"w" + std::to_string(events_.size()), 2});
        } else if (const auto reset =
                       node::request_from<node::GroupResetAsk>(decoder, asked.request)) {
            begin_anew(load, reset->group);
            answer(load, asked, GroupChanged{0});
        } else if (const auto report =
                       node::request_from<node::GroupReportAsk>(decoder, asked.request)) {
            end(load, report->report);
        } else if (node::is_call<node::EventsAsk>(asked.request)) {
            EventPage page;
            page.events = events_;
            last_look(asked.host, page.events);
            answer(load, asked, page);
        } else if (const auto get = node::request_from<node::GetAsk>(decoder, asked.request)) {
            answer(load, asked, entries(get->key));
        } else if (node::is_call<node::ListAsk>(asked.request)) {
            answer(load, asked, entries(""));
        }
    }

    void admit(Workload& load, const Asked& asked, const GroupOptions& options) {
        const auto [known, is_new] = groups_.try_emplace(options.group, Group{asked, options});
        if (is_new || known->second.member.host != asked.host) return;
        known->second.member = asked;  // it disconnected with its work in flight, and is back
        give(load, known->second);
    }

    [[nodiscard]] EntryPage entries(const std::string& prefix) const {
        EntryPage page;
        for (const auto& [key, value] : state_) {
            if (!key.starts_with(prefix)) continue;
            page.entries.emplace_back().key = key;
            page.entries.back().values = {value};
        }
        return page;
    }

    void add(Workload& load, const std::string& type, Bytes contents, const std::string& agent) {
        crdt::StoredEvent stored;
        stored.type = type;
        stored.contents = std::move(contents);
        stored.agent = agent;
        stored.dot.counter = events_.size() + 1;
        events_.push_back(node::event_of(stored, events_.size(), WallTime{}));
        for (auto& [name, group] : groups_) {
            if (node::fits(group.options.type, type)) wait(load, group, events_.back());
        }
    }

    void wait(Workload& load, Group& group, const CloudEvent& event) {
        group.waiting.push_back(event);
        if (group.waiting.size() == 1) give(load, group);
    }

    void give(Workload& load, Group& group) {
        if (group.waiting.empty()) return;
        group.work = group.options.group + "/" + std::to_string(++given_);
        if (node::is_mail(group.options.type)) {
            const MailDelivery delivery{group.work, mail_of(group.waiting.front())};
            return answer(load, group.member, delivery, false);
        }
        answer(load, group.member, GroupWork{group.work, {group.waiting.front()}, 1}, false);
    }

    void begin_anew(Workload& load, const std::string& name) {
        Group& group = groups_.at(name);
        ++group.reset;
        ++resets;
        group.waiting.clear();
        for (const CloudEvent& event : std::vector(events_)) {
            if (node::fits(group.options.type, event.type)) wait(load, group, event);
        }
    }

    void end(Workload& load, const WorkReport& report) {
        const auto found = std::ranges::find_if(
            groups_, [&](const auto& each) { return each.second.work == report.id; });
        if (found == groups_.end()) return;  // the group began anew
        Group& group = found->second;
        if (report.end == WorkEnd::retry || report.end == WorkEnd::failed) return give(load, group);
        const std::vector<std::optional<CloudEvent>> events{group.waiting.front()};
        const node::HandledEvents handled{group.options.group, group.reset, events};
        group.waiting.pop_front();
        group.work.clear();
        if (const auto* sets = report.set.as<Value::Map>()) {
            for (const auto& [key, value] : *sets)
                state_[key] = *value.as<std::int64_t>() + miscounts;
        }
        const bool is_mailbox = node::is_mail(group.options.type);
        const auto outputs = is_mailbox
                                 ? node::mail_outputs({report.end, report.output}, handled,
                                                      group.options, WallTime{})
                                 : std::vector{node::output_of(report.output.value_or(Value()),
                                                               handled, group.options, WallTime{})};
        for (const auto& output : outputs) add(load, output.type, output.contents, output.agent);
        give(load, group);
    }

    Desk desk_;
    std::size_t next_ = 0;
    std::uint64_t given_ = 0;
    std::vector<CloudEvent> events_;
    Value::Map state_;
    std::map<std::string, Group> groups_;
};

}  // namespace starling::sim
