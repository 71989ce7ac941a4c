#include "common/raft/configuration.h"

#include <endian.h>
#include <inttypes.h>
#include <raft.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"

enum { ENCODING_FORMAT = 1, ENCODED_HEAD_BYTES = 1 + 8, ENCODED_PADDING_MAX = 7 };

static char *put_number(char *at, uint64_t n)
{
    char digits[20];
    size_t i = 0;
    do digits[i++] = (char)('0' + n % 10);
    while ((n /= 10) > 0);
    while (i > 0) *at++ = digits[--i];
    return at;
}

/* By hand: each message that comes needs one, and printf took longer than its step. */
void member_address(const struct member *m, char out[MEMBER_ADDRESS_SIZE])
{
    int64_t node = m->node_id;
    if (node < 0) *out++ = '-'; /* nobody of ours; whoever says so is still named */
    char *at = put_number(out, (uint64_t)(node < 0 ? -node : node));
    *at++ = '/';
    *put_number(at, m->replica_id) = '\0';
}

/* ---- bytes -> members ---- */

bool member_parse_address(const char *text, struct member *m)
{
    char *end;
    long long node = text == NULL ? -1 : strtoll(text, &end, 10);
    if (node < 0 || node > INT32_MAX || end == text || *end != '/') return false;
    m->node_id = (int32_t)node;
    m->replica_id = strtoull(end + 1, NULL, 10);
    char again[MEMBER_ADDRESS_SIZE];
    member_address(m, again);
    return strcmp(again, text) == 0;
}

static bool role_from_raft(int role, enum member_role *out)
{
    switch (role) {
    case RAFT_VOTER: *out = MEMBER_VOTER; return true;
    case RAFT_STANDBY: *out = MEMBER_STANDBY; return true;
    default: return false; /* spares are not ours: a demoted one makes raft_timeout spin */
    }
}

static int role_to_raft(enum member_role role)
{
    switch (role) {
    case MEMBER_VOTER: return RAFT_VOTER;
    case MEMBER_STANDBY: return RAFT_STANDBY;
    }
    UNREACHABLE();
}

static bool member_from(uint64_t id, const char *address, int role, const struct configuration *c,
                        struct member *m)
{
    return id != 0 && configuration_find(c, id) == NULL && role_from_raft(role, &m->role) &&
           member_parse_address(address, m) && m->replica_id == id;
}

static bool take_u64(struct slice *s, uint64_t *out)
{
    if (s->n < sizeof *out) return false;
    uint64_t value;
    memcpy(&value, s->at, sizeof value);
    *out = le64toh(value);
    *s = slice_of(s->at + sizeof value, s->n - sizeof value);
    return true;
}

static bool take_text(struct slice *s, const char **out)
{
    const uint8_t *end = s->n == 0 ? NULL : memchr(s->at, 0, s->n);
    if (end == NULL) return false;
    *out = (const char *)s->at;
    size_t n = (size_t)(end - s->at) + 1;
    *s = slice_of(s->at + n, s->n - n);
    return true;
}

static bool take_member(struct slice *s, const struct configuration *c, struct member *m)
{
    uint64_t id;
    const char *address;
    if (!take_u64(s, &id) || !take_text(s, &address) || s->n < 1) return false;
    int role = s->at[0];
    *s = slice_of(s->at + 1, s->n - 1);
    return member_from(id, address, role, c, m);
}

enum status configuration_decode(struct slice bytes, struct configuration *out)
{
    *out = (struct configuration){ .n = 0 };
    if (bytes.n < ENCODED_HEAD_BYTES || bytes.n % 8 != 0 || bytes.at[0] != ENCODING_FORMAT)
        return STATUS_MALFORMED;
    struct slice s = slice_of(bytes.at + 1, bytes.n - 1);
    uint64_t n;
    if (!take_u64(&s, &n) || n == 0 || n > MEMBERS_MAX) return STATUS_MALFORMED;
    while (out->n < n) {
        if (!take_member(&s, out, &out->members[out->n])) return STATUS_MALFORMED;
        out->n++;
    }
    if (s.n > ENCODED_PADDING_MAX) return STATUS_MALFORMED;
    for (size_t i = 0; i < s.n; i++)
        if (s.at[i] != 0) return STATUS_MALFORMED;
    return STATUS_OK;
}

/* ---- members -> libraft, bytes ---- */

void configuration_to_raft(const struct configuration *c, struct raft_configuration *out)
{
    raft_configuration_init(out);
    for (size_t i = 0; i < c->n; i++) {
        char address[MEMBER_ADDRESS_SIZE];
        member_address(&c->members[i], address);
        int rv = raft_configuration_add(out, c->members[i].replica_id, address,
                                        role_to_raft(c->members[i].role));
        ASSERT(rv ==
               0); /* ids and addresses are unique, roles are known; no memory ends us anyway */
    }
}

enum status configuration_from_raft(const struct raft_configuration *from,
                                    struct configuration *out)
{
    *out = (struct configuration){ .n = 0 };
    if (from->n > MEMBERS_MAX) return STATUS_MALFORMED;
    for (unsigned i = 0; i < from->n; i++) {
        const struct raft_server *s = &from->servers[i];
        if (!member_from(s->id, s->address, s->role, out, &out->members[out->n]))
            return STATUS_MALFORMED;
        out->n++;
    }
    return STATUS_OK;
}

