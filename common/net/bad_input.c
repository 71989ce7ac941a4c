#include "common/net/bad_input.h"

#include "proto/gen/api.h"
#include "proto/header.h"

enum { ALTER_USER_SCRAM_CREDENTIALS = 51, SIGNATURE_BYTES = 4 };

const char *bad_input_looks_like(struct slice first_bytes)
{
    static const struct {
        const char *begin, *what;
    } known[] = {
        { "GET ", "this looks like HTTP" },
        { "HEAD", "this looks like HTTP" },
        { "POST", "this looks like HTTP" },
        { "PUT ", "this looks like HTTP" },
        { "DELE", "this looks like HTTP" },
        { "OPTI", "this looks like HTTP" },
        { "PATC", "this looks like HTTP" },
        { "CONN", "this looks like HTTP" },
        { "TRAC", "this looks like HTTP" },
        { "PRI ", "this looks like HTTP/2" },
        { "HTTP", "this looks like an HTTP response" },
        { "SSH-", "this looks like SSH" },
        { "\x16\x03", "this looks like a TLS hello" },
        { "\x15\x03", "this looks like a TLS alert" },
    };
    for (size_t i = 0; i < sizeof known / sizeof known[0]; i++) {
        size_t n = strlen(known[i].begin);
        if (first_bytes.n >= n && memcmp(first_bytes.at, known[i].begin, n) == 0)
            return known[i].what;
    }
    return NULL;
}

static bool is_credential_key(int16_t api_key)
{
    return api_key == API_SASL_AUTHENTICATE || api_key == ALTER_USER_SCRAM_CREDENTIALS ||
           api_key == API_FORWARD;
}

bool bad_input_may_be_secret(struct slice first_bytes)
{
    struct reader bare = reader_of(first_bytes), framed = bare;
    (void)read_int32(&framed);
    return is_credential_key(read_int16(&bare)) || is_credential_key(read_int16(&framed));
}

struct slice bad_input_harmless_part(struct slice first_bytes)
{
    bool is_foreign = first_bytes.n >= SIGNATURE_BYTES && bad_input_looks_like(first_bytes) != NULL;
    return is_foreign ? slice_of(first_bytes.at, SIGNATURE_BYTES) : slice_of("", 0);
}

void bad_input_trace(struct trace_ration *ration, struct env *env, const char *listener,
                     const char *peer, const char *what, struct slice first_bytes)
{
    char escaped[TRACE_ESCAPED_SIZE], left_out[TRACE_LEFT_OUT_SIZE];
    const char *like = bad_input_looks_like(first_bytes);
    if (!trace_ration_take(ration, env_now_us(env), left_out)) return;
    TRACE_WARN(
        env->trace,
        "connection closed after bad input listener=%s peer=%s reason=\"%s%s%s%s\" first_bytes=%s%s",
        listener, peer, what, like == NULL ? "" : " (", like == NULL ? "" : like,
        like == NULL ? "" : ")", trace_escape(first_bytes, escaped), left_out);
}
