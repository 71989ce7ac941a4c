#include "controller/decode/msgpack.h"

#include <stdio.h>

#include "common/base/utf8.h"
#include "controller/decode/json_tree.h"
#include "controller/decode/limits.h"
#include "controller/decode/scalar.h"
#include "proto/wire.h"

/* The first byte of a value. Where a type has several sizes, the larger ones follow the named one. */
enum {
    FIXMAP = 0x80,
    FIXARRAY = 0x90,
    FIXSTR = 0xa0,
    NIL = 0xc0,
    NEVER_USED = 0xc1,
    BOOL_FALSE = 0xc2,
    BOOL_TRUE = 0xc3,
    BIN8 = 0xc4,
    EXT8 = 0xc7,
    FLOAT32 = 0xca,
    FLOAT64 = 0xcb,
    UINT8 = 0xcc,
    INT8 = 0xd0,
    FIXEXT1 = 0xd4,
    STR8 = 0xd9,
    ARRAY16 = 0xdc,
    MAP16 = 0xde,
    NEGATIVE_FIXINT = 0xe0,
};

enum { EXTENSION_TIMESTAMP = -1, NANOSECONDS_PER_SECOND = 1000000000 };

/* ---- decoding ---- */

struct unpacker {
    struct reader r;
    struct printer *out;
    const char *problem; /* set if the reader failed for another reason than the end of its input */
};

static void fail(struct unpacker *u, const char *problem)
{
    if (reader_ok(&u->r)) u->problem = problem;
    reader_fail(&u->r, STATUS_MALFORMED);
}

static uint64_t read_sized(struct unpacker *u, int size_log2)
{
    return scalar_unsigned(read_raw(&u->r, (size_t)1 << size_log2));
}

static bool print_timestamp(struct printer *out, struct slice data)
{
    char time[SCALAR_TEXT_SIZE], text[SCALAR_TEXT_SIZE + 1];
    uint64_t nanoseconds = 0;
    int64_t seconds;
    if (data.n == 4) {
        seconds = (int64_t)scalar_unsigned(data);
    } else if (data.n == 8) {
        nanoseconds = scalar_unsigned(data) >> 34;
        seconds = (int64_t)(scalar_unsigned(data) & ((UINT64_C(1) << 34) - 1));
    } else if (data.n == 12) {
        nanoseconds = scalar_unsigned(slice_of(data.at, 4));
        seconds = scalar_signed(slice_of(data.at + 4, 8));
    } else {
        return false;
    }
    if (nanoseconds >= NANOSECONDS_PER_SECOND ||
        !scalar_time_text(seconds, (uint32_t)nanoseconds, nanoseconds > 0 ? 9 : 0, time))
        return false;
    snprintf(text, sizeof text, "%sZ", time);
    print_string(out, slice_of_text(text));
    return true;
}

static void unpack_extension(struct unpacker *u, uint64_t size_bytes)
{
    int8_t type = read_int8(&u->r);
    struct slice data = read_raw(&u->r, size_bytes);
    if (type == EXTENSION_TIMESTAMP && print_timestamp(u->out, data)) return;
    print_literal(u->out, "{\"ext\":");
    print_int(u->out, type);
    print_literal(u->out, "\"data\":");
    print_bytes(u->out, data);
    print_char(u->out, '}');
}

static void unpack_string(struct unpacker *u, uint64_t size_bytes)
{
    struct slice text = read_raw(&u->r, size_bytes);
    if (utf8_valid_bytes(text) < text.n) fail(u, "a string is not UTF-8");
    print_string(u->out, text);
}

static void unpack(struct unpacker *u, int depth);

