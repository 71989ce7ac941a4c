#include "common/raft/mailbox.h"

#include <stdlib.h>

#include "common/base/assert.h"

enum { FEW_ENTRIES = 3 };

void mailbox_spares_close(struct mailbox_spares *spares)
{
    free_list_close(&spares->without_entries);
    free_list_close(&spares->with_few_entries);
}

void mailbox_init(struct mailbox *in)
{
    list_init(&in->messages);
    in->n = 0;
}

void mailbox_clear(struct mailbox *in)
{
    while (in->n > 0) mailbox_pop(in);
}

static size_t message_bytes(uint32_t n)
{
    return sizeof(struct mailbox_message) + n * (sizeof(struct entry) + sizeof(struct raft_entry));
}

struct mailbox_message *mailbox_message_new(struct mailbox_spares *spares, uint32_t n)
{
    struct free_list *home = n == 0 ? &spares->without_entries : NULL;
    uint32_t capacity = n;
    if (n > 0 && n <= FEW_ENTRIES) {
        home = &spares->with_few_entries;
        capacity = FEW_ENTRIES;
    }
    struct mailbox_message *m = free_list_take(home, message_bytes(capacity));
    memset(m, 0, message_bytes(n));
    m->home = home;
    list_init(&m->node);
    m->n = n;
    if (n > 0) {
        m->entries = (struct entry *)(m + 1);
        m->raft_entries = (struct raft_entry *)(m->entries + n);
    }
    return m;
}

void mailbox_message_free(struct mailbox_message *m)
{
    for (uint32_t i = 0; i < m->n; i++) buf_unref(m->entries[i].piece.buf);
    free_list_give(m->home, m);
}

bool mailbox_push(struct mailbox *in, struct mailbox_message *take_m)
{
    if (in->n == MAILBOX_MESSAGES) {
        mailbox_message_free(take_m);
        return false;
    }
    list_push_back(&in->messages, &take_m->node);
    in->n++;
    return true;
}

struct mailbox_message *mailbox_first(struct mailbox *in)
{
    if (list_is_empty(&in->messages)) return NULL;
    return LIST_ENTRY(in->messages.next, struct mailbox_message, node);
}

void mailbox_pop(struct mailbox *in)
{
    struct mailbox_message *m = mailbox_first(in);
    ASSERT(m != NULL);
    list_remove(&m->node);
    in->n--;
    mailbox_message_free(m);
}
