#include <stdio.h>
#include <string.h>

#include "common/remote/bucket_node.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/sim_bucket.h"

enum { MINUTE_MS = 60000 };

struct member {
    struct uuid cluster_id;
    struct config_remote config;
    struct sim_process *process;
    struct metrics *metrics;
    struct bucket *bucket;
    bool is_closed;
};

struct call {
    struct bucket_request request;
    bool is_done, has_more;
    enum bucket_outcome outcome;
    char text[512]; /* the message, the body or the keys */
};

static struct {
    struct sim *sim;
    struct sim_bucket *store;
    struct member a, b; /* nodes of two clusters with one prefix */
} f;

static void on_result(struct bucket_request *request, const struct bucket_result *r)
{
    struct call *c = CONTAINER_OF(request, struct call, request);
    int n = snprintf(c->text, sizeof c->text, "%s", r->message);
    if (r->body != NULL) slice_to_text(buf_slice(r->body), c->text, sizeof c->text);
    for (size_t i = 0; i < r->objects_n; i++)
        n += snprintf(c->text + n, sizeof c->text - (size_t)n, "%s ", r->objects[i].key);
    c->is_done = true;
    c->outcome = r->outcome;
    c->has_more = r->has_more;
}

static struct bucket_request *fresh(struct call *c, uint64_t retry_ms)
{
    *c = (struct call){ .request = { .cb = on_result, .retry_ms = retry_ms } };
    return &c->request;
}

static bool is_true(void *flag)
{
    return *(bool *)flag;
}

static enum bucket_outcome await(struct call *c)
{
    assert_true(sim_run_until(f.sim, is_true, &c->is_done, 10 * MINUTE_MS));
    return c->outcome;
}

static void start_put(struct member *m, struct bucket_request *request, const char *key,
                      const char *text)
{
    struct buf *body = buf_copy(NULL, slice_of_text(text));
    struct piece pieces[] = { { body, slice_of(body->bytes, 1) },
                              { body, slice_of(body->bytes + 1, body->size_bytes - 1) } };
    bucket_put(m->bucket, request,
               &(struct bucket_put){ .key = key, .pieces = pieces, .pieces_n = 2 });
    buf_unref(body);
}

static enum bucket_outcome put(struct member *m, const char *key, const char *text)
{
    struct call c;
    start_put(m, fresh(&c, 0), key, text);
    return await(&c);
}

static void open_member(struct member *m, const char *name)
{
    *m = (struct member){ .cluster_id = { { (uint8_t)name[0] } },
                          .config = { .bucket = "b", .prefix = "p" },
                          .process = sim_process_new(f.sim, name, sim_disk_new(f.sim, NULL)),
                          .metrics = metrics_new() };
    sim_bucket_attach(f.store, m->process);
    m->bucket = bucket_new(&(struct bucket_opts){ .env = sim_process_env(m->process),
                                                  .config = &m->config,
                                                  .metrics = m->metrics,
                                                  .cluster_id = &m->cluster_id });
    bucket_set_leading(m->bucket, true);
    sim_run_for(f.sim, 1000);
}

static void on_closed(void *flag)
{
    *(bool *)flag = true;
}

static void close_member(struct member *m)
{
    if (m->bucket == NULL) return;
    bucket_close(m->bucket, on_closed, &m->is_closed);
    assert_true(sim_run_until(f.sim, is_true, &m->is_closed, 1000));
    bucket_free(m->bucket);
    metrics_free(m->metrics);
    m->bucket = NULL;
    assert_int_equal(sim_process_exit(m->process), 0);
}

static int setup(void **state)
{
    memset(&f, 0, sizeof f);
    f.sim = sim_new(1, NULL);
    f.store = sim_bucket_new(1);
    open_member(&f.a, "a");
    return 0;
}

static int teardown(void **state)
{
    close_member(&f.a);
    close_member(&f.b);
    sim_free(f.sim);
    sim_bucket_free(f.store);
    return 0;
}

static void always(enum sim_bucket_fault fault)
{
    sim_bucket_heal(f.store);
    sim_bucket_options(f.store)->percent[fault] = 100;
}

static uint64_t requests(enum bucket_verb verb)
{
    return sim_bucket_counts(f.store).requests[verb];
}

