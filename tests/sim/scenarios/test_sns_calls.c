/* SNS's calls go to random brokers, while brokers crash and one broker's metadata is behind. The queues are
 * compared with what the clients were told:
 *
 * - A message that Publish acknowledges after Subscribe has returned reaches each queue whose filter it matches.
 * - A FIFO topic delivers it once and in order, however often its publisher repeats it. */
#include <stdlib.h>

#include "tests/lib/c/test.h"
#include "tests/sim/cluster/sim_http.h"
#include "tests/sim/cluster/two_clusters.h"

#define SNS_FORM "Version=2010-03-31&TopicArn=arn:aws:sns:r:1:t.fifo&Action="
#define SUBSCRIBE_RAW                                                                              \
    SNS_FORM "Subscribe&Protocol=sqs&Attributes.entry.1.key=RawMessageDelivery&"                   \
             "Attributes.entry.1.value=true&Endpoint=arn:aws:sqs:r:1:"

enum { BROKERS = 3, MESSAGES = 40, ATTEMPTS_MAX = 100 };

static struct served_cluster sns_cluster;
static struct arena sns_arena;

static int any_broker(void)
{
    return 1 + (int)sim_random(flotilla_sim(sns_cluster.f), BROKERS);
}

static struct sim_http *start_form(int broker, const char *form)
{
    return sim_http_start(sns_cluster.f, &(struct sim_http_request){ .broker = broker,
                                                                     .sqs_operation = "",
                                                                     .body = slice_of_text(form) });
}

/* NULL if an SDK would retry. Any other error fails the test. */
static const char *finish_form(struct sim_http *h)
{
    int status = sim_http_wait(h);
    const char *body = NULL;
    if (status != SIM_HTTP_NO_RESPONSE && status != 503) {
        const struct exchange_response *r = sim_http_response(h);
        body = arena_text(&sns_arena, slice_of(r->body, r->body_bytes));
        if (status != 200) fail_msg("%d %s", status, body);
    }
    sim_http_free(h);
    return body;
}

static const char *retry_form(int broker, const char *form)
{
    for (int i = 0; i < ATTEMPTS_MAX; i++) {
        const char *body = finish_form(start_form(broker != 0 ? broker : any_broker(), form));
        if (body != NULL) return body;
        flotilla_run(sns_cluster.f, 500);
    }
    fail_msg("no broker serves %s", form);
    return "";
}

/* The text of the first such element, or NULL. */
static const char *element_of(const char *xml, const char *tag)
{
    const char *at = strstr(xml, tag);
    if (at == NULL) return NULL;
    at += strlen(tag);
    return arena_text(&sns_arena, slice_of(at, strcspn(at, "<")));
}

/* A broker may crash at any point of the first attempt. */
static void call_through_crash(const char *form)
{
    struct sim *sim = flotilla_sim(sns_cluster.f);
    struct sim_http *h = start_form(any_broker(), form);
    int victim = BROKER(any_broker());
    flotilla_run(sns_cluster.f, sim_random(sim, 30));
    flotilla_kill(sns_cluster.f, victim, SIM_POWER_LOSS);
    if (finish_form(h) == NULL) retry_form(0, form);
    flotilla_start(sns_cluster.f, victim);
    flotilla_settle(sns_cluster.f, 60000);
}

static const char *publication(int number)
{
    return arena_printf(&sns_arena,
                        SNS_FORM "Publish&MessageGroupId=g&MessageDeduplicationId=%d&Message=%d&"
                                 "MessageAttributes.entry.1.Name=odd&"
                                 "MessageAttributes.entry.1.Value.DataType=Number&"
                                 "MessageAttributes.entry.1.Value.StringValue=%d",
                        number, number, number % 2);
}

/* Receives and deletes the next message. -1 if none arrives. */
static int take_next(const char *queue)
{
    const char *xml =
        retry_form(0, arena_printf(&sns_arena,
                                   "Action=ReceiveMessage&WaitTimeSeconds=20&QueueUrl=%s", queue));
    const char *body = element_of(xml, "<Body>");
    if (body == NULL) return -1;
    char *handle = arena_text(&sns_arena, slice_of_text(element_of(xml, "<ReceiptHandle>")));
    for (char *plus; (plus = strchr(handle, '+')) != NULL;)
        handle = arena_printf(&sns_arena, "%.*s%%2B%s", (int)(plus - handle), handle, plus + 1);
    retry_form(0, arena_printf(&sns_arena, "Action=DeleteMessage&QueueUrl=%s&ReceiptHandle=%s",
                               queue, handle));
    return (int)strtol(body, NULL, 10);
}