/* JSON has only strings as names, so another scalar is printed on its own and then quoted. */
static void unpack_key(struct unpacker *u, int depth)
{
    struct reader ahead = u->r;
    uint8_t tag = read_uint8(&ahead);
    if ((tag >= FIXSTR && tag < NIL) || (tag >= STR8 && tag < ARRAY16)) {
        unpack(u, depth);
    } else if ((tag >= FIXMAP && tag < FIXSTR) || (tag >= ARRAY16 && tag < NEGATIVE_FIXINT)) {
        fail(u, "a key of a map is an array or a map");
    } else {
        struct printer *out = u->out, key = { 0 };
        printer_reset(&key, DECODE_TEXT_BYTES_MAX);
        u->out = &key;
        unpack(u, depth);
        u->out = out;
        struct slice text = printer_text(&key);
        if (text.n >= 2 && text.at[0] == '"') text = slice_of(text.at + 1, text.n - 2);
        print_string(out, text);
        out->is_full |= key.is_full;
        printer_close(&key);
    }
    print_char(u->out, ':');
}

static void unpack_members(struct unpacker *u, char opening, uint64_t n, int depth)
{
    if (depth == DECODE_DEPTH_MAX) fail(u, "it nests too deeply");
    print_open(u->out, opening);
    for (uint64_t i = 0; i < n && reader_ok(&u->r); i++) {
        if (opening == '{') unpack_key(u, depth + 1);
        unpack(u, depth + 1);
    }
    print_char(u->out, opening == '{' ? '}' : ']');
}

/* The types from BIN8 on, whose tag gives the width of the number or size that follows. */
static void unpack_sized(struct unpacker *u, uint8_t tag, int depth)
{
    if (tag >= MAP16)
        unpack_members(u, '{', read_sized(u, tag - MAP16 + 1), depth);
    else if (tag >= ARRAY16)
        unpack_members(u, '[', read_sized(u, tag - ARRAY16 + 1), depth);
    else if (tag >= STR8)
        unpack_string(u, read_sized(u, tag - STR8));
    else if (tag >= FIXEXT1)
        unpack_extension(u, UINT64_C(1) << (tag - FIXEXT1));
    else if (tag >= INT8)
        print_int(u->out, scalar_signed(read_raw(&u->r, (size_t)1 << (tag - INT8))));
    else if (tag >= UINT8)
        print_uint(u->out, read_sized(u, tag - UINT8));
    else if (tag == FLOAT64)
        print_float(u->out, read_float64(&u->r), 8);
    else if (tag == FLOAT32)
        print_float(u->out, scalar_float(read_uint32(&u->r), 4), 4);
    else if (tag >= EXT8)
        unpack_extension(u, read_sized(u, tag - EXT8));
    else
        print_bytes(u->out, read_raw(&u->r, read_sized(u, tag - BIN8)));
}

static void unpack(struct unpacker *u, int depth)
{
    uint8_t tag = read_uint8(&u->r);
    if (tag < FIXMAP || tag >= NEGATIVE_FIXINT)
        print_int(u->out, (int8_t)tag);
    else if (tag < FIXARRAY)
        unpack_members(u, '{', tag - FIXMAP, depth);
    else if (tag < FIXSTR)
        unpack_members(u, '[', tag - FIXARRAY, depth);
    else if (tag < NIL)
        unpack_string(u, tag - FIXSTR);
    else if (tag == NEVER_USED)
        fail(u, "it contains the unused type 0xc1");
    else if (tag < BIN8)
        print_literal(u->out, tag == NIL ? "null" : (tag == BOOL_TRUE ? "true" : "false"));
    else
        unpack_sized(u, tag, depth);
}

bool msgpack_to_json(struct slice bytes, struct printer *out, struct err *err)
{
    struct unpacker u = { .r = reader_of(bytes), .out = out, .problem = "it ends too early" };
    unpack(&u, 0);
    if (reader_left(&u.r) > 0) fail(&u, "more bytes follow the first value");
    if (reader_ok(&u.r)) return printer_check(out, err);
    err_set(err, "cannot be read as MessagePack: %s", u.problem);
    return false;
}

/* ---- encoding ---- */