TEST(requests_use_the_prefix_and_listings_hide_it)
{
    struct call c;
    sim_bucket_options(f.store)->page_size = 2;
    assert_int_equal(put(&f.a, "t/1", "hello"), BUCKET_OK);
    assert_int_equal(put(&f.a, "t/2", "two"), BUCKET_OK);
    assert_int_equal(put(&f.a, "t/3", "three"), BUCKET_OK);
    assert_non_null(sim_bucket_find(f.store, "p/t/1"));

    bucket_get(f.a.bucket, fresh(&c, 0),
               &(struct bucket_get){ .key = "t/1", .position = 1, .size_bytes = 3 });
    await(&c);
    assert_string_equal(c.text, "ell");
    bucket_list(f.a.bucket, fresh(&c, 0), &(struct bucket_list){ .prefix = "t/" });
    await(&c);
    assert_string_equal(c.text, "t/1 t/2 ");
    assert_true(c.has_more);
    bucket_list(f.a.bucket, fresh(&c, 0), &(struct bucket_list){ "t/", .start_after = "t/2" });
    await(&c);
    assert_string_equal(c.text, "t/3 ");
    assert_false(c.has_more);

    bucket_delete(f.a.bucket, fresh(&c, 0), "t/1");
    assert_int_equal(await(&c), BUCKET_OK);
    bucket_get(f.a.bucket, fresh(&c, BUCKET_RETRY_FOREVER),
               &(struct bucket_get){ .key = "t/1", .size_bytes = 1 });
    assert_int_equal(await(&c), BUCKET_NOT_FOUND);
}

TEST(listing_of_all_pages_continues_after_the_longest_key_that_s3_allows)
{
    char key[OBJECT_KEY_SIZE];
    struct call c;
    snprintf(key, sizeof key, "p/t/%01020d", 0);
    sim_bucket_store(f.store, key, slice_of_text("foreign"));
    sim_bucket_store(f.store, "p/t/1", slice_of_text("own"));
    sim_bucket_options(f.store)->page_size = 1;
    bucket_list(f.a.bucket, fresh(&c, 0), &(struct bucket_list){ "t/", .wants_all_pages = true });
    await(&c);
    assert_true(c.has_more);
    c.is_done = false;
    await(&c);
    assert_string_equal(c.text, "t/1 ");
    assert_false(bucket_request_is_running(&c.request));
}

static bool is_hello(struct bucket_request *request, struct buf *body)
{
    return slice_equal_text(buf_slice(body), "hello");
}

static enum sim_bucket_fault spoil_reads(void *count, const struct sim_bucket_request *request)
{
    int *left = count;
    if (*left == 0) return SIM_BUCKET_NO_FAULT;
    return --*left % 2 == 0 ? SIM_BUCKET_CORRUPT : SIM_BUCKET_FALSE_404;
}

TEST(verified_get_reports_damage_only_if_every_read_is_bad)
{
    struct bucket_get get = { .key = "k", .size_bytes = 5, .is_intact = is_hello };
    struct call c;
    int left;
    assert_int_equal(put(&f.a, "k", "hello"), BUCKET_OK);
    sim_bucket_options(f.store)->on_request = spoil_reads;
    sim_bucket_options(f.store)->arg = &left;
    for (int i = 0; i < 2 * (BUCKET_READS_MAX + 1); i++) {
        left = i / 2;
        get.verifies_in_job = i % 2 == 1;
        bucket_get(f.a.bucket, fresh(&c, 0), &get);
        assert_int_equal(await(&c), i / 2 < BUCKET_READS_MAX ? BUCKET_OK : BUCKET_CORRUPT);
        assert_int_equal(left, 0);
    }
    sim_bucket_options(f.store)->on_request = NULL;
}

TEST(outage_is_retried_with_a_back_off_and_shown_until_it_ends)
{
    struct call c;
    always(SIM_BUCKET_FAIL);
    start_put(&f.a, fresh(&c, BUCKET_RETRY_FOREVER), "k", "value");
    sim_run_for(f.sim, MINUTE_MS);
    assert_in_range(requests(BUCKET_PUT), 9, 12);
    assert_non_null(strstr(bucket_request_failure(&c.request), "SlowDown"));
    assert_non_null(strstr(bucket_health(f.a.bucket).message, "SlowDown"));
    assert_in_range(bucket_health(f.a.bucket).failing_ms, MINUTE_MS - 100, MINUTE_MS);
    sim_bucket_heal(f.store);
    assert_int_equal(await(&c), BUCKET_OK);
    sim_run_for(f.sim, MINUTE_MS);
    assert_int_equal(bucket_health(f.a.bucket).outcome, BUCKET_OK);
}

static enum sim_bucket_fault reject_puts(void *arg, const struct sim_bucket_request *r)
{
    return r->verb == BUCKET_PUT ? SIM_BUCKET_REJECT : SIM_BUCKET_NO_FAULT;
}

TEST(rejected_upload_is_retried_every_minute_and_not_hidden_by_reads)
{
    struct call c;
    sim_bucket_options(f.store)->on_request = reject_puts;
    start_put(&f.a, fresh(&c, 5 * MINUTE_MS), "k", "value");
    while (!c.is_done) {
        sim_run_for(f.sim, 1000);
        assert_int_equal(bucket_health(f.a.bucket).outcome, BUCKET_REJECTED);
    }
    assert_int_equal(c.outcome, BUCKET_REJECTED);
    assert_in_range(requests(BUCKET_PUT), 5, 7);
}

