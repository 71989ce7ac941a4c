/* Compares the decisions for generated ACLs and logins with a plain model. The model knows who each name
 * stands for, and never parses one; the product sees only the names, in every spelling. */
#include <ctype.h>
#include <stdio.h>

#include "common/base/arena.h"
#include "common/base/feature_level.h"
#include "common/base/metrics.h"
#include "common/base/rng.h"
#include "common/oauth/groups_claim.h"
#include "common/security/copy_path.h"
#include "common/security/deny_match.h"
#include "tests/lib/c/test.h"
#include "tests/sim/env/env_sim.h"
#include "tests/unit/common/security/acls.h"

#define COUNT(array) (sizeof(array) / sizeof *(array))
#define ANY_OF(array) (array)[below(COUNT(array))]

enum { RULES_MAX = 60, LOGINS = 12, MEMBERSHIPS_MAX = 3 };

static struct rng rng;
static struct arena arena;

static unsigned below(size_t n)
{
    return (unsigned)rng_below(&rng, n);
}

/* ---- users ---- */

enum subject { NO_SUBJECT, OF_CORP, WITH_MAIL, SUBJECTS };

struct user {
    unsigned person;
    enum subject subject;
};

static const struct {
    const char *plain, *escaped, *hex_escaped, *der;
} PEOPLE[] = {
    { "ann", "ann", "\\61nn", "#0c03616e6e" },
    { "anna", "anna", "ann\\61", "#1304616E6E61" },
    { "Do\u00e9, J", "Do\u00e9\\, J", "Do\\C3\\A9\\2C J", "#0c07446fc3a92c204a" },
};

/* The first two spellings are Java's and OpenSSL's, which are the exact ones. */
enum { EXACT_SPELLINGS = 2, SPELLINGS = 7 };

static const char *spell_user(struct user u, unsigned spelling)
{
    static const char *const others[SUBJECTS][SPELLINGS] = {
        [OF_CORP] = { "O=corp", "O=corp", " O=corp", "o = CORP", "O=corp", "2.5.4.10=corp",
                      "organizationName=corp" },
        [WITH_MAIL] = { "1.2.840.113549.1.9.1=#1603614062", "emailAddress=a@b", " EMAILADDRESS=a@b",
                        "E = a@b", "emailAddress=a@b", "OID.1.2.840.113549.1.9.1=a@b",
                        "email=A@b" },
    };
    const char *other = others[u.subject][spelling], *plain = PEOPLE[u.person].plain;
    if (u.subject == NO_SUBJECT) return arena_printf(&arena, "User:%s", plain);
    switch (spelling) {
    case 3: return arena_printf(&arena, "User:%s; cn = \"%s\"", other, plain);
    case 4: return arena_printf(&arena, "User:/%s/CN=%s", other, plain);
    case 5: return arena_printf(&arena, "User:2.5.4.3=%s,%s", PEOPLE[u.person].der, other);
    case 6: return arena_printf(&arena, "User:%s+CN=%s", other, PEOPLE[u.person].hex_escaped);
    default: return arena_printf(&arena, "User:CN=%s,%s", PEOPLE[u.person].escaped, other);
    }
}

static bool may_be_same(struct user a, struct user b)
{
    return a.person == b.person &&
           (a.subject == b.subject || a.subject == NO_SUBJECT || b.subject == NO_SUBJECT);
}

/* ---- groups ---- */

enum { ENG, ENG_DATA, ENG_DATA_EU, ENGINE, OPS, OPS_ENG, OPS_TEAM, OPS_X, GROUPS };

