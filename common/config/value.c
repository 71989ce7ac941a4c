#include "common/config/value.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "common/base/assert.h"
#include "common/base/utf8.h"
#include "common/config/list.h"
#include "common/config/quantity.h"

static bool refuse(const char **why, const char *text)
{
    *why = text;
    return false;
}

/* ---- numbers -------------------------------------------------------------------------------- */

static enum quantity_kind kind_of(const struct config_option *o)
{
    if (o->type == CONFIG_INT) return QUANTITY_COUNT;
    if (o->type == CONFIG_BYTES) return QUANTITY_BYTES;
    return o->plain_ms ? QUANTITY_DURATION_MS : QUANTITY_DURATION;
}

static bool number_parse(const struct config_option *o, struct slice text, int64_t *out,
                         const char **why)
{
    bool is_negative = text.n > 0 && text.at[0] == '-';
    if (o->or_minus_one && slice_equal_text(text, "-1")) {
        *out = -1;
        return true;
    }
    if (is_negative) text = slice_of(text.at + 1, text.n - 1);
    if (!quantity_parse(kind_of(o), text, out, why)) return false;
    if (is_negative) *out = -*out;
    return (*out >= o->min && *out <= o->max) || refuse(why, "is out of range");
}

static void quantity_text(const struct config_option *o, int64_t value, char *out, size_t size)
{
    quantity_format(kind_of(o), value, out, size);
}

/* ---- words ---------------------------------------------------------------------------------- */

/* The index of `text` among `words`, ignoring case, or -1. */
static int word_index(const char *const *words, struct slice text)
{
    for (int i = 0; words[i] != NULL; i++)
        if (strlen(words[i]) == text.n && strncasecmp(words[i], (const char *)text.at, text.n) == 0)
            return i;
    return -1;
}

static bool bool_parse(struct slice text, bool *out, const char **why)
{
    static const char *const true_words[] = { "true", "yes", "y", "on", "1", NULL };
    static const char *const false_words[] = { "false", "no", "n", "off", "0", NULL };
    bool is_true = word_index(true_words, text) >= 0;
    if (!is_true && word_index(false_words, text) < 0) return refuse(why, "is not a boolean");
    *out = is_true;
    return true;
}

static bool enum_parse(const struct config_option *o, struct slice text, int *out, const char **why)
{
    int index = word_index(o->names, text);
    if (index < 0) return refuse(why, "is not a known value");
    *out = index;
    return true;
}

/* Neither a control character nor one of YAML's line breaks or marks: those could not be printed
 * in quotes and read again. */
static bool is_printable(uint32_t c)
{
    bool is_control = c < 0x20 || (c >= 0x7f && c < 0xa0);
    return !is_control && c != 0x2028 && c != 0x2029 && c != 0xfeff && c != 0xfffe && c != 0xffff;
}

static bool text_parse(const struct config_option *o, struct slice text, char *out,
                       const char **why)
{
    if ((int64_t)text.n < o->min) return refuse(why, "is too short");
    if ((int64_t)text.n > o->max) return refuse(why, "is too long");
    for (struct slice rest = text; rest.n > 0;) {
        uint32_t c = 0;
        if (slice_take(&rest, utf8_decode(rest, &c)).n == 0) return refuse(why, "is not UTF-8");
        if (!is_printable(c)) return refuse(why, "contains control characters");
    }
    memset(out, 0, CONFIG_TEXT_SIZE); /* so that configurations compare byte by byte */
    slice_to_text(text, out, CONFIG_TEXT_SIZE);
    return true;
}

/* ---- addresses and lists of them ------------------------------------------------------------ */

static bool address_parse(struct slice text, struct config_address *out, const char **why)
{
    struct config_address a = { 0 };
    if (!config_address_parse(text, &a, why)) return false;
    *out = a;
    return true;
}

