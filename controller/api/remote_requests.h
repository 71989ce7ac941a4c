/* The requests behind `flotilla remote`. */
#ifndef FLOTILLA_CONTROLLER_API_REMOTE_REQUESTS_H
#define FLOTILLA_CONTROLLER_API_REMOTE_REQUESTS_H

#include "common/rpc/request.h"

void serve_describe_remote(struct request *take_r);
void serve_check_remote(struct request *take_r);
void serve_purge_remote(struct request *take_r);
/* For all three. */
void refuse_remote_request(struct request *take_r, enum status why, const char *text);
/* A follower's side of remote_survey.h. */
void serve_remote_report(struct request *take_r);

#endif