static const struct {
    const char *path;
    unsigned parents; /* a bit for each */
    unsigned parts;   /* the groups that it can also be taken for inside a string */
} TEAMS[GROUPS] = {
    [ENG] = { .path = "eng" },
    [ENG_DATA] = { "eng/data", .parents = 1 << ENG },
    [ENG_DATA_EU] = { "eng/data/eu", .parents = 1 << ENG | 1 << ENG_DATA },
    [ENGINE] = { .path = "engine" },
    [OPS] = { .path = "ops" },
    [OPS_ENG] = { "ops/eng", .parents = 1 << OPS },
    [OPS_TEAM] = { "ops, team", .parts = 1 << OPS },
    [OPS_X] = { .path = "ops-x" },
};

static const char *spell_group(unsigned group)
{
    static const char *const before[] = { "/", "/", "/", "" };
    char *name = (char *)arena_printf(&arena, "%s%s", ANY_OF(before), TEAMS[group].path);
    if (below(6) == 0) name[1] = (char)toupper((unsigned char)name[1]);
    return name;
}

/* ---- logins ---- */

enum claim { NO_TOKEN, LOST, ARRAY, STRING, SEPARATED, CLAIMS };

struct login {
    struct user user;
    enum claim claim;
    unsigned possible;                  /* a bit for each group that it may be in */
    const char *names[MEMBERSHIPS_MAX]; /* which an Allow must have */
    size_t names_n;
    const char *payload, *separator;
    struct env_ip ip;
    unsigned host;
};

static const char *const HOSTS[][2] = { { "10.0.0.1", "::ffff:10.0.0.1" },
                                        { "2001:db8::1", "2001:DB8:0::1" } };

static struct login random_login(void)
{
    static const char *const stated[] = { ";", "|", "::" }, *const unstated[] = { " ", ",", "; ",
                                                                                  "\\t" };
    struct login l = { { below(COUNT(PEOPLE)), below(SUBJECTS) }, below(CLAIMS), .host = below(2) };
    assert_true(acl_host_parse(slice_of_text(HOSTS[l.host][0]), &l.ip));
    l.payload = below(2) ? "{}" : "{\"g\":null}";
    if (l.claim < ARRAY) return l;
    const char *glue = l.claim == ARRAY    ? "\",\""
                       : l.claim == STRING ? ANY_OF(unstated)
                                           : ANY_OF(stated);
    const char *text = "";
    l.names_n = below(MEMBERSHIPS_MAX + 1);
    for (size_t i = 0; i < l.names_n; i++) {
        unsigned group = below(GROUPS);
        l.names[i] = spell_group(group);
        l.possible |=
            1U << group | TEAMS[group].parents | (l.claim != ARRAY ? TEAMS[group].parts : 0);
        text = arena_printf(&arena, "%s%s%s", text, i > 0 ? glue : "", l.names[i]);
    }
    l.payload =
        arena_printf(&arena, l.claim == ARRAY ? "{\"g\":[\"%s\"]}" : "{\"g\":\"%s\"}", text);
    if (l.claim == SEPARATED) l.separator = glue;
    if (l.claim == STRING && l.names_n > 1) l.names_n = 0; /* no rule has the whole string */
    return l;
}

static struct principal log_in(struct authorizer *a, const struct login *l)
{
    struct principal p;
    struct buf *groups = NULL;
    assert_true(principal_parse(&p, slice_of_text(spell_user(l->user, 0))));
    if (l->claim != NO_TOKEN)
        assert_null(groups_claim_read(slice_of_text(l->payload), "g", l->separator, &groups));
    if (groups != NULL)
        assert_true(group_table_import(authorizer_groups(a),
                                       (struct token_groups){ buf_slice(groups), 60000 }, &p));
    buf_unref(groups);
    return p;
}

/* ---- the model ---- */

enum whom { EVERY_USER, ONE_USER, ONE_GROUP };

struct model_rule {
    struct acl_binding acl;
    enum whom whom;
    struct user user;
    unsigned spelling, group;
    const char *group_name, *pattern;
    int host; /* -1 for every one */
};

struct model {
    struct model_rule at[RULES_MAX];
    size_t n;
};

