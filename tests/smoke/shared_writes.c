// A Valgrind tool that counts the writes of workers to shared cache lines. A line is shared from
// the second time that its writer changes: after one change, it may only have been handed over.
// A block can also be handed on twice and then stay, so only RUN_MAX writes in a row count.
// Reads, other threads and the kernel are not counted. Valgrind runs one thread at a time.
//
// Each connection to the control socket ends a period. The tool then prints a stack that wrote the
// busiest line, and "period WORKERS SHARED_WRITES WRITES_TO_BUSIEST_LINE".
#include <asm/unistd.h>
#include <valgrind/pub_tool_debuginfo.h>
#include <valgrind/pub_tool_execontext.h>
#include <valgrind/pub_tool_hashtable.h>
#include <valgrind/pub_tool_libcbase.h>
#include <valgrind/pub_tool_libcfile.h>
#include <valgrind/pub_tool_libcprint.h>
#include <valgrind/pub_tool_mallocfree.h>
#include <valgrind/pub_tool_tooliface.h>

#define LINE_SIZE   64
#define RUN_MAX     128
#define THREADS_MAX 500 // the default of --max-threads

struct line {
    VgHashNode node;
    ThreadId writer;
    UInt writers; // the first, and one for each change
    ULong run;    // writes since the last change
    ULong shared_writes;
    ExeContext *stack;
};

static VgHashTable *lines; // NULL before the first period
static enum {
    ROLE_UNKNOWN,
    ROLE_WORKER,
    ROLE_OTHER
} roles[THREADS_MAX];
static UInt workers;
static ThreadId running;

static void note_write(Addr address)
{
    if (roles[running] != ROLE_WORKER)
        return;
    struct line *line = VG_(HT_lookup)(lines, address / LINE_SIZE);
    if (!line) {
        line = VG_(calloc)("line", 1, sizeof(*line));
        line->node.key = address / LINE_SIZE;
        VG_(HT_add_node)(lines, line);
    }
    line->writers += line->writer != running;
    line->run = line->writer == running ? line->run + 1 : 1;
    line->writer = running;
    if (line->writers > 2 && line->run <= RUN_MAX && line->shared_writes++ == 0)
        line->stack = VG_(record_ExeContext)(running, 0);
}

static void note_thread(ThreadId thread, ULong blocks)
{
    running = thread;
    if (!lines || roles[thread] != ROLE_UNKNOWN)
        return;
    HChar name[32] = "";
    Int fd = VG_(fd_open)("/proc/thread-self/comm", VKI_O_RDONLY, 0);
    VG_(read)(fd, name, sizeof(name) - 1);
    VG_(close)(fd);
    // DPDK names the packet workers.
    Bool is_worker = VG_(strstr)(name, "weir-stream") || VG_(strstr)(name, "-worker");
    roles[thread] = is_worker ? ROLE_WORKER : ROLE_OTHER;
    workers += is_worker;
}

static void end_period(void)
{
    struct line busiest = {0};
    ULong total = 0;
    VG_(HT_ResetIter)(lines);
    for (const struct line *line; (line = VG_(HT_Next)(lines));) {
        total += line->shared_writes;
        if (line->shared_writes > busiest.shared_writes)
            busiest = *line;
    }
    if (busiest.stack)
        VG_(pp_ExeContext)(busiest.stack);
    VG_(printf)("period %u %llu %llu\n", workers, total, busiest.shared_writes);
    VG_(HT_destruct)(lines, VG_(free));
}

static void after_syscall(ThreadId thread, UInt number, UWord *arguments, UInt count, SysRes result)
{
    if (thread != 1 || number != __NR_accept4 || sr_isError(result))
        return;
    if (lines)
        end_period();
    VG_(memset)(roles, 0, sizeof(roles)); // a new thread has had its creator's name
    workers = 0;
    lines = VG_(HT_construct)("lines");
}

static IRExpr *written_address(const IRStmt *statement)
{
    switch (statement->tag) {
    case Ist_Store:
        return statement->Ist.Store.addr;
    case Ist_CAS: // any locked instruction
        return statement->Ist.CAS.details->addr;
    default:
        return NULL;
    }
}

// Each worker adds its first 1,000 latencies of a route or a server to a shared histogram, and
// Valgrind is too slow for a warm-up that long. latencies_test.c shows that these writes end.
static Bool is_early_latency(const IRStmt *statement, Addr instruction)
{
    const HChar *function;
    return statement->tag == Ist_CAS &&
           VG_(get_fnname)(VG_(current_DiEpoch)(), instruction, &function) &&
           VG_(strstr)(function, "count_shared_latency");
}

static IRSB *instrument(VgCallbackClosure *closure, IRSB *block, const VexGuestLayout *layout,
                        const VexGuestExtents *extents, const VexArchInfo *host, IRType guest_word,
                        IRType host_word)
{
    // The TAP driver replaces a NIC here, and keeps the counters of two queues on one line.
    const HChar *library;
    if (VG_(get_objname)(VG_(current_DiEpoch)(), closure->nraddr, &library) &&
        VG_(strstr)(library, "librte_net_tap"))
        return block;
    IRSB *copy = deepCopyIRSBExceptStmts(block);
    Addr instruction = 0;
    for (Int i = 0; i < block->stmts_used; i++) {
        if (block->stmts[i]->tag == Ist_IMark)
            instruction = block->stmts[i]->Ist.IMark.addr;
        IRExpr *address = written_address(block->stmts[i]);
        if (address && !is_early_latency(block->stmts[i], instruction))
            addStmtToIRSB(copy, IRStmt_Dirty(unsafeIRDirty_0_N(0, "note_write", note_write,
                                                               mkIRExprVec_1(address))));
        addStmtToIRSB(copy, block->stmts[i]);
    }
    return copy;
}

// Stands for the callbacks that Valgrind requires and the tool does not need.
static void ignore(void)
{
}

static void init(void)
{
    VG_(details_name)("shared-writes");
    VG_(details_description)("a counter of writes to shared cache lines");
    VG_(details_copyright_author)("Part of Weir's tests");
    VG_(details_bug_reports_to)("Weir");
    VG_(basic_tool_funcs)(ignore, instrument, (void *)ignore);
    VG_(needs_syscall_wrapper)((void *)ignore, after_syscall);
    VG_(track_start_client_code)(note_thread);
}

VG_DETERMINE_INTERFACE_VERSION(init)