static enum sim_bucket_fault hang_puts(void *arg, const struct sim_bucket_request *r)
{
    return r->verb == BUCKET_PUT ? SIM_BUCKET_HANG : SIM_BUCKET_NO_FAULT;
}

TEST(hanging_uploads_delay_no_read_and_end_with_cancel_or_close)
{
    struct call puts[20], get;
    sim_bucket_options(f.store)->on_request = hang_puts;
    for (size_t i = 0; i < 20; i++)
        start_put(&f.a, fresh(&puts[i], BUCKET_RETRY_FOREVER), "k", "v");
    bucket_get(f.a.bucket, fresh(&get, 0), &(struct bucket_get){ .key = "k", .size_bytes = 1 });
    sim_run_for(f.sim, 100);
    assert_true(get.is_done);
    for (size_t i = 0; i < 20; i += 2) bucket_cancel(&puts[i].request);
    close_member(&f.a);
    for (size_t i = 0; i < 20; i++) assert_int_equal(puts[i].is_done, i % 2);
}

TEST(late_put_arrives_after_its_sender_has_given_up)
{
    always(SIM_BUCKET_LATE);
    assert_int_equal(put(&f.a, "k", "value"), BUCKET_UNAVAILABLE);
    assert_null(sim_bucket_find(f.store, "p/k"));
    close_member(&f.a);
    sim_run_for(f.sim, 2 * MINUTE_MS);
    assert_non_null(sim_bucket_find(f.store, "p/k"));
}

TEST(uploads_keep_to_the_rate)
{
    struct call puts[11];
    f.a.config.upload_rate_bytes = 5;
    uint64_t start_ms = sim_now_ms(f.sim);
    for (size_t i = 0; i < 11; i++) start_put(&f.a, fresh(&puts[i], 0), "k", "0123456789");
    assert_int_equal(await(&puts[10]), BUCKET_OK);
    assert_in_range(sim_now_ms(f.sim) - start_ms, 20000, 21000);
}

static void on_claimed(void *call, enum bucket_outcome outcome, const char *message)
{
    ((struct call *)call)->is_done = true;
    ((struct call *)call)->outcome = outcome;
}

TEST(second_cluster_is_fenced_until_it_claims_and_then_fences_the_first)
{
    struct call c;
    open_member(&f.b, "b");
    assert_int_equal(put(&f.b, "k", "b"), BUCKET_FENCED);
    assert_int_equal(put(&f.a, "k", "a"), BUCKET_OK);
    assert_non_null(strstr(bucket_health(f.b.bucket).message, "belongs to cluster YQ"));

    fresh(&c, 0);
    bucket_claim(f.b.bucket, on_claimed, &c);
    assert_int_equal(await(&c), BUCKET_OK);
    assert_non_null(sim_bucket_find(f.store, "p/owner/2"));
    sim_run_for(f.sim, BUCKET_DELETE_FENCE_MS);
    bucket_delete(f.a.bucket, fresh(&c, BUCKET_RETRY_FOREVER), "k");
    assert_int_equal(await(&c), BUCKET_FENCED);
    assert_non_null(sim_bucket_find(f.store, "p/k"));
    assert_int_equal(put(&f.a, "l", "a"), BUCKET_FENCED);
    assert_int_equal(put(&f.b, "l", "b"), BUCKET_OK);
}

TEST(idle_node_notices_a_new_owner_within_a_minute)
{
    struct call c = { 0 };
    open_member(&f.b, "b");
    bucket_claim(f.b.bucket, on_claimed, &c);
    sim_run_for(f.sim, MINUTE_MS + 1000);
    assert_int_equal(bucket_health(f.a.bucket).outcome, BUCKET_FENCED);
}

static enum sim_bucket_fault fail_gets(void *arg, const struct sim_bucket_request *r)
{
    return r->verb == BUCKET_GET ? SIM_BUCKET_FAIL : SIM_BUCKET_NO_FAULT;
}

TEST(nothing_is_deleted_while_the_owner_cannot_be_checked)
{
    struct call c;
    sim_run_for(f.sim, BUCKET_DELETE_FENCE_MS);
    sim_bucket_options(f.store)->on_request = fail_gets;
    bucket_delete(f.a.bucket, fresh(&c, 10000), "k");
    assert_int_equal(await(&c), BUCKET_UNAVAILABLE);
    assert_int_equal(requests(BUCKET_DELETE), 0);
}

TEST(corrupt_reads_never_name_another_owner)
{
    close_member(&f.a);
    always(SIM_BUCKET_CORRUPT);
    open_member(&f.a, "a2");
    sim_run_for(f.sim, 10 * MINUTE_MS);
    assert_int_equal(bucket_owner(f.a.bucket).ownership, BUCKET_OWNER_UNKNOWN);
    sim_bucket_heal(f.store);
    assert_int_equal(put(&f.a, "k", "v"), BUCKET_OK);
}

TEST_FIXTURE(setup, teardown)