/* Each class of names that the patterns tell apart has a topic. */
static const char *const PATTERNS[] = { "*", "a+", "ab+", "a", "ab", "b" };
static const char *const TOPICS[] = { "a", "ab", "abc", "ac", "b", "c" };

static struct model_rule random_rule(enum acl_permission permission)
{
    static const enum whom allowed[] = { EVERY_USER, ONE_USER, ONE_USER, ONE_GROUP, ONE_GROUP };
    static const enum whom denied[] = { ONE_USER, ONE_GROUP, ONE_GROUP };
    static const enum acl_operation operations[] = { ACL_OP_READ, ACL_OP_ALL, ACL_OP_WRITE };
    struct model_rule r = { .group = below(GROUPS) };
    r.whom = permission == ACL_PERMISSION_ALLOW ? ANY_OF(allowed) : ANY_OF(denied);
    r.user.person = below(COUNT(PEOPLE));
    r.user.subject = below(SUBJECTS);
    r.spelling = below(SPELLINGS);
    r.group_name = spell_group(r.group);
    r.pattern = ANY_OF(PATTERNS);
    r.host = below(4) == 0 ? (int)below(2) : -1;
    const char *principal = r.whom == EVERY_USER ? ACL_ANY_USER
                            : r.whom == ONE_USER ? spell_user(r.user, r.spelling)
                                                 : arena_printf(&arena, "Group:%s", r.group_name);
    r.acl = topic_acl(permission, principal, ANY_OF(operations), r.pattern);
    if (r.host >= 0) r.acl.host = slice_of_text(ANY_OF(HOSTS[r.host]));
    return r;
}

static bool covers_read(const struct model_rule *r, const struct login *l, const char *topic)
{
    size_t n = strlen(r->pattern) - 1;
    return r->acl.operation != ACL_OP_WRITE && (r->host < 0 || r->host == (int)l->host) &&
           (r->pattern[n] == '*' || strcmp(r->pattern, topic) == 0 ||
            (r->pattern[n] == '+' && strncmp(r->pattern, topic, n) == 0));
}

struct verdict {
    bool has_allow, has_own_allow, is_denied, has_group_deny;
};

static struct verdict judge(const struct model *m, const struct login *l, const char *topic)
{
    struct verdict v = { .has_allow = false };
    for (const struct model_rule *r = m->at; r < m->at + m->n; r++) {
        if (!covers_read(r, l, topic)) continue;
        if (r->acl.permission == ACL_PERMISSION_DENY) {
            v.is_denied |= r->whom == ONE_USER ? may_be_same(r->user, l->user)
                                               : (l->possible >> r->group & 1) != 0;
            v.has_group_deny |= r->whom == ONE_GROUP;
            continue;
        }
        v.has_own_allow |= r->whom == ONE_USER && r->user.person == l->user.person &&
                           r->user.subject == l->user.subject &&
                           (r->user.subject == NO_SUBJECT || r->spelling < EXACT_SPELLINGS);
        v.has_allow |= v.has_own_allow || r->whom == EVERY_USER;
        for (size_t i = 0; r->whom == ONE_GROUP && i < l->names_n; i++)
            v.has_allow |= strcmp(l->names[i], r->group_name) == 0;
    }
    v.is_denied |= l->claim == LOST && v.has_group_deny && !v.has_own_allow;
    return v;
}

/* ---- the comparison ---- */

static void add_rules(struct model *m, struct acl_set *set, enum acl_permission permission,
                      size_t count)
{
    while (count-- > 0) {
        struct model_rule r = random_rule(permission);
        bool is_new = true;
        for (size_t i = 0; i < m->n; i++) is_new &= !acl_binding_equal(&m->at[i].acl, &r.acl);
        if (!is_new) continue;
        m->at[m->n++] = r;
        acl_set_add(set, &r.acl, 1);
    }
}

static struct authorizer_action reading(const char *topic)
{
    return (struct authorizer_action){ ACL_OP_READ, ACL_RESOURCE_TOPIC,
                                       .resource_name = slice_of_text(topic) };
}

