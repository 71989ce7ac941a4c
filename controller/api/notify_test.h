/* The request behind `flotilla notify test`. */
#ifndef FLOTILLA_CONTROLLER_API_NOTIFY_TEST_H
#define FLOTILLA_CONTROLLER_API_NOTIFY_TEST_H

#include "common/rpc/request.h"

void serve_test_notifications(struct request *take_r);
void refuse_test_notifications(struct request *take_r, enum status why, const char *text);

#endif
