/* A certificate ends when the data directory that it was last used with has left the cluster, and
 *
 * - the member that has its node id now uses another certificate, or
 * - a controller with another id has replaced it, and its own id is unused.
 *
 * A new disk in the same machine keeps the certificate, which then belongs to the new directory. So
 * does a node that was merely removed, because it may return with an empty directory.
 *
 * A certificate is forgotten once it is revoked, so `flotilla cert revoke --undo` lasts. If the command
 * is lost, the next review proposes it again. */
#include "controller/api/replaced_certificates.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/node/peer_certificates.h"
#include "common/security/access.h"
#include "controller/context/context.h"
#include "controller/state/query.h"

struct members {
    struct broker_rows brokers;
    struct controller_rows controllers;
};

enum membership { ID_UNUSED, ID_TAKEN_OVER, DIRECTORY_IS_MEMBER };

static enum membership membership_of(const struct members *m, const struct peer_certificate *x)
{
    enum membership result = ID_UNUSED;
    bool is_broker = x->process.role == PROCESS_BROKER;
    for (size_t i = 0; i < (is_broker ? m->brokers.n : m->controllers.n); i++) {
        if (x->process.node_id !=
            (is_broker ? m->brokers.at[i].node_id : m->controllers.at[i].node_id))
            continue;
        if (uuid_equal(x->folder_id,
                       is_broker ? m->brokers.at[i].folder_id : m->controllers.at[i].folder_id))
            return DIRECTORY_IS_MEMBER;
        result = ID_TAKEN_OVER;
    }
    return result;
}

/* A replaced controller is listed as leaving while its successor catches up. */
static bool is_being_succeeded(const struct controller_rows *rows, const struct peer_certificate *x)
{
    bool is_leaving = false, has_newcomer = false;
    for (size_t i = 0; i < rows->n; i++) {
        is_leaving |= rows->at[i].leaving && uuid_equal(rows->at[i].folder_id, x->folder_id);
        has_newcomer |= !rows->at[i].leaving && !rows->at[i].voter;
    }
    return is_leaving && has_newcomer;
}

static bool has_ended(const struct peer_certificates *p, const struct members *m,
                      const struct peer_certificate *x)
{
    enum membership membership = membership_of(m, x);
    if (!x->was_member || membership == DIRECTORY_IS_MEMBER) return false;
    if (membership == ID_UNUSED) return x->has_successor;
    for (const struct peer_certificate *y = p->all.at; y < p->all.at + p->all.n; y++)
        if (y->process.role == x->process.role && y->process.node_id == x->process.node_id &&
            membership_of(m, y) == DIRECTORY_IS_MEMBER)
            return true;
    return false;
}

/* A rejected command would cause the next review, and that the next command. */
static bool may_revoke(const struct controller *c)
{
    return controller_leads(c) && !c->is_stopping &&
           access_rows(c->access)->revocations.n < LIMIT_REVOKED_CERTIFICATES;
}

static void on_revoked(struct command_op *op, enum status result)
{
    free(op);
}

static void revoke(struct controller *c, const struct peer_certificate *x)
{
    char node[SECURE_PEER_TEXT_SIZE], note[SECURE_PEER_TEXT_SIZE + 32];
    struct secure_peer identity = secure_peer_of_process(x->process);
    snprintf(note, sizeof note, "%s was replaced", secure_peer_text(&identity, node));
    TRACE_INFO(c->env->trace, "revoking the certificate of a replaced node node=\"%s\"", node);
    struct command_op *op = calloc(1, sizeof *op);
    ASSERT(op != NULL);
    op->cb = on_revoked;
    command_start(c->metadata, op,
                  &(struct metadata_command){
                      .kind = METADATA_COMMAND_REVOKE_CERTIFICATE,
                      .revoke_certificate = { .fingerprint =
                                                  slice_of(x->fingerprint, sizeof x->fingerprint),
                                              .note = slice_of_text(note),
                                              .revoked_ms = env_wall_ms(c->env) } });
}

static void review(struct controller *c, struct peer_certificates *p, const struct members *m)
{
    size_t kept = 0;
    for (size_t i = 0; i < p->all.n; i++) {
        struct peer_certificate x = p->all.at[i];
        x.was_member |= membership_of(m, &x) == DIRECTORY_IS_MEMBER;
        x.has_successor |= is_being_succeeded(&m->controllers, &x);
        if (!access_is_revoked(c->access, x.fingerprint)) p->all.at[kept++] = x;
    }
    p->all.n = kept;
    for (size_t i = 0; i < p->all.n; i++)
        if (has_ended(p, m, &p->all.at[i]) && may_revoke(c)) revoke(c, &p->all.at[i]);
}

void replaced_certificates_review(struct controller *c)
{
    struct peer_certificates *p = peer_certificates_of(&c->node);
    struct store *store = metadata_group_store(c->metadata);
    struct members m;
    struct arena arena;
    p->has_news = false;
    if (p->all.n == 0) return;
    arena_init(&arena, LIMIT_REQUEST_ARENA_BYTES);
    if (query_brokers(store, &arena, &m.brokers) == STATUS_OK &&
        query_controllers(store, &arena, &m.controllers) == STATUS_OK)
        review(c, p, &m);
    arena_close(&arena);
}