static void begin_sns(uint64_t seed)
{
    arena_init(&sns_arena, SIZE_MAX);
    sns_cluster = served_cluster_start(flotilla_new(
        seed, &(struct flotilla_opts){ .controllers = 1,
                                       .brokers = BROKERS,
                                       .broker_sets = { "offsets.topic.num.partitions=1" } }));
    retry_form(0, SNS_FORM "CreateTopic&Name=t.fifo&Attributes.entry.1.key=FifoTopic&"
                           "Attributes.entry.1.value=true");
    retry_form(
        0, "Action=CreateQueue&Attribute.Name=FifoQueue&Attribute.Value=true&QueueName=all.fifo");
    retry_form(
        0, "Action=CreateQueue&Attribute.Name=FifoQueue&Attribute.Value=true&QueueName=odd.fifo");
}

static void end_sns(void)
{
    served_cluster_free(&sns_cluster);
    arena_close(&sns_arena);
}

static void publish_through_crashes(void *unused, uint64_t seed)
{
    begin_sns(seed);
    retry_form(0, publication(MESSAGES + 1));
    call_through_crash(SUBSCRIBE_RAW "all.fifo");
    call_through_crash(SUBSCRIBE_RAW "odd.fifo&Attributes.entry.2.key=FilterPolicy&"
                                     "Attributes.entry.2.value={\"odd\":[1]}");
    for (int i = 0; i < MESSAGES; i++) {
        if (i % 13 == 0) call_through_crash(publication(i));
        retry_form(0, publication(i));
        if (i % 10 == 0) retry_form(0, SUBSCRIBE_RAW "all.fifo");
    }
    for (int i = 0; i < MESSAGES; i++) {
        assert_int_equal(take_next("all.fifo"), i);
        if (i % 2 == 1) assert_int_equal(take_next("odd.fifo"), i);
    }
    assert_int_equal(take_next("all.fifo"), -1);
    assert_int_equal(take_next("odd.fifo"), -1);
    end_sns();
}

TEST(a_fifo_topic_delivers_once_and_in_order_through_crashes_and_repeats)
{
    sim_for_seeds(1, 4, publish_through_crashes, NULL);
}

TEST(a_broker_that_still_shows_an_ended_subscription_does_not_confirm_it)
{
    begin_sns(1);
    struct flotilla *f = sns_cluster.f;
    const char *arn = element_of(retry_form(1, SUBSCRIBE_RAW "all.fifo"), "<SubscriptionArn>");
    flotilla_settle(f, 60000);
    sim_cut(flotilla_process(f, CONTROLLER(1)), flotilla_process(f, BROKER(2)), SIM_ONE_WAY);
    retry_form(1, arena_printf(&sns_arena, SNS_FORM "Unsubscribe&SubscriptionArn=%s", arn));
    struct sim_http *h = start_form(2, SUBSCRIBE_RAW "all.fifo");
    flotilla_run(f, 1000);
    sim_heal_all(flotilla_sim(f));
    if (finish_form(h) == NULL) retry_form(2, SUBSCRIBE_RAW "all.fifo");
    retry_form(2, publication(7));
    assert_int_equal(take_next("all.fifo"), 7);
    end_sns();
}

static const char *form_with_arn(const char *action, const char *arn)
{
    return arena_printf(&sns_arena, SNS_FORM "%s&SubscriptionArn=%s", action, arn);
}

TEST(a_broker_that_lacks_a_new_subscription_does_not_report_its_end)
{
    begin_sns(1);
    struct flotilla *f = sns_cluster.f;
    retry_form(1, SUBSCRIBE_RAW "odd.fifo");
    flotilla_settle(f, 60000);
    int coordinator = flotilla_partition_leader(f, "__consumer_offsets", 0), stale = 1;
    while (stale == coordinator || stale == flotilla_partition_leader(f, "t.fifo.sns", 0)) stale++;
    sim_cut(flotilla_process(f, CONTROLLER(1)), flotilla_process(f, BROKER(stale)), SIM_ONE_WAY);
    const char *arn =
        element_of(retry_form(coordinator, SUBSCRIBE_RAW "all.fifo"), "<SubscriptionArn>");
    struct sim_http *h = start_form(stale, form_with_arn("Unsubscribe", arn));
    flotilla_run(f, 1000);
    sim_heal_all(flotilla_sim(f));
    if (finish_form(h) == NULL) retry_form(stale, form_with_arn("Unsubscribe", arn));
    retry_form(0, publication(7));
    assert_int_equal(take_next("odd.fifo"), 7);
    assert_int_equal(take_next("all.fifo"), -1);
    end_sns();
}

