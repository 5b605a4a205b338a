// `weir-dataplane --explain`, which `weirctl explain` runs.
#pragma once

// `request` is a JSON object: `url`, and optionally `method`, `headers`, `client` and `listener`.
// Prints the result of docs/reference/weirctl-json.md, or an object with `error` and `remedy`.
// Returns the exit status.
int explain_request(const char *config_path, const char *node, const char *request);
