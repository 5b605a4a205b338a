// Lets a Valgrind tool run the data plane. Valgrind 3.19 lacks openat2(), and stops all threads
// while one waits in io_uring_enter(). Its handler of sched_yield() suits any call: it passes the
// arguments on, and lets other threads run.
#include <asm/unistd.h>
#include <valgrind/pub_tool_basics.h>

void *builtin_handler(UInt number) __asm__("__real_vgModuleLocal_get_linux_syscall_entry");
void *find_handler(UInt number) __asm__("__wrap_vgModuleLocal_get_linux_syscall_entry");
void *find_handler(UInt number)
{
    Bool passes =
        number == __NR_io_uring_enter || number == __NR_io_uring_register || number == __NR_openat2;
    return builtin_handler(passes ? __NR_sched_yield : number);
}