TEST(a_broker_that_lacks_a_new_topic_does_not_report_its_deletion)
{
    begin_sns(1);
    struct flotilla *f = sns_cluster.f;
    const char *deletion = "Version=2010-03-31&TopicArn=arn:aws:sns:r:1:new&Action=DeleteTopic";
    flotilla_settle(f, 60000);
    sim_cut(flotilla_process(f, CONTROLLER(1)), flotilla_process(f, BROKER(3)), SIM_ONE_WAY);
    struct sim_http *creation = start_form(1, SNS_FORM "CreateTopic&Name=new");
    flotilla_run(f, 500);
    struct sim_http *h = start_form(3, deletion);
    flotilla_run(f, 1000);
    sim_heal_all(flotilla_sim(f));
    sim_http_wait(creation);
    sim_http_free(creation);
    if (finish_form(h) == NULL) retry_form(3, deletion);
    assert_null(strstr(retry_form(3, SNS_FORM "ListTopics"), ":new<"));
    flotilla_run(f, 5000);
    assert_null(strstr(retry_form(1, SNS_FORM "ListTopics"), ":new<"));
    end_sns();
}

static int publish_signed_for(const char *region, int number)
{
    const char *header =
        arena_printf(&sns_arena,
                     "Authorization: AWS4-HMAC-SHA256 Credential=k/20270101/%s/sns/aws4_request",
                     region);
    struct sim_http *h =
        sim_http_start(sns_cluster.f,
                       &(struct sim_http_request){ .broker = 1,
                                                   .sqs_operation = "",
                                                   .headers = header,
                                                   .body = slice_of_text(publication(number)) });
    int status = sim_http_wait(h);
    sim_http_free(h);
    return status;
}

TEST(a_publication_that_is_signed_for_another_region_is_refused)
{
    begin_sns(1);
    retry_form(0, SUBSCRIBE_RAW "all.fifo");
    flotilla_settle(sns_cluster.f, 60000);
    assert_int_equal(publish_signed_for("other", 0), 400);
    assert_int_equal(publish_signed_for("r", 1), 200);
    assert_int_equal(take_next("all.fifo"), 1);
    end_sns();
}

/* The queue's leader dies before the publication, so the message still waits when the call arrives. */
static void publish_and_call(int number, const char *form)
{
    int leader;
    while ((leader = flotilla_partition_leader(sns_cluster.f, "all.fifo", 0)) == 0)
        flotilla_run(sns_cluster.f, 100);
    int victim = BROKER(leader);
    flotilla_kill(sns_cluster.f, victim, SIM_POWER_LOSS);
    int broker = victim == BROKER(1) ? 2 : 1;
    retry_form(broker, publication(number));
    retry_form(broker, publication(number + 2));
    retry_form(broker, form);
    flotilla_start(sns_cluster.f, victim);
    flotilla_settle(sns_cluster.f, 60000);
}

static void change_and_end(void *unused, uint64_t seed)
{
    begin_sns(seed);
    const char *arn = element_of(retry_form(0, SUBSCRIBE_RAW "all.fifo"), "<SubscriptionArn>");
    publish_and_call(0, form_with_arn("SetSubscriptionAttributes&AttributeName=FilterPolicy&"
                                      "AttributeValue={\"odd\":[1]}",
                                      arn));
    publish_and_call(1, form_with_arn("Unsubscribe", arn));
    retry_form(0, SUBSCRIBE_RAW "all.fifo");
    publish_and_call(4, SNS_FORM "DeleteTopic");
    static const int expected[] = { 0, 2, 1, 3, 4, 6, -1 };
    for (size_t i = 0; i < sizeof expected / sizeof *expected; i++)
        assert_int_equal(take_next("all.fifo"), expected[i]);
    end_sns();
}

TEST(what_was_published_before_a_new_filter_or_the_end_reaches_the_queue)
{
    sim_for_seeds(1, 3, change_and_end, NULL);
}
