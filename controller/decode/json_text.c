#include "controller/decode/json_text.h"

#include "common/base/assert.h"
#include "common/base/json_scan.h"
#include "controller/decode/limits.h"

bool json_text_compact(struct slice text, struct printer *out, struct err *err)
{
    struct json_scan scan = { .depth_max = DECODE_DEPTH_MAX,
                              .out = malloc(text.n + 1),
                              .unescapes = true };
    ASSERT(scan.out != NULL);
    enum json_verdict verdict = json_scan(text, &scan);
    if (verdict == JSON_VALID)
        print_raw(out, scan.compact);
    else if (verdict == JSON_TOO_DEEP)
        err_set(err, "the JSON nests deeper than %d levels", DECODE_DEPTH_MAX);
    else if (verdict == JSON_TRUNCATED)
        err_set(err, "not valid JSON: it ends too early");
    else
        err_set(err, "not valid JSON: unexpected character at byte %zu", scan.position);
    free(scan.out);
    return verdict == JSON_VALID && printer_check(out, err);
}

struct slice json_unescape(struct slice text, struct printer *scratch)
{
    if (!slice_contains(text, '\\')) return text;
    printer_reset(scratch, text.n);
    return json_scan_unescape(text, printer_extend(scratch, text.n));
}