static bool is_granted(const struct authorizer *a, struct authorizer_client client,
                       struct authorizer_action action)
{
    return authorizer_decide(a, &client, &action).verdict == AUTHORIZER_GRANTED;
}

/* A bit for each topic that the owner may read. */
static unsigned topics_of_owner(const struct authorizer *a, const char *text)
{
    struct copy_owner owner;
    unsigned topics = 0;
    assert_true(copy_owner_parse(slice_of_text(text), &owner));
    struct authorizer_client client = { &owner.principal, &owner.ip,
                                        .restrictions = owner.restrictions };
    for (size_t t = 0; t < COUNT(TOPICS); t++)
        topics |= (unsigned)is_granted(a, client, reading(TOPICS[t])) << t;
    return topics;
}

/* A login, and a path that it set before there was any Deny. */
struct caller {
    struct login login;
    struct principal principal;
    const char *owner;
    unsigned topics_of_owner;
};

static unsigned seen[CLAIMS][2]; /* Allows that a Deny has overruled, and the others */

static void compare(const struct authorizer *a, const struct model *m, const struct caller *c,
                    uint64_t seed)
{
    struct authorizer_client client = { &c->principal, .ip = &c->login.ip };
    unsigned allowed = 0, denied = 0;
    for (size_t t = 0; t < COUNT(TOPICS); t++) {
        struct verdict v = judge(m, &c->login, TOPICS[t]);
        bool is_allowed = v.has_allow && !v.is_denied;
        allowed |= (unsigned)is_allowed << t;
        denied |= (unsigned)v.is_denied << t;
        seen[c->login.claim][is_allowed] += v.has_allow;
        if (is_granted(a, client, reading(TOPICS[t])) != is_allowed)
            fail_msg("seed %llu: %s with %s must%s read %s", (unsigned long long)seed,
                     principal_text(&c->principal), c->login.payload, is_allowed ? "" : " not",
                     TOPICS[t]);
    }
    struct authorizer_action any = reading(""), every = any;
    any.is_any_resource = every.is_every_resource = true;
    assert_int_equal(is_granted(a, client, any), allowed != 0);
    assert_int_equal(is_granted(a, client, every), allowed == (1U << COUNT(TOPICS)) - 1);
    assert_int_equal(topics_of_owner(a, c->owner), c->topics_of_owner & ~denied);
}

static void run_seed(struct authorizer *a, uint64_t seed)
{
    static char text[COPY_OWNER_TEXT_SIZE];
    struct model m = { .n = 0 };
    struct caller callers[LOGINS];
    struct acl_set *set = acl_set_of(NULL, 0);
    authorizer_set_acls(a, set);
    add_rules(&m, set, ACL_PERMISSION_ALLOW, seed % 8 == 0 ? 45 : 10); /* 45 make two levels */
    for (struct caller *c = callers; c < callers + LOGINS; c++) {
        struct copy_needs needs = { .at = { reading("a") }, .required_n = 1, .n = 1 };
        c->login = random_login();
        c->principal = log_in(a, &c->login);
        copy_owner_choose(a, &(struct authorizer_client){ &c->principal, .ip = &c->login.ip },
                          &needs, FEATURE_LEVEL_8, text, &(struct copy_refusal){ "" });
        c->owner = arena_text(&arena, slice_of_text(text));
        c->topics_of_owner = topics_of_owner(a, text);
    }
    size_t allows_n = m.n;
    for (int round = 0; round < 3; round++) {
        if (m.n > allows_n && below(2) == 0) acl_set_remove(set, &m.at[--m.n].acl);
        add_rules(&m, set, ACL_PERMISSION_DENY, 2);
        for (size_t i = 0; i < LOGINS; i++) compare(a, &m, &callers[i], seed);
    }
    authorizer_set_acls(a, NULL);
    acl_set_free(set);
}

