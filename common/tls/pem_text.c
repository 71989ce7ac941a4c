#include "common/tls/pem_text.h"

#include <ctype.h>

static const char BEGIN[] = "-----BEGIN ", END[] = "-----END ", DASHES[] = "-----";

/* text.n if it does not occur. */
static size_t position_of(struct slice text, const char *part)
{
    const uint8_t *found = text.n > 0 ? memmem(text.at, text.n, part, strlen(part)) : NULL;
    return found != NULL ? (size_t)(found - text.at) : text.n;
}

/* Moves to the next five dashes, and returns the text from there on. */
static struct slice seek_dashes(struct pem_scanner *s)
{
    size_t end = s->position + position_of(slice_after(s->text, s->position), DASHES);
    for (; s->position < end; s->position++) {
        uint8_t c = s->text.at[s->position];
        s->newlines += c == '\n';
        s->is_in_comment = c != '\n' && (s->is_in_comment || (c == '#' && !s->has_text_on_line));
        s->has_text_on_line = c != '\n' && (s->has_text_on_line || !isspace(c));
    }
    return slice_after(s->text, s->position);
}

/* Moves past "-----BEGIN LABEL-----" or its END, and returns the label. */
static struct slice take_boundary(struct pem_scanner *s, const char *opening)
{
    size_t start = s->position += strlen(opening);
    s->has_text_on_line = true;
    bool is_closed = seek_dashes(s).n > 0;
    struct slice label = slice_of(s->text.at + start, s->position - start);
    if (is_closed) s->position += strlen(DASHES);
    return is_closed ? label : SLICE_NULL;
}

static enum status take_block(struct pem_scanner *s, struct pem_block *out, struct err *err)
{
    out->line = s->newlines + 1;
    out->label = take_boundary(s, BEGIN);
    size_t start = s->position;
    bool has_end = slice_has_prefix(seek_dashes(s), END);
    out->body = slice_of(s->text.at + start, s->position - start);
    if (has_end && slice_equal(take_boundary(s, END), out->label)) return STATUS_OK;
    err_set(err, "the PEM block that begins at line %zu has no matching END line", out->line);
    return STATUS_MALFORMED;
}

enum status pem_next_block(struct pem_scanner *s, struct pem_block *out, struct err *err)
{
    bool has_skipped_begin = false;
    for (struct slice rest; (rest = seek_dashes(s)).n > 0; s->position++) {
        if (slice_has_prefix(rest, BEGIN)) {
            if (!s->is_in_comment) return take_block(s, out, err);
            has_skipped_begin = true;
        } else if (slice_has_prefix(rest, END) && !s->is_in_comment && !has_skipped_begin) {
            err_set(err, "the PEM block that ends at line %zu has no BEGIN line", s->newlines + 1);
            return STATUS_MALFORMED;
        }
    }
    return STATUS_NOT_FOUND;
}

/* The length of what separates two lines of base64 at the start of `text`, or 0. */
static size_t separator_bytes(struct slice text)
{
    if (slice_has_prefix(text, "\\n") || slice_has_prefix(text, "\\r")) return 2;
    if (slice_has_prefix(text, "\xc2\xa0")) return 2; /* a no-break space, copied from a web page */
    return isspace(text.at[0]) || text.at[0] == '\\' ? 1 : 0;
}

size_t pem_block_decode(const struct pem_block *block, uint8_t *out)
{
    static const char alphabet[] =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    size_t n = 0;
    unsigned bits = 0, bits_n = 0;
    bool is_padded = false;
    for (size_t i = 0; i < block->body.n;) {
        size_t skipped = separator_bytes(slice_after(block->body, i));
        uint8_t c = block->body.at[i];
        i += skipped > 0 ? skipped : 1;
        is_padded |= c == '=';
        if (skipped > 0 || c == '=') continue;
        const char *digit = c != '\0' ? strchr(alphabet, c) : NULL;
        if (digit == NULL || is_padded) return 0;
        bits = (bits << 6 | (unsigned)(digit - alphabet)) & 0xffff;
        bits_n += 6;
        if (bits_n < 8) continue;
        bits_n -= 8;
        out[n++] = (uint8_t)(bits >> bits_n);
    }
    return n;
}
