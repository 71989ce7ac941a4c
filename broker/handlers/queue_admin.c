/* QueueAdmin passes a request on to the code that serves SQS (broker/http/sqs_runner.h). That code
 * checks the permissions. */
#include "proto/gen/queue_admin.h"

#include "broker/context/context.h"
#include "broker/handlers/handlers.h"
#include "proto/kafka_error.h"

void handle_queue_admin(struct request *take_r)
{
    struct broker *b = broker_of(take_r);
    if (b->run_sqs != NULL) {
        b->run_sqs(b->sqs_runner, take_r);
        return;
    }
    struct queue_admin_response response = { .error_code = KAFKA_UNSUPPORTED_VERSION,
                                             .body = slice_of_text("") };
    REQUEST_RESPOND(take_r, queue_admin, &response);
}
