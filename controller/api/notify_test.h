/* The request behind `flotilla notify test`. */
#ifndef FLOTILLA_CONTROLLER_API_NOTIFY_TEST_H
#define FLOTILLA_CONTROLLER_API_NOTIFY_TEST_H

#include "common/rpc/request.h"

struct controller;

void serve_test_notifications(struct request *take_r);
void refuse_test_notifications(struct request *take_r, enum status why, const char *text);
/* For a controller that stops. */
void notify_test_cancel_closer(struct controller *c);

#endif