static void pack_tagged(struct printer *out, int tag, uint64_t value, size_t width)
{
    uint8_t bytes[9] = { (uint8_t)tag };
    scalar_store(value, bytes + 1, width);
    print_raw(out, slice_of(bytes, 1 + width));
}

/* `tag` is the one for a width of 2^size_log2 bytes. `magnitude` decides how wide the value is. */
static void pack_shortest(struct printer *out, int tag, int size_log2, uint64_t magnitude,
                          uint64_t value)
{
    for (; size_log2 < 3 && magnitude >> (8 << size_log2) != 0; size_log2++) tag++;
    pack_tagged(out, tag, value, (size_t)1 << size_log2);
}

static void pack_integer(struct printer *out, int64_t value)
{
    if (value >= -32 && value < FIXMAP)
        print_char(out, (char)value);
    else if (value > 0)
        pack_shortest(out, UINT8, 0, (uint64_t)value, (uint64_t)value);
    else
        pack_shortest(out, INT8, 0, ~(uint64_t)value << 1, (uint64_t)value);
}

static void pack_string(struct printer *out, const char *text, size_t n)
{
    if (n < 32)
        print_char(out, (char)(FIXSTR + n));
    else
        pack_shortest(out, STR8, 0, n, n);
    print_raw(out, slice_of(text, n));
}

static void pack_count(struct printer *out, int fixed_tag, int tag16, size_t n)
{
    if (n < 16)
        print_char(out, (char)((size_t)fixed_tag + n));
    else
        pack_shortest(out, tag16, 1, n, n);
}

/* A number with a point or an exponent is a float, and so is -0. */
static bool pack_number(struct printer *out, const struct json_node *node, struct err *err)
{
    int64_t integer;
    uint64_t bits;
    double real;
    if (strspn(node->text, "-0123456789") < node->text_bytes ||
        slice_equal_text(json_tree_text(node), "-0")) {
        if (!json_node_float(node, sizeof real, &real, err)) return false;
        memcpy(&bits, &real, sizeof bits);
        pack_tagged(out, FLOAT64, bits, sizeof bits);
    } else if (json_node_signed(node, sizeof integer, &integer, NULL)) {
        pack_integer(out, integer);
    } else if (json_node_unsigned(node, sizeof bits, &bits, NULL)) {
        pack_shortest(out, UINT8, 0, bits, bits);
    } else {
        return json_node_fail_expected(node, "an integer of at most 64 bits", err);
    }
    return true;
}

static bool pack(struct printer *out, const struct json_node *node, struct err *err)
{
    if (node->name != NULL) pack_string(out, node->name, node->name_bytes);
    switch (node->kind) {
    case JSON_NODE_NULL: print_char(out, (char)NIL); break;
    case JSON_NODE_BOOLEAN:
        print_char(out, (char)(node->text[0] == 't' ? BOOL_TRUE : BOOL_FALSE));
        break;
    case JSON_NODE_NUMBER: return pack_number(out, node, err);
    case JSON_NODE_STRING: pack_string(out, node->text, node->text_bytes); break;
    case JSON_NODE_ARRAY: pack_count(out, FIXARRAY, ARRAY16, node->children_n); break;
    case JSON_NODE_OBJECT: pack_count(out, FIXMAP, MAP16, node->children_n); break;
    }
    for (const struct json_node *child = node->first; child != NULL; child = child->next)
        if (!pack(out, child, err)) return false;
    return true;
}

bool msgpack_from_json(struct slice text, struct printer *out, struct err *err)
{
    struct arena a;
    arena_init(&a, ENCODE_TREE_BYTES_MAX);
    const struct json_node *value = json_tree_parse(text, &a, err);
    bool is_packed = value != NULL && json_tree_check(value, err) && pack(out, value, err);
    arena_close(&a);
    if (!is_packed) err_wrap(err, "MessagePack is typed as JSON, and this cannot be converted");
    return is_packed && printer_check(out, err);
}
