#include "node/services/steps/step_receipts.hpp"

#include "auction/auctions.hpp"
#include "base/blob_ref.hpp"
#include "base/characters.hpp"
#include "node/kit/step_ids.hpp"
#include "node/services/tasks/owned_blocks.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

constexpr Duration receipts_written_after = std::chrono::seconds{2};
constexpr Duration receipts_swept_every = std::chrono::milliseconds{250};
constexpr std::size_t small_response_bytes = 1024;  // larger ones get half of the room
constexpr std::size_t receipt_node_digits = 16;
constexpr std::size_t step_name_shown = 32;

// The reason of a dead letter has 256 bytes, and must have room for the hint.
std::string step_in_words(const std::string& key) {
    return "step '" + cut_label(key.substr(key.find('/') + 1), step_name_shown) + "'";
}

Error error_for_doubt(const std::string& key, const Receipt& call, const Receipt& earlier) {
    const bool is_changed = is_other_code(earlier.code, call.code);
    if (earlier.is_gap()) {
        return {is_changed ? ErrorCode::conflict : ErrorCode::invalid,
                is_changed ? "call_changed" : "steps_full",
                step_in_words(key) + " made more calls than a task has receipts for, and its " +
                    "next try could repeat them",
                is_changed ? "roll back, or deploy changed={STEP: \"repeat\"}"
                           : "to accept that, run starling dead requeue ID",
                Changed::no};
    }
    return {ErrorCode::conflict, "call_changed",
            "other code made the " + earlier.label + " in " + step_in_words(key) +
                ", and the new call may repeat it",
            R"(roll back, or deploy changed={STEP: "reuse"} or "repeat")", Changed::no};
}

}  // namespace

StepReceipts::StepReceipts(const Cores& cores)
    : workers_(cores.auctions.workers()),
      node_(cores.setup.key.id().hex().substr(0, receipt_node_digits)),
      here_(cores.store) {
    cores.step_ids.keep_receipts_in(*this);
}

// ------------------------------------------------------------------------------------------- runs

// The task decides, and not the epoch in a step's context, because a run can get a new award.
StepReceipts::Run* StepReceipts::run_of(const TaskId& task) {
    const auto local = workers_.durable_run_of(task);
    if (!local) return nullptr;
    const auto known = runs_.find(task);
    if (known != runs_.end() && known->second.award == local->award) return &known->second;
    Run& run = runs_.insert_or_assign(task, Run{local->award, local->until}).first->second;
    if (local->log != nullptr) read(run, *local->log);
    return &run;
}

void StepReceipts::read(Run& run, const auction::LogEntries& log) {
    Decoder decoder;
    for (const auction::LogEntry& entry : log) {
        if (!entry.is_choices()) continue;
        const auto logged = decoded<auction::LoggedChoices>(decoder, entry.details);
        if (!logged) continue;
        if (!logged->gap.empty() && logged->life < run.award.epoch.life())
            run.steps[logged->gap].receipts.put({.state = ReceiptState::refused});
        if (logged->receipts.empty()) continue;
        auto part = decoded<LoggedReceipts>(decoder, logged->receipts);
        if (!part) continue;
        run.logged_bytes += entry.whole_bytes();
        Step& step = run.steps[part->step];
        for (Receipt& receipt : part->receipts) {
            step.written.insert(receipt.id);
            step.receipts.put(std::move(receipt));
        }
    }
}

bool StepReceipts::is_unwinding(const auction::Award& award, const TaskChoice& choice) const {
    const bool unwinds = choice.how == ChoiceKind::failed || choice.how == ChoiceKind::gave_up ||
                         is_about_block(choice);
    // No call may begin, and a fallback that only seems to have begun would build on the failure.
    const bool begins = choice.how == ChoiceKind::began;
    const Doubt* doubt = unwinds || begins ? doubt_of(award) : nullptr;
    return doubt != nullptr && (begins || doubt->is_of_other_code());
}

void StepReceipts::on_began(const TaskId& task, const std::string& step, const Value& changed) {
    if (changed != Value("reuse") && changed != Value("repeat")) return;
    if (Run* run = run_of(task)) run->steps[step].receipts.resolve(changed == Value("reuse"));
}

const Doubt* StepReceipts::doubt_of(const auction::Award& award) const {
    const auto run = runs_.find(award.task);
    const bool has_doubt = run != runs_.end() && run->second.award == award && run->second.doubt;
    return has_doubt ? &*run->second.doubt : nullptr;
}

void StepReceipts::on_recorded(const TaskId& task, const std::string& step) {
    runs_.at(task).steps.erase(step);
}

// ------------------------------------------------------------------------------------------ calls