static bool controllers_add(const struct config_option *o, struct slice text,
                            struct config_controllers *list, const char **why)
{
    struct config_controller_address c = { 0 };
    if (!config_controller_address_parse(text, &c, why)) return false;
    if (o->with_node_id && c.node_id < 0) return refuse(why, "has no node id");
    if (config_address_is_wildcard(&c.address))
        return refuse(why, "is a wildcard address, to which others cannot connect");
    for (size_t i = 0; i < list->count; i++) {
        if (config_address_equal(&list->item[i].address, &c.address))
            return refuse(why, "repeats the address of an earlier entry");
        if (c.node_id >= 0 && list->item[i].node_id == c.node_id)
            return refuse(why, "repeats the node id of an earlier entry");
    }
    if (list->count == LIMIT_CONTROLLERS)
        return refuse(why, "exceeds the maximum number of entries");
    list->item[list->count++] = c;
    return true;
}

static bool networks_add(struct slice text, struct config_networks *list, const char **why)
{
    struct config_network n = { 0 };
    if (!config_network_parse(text, &n, why)) return false;
    if (list->count == CONFIG_NETWORKS_MAX)
        return refuse(why, "exceeds the maximum number of entries");
    list->item[list->count++] = n;
    return true;
}

static bool flags_add(const struct config_option *o, struct slice text, unsigned *flags,
                      const char **why)
{
    int index = 0;
    if (!enum_parse(o, text, &index, why)) return false;
    *flags |= 1u << index;
    return true;
}

/* The length of the "User:" or "Admin:" that begins `text`, or 0. */
static size_t principal_prefix(struct slice text)
{
    if (text.n >= 5 && memcmp(text.at, "User:", 5) == 0) return 5;
    return text.n >= 6 && memcmp(text.at, "Admin:", 6) == 0 ? 6 : 0;
}

static bool principals_add(const struct config_option *o, struct slice text,
                           struct config_principals *list, const char **why)
{
    char checked[CONFIG_TEXT_SIZE];
    size_t prefix = principal_prefix(text);
    if (prefix == 0 || prefix == text.n) return refuse(why, "is not a principal");
    if (!text_parse(o, text, checked, why)) return false;
    if (list->count == CONFIG_PRINCIPALS_MAX)
        return refuse(why, "exceeds the maximum number of entries");
    slice_to_text(text, list->item[list->count++], CONFIG_PRINCIPAL_SIZE);
    return true;
}

/* A distinguished name contains commas, so a comma or semicolon separates two principals only if
 * a principal follows it. */
static bool is_principal_separator(struct slice text, size_t i)
{
    if (text.at[i] != ',' && text.at[i] != ';') return false;
    do i++;
    while (i < text.n && (text.at[i] == ' ' || text.at[i] == '"' || text.at[i] == '\''));
    return i == text.n || principal_prefix(slice_of(text.at + i, text.n - i)) > 0;
}

bool config_value_next_item(const struct config_option *o, struct slice *text, struct slice *item)
{
    if (o->type != CONFIG_PRINCIPALS) return config_list_next(text, item);
    if (config_text_unwrap(*text).n == 0) return false;
    size_t n = 0;
    while (n < text->n && !is_principal_separator(*text, n)) n++;
    *item = slice_of(text->at, n);
    n += n < text->n;
    *text = slice_of(text->at + n, text->n - n);
    return true;
}

void config_value_clear(const struct config_option *o, void *field)
{
    ASSERT(config_option_is_list(o));
    memset(field, 0, o->size_bytes);
}

bool config_value_list_is_complete(const struct config_option *o, const void *field,
                                   const char **why)
{
    if (o->type != CONFIG_CONTROLLERS) return true;
    const struct config_controllers *list = field;
    if (list->count == 0) return refuse(why, "has no entries");
    return list->count % 2 == 1 || refuse(why, "has an even number of entries");
}

/* ---- any type ------------------------------------------------------------------------------- */