struct buf *configuration_encode(const struct configuration *c, struct account *account)
{
    ASSERT(c->n > 0);
    struct raft_configuration rc;
    configuration_to_raft(c, &rc);
    struct raft_buffer bytes;
    int rv = raft_configuration_encode(&rc, &bytes);
    ASSERT(rv == 0);
    struct buf *b = buf_copy(account, slice_of(bytes.base, bytes.len));
    raft_free(bytes.base);
    raft_configuration_close(&rc);
    return b;
}

/* ---- questions ---- */

const struct member *configuration_find(const struct configuration *c, uint64_t replica_id)
{
    for (size_t i = 0; i < c->n; i++)
        if (c->members[i].replica_id == replica_id) return &c->members[i];
    return NULL;
}

size_t configuration_voters(const struct configuration *c)
{
    size_t n = 0;
    for (size_t i = 0; i < c->n; i++) n += c->members[i].role == MEMBER_VOTER;
    return n;
}

bool configuration_is_sole_voter(const struct configuration *c, uint64_t replica_id)
{
    const struct member *m = configuration_find(c, replica_id);
    return m != NULL && m->role == MEMBER_VOTER && configuration_voters(c) == 1;
}

static bool member_is(const struct member *a, const struct member *b)
{
    return a->node_id == b->node_id && a->replica_id == b->replica_id;
}

bool configuration_equal(const struct configuration *a, const struct configuration *b)
{
    if (a->n != b->n) return false;
    for (size_t i = 0; i < a->n; i++)
        if (!member_is(&a->members[i], &b->members[i]) || a->members[i].role != b->members[i].role)
            return false;
    return true;
}

/* ---- one step ---- */

static enum status step_add(struct configuration *c, const struct member *m, struct err *err)
{
    if (configuration_find(c, m->replica_id) != NULL) {
        err_set(err, "replica %" PRIu64 " is already a member", m->replica_id);
        return STATUS_INVALID;
    }
    if (c->n == MEMBERS_MAX) {
        err_set(err, "a Raft group cannot have more than %d members", MEMBERS_MAX);
        return STATUS_INVALID;
    }
    c->members[c->n] = *m;
    c->members[c->n++].role = MEMBER_STANDBY;
    return STATUS_OK;
}

static enum status step_role(struct configuration *c, size_t at, enum member_role role,
                             struct err *err)
{
    if (c->members[at].role == role) {
        err_set(err, "replica %" PRIu64 " is already a %s", c->members[at].replica_id,
                role == MEMBER_VOTER ? "voter" : "stand-by");
        return STATUS_INVALID;
    }
    c->members[at].role = role;
    return STATUS_OK;
}

static void step_remove(struct configuration *c, size_t at)
{
    memmove(&c->members[at], &c->members[at + 1], (c->n - at - 1) * sizeof c->members[0]);
    c->n--;
}

enum status configuration_step(const struct configuration *from, enum replica_change_kind kind,
                               const struct member *m, struct configuration *to, struct err *err)
{
    *to = *from;
    if (m->replica_id == 0 || m->node_id < 0) {
        err_set(err, "a member needs a replica id and a node id");
        return STATUS_INVALID;
    }
    if (kind == CHANGE_ADD_STANDBY) return step_add(to, m, err);
    const struct member *known = configuration_find(to, m->replica_id);
    if (known == NULL) {
        err_set(err, "replica %" PRIu64 " is not a member", m->replica_id);
        return STATUS_INVALID;
    }
    size_t at = (size_t)(known - to->members);
    enum status s = STATUS_OK;
    switch (kind) {
    case CHANGE_ADD_STANDBY: UNREACHABLE();
    case CHANGE_PROMOTE: s = step_role(to, at, MEMBER_VOTER, err); break;
    case CHANGE_DEMOTE: s = step_role(to, at, MEMBER_STANDBY, err); break;
    case CHANGE_REMOVE: step_remove(to, at); break;
    }
    if (s == STATUS_OK && configuration_voters(to) == 0) {
        err_set(err, "the change would leave the Raft group with no voter");
        return STATUS_INVALID;
    }
    /* It may have that on its disk when the leader falls and has not: as a stand-by it does not campaign, and
     * votes for no shorter log. Neither leads ever again. Who is removed never hears of it. */
    if (s == STATUS_OK && kind == CHANGE_DEMOTE && configuration_voters(to) == 1) {
        err_set(err, "one of only two voters cannot be demoted: remove it instead");
        return STATUS_INVALID;
    }
    return s;
}

static bool is_removal(const struct configuration *from, const struct configuration *to)
{
    size_t i = 0;
    while (i < to->n && member_is(&from->members[i], &to->members[i])) i++;
    struct configuration expected = *from;
    step_remove(&expected, i);
    return configuration_equal(&expected, to);
}

bool configuration_is_one_step(const struct configuration *from, const struct configuration *to)
{
    if (to->n == 0 || configuration_voters(to) == 0) return false;
    if (to->n + 1 == from->n) return is_removal(from, to);
    if (to->n == from->n + 1) {
        struct configuration before = *to;
        before.n--;
        return configuration_equal(from, &before);
    }
    if (to->n != from->n) return false;
    size_t roles = 0;
    for (size_t i = 0; i < to->n; i++) {
        if (!member_is(&from->members[i], &to->members[i])) return false;
        roles += from->members[i].role != to->members[i].role;
    }
    return roles == 1;
}
