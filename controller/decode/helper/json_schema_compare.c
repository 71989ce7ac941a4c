/* A document passes a schema if it passes each of its keywords. So every keyword of the reader needs
 * a proof, and any keyword of the writer may give it. This file has the keywords that combine
 * schemas. */
#include "controller/decode/helper/json_schema_compare_private.h"

/* The branches of "anyOf" or "oneOf". */
struct choice {
    const json_t *branches;
    bool is_exclusive;
};

static bool would_accept(struct comparison *c, const json_t *reader, const json_t *writer,
                         unsigned kinds)
{
    c->muted++;
    bool holds = json_schema_accepts(c, reader, writer, kinds);
    c->muted--;
    return holds;
}

static struct choice choice_of(const json_t *schema, const char *keyword)
{
    return (struct choice){ json_object_get(schema, keyword), strcmp(keyword, "oneOf") == 0 };
}

static struct choice any_choice_of(const json_t *schema)
{
    return choice_of(schema, json_object_get(schema, "oneOf") != NULL ? "oneOf" : "anyOf");
}

/* ---- the writer's parts ---- */

static bool accepts_each(struct comparison *c, const json_t *reader, const json_t *branches,
                         unsigned kinds)
{
    for (size_t i = 0; i < json_array_size(branches); i++)
        if (!json_schema_accepts(c, reader, json_array_get(branches, i), kinds)) return false;
    return branches != NULL;
}

static bool would_accept_a_part(struct comparison *c, const json_t *reader, const json_t *writer,
                                unsigned kinds)
{
    const json_t *parts = json_object_get(writer, "allOf"), *target = json_schema_target(c, writer);
    c->muted++;
    bool holds = (target != NULL && json_schema_accepts(c, reader, target, kinds)) ||
                 accepts_each(c, reader, any_choice_of(writer).branches, kinds);
    for (size_t i = 0; !holds && i < json_array_size(parts); i++)
        holds = json_schema_accepts(c, reader, json_array_get(parts, i), kinds);
    c->muted--;
    return holds;
}

/* ---- the reader's choices ---- */

/* The writer's documents of one kind that pass `schema`, which may be a branch of `choice`. */
struct documents {
    const json_t *schema;
    unsigned kind;
    struct choice choice;
    size_t index;
};

/* An enumeration with titles is a "oneOf" of hundreds of constants. Remembering a result for each
 * pair of them would exceed the helper's limits. */
static bool constants_differ(const json_t *a, const json_t *b)
{
    const json_t *x = json_object_get(a, "const"), *y = json_object_get(b, "const");
    return x != NULL && y != NULL && !schema_json_equal(x, y);
}

/* The same holds for hundreds of event types. */
static bool is_other_event(const struct comparison *c, const struct documents *d,
                           const json_t *branch, size_t *hint)
{
    return d->kind == KINDS_OBJECT && json_schema_has_discriminator(c, d->schema, branch, hint);
}

/* A document of the writer's "oneOf" fails its other branches, and whatever implies one of them. */
static bool all_fail(struct comparison *c, const struct documents *d, const json_t *branch,
                     size_t hint)
{
    if (constants_differ(branch, d->schema) || json_schema_disjoint(c, branch, d->schema, d->kind))
        return true;
    for (size_t i = 0, n = json_array_size(d->choice.branches); d->choice.is_exclusive && i < n;
         i++) {
        size_t other = index_near(hint, i, n);
        if (other != d->index &&
            would_accept(c, json_array_get(d->choice.branches, other), branch, d->kind))
            return true;
    }
    return false;
}

static bool pass_only(struct comparison *c, const struct documents *d, const json_t *branches,
                      size_t passed)
{
    for (size_t i = 0, hint = 0; i < json_array_size(branches); i++)
        if (i != passed && !is_other_event(c, d, json_array_get(branches, i), &hint) &&
            !all_fail(c, d, json_array_get(branches, i), i))
            return comparison_fail(
                c, "ONE_OF_OVERLAPS",
                "a document of the %s schema may pass both oneOf/%zu and oneOf/%zu of the %s schema; "
                "use anyOf, or require a property that tells them apart",
                c->writer, passed, i, c->reader);
    return true;
}

static bool pass_choice(struct comparison *c, const struct documents *d, struct choice reader)
{
    const json_t *nearest = NULL;
    size_t n = json_array_size(reader.branches);
    for (size_t i = 0, hint = 0; i < n; i++) {
        size_t index = index_near(d->index, i, n);
        const json_t *branch = json_array_get(reader.branches, index);
        if (constants_differ(branch, d->schema)) continue;
        if (nearest != NULL && is_other_event(c, d, branch, &hint)) continue;
        if (would_accept(c, branch, d->schema, d->kind))
            return !reader.is_exclusive || pass_only(c, d, reader.branches, index);
        if (nearest == NULL && (json_schema_kinds(json_schema_resolved(c, branch)) & d->kind) != 0)
            nearest = branch;
    }
    comparison_fail(c, "SUM_TYPE_NARROWED",
                    "no branch of the %s schema's %s accepts every %s of the %s schema", c->reader,
                    reader.is_exclusive ? "oneOf" : "anyOf", json_kinds_name(d->kind), c->writer);
    /* Unless a branch was removed, this names the property that changed. */
    if (nearest != NULL && n >= json_array_size(d->choice.branches))
        json_schema_accepts(c, nearest, d->schema, d->kind);
    return false;
}