bool config_value_parse(const struct config_option *o, struct slice text, void *field,
                        const char **why)
{
    int64_t number = 0;
    switch (o->type) {
    case CONFIG_BOOL: return bool_parse(text, field, why);
    case CONFIG_INT:
        if (!number_parse(o, text, &number, why)) return false;
        *(int32_t *)field = (int32_t)number;
        return true;
    case CONFIG_BYTES:
    case CONFIG_DURATION:
        if (!number_parse(o, text, &number, why)) return false;
        *(int64_t *)field = number;
        return true;
    case CONFIG_ENUM: return enum_parse(o, text, field, why);
    case CONFIG_TEXT: return text_parse(o, text, field, why);
    case CONFIG_ADDRESS:
        if (text.n > 0 || o->preset == NULL || o->preset[0] != '\0')
            return address_parse(text, field, why);
        *(struct config_address *)field = (struct config_address){ 0 }; /* an optional one is off */
        return true;
    case CONFIG_CONTROLLERS: return controllers_add(o, text, field, why);
    case CONFIG_NETWORKS: return networks_add(text, field, why);
    case CONFIG_FLAGS: return flags_add(o, text, field, why);
    case CONFIG_PRINCIPALS: return principals_add(o, text, field, why);
    }
    UNREACHABLE();
}

static void allowed_names(const struct config_option *o, char *out, size_t size)
{
    size_t n = 0;
    for (int i = 0; o->names[i] != NULL && n < size; i++) {
        const char *between = i == 0 ? "" : o->names[i + 1] == NULL ? " or " : ", ";
        n += (size_t)snprintf(out + n, size - n, "%s%s", between, o->names[i]);
    }
}

static void allowed_quantity(const struct config_option *o, char *out, size_t size)
{
    char min[32], max[32];
    const char *also = o->or_minus_one ? "-1, or " : "";
    quantity_text(o, o->min, min, sizeof min);
    quantity_text(o, o->max, max, sizeof max);
    if (o->type == CONFIG_BYTES && o->max == INT64_MAX)
        snprintf(out, size, "%s%s or more, with a unit such as KiB, MiB, GiB, MB or GB", also, min);
    else if (o->type == CONFIG_BYTES)
        snprintf(out, size, "%s%s to %s, with a unit such as KiB, MiB, GiB, MB or GB", also, min,
                 max);
    else
        snprintf(out, size, "%s%s to %s, in ms, s, m, h or d%s", also, min, max,
                 o->plain_ms ? " (a plain number is ms)" : "");
}

const char *config_value_allowed(const struct config_option *o, char *out, size_t size)
{
    switch (o->type) {
    case CONFIG_BOOL: snprintf(out, size, "true or false"); break;
    case CONFIG_INT:
        snprintf(out, size, "%s%lld to %lld", o->or_minus_one ? "-1, or " : "", (long long)o->min,
                 (long long)o->max);
        break;
    case CONFIG_BYTES:
    case CONFIG_DURATION: allowed_quantity(o, out, size); break;
    case CONFIG_ENUM: allowed_names(o, out, size); break;
    case CONFIG_FLAGS: {
        size_t n = (size_t)snprintf(out, size, "a list of ");
        if (n < size) allowed_names(o, out + n, size - n);
        break;
    }
    case CONFIG_PRINCIPALS:
        snprintf(out, size, "up to %d principals, as in User:alice, Admin:root",
                 CONFIG_PRINCIPALS_MAX);
        break;
    case CONFIG_TEXT:
        snprintf(out, size, "text of %lld to %lld bytes", (long long)o->min, (long long)o->max);
        break;
    case CONFIG_ADDRESS:
        snprintf(out, size, "HOST:PORT, as in 10.0.0.1:9092 or \"[::1]:9092\"");
        break;
    case CONFIG_CONTROLLERS:
        snprintf(out, size, "1, 3 or 5 different controllers, each %s",
                 o->with_node_id ? "ID@HOST:PORT, as in 1@10.0.0.1:9190"
                                 : "HOST:PORT or ID@HOST:PORT");
        break;
    case CONFIG_NETWORKS:
        snprintf(out, size,
                 "up to %d addresses and networks, as in 10.1.2.3, 10.1.0.0/16, fd00::/8",
                 CONFIG_NETWORKS_MAX);
        break;
    }
    return out;
}

