#include "controller/decode/helper/avro_datum.h"

#include "common/base/utf8.h"
#include "controller/decode/helper/avro_logical.h"
#include "controller/decode/limits.h"
#include "controller/decode/scalar.h"
#include "proto/wire.h"

/* Avro's int and long are the zigzag varints of Kafka's records. */
struct datum {
    struct reader r;
    struct printer *out;
    const char *problem;
    const char *field; /* the last one that was begun */
    bool shows_branches;
};

static void fail(struct datum *d, const char *problem)
{
    if (reader_ok(&d->r)) d->problem = problem;
    reader_fail(&d->r, STATUS_MALFORMED);
}

static bool goes_on(const struct datum *d)
{
    return reader_ok(&d->r) && !d->out->is_full;
}

static struct slice read_sized(struct datum *d)
{
    int64_t size_bytes = read_varlong(&d->r);
    if (size_bytes < 0) fail(d, "a length is negative");
    return read_raw(&d->r, (size_t)size_bytes);
}

static struct slice read_text(struct datum *d)
{
    struct slice text = read_sized(d);
    if (utf8_valid_bytes(text) < text.n) fail(d, "a string is not UTF-8");
    return text;
}

/* Returns NULL after a failure. */
static const struct avro_member *read_member(struct datum *d, const struct avro_type *type)
{
    int64_t index = read_varlong(&d->r);
    if ((uint64_t)index >= type->members_n) fail(d, "a union or an enum has no such index");
    return reader_ok(&d->r) ? &type->members[index] : NULL;
}

static void print_number(struct datum *d, const struct avro_type *type, int64_t value)
{
    if (!avro_logical_print_number(type, value, d->out)) print_int(d->out, value);
}

static void print_binary(struct datum *d, const struct avro_type *type, struct slice bytes)
{
    if (!avro_logical_print_bytes(type, bytes, d->out)) print_bytes(d->out, bytes);
}

static void print_boolean(struct datum *d)
{
    uint8_t value = read_uint8(&d->r);
    if (value > 1) fail(d, "a boolean is neither 0 nor 1");
    print_literal(d->out, value != 0 ? "true" : "false");
}

static void print_little_endian_float(struct datum *d, size_t width)
{
    struct slice bytes = read_raw(&d->r, width);
    uint64_t bits = 0;
    for (size_t i = bytes.n; i-- > 0;) bits = bits << 8 | bytes.at[i];
    print_float(d->out, scalar_float(bits, width), width);
}

static void print_value(struct datum *d, const struct avro_type *type, int depth);

static void print_record(struct datum *d, const struct avro_type *type, bool is_one_of_several,
                         int depth)
{
    print_open(d->out, '{');
    if (is_one_of_several) {
        print_name(d->out, slice_of_text("@type"));
        print_string(d->out, slice_of_text(type->name));
    }
    for (size_t i = 0; i < type->members_n && goes_on(d); i++) {
        d->field = type->members[i].name;
        print_name(d->out, slice_of_text(d->field));
        print_value(d, type->members[i].type, depth + 1);
    }
    print_char(d->out, '}');
}

/* Arrays and maps come in blocks. A negative count is followed by the block's size in bytes. */
static void print_blocks(struct datum *d, const struct avro_type *type, int depth)
{
    print_open(d->out, type->kind == AVRO_MAP ? '{' : '[');
    for (int64_t count; goes_on(d) && (count = read_varlong(&d->r)) != 0;) {
        if (count < 0) read_varlong(&d->r);
        for (uint64_t n = count < 0 ? 0 - (uint64_t)count : (uint64_t)count; n > 0 && goes_on(d);
             n--) {
            if (type->kind == AVRO_MAP) print_name(d->out, read_text(d));
            print_value(d, type->items, depth + 1);
        }
    }
    print_char(d->out, type->kind == AVRO_MAP ? '}' : ']');
}

static void print_branch(struct datum *d, const struct avro_type *type, int depth)
{
    const struct avro_member *member = read_member(d, type);
    if (depth >= DECODE_DEPTH_MAX) fail(d, "it nests too deeply");
    if (!goes_on(d)) return;
    print_open(d->out, '[');
    print_int(d->out, member - type->members);
    print_value(d, member->type, depth + 1);
    print_char(d->out, ']');
}

static void print_value(struct datum *d, const struct avro_type *type, int depth)
{
    if (type->kind == AVRO_UNION && d->shows_branches) {
        print_branch(d, type, depth);
        return;
    }
    const struct avro_member *member;
    bool is_one_of_several = type->records_n > 1;
    while (type->kind == AVRO_UNION && (member = read_member(d, type)) != NULL) type = member->type;
    if (depth == DECODE_DEPTH_MAX) fail(d, "it nests too deeply");
    if (!goes_on(d)) return;
    switch (type->kind) {
    case AVRO_NULL: print_literal(d->out, "null"); break;
    case AVRO_BOOLEAN: print_boolean(d); break;
    case AVRO_INT: print_number(d, type, read_varint(&d->r)); break;
    case AVRO_LONG: print_number(d, type, read_varlong(&d->r)); break;
    case AVRO_FLOAT: print_little_endian_float(d, 4); break;
    case AVRO_DOUBLE: print_little_endian_float(d, 8); break;
    case AVRO_BYTES: print_binary(d, type, read_sized(d)); break;
    case AVRO_FIXED: print_binary(d, type, read_raw(&d->r, type->size_bytes)); break;
    case AVRO_STRING: print_string(d->out, read_text(d)); break;
    case AVRO_RECORD: print_record(d, type, is_one_of_several, depth); break;
    case AVRO_ARRAY:
    case AVRO_MAP: print_blocks(d, type, depth); break;
    case AVRO_ENUM:
        member = read_member(d, type);
        if (member != NULL) print_string(d->out, slice_of_text(member->name));
        break;
    case AVRO_UNION: break; /* resolved above */
    }
}

bool avro_datum_unframed_to_json(const struct avro_type *type, struct slice payload,
                                 struct printer *out, struct err *err)
{
    struct datum d = { .r = reader_of(payload),
                       .out = out,
                       .problem = "it ends too early, or a number is too large" };
    print_value(&d, type, 0);
    if (!printer_check(out, err)) return false;
    if (reader_done(&d.r) == STATUS_OK) return true;
    if (reader_ok(&d.r))
        err_set(err, "%zu bytes are left over", reader_left(&d.r));
    else if (d.field != NULL)
        err_set(err, "%s, at the field %.200s", d.problem, d.field);
    else
        err_set(err, "%s", d.problem);
    err_wrap(err, "the record does not fit it");
    return false;
}

bool avro_datum_to_json(const struct avro_type *type, struct slice payload, struct printer *out,
                        struct err *err)
{
    if (type->kind != AVRO_BYTES) return avro_datum_unframed_to_json(type, payload, out, err);
    /* Confluent's serializers write these without a length. */
    print_binary(&(struct datum){ .out = out }, type, payload);
    return printer_check(out, err);
}

bool avro_datum_to_branches(const struct avro_type *type, struct slice payload, struct printer *out)
{
    struct datum d = { .r = reader_of(payload), .out = out, .shows_branches = true };
    print_value(&d, type, 0);
    return !out->is_full && reader_done(&d.r) == STATUS_OK;
}

const char *avro_datum_type_name(const struct avro_type *type, struct slice payload)
{
    struct datum d = { .r = reader_of(payload) };
    const struct avro_member *branch = type->kind == AVRO_UNION ? read_member(&d, type) : NULL;
    return branch != NULL ? branch->type->name : type->name;
}
