#include "controlplane/daemon/node/trial.h"

#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "controlplane/daemon/node/authorship.h"

static void begin(struct commit_node *self, struct plane_file *file, uint64_t trial_ms)
{
    if (self->trial_ms == 0) { // else it has missed how the last one ended
        plane_file_step(file, PLANE_FILE_BEGIN_TRIAL);
        self->before = self->runs;
    }
    self->trial_ms = trial_ms;
    self->stays = false;
}

void trial_end(struct commit_node *self, struct plane_file *file)
{
    plane_file_step(file, PLANE_FILE_END_TRIAL);
    self->trial_ms = self->before = 0;
    self->stays = true;
}

void trial_enter_revision(struct commit_node *self, struct plane_file *file,
                          const struct commit *commit, uint64_t revision)
{
    uint64_t trial_ms = commit_trial_ms(commit, revision);
    if (trial_ms > 0 && revision > self->runs)
        begin(self, file, trial_ms);
    else
        trial_end(self, file);
    self->runs = revision;
}

bool trial_is_undone_by(const struct commit_node *self, const struct commit *commit,
                        uint64_t revision)
{
    return self->trial_ms > 0 && !self->stays &&
           (revision == self->before || commit_undoes(commit, revision, self->runs));
}

char *trial_install_confirmed(struct plane_file *file, int write_error, size_t *size)
{
    char *text = plane_file_read_confirmed(file, size);
    if (text)
        authorship_claim(file, span_of(text, *size), span_of(text, *size));
    if (!text || authorship_replace(file, PLANE_FILE_UNDO_TRIAL) != 0) {
        free(text);
        return NULL;
    }
    log_warning("cannot write the data plane's file; returning to the confirmed one",
                LOG_STRING("why", strerror(write_error)));
    plane_file_step(file, PLANE_FILE_FLUSH);
    return text;
}