/* ---- printing ------------------------------------------------------------------------------- */

static bool is_plain(const char *text)
{
    static const char *const words[] = { "null", "true", "false", "yes", "no", "on", "off", "~" };
    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++)
        if (strcasecmp(text, words[i]) == 0) return false;
    for (const char *c = text; *c != '\0'; c++) {
        bool is_letter = (*c >= 'a' && *c <= 'z') || (*c >= 'A' && *c <= 'Z') || *c == '_';
        bool is_other = (*c >= '0' && *c <= '9') || *c == '.' || *c == '/' || *c == '-';
        if (!is_letter && (!is_other || (c == text && *c == '-'))) return false;
    }
    return text[0] != '\0';
}

static void print_text(const char *text, struct text *out)
{
    if (is_plain(text)) {
        text_add(out, "%s", text);
        return;
    }
    text_add(out, "\"");
    for (; *text != '\0'; text++) {
        if (*text == '"' || *text == '\\') text_add(out, "\\");
        text_add(out, "%c", *text);
    }
    text_add(out, "\"");
}

/* Brackets and double colons mean something to YAML. */
static void print_address(const char *text, struct text *out)
{
    bool quotes = strchr(text, '[') != NULL || strstr(text, "::") != NULL;
    text_add(out, quotes ? "\"%s\"" : "%s", text);
}

static void print_controllers(const struct config_controllers *list, struct text *out)
{
    char text[LIMIT_ADDRESS];
    text_add(out, "[");
    for (size_t i = 0; i < list->count; i++) {
        text_add(out, i == 0 ? "" : ", ");
        print_address(config_controller_address_text(&list->item[i], text), out);
    }
    text_add(out, "]");
}

static void print_networks(const struct config_networks *list, struct text *out)
{
    char text[CONFIG_NETWORK_TEXT_SIZE];
    text_add(out, "[");
    for (size_t i = 0; i < list->count; i++) {
        text_add(out, i == 0 ? "" : ", ");
        print_address(config_network_text(&list->item[i], text), out);
    }
    text_add(out, "]");
}

static void print_flags(const struct config_option *o, unsigned flags, struct text *out)
{
    const char *separator = "";
    text_add(out, "[");
    for (int i = 0; o->names[i] != NULL; i++) {
        if ((flags >> i & 1u) == 0) continue;
        text_add(out, "%s%s", separator, o->names[i]);
        separator = ", ";
    }
    text_add(out, "]");
}

static void print_principals(const struct config_principals *list, struct text *out)
{
    text_add(out, "[");
    for (size_t i = 0; i < list->count; i++) {
        text_add(out, i == 0 ? "" : ", ");
        print_text(list->item[i], out);
    }
    text_add(out, "]");
}

void config_value_print(const struct config_option *o, const void *field, struct text *out)
{
    char text[LIMIT_ADDRESS];
    switch (o->type) {
    case CONFIG_BOOL: text_add(out, *(const bool *)field ? "true" : "false"); break;
    case CONFIG_INT: text_add(out, "%d", (int)*(const int32_t *)field); break;
    case CONFIG_BYTES:
    case CONFIG_DURATION:
        quantity_text(o, *(const int64_t *)field, text, sizeof text);
        text_add(out, "%s", text);
        break;
    case CONFIG_ENUM: text_add(out, "%s", o->names[*(const int *)field]); break;
    case CONFIG_TEXT: print_text(field, out); break;
    case CONFIG_ADDRESS:
        if (config_address_is_set(field))
            print_address(config_address_text(field, text), out);
        else
            text_add(out, "\"\"");
        break;
    case CONFIG_CONTROLLERS: print_controllers(field, out); break;
    case CONFIG_NETWORKS: print_networks(field, out); break;
    case CONFIG_FLAGS: print_flags(o, *(const unsigned *)field, out); break;
    case CONFIG_PRINCIPALS: print_principals(field, out); break;
    }
}