Receipt StepReceipts::receipt_for(const StepContext& step, const OnceCall& once,
                                  const Turn& turn) const {
    Receipt receipt{.id = once.id,
                    .execution = step.execution,
                    .made_ms = wall_ms(turn.now.wall),
                    .arguments = once.arguments,
                    .after = once.after,
                    .keys = once.keys,
                    .shape = once.shape,
                    .code = step.code,
                    .label = once.label,
                    .node = once.is_local ? node_ : std::string()};
    std::ranges::sort(receipt.keys);
    receipt.keys.erase(std::unique(receipt.keys.begin(), receipt.keys.end()), receipt.keys.end());
    if (once.is_chosen) {  // an id names a call only together with its keys
        receipt.chosen = short_hash(view_of(once.id), 0) | 1U;
        Hasher id("starling/v1/step-chosen-id");
        for (const std::uint64_t key : receipt.keys) id.add(key);
        receipt.id = derived_id(id.add(once.id).finish());
    }
    receipt.keys.insert(receipt.keys.end(), once.further.begin(), once.further.end());
    std::ranges::sort(receipt.keys);
    if (receipt.keys.size() > limits::page_items) receipt.keys.resize(limits::page_items);
    return receipt;
}

ReceiptVerdict StepReceipts::repeat(const Receipt& receipt, const Receipt& call,
                                    const OnceCall& once) const {
    if (!receipt.response.empty()) return {.is_done = true, .response = receipt.response};
    if (!receipt.node.empty() && receipt.node != node_) {
        return {Error{ErrorCode::conflict, "offered_elsewhere",
                      "an earlier try of the step made the " + receipt.label + " at node " +
                          receipt.node + ", without a quorum, so this node would make another task",
                      "offer it with a quorum, or run the skill at one node", Changed::no}};
    }
    const bool is_taken = receipt.state == ReceiptState::taken;
    const bool has_its_id = call.chosen == 0 || call.id == receipt.id;
    const bool is_forgotten = !once.id_lasts && (receipt.is_old(call.made_ms) || !has_its_id);
    return {.is_done = is_taken && is_forgotten, .was_made = is_taken};
}

ReceiptVerdict StepReceipts::recall(CallId call, const StepContext& context, OnceCall once,
                                    const Turn& turn) {
    Run* run = run_of(context.task);
    if (run == nullptr) return {};
    if (run->doubt) return {run->doubt->error};  // I3
    now_ = turn.now;
    Step& step = run->steps[context.key];
    Receipt fresh = receipt_for(context, once, turn);
    const auto [kind, id] = step.receipts.find(fresh);
    const Receipt* known = kind == Receipts::Found::nothing ? nullptr : step.receipts.at(id);
    if (kind == Receipts::Found::doubt) return {stop(*run, context.key, fresh, *known, turn)};
    if (kind == Receipts::Found::declared)
        return {.is_done = true, .response = known->response, .id = id};
    // The service of the call refuses an id that is used again for other contents.
    if (known != nullptr && once.is_chosen && known->arguments != fresh.arguments &&
        !known->is_old(fresh.made_ms) && !is_other_code(known->code, fresh.code)) {
        return {};
    }
    ReceiptVerdict recalled =
        kind == Receipts::Found::earlier ? repeat(*known, fresh, once) : ReceiptVerdict{};
    if (recalled.refusal || recalled.is_done) return recalled;
    if (!once.is_chosen) recalled.id = id;
    if (known != nullptr) {
        // An earlier request may have had an effect, whatever becomes of this one.
        if (known->state == ReceiptState::sent) ++step.requests.try_emplace(id, 1).first->second;
        if (fresh.after != 0 && known->after != fresh.after) {
            Receipt later = *known;
            later.after = fresh.after;
            change(step, std::move(later));
        }
    } else if (id.empty() || run->logged_bytes + step.unwritten_bytes > bytes_max) {  // I4
        const std::uint64_t since_ms = id.empty() ? 0 : fresh.made_ms;  // no node remembers it
        const Receipt* gap = step.receipts.at({});
        if (gap == nullptr || gap->made_ms > since_ms)
            change(step, {.execution = fresh.execution, .made_ms = since_ms, .code = fresh.code});
        return recalled;
    } else {
        fresh.id = id;
        step.requests[id] = 1;
        change(step, std::move(fresh));
    }
    open_.insert_or_assign(call, OpenCall{run->award, context.key, id, std::move(once.keep)});
    return recalled;
}

Error StepReceipts::stop(Run& run, const std::string& key, const Receipt& call,
                         const Receipt& earlier, const Turn& turn) {
    run.doubt = {key, error_for_doubt(key, call, earlier)};
    if (run.doubt->is_of_other_code()) return run.doubt->error;
    write(run, key, run.steps.at(key),
          here_.here(turn));  // a requeue withdraws the gap before this entry
    const auction::LoggedChoices logged{.life = run.award.epoch.life(), .gap = key};
    workers_.write_log(
        run.award,
        {.position = {}, .entry = logged.entry(wall_ms(turn.now.wall)), .is_progress = false},
        turn.now.boot_time);
    return run.doubt->error;
}

