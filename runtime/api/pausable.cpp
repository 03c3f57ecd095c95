// The stack on which STARLING_AWAIT evaluates an operand for GCC 12 (starling/co_gcc12.hpp).
#include <starling/co_gcc12.hpp>

#include <sys/mman.h>
#include <ucontext.h>

#include <atomic>
#include <exception>
#include <new>

// These are null unless the program has AddressSanitizer, which the library need not have.
// NOLINTBEGIN(bugprone-reserved-identifier,readability-identifier-naming)
extern "C" {
[[gnu::weak]] void __sanitizer_start_switch_fiber(void** saved, const void* bottom,
                                                  std::size_t size);
[[gnu::weak]] void __sanitizer_finish_switch_fiber(void* saved, const void** bottom,
                                                   std::size_t* size);
}

// NOLINTEND(bugprone-reserved-identifier,readability-identifier-naming)

namespace starling::detail {
namespace {

class PausableRun {
public:
    PausableRun() {
        if (memory_ != nullptr) return;
        memory_ = mmap(nullptr, bytes, PROT_READ | PROT_WRITE,
                       MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_STACK, -1, 0);
        if (memory_ == MAP_FAILED) throw std::bad_alloc();
        // The stack works without these, so it is still used if the process has too many mappings.
        madvise(memory_, bytes, MADV_NOHUGEPAGE);
        mprotect(memory_, guard_bytes, PROT_NONE);
    }

    PausableRun(const PausableRun&) = delete;
    PausableRun& operator=(const PausableRun&) = delete;

    ~PausableRun() {
        if (is_paused_) enter();
        if (void* other = spare_memory.exchange(memory_)) munmap(other, bytes);
    }

    // Returns whether the function has paused.
    bool start(const Pausable& function) {
        function_ = function;
        getcontext(&inner_);
        inner_.uc_stack.ss_sp = memory_;
        inner_.uc_stack.ss_size = bytes;
        inner_.uc_link = &outer_;
        makecontext(&inner_, &begin, 0);
        starting = this;
        enter();
        if (thrown_) std::rethrow_exception(thrown_);
        return is_paused_;
    }

private:
    // As much as a thread has. Only the pages that the function touches take memory.
    static constexpr std::size_t bytes = std::size_t{8} << 20U;
    static constexpr std::size_t guard_bytes = std::size_t{64} << 10U;
    static inline std::atomic<void*> spare_memory{nullptr};
    static inline thread_local PausableRun* starting = nullptr;

    // The sanitizer frees its data of this stack before the function returns.
    [[gnu::no_sanitize_address]] static void begin() {
        PausableRun& self = *starting;
        self.arrive_inside(nullptr);
        self.call_function();
        if (__sanitizer_start_switch_fiber != nullptr)
            __sanitizer_start_switch_fiber(nullptr, self.outer_bottom_, self.outer_size_);
    }

    void call_function() noexcept {
        try {
            function_([this] { pause(); });
        } catch (...) {
            thrown_ = std::current_exception();
        }
    }

    void enter() {
        void* saved = nullptr;
        jump(outer_, inner_, &saved, memory_, bytes);
        if (__sanitizer_finish_switch_fiber != nullptr)
            __sanitizer_finish_switch_fiber(saved, nullptr, nullptr);
    }

    void pause() {
        is_paused_ = true;
        void* saved = nullptr;
        jump(inner_, outer_, &saved, outer_bottom_, outer_size_);
        arrive_inside(saved);
    }

    void arrive_inside(void* saved) {
        if (__sanitizer_finish_switch_fiber != nullptr)
            __sanitizer_finish_switch_fiber(saved, &outer_bottom_, &outer_size_);
    }

    // The same as swapcontext, of which AddressSanitizer warns although it is told of each switch.
    [[gnu::noinline]] static void jump(ucontext_t& from, const ucontext_t& to, void** saved,
                                       const void* bottom, std::size_t size) {
        volatile bool has_left = false;
        getcontext(&from);
        if (has_left) return;
        has_left = true;  // NOLINT(clang-analyzer-deadcode.DeadStores): getcontext returns twice
        if (__sanitizer_start_switch_fiber != nullptr)
            __sanitizer_start_switch_fiber(saved, bottom, size);
        setcontext(&to);
    }

    void* memory_ = spare_memory.exchange(nullptr);
    Pausable function_;
    bool is_paused_ = false;
    std::exception_ptr thrown_;
    ucontext_t inner_{};
    ucontext_t outer_{};
    const void* outer_bottom_ = nullptr;
    std::size_t outer_size_ = 0;
};

}  // namespace

std::shared_ptr<void> run_pausable(const Pausable& function) {
    const auto run = std::make_shared<PausableRun>();
    return run->start(function) ? run : nullptr;
}

}  // namespace starling::detail
