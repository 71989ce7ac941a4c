#include "controller/api/waits.h"
#include "tests/lib/c/test.h"
#include "tests/unit/controller/api/scene.h"

struct waiting {
    struct wait wait;
    struct controller *controller;
    bool has_ended;
    enum status result;
};

static bool never(struct wait *w)
{
    return false;
}

static void on_end(struct wait *w, enum status result)
{
    struct waiting *x = CONTAINER_OF(w, struct waiting, wait);
    x->has_ended = true;
    x->result = result;
}

static void start(void *arg)
{
    struct waiting *x = arg;
    x->wait = (struct wait){ .is_over = never, .cb = on_end };
    wait_start(x->controller, &x->wait, 30000);
    assert_false(x->has_ended);
}

/* The command that it follows was committed in the same turn in which the leadership was lost. */
TEST(who_begins_to_wait_at_one_that_leads_no_more_is_sent_on)
{
    struct scene s;
    begin_with(&s, 3);
    struct seat *other = &s.c.seats[council_leader(&s.c) % 3 + 1];
    struct waiting x = { .controller = other->controller };
    sim_process_call(other->process, start, &x);
    sim_run_for(s.c.sim, 10);
    assert_true(x.has_ended);
    assert_int_equal(x.result, STATUS_NOT_LEADER);
    end(&s);
}
