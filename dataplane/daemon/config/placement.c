#include "dataplane/daemon/config/placement.h"

#include <stdio.h>

#include "base/log.h"
#include "base/placement/upgrade.h"

enum error placement_admit_takeover(const struct config *config, uint32_t running,
                                    char why[static ERRBUF_SIZE])
{
    struct placement_objection objection;
    const enum placement_upgrade verdict = placement_check_upgrade(config, running, &objection);
    if (verdict == PLACEMENT_REFUSED)
        return error_explain(why, ERRBUF_SIZE, ERROR_UNSUPPORTED, "%s: %s", objection.problem,
                             objection.remedy);
    if (verdict == PLACEMENT_MOVES)
        log_warning("upgrade moves clients", LOG_STRING("problem", objection.problem),
                    LOG_STRING("remedy", objection.remedy));
    return ERROR_NONE;
}

bool placement_admit_restart(const struct config *config, uint32_t running, const char *path)
{
    struct placement_objection objection;
    const enum placement_upgrade verdict = placement_check_upgrade(config, running, &objection);
    if (verdict != PLACEMENT_KEPT)
        (void)fprintf(stderr, "%s: %s%s\n  %s\n", path,
                      verdict == PLACEMENT_MOVES ? "warning: " : "", objection.problem,
                      objection.remedy);
    return verdict != PLACEMENT_REFUSED;
}
