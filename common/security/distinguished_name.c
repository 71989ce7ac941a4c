#include "common/security/distinguished_name.h"

#include <ctype.h>
#include <openssl/err.h>
#include <openssl/x509.h>
#include <stdio.h>
#include <strings.h>

#include "common/base/assert.h"
#include "common/base/hex.h"

enum spelling { SPELLING_JAVA, SPELLING_OPENSSL };
enum { OID_TEXT_SIZE = 80 };

/* The attributes for which Java has a keyword. It writes all others as OID=#DER. */
static const struct {
    int nid;
    const char *keyword;
} keywords[] = {
    { NID_commonName, "CN" },        { NID_countryName, "C" },
    { NID_localityName, "L" },       { NID_stateOrProvinceName, "ST" },
    { NID_organizationName, "O" },   { NID_organizationalUnitName, "OU" },
    { NID_streetAddress, "STREET" }, { NID_domainComponent, "DC" },
    { NID_userId, "UID" },
};

enum { KEYWORDS = sizeof keywords / sizeof *keywords };

struct name_writer {
    char *at;
    size_t n, n_max;
    bool has_failed;
};

static void put(struct name_writer *w, struct slice bytes)
{
    if (bytes.n > w->n_max - w->n) w->has_failed = true;
    if (w->has_failed || bytes.n == 0) return;
    memcpy(w->at + w->n, bytes.at, bytes.n);
    w->n += bytes.n;
}

static void put_text(struct name_writer *w, const char *text)
{
    put(w, slice_of_text(text));
}

static struct slice result_of(const struct name_writer *w)
{
    return w->has_failed ? SLICE_NULL : slice_of(w->at, w->n);
}

static void put_der(struct name_writer *w, const ASN1_STRING *value, enum spelling spelling)
{
    const char *digits = spelling == SPELLING_JAVA ? "0123456789abcdef" : "0123456789ABCDEF";
    uint8_t *der = NULL;
    int n = i2d_ASN1_PRINTABLE(value, &der);
    w->has_failed |= n <= 0;
    put_text(w, "#");
    for (int i = 0; i < n; i++)
        put(w, slice_of((const char[]){ digits[der[i] >> 4], digits[der[i] & 15] }, 2));
    OPENSSL_free(der);
}

static void put_escaped(struct name_writer *w, struct slice value, enum spelling spelling)
{
    const char *special = spelling == SPELLING_JAVA ? ",+<>;\"\\=#" : ",+<>;\"\\";
    size_t first = 0, end = value.n; /* of the part between leading and trailing spaces */
    while (first < end && value.at[first] == ' ') first++;
    while (end > first && value.at[end - 1] == ' ') end--;
    for (size_t i = 0; i < value.n; i++) {
        uint8_t c = value.at[i];
        bool is_escaped = c != '\0' && strchr(special, c) != NULL;
        if (spelling == SPELLING_JAVA)
            is_escaped |= i < first || i >= end;
        else
            is_escaped |= i == value.n - 1 ? c == ' ' : i == 0 && (c == ' ' || c == '#');
        if (is_escaped) put_text(w, "\\");
        put(w, slice_of(value.at + i, 1));
    }
}

static bool is_text(const ASN1_STRING *value, enum spelling spelling)
{
    unsigned long types = B_ASN1_PRINTABLESTRING | B_ASN1_T61STRING | B_ASN1_IA5STRING |
                          B_ASN1_BMPSTRING | B_ASN1_UTF8STRING;
    if (spelling == SPELLING_OPENSSL) types |= B_ASN1_NUMERICSTRING | B_ASN1_UNIVERSALSTRING;
    return (ASN1_tag2bit(ASN1_STRING_type(value)) & types) != 0;
}

static const char *keyword_of(int nid, enum spelling spelling)
{
    if (spelling == SPELLING_OPENSSL) return nid != NID_undef ? OBJ_nid2sn(nid) : NULL;
    for (size_t i = 0; i < KEYWORDS; i++)
        if (keywords[i].nid == nid) return keywords[i].keyword;
    return NULL;
}

static void put_attribute(struct name_writer *w, const ASN1_OBJECT *type, const ASN1_STRING *value,
                          enum spelling spelling)
{
    const char *keyword = keyword_of(OBJ_obj2nid(type), spelling);
    char oid[OID_TEXT_SIZE] = "";
    if (keyword == NULL) {
        int n = OBJ_obj2txt(oid, sizeof oid, type, 1);
        w->has_failed |= n <= 0 || n >= OID_TEXT_SIZE;
    }
    put_text(w, keyword != NULL ? keyword : oid);
    put_text(w, "=");
    if (keyword == NULL || !is_text(value, spelling)) {
        put_der(w, value, spelling);
        return;
    }
    uint8_t *utf8 = NULL;
    int n = ASN1_STRING_to_UTF8(&utf8, value);
    w->has_failed |= n < 0;
    if (n > 0) put_escaped(w, slice_of(utf8, (size_t)n), spelling);
    OPENSSL_free(utf8);
}

