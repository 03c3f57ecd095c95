#include "auction/auctions.hpp"

#include "auction/auctions_step.hpp"
#include "base/fetch_tags.hpp"
#include "base/limits.hpp"

#include <algorithm>
#include <concepts>
#include <iterator>
#include <type_traits>
#include <variant>

namespace starling::auction {
namespace {

template <class T>
std::vector<T> joined(std::vector<T> a, std::vector<T> b) {
    a.insert(a.end(), std::make_move_iterator(b.begin()), std::make_move_iterator(b.end()));
    return a;
}

}  // namespace

Auctions::Auctions(Setup setup, const RecordSource& records, Moment now)
    : near_(setup.timing),
      timing_(setup.timing),
      members_(setup.self, setup.boot, now.boot_time + setup.timing.settle, setup.numbers,
               setup.seats),
      digests_(members_, timing_),
      long_results_(members_, timing_, counters_),
      log_reads_(members_, timing_, setup.random_seed),
      custodian_(members_, timing_, counters_, {long_results_, log_reads_}, setup.random_seed),
      copying_(members_, timing_, custodian_, long_results_, setup.random_seed),
      announcer_({members_, timing_, counters_, digests_}, setup.random_seed),
      participant_({members_, timing_, counters_, digests_}, long_results_, log_reads_,
                   setup.random_seed),
      ledger_(members_, timing_, setup.random_seed),
      pickups_(long_results_) {
    if (setup.may_have_forgotten) custodian_.forgot();
    long_results_.load(records);
    custodian_.load(records, now);
    copying_.load(records, setup.may_have_forgotten);
    participant_.load(records, now);
}

void Auctions::route(Moment now, Effects& out) {
    for (const Custody& custody : custodian_.take_adoptions()) announcer_.adopt(custody, now, out);
    for (const Record& record : announcer_.take_moved())
        custodian_.on_moved(record, now.boot_time, out);
    for (const auto& [call, task] : announcer_.take_handed_over()) {
        ledger_.keep_watching(call, task, now, out);
    }
    for (const TaskId& task : custodian_.take_resumed_ends())
        ledger_.look_again(task, now.boot_time);
    for (const auto& [asked, record] : ledger_.take_to_cancel()) {
        announcer_.adopt_to_cancel(record, asked, now, out);
    }
    const auto hand_on = [&](auto all) {
        for (auto& news : all) pickups_.add(std::move(news), now.boot_time, out);
    };
    hand_on(joined(announcer_.take_finished(), ledger_.take_finished()));
    hand_on(joined(announcer_.take_cancelled(), ledger_.take_cancelled()));
    hand_on(ledger_.take_shown());
}

// --------------------------------------------------------------------------------------- messages

Verdict Auctions::on_record(const NodeId& from, const RecordTask& message, Moment now,
                            Effects& out) {
    if (const auto awaited = unless_dormant(message.record.id, from, message, out)) return *awaited;
    return step(now, out, [&] {
        if (custodian_.must_copy(message))
            return copying_.request(message.record.id, Waiting{from, message}, now.boot_time, out);
        return custodian_.on_record(from, message, now, out);
    });
}

Verdict Auctions::on_recorded(const NodeId& from, const Recorded& message, Moment now,
                              Effects& out) {
    return step(now, out, [&] { return announcer_.on_granted(from, message, now, out); });
}

Verdict Auctions::on_grant(const NodeId& from, const Grant& message, Moment now, Effects& out) {
    if (const auto awaited = unless_dormant(message.task, from, message, out)) return *awaited;
    return step(now, out, [&] { return custodian_.on_grant(from, message, now, out); });
}

Verdict Auctions::on_granted(const NodeId& from, const Granted& message, Moment now, Effects& out) {
    return step(now, out, [&] { return announcer_.on_granted(from, message, now, out); });
}

Verdict Auctions::on_store_result(const NodeId& from, const StoreResult& message, Moment now,
                                  Effects& out) {
    if (const auto awaited = unless_dormant(message.task, from, message, out)) return *awaited;
    return step(now, out, [&] { return custodian_.on_store(from, message, now, out); });
}

Verdict Auctions::on_stored_result(const NodeId& from, const StoredResult& message, Moment now,
                                   Effects& out) {
    return step(now, out, [&] { return announcer_.on_stored(from, message, now, out); });
}

Verdict Auctions::on_tasks_waiting(const NodeId& from, const TasksWaiting& message, Moment now,
                                   Effects& /*out*/) {
    participant_.on_tasks_waiting(from, message, now.boot_time);
    return Verdict::done;
}

Verdict Auctions::on_cfp(const NodeId& from, const Cfp& message, Moment now, Effects& out) {
    return step(now, out, [&] { return participant_.on_cfp(from, message, now, out); });
}

Verdict Auctions::on_propose(const NodeId& from, const Propose& message, Moment now, Effects& out) {
    return step(now, out, [&] { return announcer_.on_propose(from, message, now, out); });
}

Verdict Auctions::on_refuse(const NodeId& from, const Refuse& message, Moment now, Effects& out) {
    return step(now, out, [&] { return announcer_.on_refuse(from, message, now, out); });
}

Verdict Auctions::on_accept_proposal(const NodeId& from, const AcceptProposal& message, Moment now,
                                     Effects& out) {
    return step(now, out, [&] { return participant_.on_accept(from, message, now, out); });
}

Verdict Auctions::on_reject_proposal(const NodeId& from, const RejectProposal& message, Moment now,
                                     Effects& out) {
    return step(now, out, [&] { return participant_.on_reject(from, message, now.boot_time); });
}

Verdict Auctions::on_agree(const NodeId& from, const Agree& message, Moment now, Effects& out) {
    return step(now, out, [&] { return announcer_.on_agree(from, message, now, out); });
}

Verdict Auctions::on_failure(const NodeId& from, const Failure& message, Moment now, Effects& out) {
    return step(now, out, [&] { return announcer_.on_failure(from, message, now, out); });
}

Verdict Auctions::on_inform(const NodeId& from, const Inform& message, Moment now, Effects& out) {
    if (const auto awaited = unless_dormant(message.task, from, message, out)) return *awaited;
    return step(now, out, [&] {
        const auto verdict = announcer_.on_inform(from, message, now, out);
        return verdict ? *verdict : custodian_.on_inform(from, message, now, out);
    });
}

Verdict Auctions::on_informed(const NodeId& from, const Informed& message, Moment now,
                              Effects& out) {
    return step(now, out, [&] { return participant_.on_informed(from, message, now, out); });
}

Verdict Auctions::on_cancel(const NodeId& from, const Cancel& message, Moment now, Effects& out) {
    return step(now, out, [&] {
        if (message.purpose == CancelPurpose::withdraw) {
            return custodian_.on_withdraw(from, message, out);
        }
        const Verdict worked = participant_.on_stop(message, now, out);
        const Verdict ran = announcer_.on_stop(message, out);
        return worked == Verdict::done ? worked : ran;
    });
}

Verdict Auctions::on_renew(const NodeId& from, const Renew& message, Moment now, Effects& out) {
    return step(now, out, [&] {
        const auto verdict = announcer_.on_renew(from, message, now, out);
        return verdict ? *verdict : custodian_.on_renew(from, message, out);
    });
}

Verdict Auctions::on_renewed(const NodeId& from, const Renewed& message, Moment now, Effects& out) {
    return step(now, out, [&] { return participant_.on_renewed(from, message, now, out); });
}

Verdict Auctions::on_progress(const NodeId& from, const Progress& message, Moment now,
                              Effects& out) {
    return step(now, out, [&] {
        Progress answer;
        Verdict verdict = Verdict::repeated;
        for (const Duty& duty : message.duties) {
            if (compare_suspended(duty, answer, now.boot_time, out)) {
                verdict = Verdict::done;
            } else if (duty.note == DutyNote::asked) {
                const bool told = announcer_.tell_outcome(from, duty.task, out);
                if (!told) answer.duties.push_back(announcer_.duty_of(duty));
                verdict = Verdict::done;
            } else if (custodian_.on_duty(from, duty, now, out) == Verdict::done) {
                verdict = Verdict::done;
            }
        }
        if (!answer.duties.empty()) out.send(from, answer);
        return verdict;
    });
}

Verdict Auctions::on_query(const NodeId& from, const Query& message, Moment now, Effects& out) {
    // A watch asks again and again, and needs only the state.
    if (message.task && (!message.watches || is_archived(*message.task))) {
        if (const auto awaited = unless_dormant(*message.task, from, message, out)) return *awaited;
    }
    return step(now, out, [&] {
        if (const auto awaited = custodian_.await_contents(from, message, out)) return *awaited;
        if (message.task) {
            archive_.send(from, answer_of(message, now.boot_time), out);
        } else {
            out.send(from, page_of(message, now.boot_time));
        }
        announcer_.watch(from, message);
        return Verdict::done;
    });
}

Verdict Auctions::on_query_answer(const NodeId& from, const QueryAnswer& message, Moment now,
                                  Effects& out) {
    return step(now, out, [&] {
        if (!Backlog::is_own(message.request)) return ledger_.on_answer(from, message, now, out);
        announcer_.on_backlog_answer(message, now, out);
        return Verdict::done;
    });
}

Verdict Auctions::on_piece_wanted(const NodeId& from, const PieceWanted& message, Moment now,
                                  Effects& out) {
    return step(now, out, [&] { return long_results_.on_wanted(from, message, out); });
}

Verdict Auctions::on_piece(const NodeId& from, const Piece& message, Moment now, Effects& out) {
    const Verdict verdict =
        step(now, out, [&] { return long_results_.on_piece(from, message, now.boot_time, out); });
    use_collected(now, out);
    return verdict;
}

// What waited for a long result is handled as if it came just now.
void Auctions::use_collected(Moment now, Effects& out) {
    for (const LongResults::Collected& each : long_results_.take_collected()) {
        step(now, out, [&] { pickups_.on_collected(each.key, each.whole, out); });
        for (const Waiting& asked : each.waiting) {
            if (each.whole) {
                ask_again(each.key.task, asked, now, out);
            } else {
                step(now, out, [&] { custodian_.on_missing(asked, out); });
            }
        }
    }
}

Verdict Auctions::on_digest(const NodeId&, const DigestNews& message, Moment now, Effects& out) {
    return step(now, out, [&] {
        if (!digests_.on_news(message, now.boot_time)) return Verdict::repeated;
        announcer_.on_capacity();
        return Verdict::done;
    });
}

bool Auctions::on_fetched(std::uint64_t tag, std::span<const ByteView> stored, Moment now,
                          Effects& out) {
    if (archive_.on_fetched(tag, stored, out) || log_reads_.on_fetched(tag, stored, out))
        return true;
    if (custodian_.on_dormant_read(tag, stored, now.boot_time, out)) {
        use_log_reads(now, out);
        return true;
    }
    if (fetcher_of(tag) == Fetcher::long_results) {
        step(now, out, [&] { long_results_.on_fetched(tag, stored, out); });
        use_collected(now, out);
        return true;
    }
    if (fetcher_of(tag) == Fetcher::pickups) {
        pickups_.on_fetched(tag, stored, out);
        return true;
    }
    if (fetcher_of(tag) != Fetcher::late_answers) return false;
    const auto ready = custodian_.on_fetched(tag, stored, out);
    if (!ready) return true;
    for (const Waiting& each : ready->waiting) ask_again(ready->task, each, now, out);
    custodian_.on_answered(ready->task);
    return true;
}

void Auctions::ask_again(const TaskId& task, const Waiting& asked, Moment now, Effects& out) {
    const auto ask = [&]<class Question>(const Question& question) {
        if constexpr (std::same_as<Question, RecordTask>)
            on_record(asked.from, question, now, out);
        else if constexpr (std::same_as<Question, Grant>)
            on_grant(asked.from, question, now, out);
        else if constexpr (std::same_as<Question, StoreResult>)
            on_store_result(asked.from, question, now, out);
        else if constexpr (std::same_as<Question, Inform>)
            on_inform(asked.from, question, now, out);
        else if constexpr (std::same_as<Question, Query>)
            on_query(asked.from, question, now, out);
        else if constexpr (std::same_as<Question, TasksWanted>)
            on_tasks_wanted(asked.from, question, now, out);
        else if constexpr (std::same_as<Question, TasksGiven>)
            on_tasks_given(asked.from, question, now, out);
        else if constexpr (std::same_as<Question, LogWrite>)
            on_log_write(asked.from, question, now, out);
        else
            step(now, out, [&] { custodian_.tell_moved(task, asked.from, out); });
    };
    std::visit(ask, asked.question);
}

// ------------------------------------------------------------------------------------------ facts

void Auctions::on_member_alive(const NodeId& node, Boot boot, Moment now, Effects& out) {
    if (node == members_.self() || members_.is_boot(node, boot)) return;
    step(now, out, [&] {
        members_.alive(node, boot);
        custodian_.on_members_changed(now.boot_time);
        custodian_.on_back(node, out);
        announcer_.on_member_alive(node, boot, now, out);
    });
}

void Auctions::on_member_gone(const NodeId& node, Leaving leaving, Moment now, Effects& out) {
    if (node == members_.self()) return;
    step(now, out, [&] {
        if (leaving == Leaving::left) {
            members_.left(node);
            digests_.forget(node);
        } else {
            members_.gone(node);
        }
        custodian_.on_members_changed(now.boot_time);
        participant_.on_member_gone(node);
        announcer_.on_member_gone(
            node, leaving == Leaving::left ? AttemptEnd::left : AttemptEnd::crashed, now, out);
    });
}

void Auctions::on_member_lag(const NodeId& node, bool behind, Moment now, Effects& out) {
    step(now, out, [&] {
        members_.lag(node, behind);
        if (!behind) announcer_.on_capacity();
    });
}

void Auctions::on_link_up(const NodeId& node, Moment now, Effects& out) {
    step(now, out, [&] { digests_.link_up(node, out); });
}

void Auctions::on_link_down(const NodeId& node) {
    digests_.link_down(node);
}

void Auctions::on_round_trip(Duration farthest) {
    if (std::exchange(farthest_, farthest) != farthest) timing_ = near_.stretched(farthest);
}

void Auctions::drain(Moment now, Effects& out) {
    step(now, out, [&] {
        custodian_.refuse_new(true);
        participant_.drain(now, out);
    });
}

// ------------------------------------------------------------------------- local programs, workers

Offered Auctions::offer(const TaskSpec& spec, CallId call, Moment now, Effects& out,
                        std::uint32_t life_max) {
    return step(now, out, [&] { return announcer_.offer(spec, call, now, out, life_max); });
}

AskVerdict Auctions::wait(CallId call, const TaskId& task, Moment now, Effects& out) {
    if (announcer_.wait(task, call)) return AskVerdict::asked;
    return step(now, out,
                [&] { return ledger_.inquire(Ledger::Purpose::watch, call, task, now, out); });
}

AskVerdict Auctions::cancel(const Cancellation& asked, const TaskId& task, Moment now,
                            Effects& out) {
    const std::string reason = asked.reason.empty() ? "cancelled" : cut_text(asked.reason);
    const Cancellation told{asked.call, reason, asked.shelves};
    return step(now, out, [&] {
        if (announcer_.cancel(task, told, now, out)) return AskVerdict::asked;
        return ledger_.cancel(told, task, now, out);
    });
}

Offered Auctions::restart(const DeadLetter& letter, const TaskSpec& spec, CallId call, Moment now,
                          Effects& out) {
    return step(now, out, [&] {
        announcer_.on_dead_letter(letter, out);
        return announcer_.offer(spec, call, now, out, letter.epoch.next_life());
    });
}

void Auctions::retry(const DeadLetter& letter, CallId call, Moment now, Effects& out) {
    step(now, out, [&] { announcer_.retry(letter, call, now, out); });
}

void Auctions::drop(const DeadLetter& letter, CallId call, Moment now, Effects& out) {
    step(now, out, [&] { announcer_.drop(letter, call, now, out); });
}

AskVerdict Auctions::show(CallId call, const TaskId& task, Moment now, Effects& out,
                          Ledger::Purpose purpose) {
    return step(now, out, [&] { return ledger_.inquire(purpose, call, task, now, out); });
}

AskVerdict Auctions::list(CallId call, const ListRequest& request, Moment now, Effects& out) {
    return step(now, out, [&] { return ledger_.list(call, request, now, out); });
}

void Auctions::forget(CallId call) {
    announcer_.forget(call);
    ledger_.forget(call);
    pickups_.forget(call);
}

WorkerVerdict Auctions::worker_waiting(const std::string& skill, WorkerId worker, Moment now,
                                       Effects& out, const SlotOwner& owner) {
    return step(now, out, [&] {
        announcer_.on_capacity();
        return participant_.worker_waiting(skill, worker, now.boot_time, owner);
    });
}

void Auctions::worker_gone(WorkerId worker, Moment now, Effects& out) {
    step(now, out, [&] { participant_.worker_gone(worker, now, out); });
}

ReportVerdict Auctions::finish(const Award& award, Bytes result, Afterwards afterwards, Moment now,
                               Effects& out) {
    return step(now, out, [&] {
        announcer_.on_capacity();
        return participant_.finish(award, std::move(result), afterwards, now, out);
    });
}

ReportVerdict Auctions::fail(const Award& award, const Fault& fault, Afterwards afterwards,
                             Moment now, Effects& out) {
    return step(now, out, [&] {
        announcer_.on_capacity();
        return participant_.fail(award, fault, afterwards, now, out);
    });
}

ReportVerdict Auctions::progress(const Award& award, std::uint32_t permille, std::string note) {
    return participant_.progress(award, permille, std::move(note));
}

// ------------------------------------------------------------------------------------------ time

void Auctions::on_tick(Moment now, Effects& out) {
    step(now, out, [&] {
        custodian_.on_tick(now, out);
        participant_.on_tick(now, out);
        ledger_.on_tick(now, out);
        route(now, out);
        announcer_.on_tick(now, out);
        digests_.on_tick(now.boot_time, out);
        long_results_.on_tick(now.boot_time, out);
        copying_.on_tick(now.boot_time, out);
        log_reads_.on_tick(now.boot_time, out);
    });
    use_collected(now, out);
    use_log_reads(now, out);
}

std::optional<BootTime> Auctions::next_deadline() const {
    auto next = earlier(custodian_.next_deadline(), announcer_.next_deadline());
    next = earlier(next, participant_.next_deadline());
    next = earlier(next, ledger_.next_deadline());
    next = earlier(next, copying_.next_deadline());
    next = earlier(next, long_results_.next_deadline());
    next = earlier(next, log_reads_.next_deadline());
    return earlier(next, digests_.next_deadline());
}

}  // namespace starling::auction