static bool each_kind_passes(struct comparison *c, struct documents d, struct choice reader,
                             unsigned kinds)
{
    kinds &= json_schema_kinds(json_schema_resolved(c, d.schema));
    for (d.kind = KINDS_OBJECT; d.kind != 0; d.kind >>= 1)
        if ((kinds & d.kind) != 0 && !pass_choice(c, &d, reader)) return false;
    return true;
}

static bool accepts_choice(struct comparison *c, const json_t *reader, const json_t *writer,
                           const char *keyword, unsigned kinds)
{
    struct choice read = choice_of(reader, keyword), written = choice_of(writer, keyword);
    if (read.branches == NULL || json_schema_same_keyword(c, reader, writer, keyword)) return true;
    if (written.branches == NULL) written = any_choice_of(writer);
    c->muted += written.branches != NULL;
    bool holds = each_kind_passes(c, (struct documents){ .schema = writer }, read, kinds);
    c->muted -= written.branches != NULL;
    if (holds || written.branches == NULL) return holds;
    for (size_t i = 0; i < json_array_size(written.branches); i++) {
        struct documents d = { .schema = json_array_get(written.branches, i),
                               .choice = written,
                               .index = i };
        if (!each_kind_passes(c, d, read, kinds)) return false;
    }
    return true;
}

/* ---- the reader's parts ---- */

/* A failure is explained with the writer's part in the same place, if there is one. */
static bool accepts_part(struct comparison *c, const json_t *part, const json_t *counterpart,
                         const json_t *writer, unsigned kinds)
{
    return would_accept(c, part, writer, kinds) ||
           json_schema_accepts(c, part, counterpart != NULL ? counterpart : writer, kinds);
}

static bool accepts_negation(struct comparison *c, const json_t *reader, const json_t *writer,
                             unsigned kinds)
{
    const json_t *rejected = json_object_get(reader, "not"),
                 *unwritten = json_object_get(writer, "not");
    return rejected == NULL || json_schema_disjoint(c, rejected, writer, kinds) ||
           (unwritten != NULL && would_accept(c, unwritten, rejected, kinds)) ||
           comparison_fail(c, "KEYWORD_CHANGED",
                           "\"not\" of the %s schema may reject documents of the %s one", c->reader,
                           c->writer);
}

static bool accepts_combinations(struct comparison *c, const json_t *reader, const json_t *writer,
                                 unsigned kinds)
{
    const json_t *parts = json_object_get(reader, "allOf");
    bool holds = accepts_part(c, json_schema_target(c, reader), json_schema_target(c, writer),
                              writer, kinds);
    for (size_t i = 0; i < json_array_size(parts); i++)
        holds &= accepts_part(c, json_array_get(parts, i),
                              json_array_get(json_object_get(writer, "allOf"), i), writer, kinds);
    holds &= accepts_choice(c, reader, writer, "anyOf", kinds);
    holds &= accepts_choice(c, reader, writer, "oneOf", kinds);
    holds &= accepts_negation(c, reader, writer, kinds);
    return holds;
}

static bool decide_accepts(struct comparison *c, const struct comparison_question *q)
{
    const json_t *reader = q->reader, *writer = q->writer,
                 *branches = any_choice_of(writer).branches;
    unsigned kinds = (unsigned)q->detail;
    if (json_schema_same(c, reader, writer) || would_accept_a_part(c, reader, writer, kinds))
        return true;
    if (branches != NULL && json_schema_keyword_count(writer) == 1 &&
        any_choice_of(reader).branches == NULL)
        return accepts_each(c, reader, branches, kinds);
    bool holds = json_schema_accepts_values(c, reader, writer, kinds);
    kinds &=
        json_kinds_of_type(json_object_get(reader, "type")); /* the others have been reported */
    if ((kinds & KINDS_ARRAY) != 0) holds &= json_schema_accepts_items(c, reader, writer);
    if ((kinds & KINDS_OBJECT) != 0) holds &= json_schema_accepts_properties(c, reader, writer);
    return accepts_combinations(c, reader, writer, kinds) && holds;
}

bool json_schema_accepts(struct comparison *c, const json_t *reader, const json_t *writer,
                         unsigned kinds)
{
    reader = json_schema_resolved(c, reader);
    writer = json_schema_resolved(c, writer);
    kinds &= json_schema_kinds(writer);
    if (kinds == 0 || json_is_true(reader)) return true;
    if (json_is_false(reader))
        return comparison_fail(c, "CONTENT_CLOSED",
                               "the %s schema allows values here, and the %s schema allows none",
                               c->writer, c->reader);
    return comparison_ask(c, (struct comparison_question){ decide_accepts, reader, writer, kinds });
}

bool json_schema_compare(struct comparison *c, struct json_schema reader, struct json_schema writer)
{
    struct json_schema_pair pair = { reader, writer,
                                     json_schema_refs_equal(reader.refs, writer.refs) };
    size_t mark = comparison_enter(c, "", "$");
    c->context = &pair;
    bool holds = json_schema_accepts(c, reader.root, writer.root, KINDS_ALL);
    c->context = NULL;
    comparison_leave(c, mark);
    return holds;
}
