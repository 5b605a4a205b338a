// A Valgrind tool that counts the user-space instructions of all threads. It prints the address of
// its counter, which proxying/counting.py reads while the program runs. Valgrind runs one thread at
// a time, so the counter needs no lock.
#include <valgrind/pub_tool_libcprint.h>
#include <valgrind/pub_tool_options.h>
#include <valgrind/pub_tool_tooliface.h>

static ULong instructions;

static void add_to_counter(IRSB *block, ULong count)
{
    const HWord address = (HWord)&instructions;
    const IRTemp before = newIRTemp(block->tyenv, Ity_I64);
    const IRTemp after = newIRTemp(block->tyenv, Ity_I64);
    IRExpr *sum = IRExpr_Binop(Iop_Add64, IRExpr_RdTmp(before), IRExpr_Const(IRConst_U64(count)));
    addStmtToIRSB(block,
                  IRStmt_WrTmp(before, IRExpr_Load(Iend_LE, Ity_I64, mkIRExpr_HWord(address))));
    addStmtToIRSB(block, IRStmt_WrTmp(after, sum));
    addStmtToIRSB(block, IRStmt_Store(Iend_LE, mkIRExpr_HWord(address), IRExpr_RdTmp(after)));
}

static IRSB *instrument(VgCallbackClosure *closure, IRSB *block, const VexGuestLayout *layout,
                        const VexGuestExtents *extents, const VexArchInfo *host, IRType guest_word,
                        IRType host_word)
{
    IRSB *copy = deepCopyIRSBExceptStmts(block);
    ULong count = 0;
    for (Int i = 0; i < block->stmts_used; i++) {
        count += block->stmts[i]->tag == Ist_IMark;
        if (block->stmts[i]->tag == Ist_Exit && count > 0) {
            add_to_counter(copy, count);
            count = 0;
        }
        addStmtToIRSB(copy, block->stmts[i]);
    }
    add_to_counter(copy, count);
    return copy;
}

static void start(void)
{
    // A merged branch would count instructions that did not run.
    VG_(clo_vex_control).guest_chase = False;
    VG_(printf)("instruction counter at %p\n", &instructions);
}

static void finish(Int status)
{
}

static void init(void)
{
    VG_(details_name)("instructions");
    VG_(details_description)("a counter of instructions");
    VG_(details_copyright_author)("Part of Weir's benchmarks");
    VG_(details_bug_reports_to)("Weir");
    VG_(basic_tool_funcs)(start, instrument, finish);
}

VG_DETERMINE_INTERFACE_VERSION(init)
