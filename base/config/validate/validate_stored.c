// Checks where references to files in the cluster appear.
#include "base/config/edit/stored.h"
#include "base/config/files.h"
#include "base/config/validate/validate_priv.h"

static void check_file(void *context, const struct config_file *file)
{
    struct reader *reader = context;
    if (!config_stored_name(file->path))
        return;
    const struct tree_node *node = validate_node_of(reader, file->value, file->record);
    if (!config_file_is_input(file))
        complain(reader, node,
                 "this key cannot use a file in the cluster\nwrite an absolute path; store:// is "
                 "for files that Weir only reads");
    else if (!reader->accepts_masks) // the text is for a data plane
        complain(reader, node,
                 "only a control plane can supply a file from the cluster\nuse `weirctl config "
                 "check FILE` and `weirctl config commit FILE`, or write an absolute path");
}

void validate_stored(struct reader *reader)
{
    if (reader->problems->count == 0)
        config_files_visit(reader->config, check_file, reader);
}