static int rdn_of(const X509_NAME *subject, int i)
{
    return X509_NAME_ENTRY_set(X509_NAME_get_entry(subject, i));
}

/* The RDNs are written last to first, but the values within one RDN first to last. */
static struct slice spell(const X509_NAME *subject, enum spelling spelling, char *out)
{
    struct name_writer w = { .n_max = PRINCIPAL_NAME_MAX };
    w.at = out;
    for (int end = X509_NAME_entry_count(subject), first; end > 0; end = first) {
        first = end - 1;
        while (first > 0 && rdn_of(subject, first - 1) == rdn_of(subject, first)) first--;
        for (int i = first; i < end; i++) {
            const X509_NAME_ENTRY *entry = X509_NAME_get_entry(subject, i);
            if (w.n > 0) put_text(&w, i == first ? "," : "+");
            put_attribute(&w, X509_NAME_ENTRY_get_object(entry), X509_NAME_ENTRY_get_data(entry),
                          spelling);
        }
    }
    return result_of(&w);
}

struct slice distinguished_name_of(const X509_NAME *subject, char out[PRINCIPAL_TEXT_SIZE])
{
    struct slice name = spell(subject, SPELLING_JAVA, out);
    return slice_is_null(name) ? spell(subject, SPELLING_OPENSSL, out) : name;
}

/* ---- from Java's spelling to the former one ---- */

/* Takes the text before the first `separator` that is not escaped, and drops the separator. */
static struct slice take_until(struct slice *rest, char separator)
{
    size_t n = 0;
    while (n < rest->n && rest->at[n] != (uint8_t)separator)
        n += rest->at[n] == '\\' && n + 1 < rest->n ? 2 : 1;
    struct slice taken = slice_of(rest->at, n);
    n += n < rest->n;
    *rest = slice_of(rest->at + n, rest->n - n);
    return taken;
}

/* Both parsers return NULL for malformed text. */
static ASN1_OBJECT *parse_type(struct slice text)
{
    char oid[OID_TEXT_SIZE];
    for (size_t i = 0; i < KEYWORDS; i++)
        if (slice_equal_text(text, keywords[i].keyword)) return OBJ_nid2obj(keywords[i].nid);
    return slice_to_text(text, oid, sizeof oid) && isdigit((unsigned char)oid[0])
               ? OBJ_txt2obj(oid, 1)
               : NULL;
}

static ASN1_STRING *parse_value(struct slice text)
{
    uint8_t bytes[2 * PRINCIPAL_TEXT_SIZE];
    size_t n = 0;
    ASSERT(text.n <= sizeof bytes);
    if (text.n > 0 && text.at[0] == '#') {
        const uint8_t *der = bytes;
        if (!hex_decode(slice_after(text, 1), bytes)) return NULL;
        return d2i_ASN1_PRINTABLE(NULL, &der, (long)(text.n / 2));
    }
    for (size_t i = 0; i < text.n; i++) {
        i += text.at[i] == '\\';
        if (i == text.n) return NULL;
        bytes[n++] = text.at[i];
    }
    ASN1_STRING *value = ASN1_STRING_type_new(V_ASN1_UTF8STRING);
    ASSERT(value != NULL && ASN1_STRING_set(value, bytes, (int)n) == 1);
    return value;
}

/* Every authorization asks, so an ordinary name must cost next to nothing. */
static bool may_differ(struct slice name)
{
    return name.n > 0 && name.n < PRINCIPAL_TEXT_SIZE && memchr(name.at, '=', name.n) != NULL &&
           (memchr(name.at, '#', name.n) != NULL || memchr(name.at, '\\', name.n) != NULL ||
            memmem(name.at, name.n, "STREET=", strlen("STREET=")) != NULL);
}

