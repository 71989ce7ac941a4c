#include "common/node/peer_certificates.h"

#include "proto/gen/hello.h"

/* Most nodes have used one or two. */
enum { CERTIFICATES_MAX = 4 * (LIMIT_BROKERS + LIMIT_CONTROLLERS) };

static struct peer_certificate *find_or_add(struct peer_certificates *p, const uint8_t *fingerprint)
{
    for (size_t i = 0; i < p->all.n; i++)
        if (memcmp(p->all.at[i].fingerprint, fingerprint, SECURE_FINGERPRINT_BYTES) == 0)
            return &p->all.at[i];
    if (p->all.n == CERTIFICATES_MAX)
        memmove(p->all.at, p->all.at + 1, --p->all.n * sizeof *p->all.at);
    ARRAY_APPEND(&p->all, (struct peer_certificate){ .was_member = false });
    struct peer_certificate *added = &p->all.at[p->all.n - 1];
    memcpy(added->fingerprint, fingerprint, sizeof added->fingerprint);
    return added;
}

void peer_certificates_note(struct peer_certificates *p, const struct greeting *theirs,
                            const struct secure_peer *certified)
{
    if (!secure_peer_is(certified, theirs->process)) return;
    struct peer_certificate *x = find_or_add(p, certified->fingerprint);
    if (uuid_equal(x->folder_id, theirs->folder_id)) return;
    x->process = theirs->process;
    x->folder_id = theirs->folder_id;
    x->was_member = x->has_successor = false;
    p->has_news = true;
}

void peer_certificates_load(struct peer_certificates *p, const struct hello_certificate_array *rows)
{
    for (uint32_t i = 0; i < rows->n; i++) {
        const struct hello_certificate *row = &rows->at[i];
        if (row->fingerprint.n != SECURE_FINGERPRINT_BYTES) continue;
        struct peer_certificate *x = find_or_add(p, row->fingerprint.at);
        x->process = (struct process_id){ row->node_id, row->is_controller ? PROCESS_CONTROLLER
                                                                           : PROCESS_BROKER };
        x->folder_id = row->folder_id;
        x->was_member = row->was_member;
        x->has_successor = row->has_successor;
    }
}

void peer_certificates_store(const struct peer_certificates *p, struct arena *arena,
                             struct hello_certificate_array *out)
{
    out->at = arena_array(arena, p->all.n, sizeof *out->at);
    out->n = out->at != NULL ? (uint32_t)p->all.n : 0;
    for (uint32_t i = 0; i < out->n; i++) {
        const struct peer_certificate *x = &p->all.at[i];
        out->at[i] = (struct hello_certificate){
            .fingerprint = slice_of(x->fingerprint, sizeof x->fingerprint),
            .node_id = x->process.node_id,
            .is_controller = x->process.role == PROCESS_CONTROLLER,
            .folder_id = x->folder_id,
            .was_member = x->was_member,
            .has_successor = x->has_successor,
        };
    }
}
