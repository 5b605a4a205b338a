// On a local connection, the log replaces a compressed batch that cannot be decoded by
// placeholders: records without a key or a value that have this header. weirctl reports them and
// continues.
#pragma once

#define RECORD_PLACEHOLDER_HEADER "weir-undecodable"