struct slice distinguished_name_former(struct slice name, char out[PRINCIPAL_TEXT_SIZE])
{
    static const char prefix[] = "User:";
    if (!may_differ(name)) return SLICE_NULL;
    size_t prefix_n = name.n >= strlen(prefix) && memcmp(name.at, prefix, strlen(prefix)) == 0
                          ? strlen(prefix)
                          : 0;
    char again[PRINCIPAL_TEXT_SIZE];
    struct name_writer former = { .n_max = prefix_n + PRINCIPAL_NAME_MAX };
    struct name_writer java = { .at = again, .n_max = PRINCIPAL_NAME_MAX };
    struct slice subject = slice_of(name.at + prefix_n, name.n - prefix_n);
    former.at = out;
    put(&former, slice_of(name.at, prefix_n));
    for (struct slice rest = subject; rest.n > 0 && !java.has_failed;) {
        struct slice attribute = take_until(&rest, ',');
        ASN1_OBJECT *type = parse_type(take_until(&attribute, '='));
        ASN1_STRING *value = parse_value(attribute);
        java.has_failed = type == NULL || value == NULL;
        if (!java.has_failed) {
            put_attribute(&former, type, value, SPELLING_OPENSSL);
            put_attribute(&java, type, value, SPELLING_JAVA);
            put_text(&former, rest.n > 0 ? "," : "");
            put_text(&java, rest.n > 0 ? "," : "");
        }
        ASN1_OBJECT_free(type);
        ASN1_STRING_free(value);
    }
    if (java.has_failed || former.has_failed) ERR_clear_error();
    /* Otherwise a user could gain the rights of CN=a under another name, such as 2.5.4.3=#0c0161. */
    if (!slice_equal(result_of(&java), subject)) return SLICE_NULL;
    return slice_equal(result_of(&former), name) ? SLICE_NULL : result_of(&former);
}

/* ---- any spelling ---- */

bool distinguished_name_open(struct distinguished_name_reader *r, struct slice name)
{
    if (name.n == 0 || name.n > sizeof r->bytes || memchr(name.at, '=', name.n) == NULL)
        return false;
    /* OpenSSL, curl and keytool print a label first. */
    static const char *const labels[] = { "subject=", "subject:", "Subject:", "Owner:" };
    for (size_t i = 0; i < sizeof labels / sizeof *labels; i++)
        (void)slice_take_prefix(&name, labels[i]);
    while (slice_take_prefix(&name, " ")) continue;
    r->separators = slice_take_prefix(&name, "/") ? "/+" : ",;+";
    r->rest = name;
    return true;
}

/* OpenSSL's short name for an attribute. Java and Windows have some keywords of their own. */
static struct slice usual_type(struct slice text)
{
    static const char *const others[][2] = {
        { "E", "emailAddress" }, { "EMAIL", "emailAddress" }, { "S", "ST" },
        { "T", "title" },        { "SURNAME", "SN" },         { "GIVENNAME", "GN" },
        { "G", "GN" },           { "DNQ", "dnQualifier" },
    };
    char type[OID_TEXT_SIZE];
    while (slice_take_prefix(&text, " ") || slice_take_prefix(&text, "OID.")) continue;
    while (text.n > 0 && text.at[text.n - 1] == ' ') text.n--;
    if (!slice_to_text(text, type, sizeof type)) return text;
    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        if (strcasecmp(type, others[i][0]) == 0) return slice_of_text(others[i][1]);
    if (text.n <= strlen("UID")) return text;
    int nid = OBJ_txt2nid(type);
    if (nid == NID_undef) ERR_clear_error();
    return nid != NID_undef ? slice_of_text(OBJ_nid2sn(nid)) : text;
}

/* Takes a value and its separator, and returns the value without quotes and escapes. */
static struct slice take_value(struct distinguished_name_reader *r)
{
    const uint8_t *at = r->rest.at, *end = at + r->rest.n;
    size_t n = 0;
    for (bool is_quoted = false; at < end && (is_quoted || strchr(r->separators, *at) == NULL);) {
        uint8_t c = *at++;
        bool is_escape = c == '\\' && at < end;
        if (is_escape && end - at > 2 && *at == 'x') at++;
        if (is_escape && end - at >= 2 && hex_byte(at) >= 0) {
            r->bytes[n++] = (uint8_t)hex_byte(at);
            at += 2;
        } else if (c == '"') {
            is_quoted = !is_quoted;
        } else {
            r->bytes[n++] = is_escape ? *at++ : c;
        }
    }
    at += at < end;
    r->rest = slice_of(at, (size_t)(end - at));
    return slice_of(r->bytes, n);
}

/* A value that is not text stays in hexadecimal. */
static void decode_value(struct distinguished_name_reader *r)
{
    ASN1_STRING *der = parse_value(r->value);
    uint8_t *utf8 = NULL;
    int n = der != NULL ? ASN1_STRING_to_UTF8(&utf8, der) : -1;
    if (n < 0) ERR_clear_error();
    if (n > 0 && (size_t)n <= sizeof r->bytes)
        r->value = slice_of(memcpy(r->bytes, utf8, (size_t)n), (size_t)n);
    OPENSSL_free(utf8);
    ASN1_STRING_free(der);
}

bool distinguished_name_next(struct distinguished_name_reader *r)
{
    if (r->rest.n == 0) return false;
    r->type = usual_type(take_until(&r->rest, '='));
    r->is_common_name = r->type.n == 2 && strncasecmp((const char *)r->type.at, "CN", 2) == 0;
    while (slice_take_prefix(&r->rest, " ")) continue;
    bool is_der = r->rest.n > 0 && r->rest.at[0] == '#';
    r->value = take_value(r);
    if (is_der) decode_value(r);
    return true;
}
