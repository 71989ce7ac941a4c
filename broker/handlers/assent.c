#include "broker/handlers/assent.h"

#include "broker/context/context.h"
#include "common/base/assert.h"
#include "common/rpc/authorize.h"

static void on_confirmed(struct partition_confirm *confirm, enum status result);

bool assent_begin(struct assent *a, struct request *r, uint32_t n)
{
    a->request = r;
    a->coordinator = broker_of(r)->coordinator;
    a->asks = arena_array(&r->arena, n, sizeof *a->asks);
    a->n = n;
    a->waiting = 1; /* ours: nobody is the last before all were asked */
    return a->asks != NULL;
}

void assent_ask_shard(struct assent *a, uint32_t i, struct coordinator_shard *s)
{
    struct assent_ask *ask = &a->asks[i];
    ASSERT(i < a->n);
    *ask = (struct assent_ask){ .assent = a, .confirm.cb = on_confirmed };
    a->waiting++;
    partition_confirm_start(s->partition, &ask->confirm);
}

void assent_ask_group(struct assent *a, uint32_t i, struct slice group_id)
{
    struct desk *desk = NULL;
    enum kafka_error error = request_may_group(a->request, ACL_OP_DESCRIBE, group_id)
                                 ? coordinator_desk(a->coordinator, group_id, &desk)
                                 : KAFKA_GROUP_AUTHORIZATION_FAILED;
    if (error == KAFKA_NONE)
        assent_ask_shard(a, i, &desk->shard);
    else
        a->asks[i] = (struct assent_ask){ .error = error };
}

void assent_end(struct assent *a)
{
    ASSERT(a->waiting > 0);
    if (--a->waiting == 0) a->cb(a);
}

static void on_confirmed(struct partition_confirm *confirm, enum status result)
{
    struct assent_ask *ask = CONTAINER_OF(confirm, struct assent_ask, confirm);
    ask->error = result == STATUS_OK ? KAFKA_NONE : KAFKA_NOT_COORDINATOR;
    assent_end(ask->assent);
}

enum kafka_error assent_error(const struct assent *a, uint32_t i)
{
    ASSERT(i < a->n);
    return a->asks[i].error;
}

enum kafka_error assent_desk(const struct assent *a, uint32_t i, struct slice group_id,
                             struct desk **out)
{
    enum kafka_error error = assent_error(a, i);
    return error == KAFKA_NONE ? coordinator_desk(a->coordinator, group_id, out) : error;
}
