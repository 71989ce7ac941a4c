/* Measures one ACL decision in large sets of three shapes. The target is 1 microsecond among 50,000.
 *
 *     bench_acl_decision [ACLS [DECISIONS]] */
/* links: security */
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "common/base/assert.h"
#include "common/base/rng.h"
#include "common/security/acl.h"

enum { TEXT_SIZE = 48, QUERIES = 1 << 16 };

struct shape {
    const char *name;
    size_t acls_per_user; /* 0: one user has them all */
    bool is_prefixed;
};

struct texts {
    char principal[TEXT_SIZE], name[TEXT_SIZE];
};

static double now_ns(void)
{
    struct timespec t;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    return (double)t.tv_sec * 1e9 + (double)t.tv_nsec;
}

static void write_texts(const struct shape *shape, size_t i, const char *suffix, struct texts *out)
{
    snprintf(out->principal, TEXT_SIZE, "User:service-%zu",
             shape->acls_per_user > 0 ? i / shape->acls_per_user : 0);
    snprintf(out->name, TEXT_SIZE, "company.team-%zu.events%s", i, suffix);
}

static struct acl_set *build(const struct shape *shape, size_t count, double *build_ms)
{
    struct texts *texts = calloc(count, sizeof *texts);
    struct acl_binding *bindings = calloc(count, sizeof *bindings);
    ASSERT(texts != NULL && bindings != NULL);
    for (size_t i = 0; i < count; i++) {
        write_texts(shape, i, "", &texts[i]);
        bindings[i] = (struct acl_binding){
            .resource_type = ACL_RESOURCE_TOPIC,
            .resource_name = slice_of_text(texts[i].name),
            .pattern_type = shape->is_prefixed ? ACL_PATTERN_PREFIXED : ACL_PATTERN_LITERAL,
            .principal = slice_of_text(texts[i].principal),
            .host = slice_of_text(ACL_WILDCARD),
            .operation = ACL_OP_READ,
            .permission = i % 10 == 0 ? ACL_PERMISSION_DENY : ACL_PERMISSION_ALLOW,
        };
    }
    struct acl_set *set = NULL;
    double start_ns = now_ns();
    enum status status = acl_set_new(bindings, count, &set, NULL);
    ASSERT(status == STATUS_OK);
    *build_ms = (now_ns() - start_ns) / 1e6;
    free(bindings);
    free(texts);
    return set;
}

/* Queries hit the ACLs at random, which is the worst case for the processor's caches. */
static void measure(const struct shape *shape, size_t count, size_t decisions)
{
    double build_ms;
    struct acl_set *set = build(shape, count, &build_ms);
    struct texts *asked = calloc(QUERIES, sizeof *asked);
    ASSERT(asked != NULL);
    struct rng rng = { 1 };
    for (size_t i = 0; i < QUERIES; i++)
        write_texts(shape, rng_below(&rng, count), shape->is_prefixed ? ".v1" : "", &asked[i]);
    size_t allowed = 0;
    double start_ns = now_ns();
    for (size_t i = 0; i < decisions; i++) {
        struct acl_query query = { .principal = slice_of_text(asked[i % QUERIES].principal),
                                   .operation = ACL_OP_READ,
                                   .resource_type = ACL_RESOURCE_TOPIC,
                                   .resource_name = slice_of_text(asked[i % QUERIES].name) };
        allowed += acl_set_decide(set, &query).is_allowed;
    }
    printf("shape=%s acls=%zu build_ms=%.1f decision_ns=%.0f allowed_percent=%.0f\n", shape->name,
           count, build_ms, (now_ns() - start_ns) / (double)decisions,
           100.0 * (double)allowed / (double)decisions);
    free(asked);
    acl_set_free(set);
}

int main(int argc, char **argv)
{
    static const struct shape shapes[] = {
        { .name = "five_per_user", .acls_per_user = 5 },
        { .name = "one_user_literal" },
        { .name = "one_user_prefixed", .is_prefixed = true },
    };
    long count = argc > 1 ? strtol(argv[1], NULL, 10) : 50000;
    long decisions = argc > 2 ? strtol(argv[2], NULL, 10) : 2000000;
    if (argc > 3 || count <= 0 || decisions <= 0) {
        fprintf(stderr, "usage: bench_acl_decision [ACLS [DECISIONS]]\n");
        return 2;
    }
    for (size_t i = 0; i < sizeof shapes / sizeof *shapes; i++)
        measure(&shapes[i], (size_t)count, (size_t)decisions);
    return 0;
}