void StepReceipts::change(Step& step, Receipt receipt) {
    if (step.unwritten.empty()) step.unwritten_since = now_.boot_time;
    if (step.unwritten.contains(receipt.id)) {
        const Receipt* before = step.receipts.at(receipt.id);
        if (before != nullptr) step.unwritten_bytes -= before->bytes();
    }
    const bool is_refused = receipt.state == ReceiptState::refused;
    if (!is_refused) step.unwritten_bytes += receipt.bytes();
    if (is_refused && !step.written.contains(receipt.id)) {
        step.unwritten.erase(receipt.id);
    } else {
        step.unwritten.try_emplace(receipt.id, ++changes_);
    }
    if (receipt.state != ReceiptState::sent) step.requests.erase(receipt.id);
    step.receipts.put(std::move(receipt));
}

void StepReceipts::on_answers(const Effects& out, Decoder& decoder) {
    if (open_.empty()) return;
    for (const Answer& answer : out.answers()) {
        const auto call = open_.find(answer.call);
        if (call == open_.end()) continue;
        on_answer(call->second, out.view(answer.body), decoder);
        if (answer.last) open_.erase(call);
    }
}

void StepReceipts::on_answer(const OpenCall& call, ByteView body, Decoder& decoder) {
    const auto run = runs_.find(call.award.task);
    if (run == runs_.end() || run->second.award != call.award) return;
    const auto found = run->second.steps.find(call.step);
    if (found == run->second.steps.end()) return;
    Step& step = found->second;
    const Receipt* known = step.receipts.at(call.id);
    if (known == nullptr || !known->response.empty()) return;
    Receipt receipt = *known;
    Reader in = decoder.parse(body);
    if (in.boolean()) {
        auto kept = call.keep ? call.keep(decoder, body) : copy_of(body);
        receipt.state = kept ? ReceiptState::taken : ReceiptState::refused;
        const bool has_room = run->second.logged_bytes + step.unwritten_bytes < bytes_max / 2;
        const std::size_t most = has_room ? limits::value_bytes : small_response_bytes;
        if (kept && kept->size() <= most && !has_blob_marker(*kept))
            receipt.response = std::move(*kept);
    } else if (const Changed changed = error_from(in).changed; changed == Changed::yes) {
        receipt.state = ReceiptState::taken;
    } else if (changed == Changed::no && receipt.state == ReceiptState::sent &&
               --step.requests.at(call.id) == 0) {
        receipt.state = ReceiptState::refused;
    }
    if (receipt.state != known->state || !receipt.response.empty())
        change(step, std::move(receipt));
}

void StepReceipts::on_call_ended(CallId call) {
    open_.erase(call);
    if (servers_.erase(call) == 0) return;
    for (auto& [task, run] : runs_) {
        for (auto& [key, step] : run.steps) write(run, key, step, {});
    }
}

// ---------------------------------------------------------------------------------------- writing

void StepReceipts::write(Run& run, const std::string& key, Step& step, const Bytes& position) {
    std::map<std::uint64_t, Receipt> ordered;
    for (const auto& [id, order] : std::exchange(step.unwritten, {})) {
        const Receipt* receipt = step.receipts.at(id);
        ordered[order] = receipt != nullptr ? *receipt : Receipt{id, ReceiptState::refused};
        step.written.insert(id);
    }
    step.unwritten_bytes = 0;
    while (!ordered.empty()) {
        LoggedReceipts part{key};
        for (std::size_t bytes = 0; !ordered.empty() && bytes < limits::value_bytes / 4;) {
            part.receipts.push_back(std::move(ordered.extract(ordered.begin()).mapped()));
            bytes += part.receipts.back().bytes();
        }
        auction::LogEntry entry =
            auction::LoggedChoices{.receipts = encoded(part)}.entry(wall_ms(now_.wall));
        run.logged_bytes += entry.whole_bytes();
        workers_.write_log(run.award,
                           {.position = position,
                            .entry = std::move(entry),
                            .is_progress = false,
                            .awaits_disk = true},  // I2
                           now_.boot_time);
    }
}

void StepReceipts::write(const TaskId& task, const Turn& turn) {
    const auto run = runs_.find(task);
    if (run == runs_.end()) return;
    now_ = turn.now;
    for (auto& [key, step] : run->second.steps) {
        if (!step.unwritten.empty()) write(run->second, key, step, here_.here(turn));
    }
}

// A run that reaches its run limit, or whose node leaves, is stopped without a last write.
void StepReceipts::on_tick(const Turn& turn) {
    now_ = turn.now;
    if (runs_.empty() || now_.boot_time < sweeps_at_) return;
    sweeps_at_ = now_.boot_time + receipts_swept_every;
    std::erase_if(runs_, [&](const auto& each) { return !workers_.log_of(each.second.award); });
    for (auto& [task, run] : runs_) {
        const bool ends_soon = is_draining_ || sweeps_at_ + receipts_written_after >= run.until;
        for (auto& [key, step] : run.steps) {
            const bool is_due = now_.boot_time >= step.unwritten_since + receipts_written_after;
            if (!step.unwritten.empty() && (is_due || ends_soon))
                write(run, key, step, here_.here(turn));
        }
    }
}

std::optional<BootTime> StepReceipts::next_deadline() const {
    return runs_.empty() ? std::nullopt : std::optional(sweeps_at_);
}

}  // namespace starling::node
