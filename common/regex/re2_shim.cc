#include "common/regex/re2_shim.h"

#include <re2/re2.h>

struct re2_shim : RE2 {
    using RE2::RE2;
};

re2_shim *re2_shim_new(const char *pattern, size_t size_bytes, size_t memory_bytes)
{
    RE2::Options options;
    options.set_log_errors(false); /* RE2 would write the client's pattern to stderr */
    options.set_never_capture(true);
    options.set_max_mem(static_cast<int64_t>(memory_bytes));
    return new re2_shim(re2::StringPiece(pattern, size_bytes), options);
}

void re2_shim_free(re2_shim *re)
{
    delete re;
}

const char *re2_shim_error(const re2_shim *re)
{
    return re->ok() ? nullptr : re->error().c_str();
}

size_t re2_shim_program_size(const re2_shim *re)
{
    return static_cast<size_t>(re->ProgramSize());
}

bool re2_shim_full_match(const re2_shim *re, const char *text, size_t size_bytes)
{
    return RE2::FullMatch(re2::StringPiece(text, size_bytes), *re);
}

bool re2_shim_partial_match(const re2_shim *re, const char *text, size_t size_bytes)
{
    return RE2::PartialMatch(re2::StringPiece(text, size_bytes), *re);
}
