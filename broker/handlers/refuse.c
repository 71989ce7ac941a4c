#include "broker/handlers/handlers.h"
#include "proto/gen/change_replica.h"
#include "proto/gen/start_partition_raft_groups.h"
#include "proto/gen/stop_partition_raft_groups.h"
#include "proto/status_code.h"

void refuse_start(struct request *take_r, enum status why, const char *text)
{
    struct start_partition_raft_group_response a;
    start_partition_raft_group_response_init(&a);
    a.error_code = status_code(why);
    a.error = slice_of_text(text);
    request_count_error(take_r, a.error_code);
    REQUEST_RESPOND(take_r, start_partition_raft_group, &a);
}

void refuse_stop(struct request *take_r, enum status why, const char *text)
{
    struct stop_partition_raft_group_response a;
    stop_partition_raft_group_response_init(&a);
    a.error_code = status_code(why);
    a.error = slice_of_text(text);
    request_count_error(take_r, a.error_code);
    REQUEST_RESPOND(take_r, stop_partition_raft_group, &a);
}

void refuse_starts(struct request *take_r, enum status why, const char *text)
{
    struct start_partition_raft_groups_response a = { .error_code = status_code(why),
                                                      .error = slice_of_text(text) };
    request_count_error(take_r, a.error_code);
    REQUEST_RESPOND(take_r, start_partition_raft_groups, &a);
}

void refuse_stops(struct request *take_r, enum status why, const char *text)
{
    struct stop_partition_raft_groups_response a = { .error_code = status_code(why),
                                                     .error = slice_of_text(text) };
    request_count_error(take_r, a.error_code);
    REQUEST_RESPOND(take_r, stop_partition_raft_groups, &a);
}

void refuse_change(struct request *take_r, enum status why, const char *text)
{
    struct change_replica_response a;
    change_replica_response_init(&a);
    a.error_code = status_code(why);
    a.error_message = slice_of_text(text);
    request_count_error(take_r, a.error_code);
    REQUEST_RESPOND(take_r, change_replica, &a);
}