TEST(decisions_for_logins_and_their_paths_equal_those_of_the_model)
{
    struct sim_single world = sim_single_new(1, NULL, NULL);
    struct metrics *metrics = metrics_new();
    struct authorizer *a = authorizer_new(world.env, metrics, NULL);
    authorizer_set_mode(a, AUTHORIZER_ENFORCE);
    for (uint64_t seed = 1; seed <= 1000; seed++) {
        rng = (struct rng){ seed };
        arena_init(&arena, SIZE_MAX);
        run_seed(a, seed);
        arena_close(&arena);
    }
    for (enum claim claim = 0; claim < CLAIMS; claim++)
        assert_true(seen[claim][false] > 500 && seen[claim][true] > 500);
    authorizer_free(a);
    metrics_free(metrics);
    sim_free(world.sim);
}

TEST(deny_principals_binds_a_user_in_every_spelling)
{
    arena_init(&arena, SIZE_MAX);
    for (unsigned i = 0; i < COUNT(PEOPLE) * SUBJECTS; i++) {
        for (unsigned k = 0; k < COUNT(PEOPLE) * SUBJECTS * SPELLINGS; k++) {
            struct user user = { i / SUBJECTS, i % SUBJECTS };
            struct user denied = { k / SPELLINGS / SUBJECTS, k / SPELLINGS % SUBJECTS };
            const char *entry = spell_user(denied, k % SPELLINGS);
            struct principal p;
            assert_true(principal_parse(&p, slice_of_text(spell_user(user, 0))));
            if (deny_binds(entry, &p) != may_be_same(user, denied))
                fail_msg("%s and %s", entry, principal_text(&p));
        }
    }
    arena_close(&arena);
}

static struct acl_decision decide(const struct acl_set *set, const char *user, const char *group,
                                  const char *topic)
{
    return acl_set_decide(set,
                          &(struct acl_query){ .principal = slice_of_text(user),
                                               .operation = ACL_OP_WRITE,
                                               .resource_type = ACL_RESOURCE_TOPIC,
                                               .resource_name = slice_of_text(topic),
                                               .groups = (struct slice[]){ slice_of_text(group) },
                                               .groups_n = 1 });
}

TEST(a_group_of_a_directory_is_denied_by_its_common_name_or_any_spelling)
{
    struct acl_set *set = ACL_SET(ALLOW(ACL_ANY_USER, ALL, "*"), DENY("Group:temps", ALL, "a"),
                                  DENY("Group:cn=Temps, dc=corp", ALL, "b"));
    assert_false(decide(set, "User:ann", "Group:CN=Temps,DC=corp", "a").is_allowed);
    assert_false(decide(set, "User:ann", "Group:CN=Temps,DC=corp", "b").is_allowed);
    assert_true(decide(set, "User:ann", "Group:CN=Temps,DC=other", "b").is_allowed);
    assert_true(decide(set, "User:temps", "Group:staff", "a").is_allowed);
    acl_set_free(set);
}

TEST(an_own_allow_on_a_staging_topic_lifts_only_a_presumed_deny_on_its_target)
{
    struct acl_set *set = ACL_SET(ALLOW(ACL_ANY_USER, ALL, "in"), ALLOW("User:service", ALL, "in"),
                                  DENY("Group:temps", ALL, "out"), ALLOW("Group:*", ALL, "*"));
    static const struct {
        const char *user, *group;
        bool is_denied;
    } rows[] = { { "User:service", "Group:*", false },
                 { "User:ann", "Group:*", true },
                 { "User:service", "Group:temps", true } };
    for (size_t i = 0; i < COUNT(rows); i++)
        assert_int_equal(acl_denies_onward(decide(set, rows[i].user, rows[i].group, "in"),
                                           decide(set, rows[i].user, rows[i].group, "out")),
                         rows[i].is_denied);
    assert_false(decide(set, "User:ann", "Group:*", "other").is_allowed);
    acl_set_free(set);
}
