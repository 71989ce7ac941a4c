/* Heartbeat: a member is alive, and hears whether it is to come again. What it is told may be as old as
 * any read of a leader (P3): next to a session that is little. */
#include "broker/context/context.h"
#include "broker/group/consumer_group.h"
#include "broker/handlers/handlers.h"

void handle_heartbeat(struct request *take_r)
{
    struct heartbeat_request q;
    struct heartbeat_response a;
    struct desk *desk;
    struct writer w;
    heartbeat_request_decode(&take_r->body, request_version(take_r), &take_r->arena, &q);
    if (!reader_ok(&take_r->body)) {
        request_hang_up(take_r, "malformed Heartbeat request");
        return;
    }
    enum kafka_error error;
    if (!request_may_group(take_r, ACL_OP_READ, q.group_id))
        error = KAFKA_GROUP_AUTHORIZATION_FAILED;
    else if (q.group_id.n == 0)
        error = KAFKA_INVALID_GROUP_ID;
    else
        error = coordinator_desk(broker_of(take_r)->coordinator, q.group_id, &desk);
    if (error == KAFKA_NONE) error = consumer_group_heartbeat(desk, &q);
    /* As Kafka does: some clients (aiokafka) give up when they hear that it is loading. */
    if (error == KAFKA_COORDINATOR_LOAD_IN_PROGRESS) error = KAFKA_NONE;
    heartbeat_response_init(&a);
    a.error_code = (int16_t)error;
    request_count_error(take_r, a.error_code);
    request_begin_answer(take_r, &w);
    heartbeat_response_encode(&w, request_version(take_r), &a);
    request_answer(take_r, &w);
}
