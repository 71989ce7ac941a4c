#include "broker/handlers/handlers.h"
#include "proto/gen/change_replica.h"
#include "proto/gen/start_partition_raft_groups.h"
#include "proto/gen/stop_partition_raft_groups.h"
#include "proto/status_code.h"

void refuse_start(struct request *take_r, enum status why, const char *text)
{
    struct start_partition_raft_group_response a;
    struct writer w;
    start_partition_raft_group_response_init(&a);
    a.error_code = status_code(why);
    a.error = slice_of_text(text);
    request_count_error(take_r, a.error_code);
    request_begin_answer(take_r, &w);
    start_partition_raft_group_response_encode(&w, 0, &a);
    request_answer(take_r, &w);
}

void refuse_stop(struct request *take_r, enum status why, const char *text)
{
    struct stop_partition_raft_group_response a;
    struct writer w;
    stop_partition_raft_group_response_init(&a);
    a.error_code = status_code(why);
    a.error = slice_of_text(text);
    request_count_error(take_r, a.error_code);
    request_begin_answer(take_r, &w);
    stop_partition_raft_group_response_encode(&w, 0, &a);
    request_answer(take_r, &w);
}

void refuse_starts(struct request *take_r, enum status why, const char *text)
{
    struct start_partition_raft_groups_response a = { .error_code = status_code(why),
                                                      .error = slice_of_text(text) };
    struct writer w;
    request_count_error(take_r, a.error_code);
    request_begin_answer(take_r, &w);
    start_partition_raft_groups_response_encode(&w, 0, &a);
    request_answer(take_r, &w);
}

void refuse_stops(struct request *take_r, enum status why, const char *text)
{
    struct stop_partition_raft_groups_response a = { .error_code = status_code(why),
                                                     .error = slice_of_text(text) };
    struct writer w;
    request_count_error(take_r, a.error_code);
    request_begin_answer(take_r, &w);
    stop_partition_raft_groups_response_encode(&w, 0, &a);
    request_answer(take_r, &w);
}

void refuse_change(struct request *take_r, enum status why, const char *text)
{
    struct change_replica_response a;
    struct writer w;
    change_replica_response_init(&a);
    a.error_code = status_code(why);
    a.error_message = slice_of_text(text);
    request_count_error(take_r, a.error_code);
    request_begin_answer(take_r, &w);
    change_replica_response_encode(&w, 0, &a);
    request_answer(take_r, &w);
}
