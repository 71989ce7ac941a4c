/* The part of RE2's C++ interface that Flotilla needs, as C functions. RE2 has no C interface
 * of its own. This header is compiled as both C and C++, so it includes none of ours. */
#ifndef FLOTILLA_REGEX_RE2_SHIM_H
#define FLOTILLA_REGEX_RE2_SHIM_H

#include <stdbool.h>
#include <stddef.h>

#ifdef __cplusplus
extern "C" {
#endif

struct re2_shim;

/* Never NULL; check re2_shim_error. `memory_bytes` bounds the program and its state cache. */
struct re2_shim *re2_shim_new(const char *pattern, size_t size_bytes, size_t memory_bytes);
void re2_shim_free(struct re2_shim *re);
/* NULL if the pattern compiled. Otherwise the reason, which quotes the pattern's raw bytes and is
 * valid until re2_shim_free. */
const char *re2_shim_error(const struct re2_shim *re);
/* The number of instructions in the compiled program. */
size_t re2_shim_program_size(const struct re2_shim *re);
bool re2_shim_full_match(const struct re2_shim *re, const char *text, size_t size_bytes);
/* Whether the pattern matches anywhere in the text. */
bool re2_shim_partial_match(const struct re2_shim *re, const char *text, size_t size_bytes);

#ifdef __cplusplus
}
#endif

#endif
