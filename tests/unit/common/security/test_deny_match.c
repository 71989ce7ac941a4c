/* Compares the decisions for generated ACLs and logins with a plain model. The model knows who each name
 * stands for, and never parses one; the product sees only the names, in every spelling. */
#include <stdio.h>

#include "common/base/arena.h"
#include "common/base/feature_level.h"
#include "common/base/metrics.h"
#include "common/base/queue_names.h"
#include "common/base/rng.h"
#include "common/oauth/groups_claim.h"
#include "common/security/copy_path.h"
#include "common/security/deny_match.h"
#include "common/security/group_list.h"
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

enum form { PLAIN, AT_CORP, AT_OTHER, IN_DOMAIN, ONLY_CN, OF_CORP, OF_UNIT, WITH_MAIL, FORMS };

struct user {
    unsigned person;
    enum form form;
};

static const struct {
    const char *plain, *capitals, *escaped, *hex_escaped, *der;
} PEOPLE[] = {
    { "ann", "ANN", "ann", "\\61nn", "#0c03616e6e" },
    { "anna", "Anna", "anna", "ann\\61", "#1304616E6E61" },
    { "Do\u00e9, J", "DOE\u0301, j", "Do\u00e9\\, J", "Do\\C3\\A9\\2C J", "#0c07446fc3a92c204a" },
};

/* The first two spellings are Java's and OpenSSL's, which are the exact ones. */
enum { EXACT_SPELLINGS = 2, SPELLINGS = 8 };

static const char *spell_subject(struct user u, unsigned spelling)
{
    static const char *const others[FORMS][SPELLINGS] = {
        [OF_CORP] = { "O=corp", "O=corp", " O=corp", "o = CORP", "O=corp", "2.5.4.10=corp",
                      "organizationName=corp", "O = corp" },
        [OF_UNIT] = { "OU=eng,O=corp", "OU=eng,O=corp", " O=corp, OU=eng", "ou=ENG; o=corp",
                      "O=corp/OU=eng", "2.5.4.11=eng,O=corp", "O=corp,OU=eng",
                      "O = corp, OU = eng" },
        [WITH_MAIL] = { "1.2.840.113549.1.9.1=#1603614062", "emailAddress=a@b", " EMAILADDRESS=a@b",
                        "E = a@b", "emailAddress=a@b", "OID.1.2.840.113549.1.9.1=a@b", "email=A@b",
                        "emailAddress = a@b" },
    };
    const char *other = others[u.form][spelling], *plain = PEOPLE[u.person].plain;
    if (u.form == ONLY_CN)
        return arena_printf(&arena, spelling < EXACT_SPELLINGS ? "CN=%s" : "cn = %s",
                            PEOPLE[u.person].escaped);
    switch (spelling) {
    case 3: return arena_printf(&arena, "%s; cn = \"%s\"", other, PEOPLE[u.person].capitals);
    case 4: return arena_printf(&arena, "/%s/CN=%s", other, plain);
    case 5: return arena_printf(&arena, "2.5.4.3=%s,%s", PEOPLE[u.person].der, other);
    case 6: return arena_printf(&arena, "%s+CN=%s", other, PEOPLE[u.person].hex_escaped);
    case 7: return arena_printf(&arena, "subject=%s, CN = \"%s\"", other, plain);
    default: return arena_printf(&arena, "CN=%s,%s", PEOPLE[u.person].escaped, other);
    }
}

static const char *spell_user(struct user u, unsigned spelling)
{
    static const char *const around[][2] = { [PLAIN] = { "", "" },
                                             [AT_CORP] = { "", "@corp.com" },
                                             [AT_OTHER] = { "", "@other.com" },
                                             [IN_DOMAIN] = { "CORP\\", "" } };
    if (u.form >= ONLY_CN) return arena_printf(&arena, "User:%s", spell_subject(u, spelling));
    return arena_printf(&arena, "User:%s%s%s", around[u.form][0],
                        spelling < EXACT_SPELLINGS ? PEOPLE[u.person].plain
                                                   : PEOPLE[u.person].capitals,
                        around[u.form][1]);
}

/* PEOPLE[1] has one. */
static bool has_password(void *arg, struct slice user)
{
    return slice_equal_text(user, "anna") || slice_equal_text(user, "orders");
}

static enum deny_strength user_strength(struct user denied, unsigned spelling, struct user caller)
{
    /* A bit for each attribute. */
    static const unsigned has[FORMS] = {
        [ONLY_CN] = 1, [OF_CORP] = 3, [OF_UNIT] = 7, [WITH_MAIL] = 9
    };
    if (denied.person != caller.person) return DENY_UNRELATED;
    if (has[denied.form] != 0 && has[caller.form] != 0)
        return (has[denied.form] & ~has[caller.form]) == 0 ? DENY_CERTAIN : DENY_UNRELATED;
    bool is_exact = denied.form == caller.form && spelling < EXACT_SPELLINGS;
    if (denied.form == ONLY_CN) denied.form = PLAIN;
    if (caller.person == 1 && caller.form == PLAIN && !is_exact) return DENY_POSSIBLE;
    if (denied.form == caller.form) return DENY_CERTAIN;
    return denied.form == PLAIN || caller.form == PLAIN ? DENY_POSSIBLE : DENY_UNRELATED;
}

/* ---- groups ---- */

enum team {
    ENG,
    ENG_DATA,
    ENG_DATA_EU,
    ENGINE,
    DATA,
    OPS,
    OPS_ENG,
    OPS_TEAM,
    OPS_X,
    EQUIPE,
    TEAMS_N
};

static const struct {
    const char *path, *capitals, *last;
    unsigned parents; /* a bit for each */
} TEAMS[TEAMS_N] = {
    [ENG] = { "eng", "Eng", .last = "eng" },
    [ENG_DATA] = { "eng/data", "eng/DATA", "data", 1 << ENG },
    [ENG_DATA_EU] = { "eng/data/eu", "ENG/data/EU", "eu", 1 << ENG | 1 << ENG_DATA },
    [ENGINE] = { "engine", "Engine", .last = "engine" },
    [DATA] = { "data", "Data", .last = "data" },
    [OPS] = { "ops", "OPS", .last = "ops" },
    [OPS_ENG] = { "ops/eng", "Ops/Eng", "eng", 1 << OPS },
    [OPS_TEAM] = { "ops, team", "Ops, Team", .last = "ops, team" },
    [OPS_X] = { "ops-x", "ops-X", .last = "ops-x" },
    [EQUIPE] = { "\u00e9quipe", "E\u0301quipe", .last = "\u00e9quipe" },
};

struct group {
    enum team team;
    enum { AS_NAME, AS_PATH, AS_ADDRESS } form;
    bool is_rooted;
    const char *name;
};

static struct group random_group(void)
{
    struct group g = { .team = below(TEAMS_N) };
    g.is_rooted = below(3) > 0;
    g.form = g.is_rooted || TEAMS[g.team].parents != 0 ? AS_PATH
             : below(3) > 0                            ? AS_NAME
                                                       : AS_ADDRESS;
    g.name = arena_printf(&arena, "%s%s%s", g.is_rooted ? "/" : "",
                          below(6) == 0 ? TEAMS[g.team].capitals : TEAMS[g.team].path,
                          g.form == AS_ADDRESS ? "@corp.com" : "");
    return g;
}

static enum deny_strength group_strength(struct group member, struct group denied)
{
    enum deny_strength strength = DENY_UNRELATED;
    bool is_address = member.form == AS_ADDRESS;
    for (enum team team = 0; team < TEAMS_N; team++) {
        if (team != member.team && (TEAMS[member.team].parents >> team & 1) == 0) continue;
        bool is_same = team == denied.team && is_address == (denied.form == AS_ADDRESS);
        if (is_same && member.is_rooted == denied.is_rooted &&
            (team == member.team || member.is_rooted))
            return DENY_CERTAIN;
        bool is_bare = !member.is_rooted && !is_address && TEAMS[team].parents == 0;
        if (is_same || ((is_bare || denied.form == AS_NAME) &&
                        strcmp(TEAMS[team].last, TEAMS[denied.team].last) == 0))
            strength = DENY_POSSIBLE;
    }
    return strength;
}

/* ---- logins ---- */

enum claim { NO_TOKEN, LOST, ARRAY, JOINED_IN_ARRAY, STRING, SEPARATED, CLAIMS };

struct login {
    struct user user;
    enum claim claim;
    struct group groups[MEMBERSHIPS_MAX];
    size_t groups_n;
    bool gains_allows; /* of its groups */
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
    struct login l = { { below(COUNT(PEOPLE)), below(FORMS) }, below(CLAIMS), .host = below(2) };
    assert_true(acl_host_parse(slice_of_text(HOSTS[l.host][0]), &l.ip));
    l.payload = below(2) ? "{}" : "{\"g\":null}";
    if (l.claim < ARRAY) return l;
    const char *glue = l.claim == ARRAY       ? "\",\""
                       : l.claim == SEPARATED ? ANY_OF(stated)
                                              : ANY_OF(unstated);
    const char *text = "";
    l.groups_n = below(MEMBERSHIPS_MAX + 1);
    for (size_t i = 0; i < l.groups_n; i++) {
        do l.groups[i] = random_group();
        while (l.claim == JOINED_IN_ARRAY && i == 0 && l.groups[i].is_rooted);
        text = arena_printf(&arena, "%s%s%s", text, i > 0 ? glue : "", l.groups[i].name);
    }
    l.payload =
        arena_printf(&arena, l.claim < STRING ? "{\"g\":[\"%s\"]}" : "{\"g\":\"%s\"}", text);
    if (l.claim == ARRAY && l.groups_n == 0) l.payload = "{\"g\":[]}";
    if (l.claim == SEPARATED) l.separator = glue;
    l.gains_allows = l.claim == ARRAY || l.claim == SEPARATED || l.groups_n == 1;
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
    struct group group;
    unsigned spelling;
    const char *pattern;
    int host; /* -1 for every one */
};

struct model {
    struct model_rule at[RULES_MAX];
    size_t n;
};

/* Each class of names that the patterns tell apart has a topic. */
static const char *const PATTERNS[] = { "*", "a+", "ab+", "a", "ab", "b" };
static const char *const TOPICS[] = { "a", "ab", "abc", "ac", "b", "c", ("ab" SQS_STAGING_SUFFIX) };

static struct model_rule random_rule(enum acl_permission permission)
{
    static const enum whom allowed[] = { EVERY_USER, ONE_USER, ONE_USER, ONE_GROUP, ONE_GROUP };
    static const enum whom denied[] = { ONE_USER, ONE_GROUP, ONE_GROUP };
    static const enum acl_operation operations[] = { ACL_OP_READ, ACL_OP_ALL, ACL_OP_WRITE };
    struct model_rule r = { .group = random_group() };
    r.whom = permission == ACL_PERMISSION_ALLOW ? ANY_OF(allowed) : ANY_OF(denied);
    r.user.person = below(COUNT(PEOPLE));
    r.user.form = below(FORMS);
    r.spelling = below(SPELLINGS);
    r.pattern = ANY_OF(PATTERNS);
    r.host = below(4) == 0 ? (int)below(2) : -1;
    const char *principal = r.whom == EVERY_USER ? ACL_ANY_USER
                            : r.whom == ONE_USER ? spell_user(r.user, r.spelling)
                                                 : arena_printf(&arena, "Group:%s", r.group.name);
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
    bool has_allow, has_own_allow, is_denied, is_presumed;
};

static bool hides_parents(const struct login *l)
{
    size_t names_n = l->claim == ARRAY || l->claim == SEPARATED ? l->groups_n : 1;
    for (size_t i = 0; i < names_n; i++)
        if (l->groups[i].is_rooted) return false;
    return l->groups_n > 0;
}

static enum deny_strength weaker(enum deny_strength a, enum deny_strength b)
{
    return a < b ? a : b;
}

static enum deny_strength stronger(enum deny_strength a, enum deny_strength b)
{
    return a > b ? a : b;
}

static enum deny_strength login_strength(const struct login *l, struct group denied)
{
    bool is_unknown = l->claim == LOST || (l->claim > ARRAY && l->groups_n == 0);
    bool is_wrapped = l->claim == JOINED_IN_ARRAY ||
                      (l->claim == ARRAY && l->groups_n == 1 && !l->groups[0].is_rooted);
    enum deny_strength of_names =
        l->claim == JOINED_IN_ARRAY && l->groups_n > 1 ? DENY_POSSIBLE : DENY_CERTAIN;
    enum deny_strength of_parts = l->claim == STRING                    ? DENY_CERTAIN
                                  : is_wrapped || l->claim == SEPARATED ? DENY_POSSIBLE
                                                                        : DENY_UNRELATED;
    enum deny_strength strength =
        is_unknown || (denied.is_rooted && hides_parents(l)) ? DENY_POSSIBLE : DENY_UNRELATED;
    for (const struct group *g = l->groups; g < l->groups + l->groups_n; g++) {
        struct group part = { OPS, g->is_rooted ? AS_PATH : AS_NAME, .is_rooted = g->is_rooted };
        strength = stronger(strength, weaker(of_names, group_strength(*g, denied)));
        if (g->team == OPS_TEAM)
            strength = stronger(strength, weaker(of_parts, group_strength(part, denied)));
    }
    return strength;
}

static struct verdict judge(const struct model *m, const struct login *l, const char *topic)
{
    struct verdict v = { .has_allow = false };
    for (const struct model_rule *r = m->at; r < m->at + m->n; r++) {
        if (!covers_read(r, l, topic)) continue;
        if (r->acl.permission == ACL_PERMISSION_DENY) {
            enum deny_strength strength = r->whom == ONE_USER
                                              ? user_strength(r->user, r->spelling, l->user)
                                              : login_strength(l, r->group);
            v.is_denied |= strength == DENY_CERTAIN;
            v.is_presumed |= strength == DENY_POSSIBLE;
        } else {
            v.has_own_allow |= r->whom == ONE_USER && r->user.person == l->user.person &&
                               r->user.form == l->user.form && r->spelling < EXACT_SPELLINGS;
            v.has_allow |= v.has_own_allow || r->whom == EVERY_USER;
            for (size_t i = 0; r->whom == ONE_GROUP && l->gains_allows && i < l->groups_n; i++)
                v.has_allow |= strcmp(l->groups[i].name, r->group.name) == 0;
        }
    }
    return v;
}

/* A path's owner that is a group has no Allow of its own. */
static bool is_denied(const struct model *m, const struct login *l, const char *topic, bool is_user)
{
    struct verdict v = judge(m, l, topic);
    struct verdict queue = strchr(topic, '.') != NULL ? judge(m, l, "ab") : v;
    return v.is_denied || queue.is_denied ||
           (!(is_user && v.has_own_allow) &&
            (v.is_presumed || (queue.is_presumed && !(is_user && queue.has_own_allow))));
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
    bool is_owned_by_user = strchr(c->owner, ' ')[1] == 'U';
    unsigned allowed = 0, denied = 0;
    for (size_t t = 0; t < COUNT(TOPICS); t++) {
        struct verdict v = judge(m, &c->login, TOPICS[t]);
        bool is_allowed = v.has_allow && !is_denied(m, &c->login, TOPICS[t], true);
        allowed |= (unsigned)is_allowed << t;
        denied |= (unsigned)is_denied(m, &c->login, TOPICS[t], is_owned_by_user) << t;
        seen[c->login.claim][is_allowed] += v.has_allow;
        struct authorizer_action action = reading(TOPICS[t]);
        struct authorizer_decision d = authorizer_decide(a, &client, &action);
        if ((d.verdict == AUTHORIZER_GRANTED) == is_allowed) continue;
        char rule[ACL_BINDING_TEXT_SIZE] = "no rule";
        if (d.rule != NULL) acl_binding_text(d.rule, rule);
        fail_msg("seed %llu: %s with %s must%s read %s; decided by %s", (unsigned long long)seed,
                 principal_text(&c->principal), c->login.payload, is_allowed ? "" : " not",
                 TOPICS[t], rule);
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
    acl_set_know_passwords(set, has_password, NULL);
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

/* Enough groups and questions that the memo merges their rules. */
TEST(a_run_of_decisions_equals_single_decisions)
{
    enum { NAMES = 30 };
    struct acl_memo *memo = acl_memo_new();
    for (uint64_t seed = 1; seed <= 300; seed++) {
        rng = (struct rng){ seed };
        arena_init(&arena, SIZE_MAX);
        struct model m = { .n = 0 };
        struct acl_set *set = acl_set_of(NULL, 0);
        add_rules(&m, set, ACL_PERMISSION_ALLOW, 45);
        add_rules(&m, set, ACL_PERMISSION_DENY, 3);
        acl_set_remove(set, &m.at[below(m.n)].acl);
        struct slice groups[NAMES];
        for (size_t i = 0; i < NAMES; i++)
            groups[i] =
                slice_of_text(arena_printf(&arena, "Group:%s",
                                           i < 3 || seed % 2 == 0 ? random_group().name : "none"));
        if (below(3) == 0) groups[0] = slice_of_text("Group:*");
        struct login l = random_login();
        struct acl_query query = { slice_of_text(spell_user(l.user, 0)), l.ip,
                                   .resource_type = ACL_RESOURCE_TOPIC, .groups = groups,
                                   .groups_n = NAMES };
        acl_memo_clear(memo);
        for (int i = 0; i < 40; i++) {
            query.operation = below(2) ? ACL_OP_READ : below(2) ? ACL_OP_WRITE : ACL_OP_DESCRIBE;
            query.resource_name = slice_of_text(ANY_OF(TOPICS));
            struct acl_decision single = acl_set_decide(set, &query),
                                run = acl_memo_decide(memo, set, &query);
            assert_true(run.is_allowed == single.is_allowed &&
                        run.is_presumed == single.is_presumed && run.is_own == single.is_own &&
                        (run.rule == NULL) == (single.rule == NULL));
        }
        acl_set_free(set);
        arena_close(&arena);
    }
    acl_memo_free(memo);
}

TEST(deny_principals_needs_a_certain_match_or_a_subject_and_its_common_name)
{
    struct sim_single world = sim_single_new(1, NULL, NULL);
    struct metrics *metrics = metrics_new();
    struct authorizer *a = authorizer_new(world.env, metrics, NULL);
    struct acl_set *set = acl_set_of(NULL, 0);
    acl_set_know_passwords(set, has_password, NULL);
    authorizer_set_acls(a, set);
    authorizer_add_super_user(a, "User:ann");
    arena_init(&arena, SIZE_MAX);
    for (unsigned i = 0; i < COUNT(PEOPLE) * FORMS; i++) {
        for (unsigned k = 0; k < COUNT(PEOPLE) * FORMS * SPELLINGS; k++) {
            struct user user = { i / FORMS, i % FORMS };
            struct user denied = { k / SPELLINGS / FORMS, k / SPELLINGS % FORMS };
            const char *entry = spell_user(denied, k % SPELLINGS);
            enum deny_strength strength = user_strength(denied, k % SPELLINGS, user);
            bool is_known = user.form == PLAIN && user.person <= 1;
            bool is_by_common_name = (user.form == PLAIN && denied.form >= ONLY_CN) ||
                                     (user.form >= ONLY_CN && denied.form == PLAIN);
            struct principal p;
            assert_true(principal_parse(&p, slice_of_text(spell_user(user, 0))));
            if (authorizer_locks_out(a, entry, &p) !=
                (strength == DENY_CERTAIN ||
                 (strength == DENY_POSSIBLE && is_by_common_name && !is_known)))
                fail_msg("%s and %s", entry, principal_text(&p));
        }
    }
    arena_close(&arena);
    authorizer_free(a);
    acl_set_free(set);
    metrics_free(metrics);
    sim_free(world.sim);
}

/* `claim` is the JSON of a token's groups, or NULL for another login. Every caller is allowed "t", but
 * only with `has_own_allow` by its name. */
static bool may_read(const char *denied, const char *user, const char *claim, bool has_own_allow)
{
    struct acl_set *set =
        ACL_SET(ALLOW(has_own_allow ? user : ACL_ANY_USER, ALL, "t"), DENY(denied, ALL, "t"));
    struct slice groups[8];
    struct acl_query query = { slice_of_text(user), .operation = ACL_OP_READ,
                               .resource_type = ACL_RESOURCE_TOPIC,
                               .resource_name = slice_of_text("t"), .groups = groups };
    struct buf *list = NULL;
    char payload[256];
    snprintf(payload, sizeof payload, "{\"g\":%s}", claim != NULL ? claim : "[]");
    for (char *quote; (quote = strchr(payload, '\'')) != NULL;) *quote = '"';
    assert_null(groups_claim_read(slice_of_text(payload), "g", NULL, &list));
    for (struct slice rest = list != NULL ? buf_slice(list) : SLICE_NULL; rest.n > 0;)
        groups[query.groups_n++] = group_list_next(&rest);
    acl_set_know_passwords(set, has_password, NULL);
    bool is_allowed = acl_set_decide(set, &query).is_allowed;
    buf_unref(list);
    acl_set_free(set);
    return is_allowed;
}

/* Each form makes another name of a word. */
TEST(a_caller_with_its_own_allow_is_never_denied_for_a_similar_name)
{
    static const char *const words[] = { "billing", "dev", "Sales", "\u00e9quipe" };
    static const char *const users[][2] = {
        { "", "" }, { "", "@staging.example" }, { "", "@prod.example" }, { "CORP\\", "" }, { "Doe, ", "" },
        { "", ",bob" }, { "", "-v2" }, { "", "*" }, { "\"", "\"" }, { "CN=", ",OU=staging,O=corp" },
        { "CN=", ",OU=prod,O=corp" }, { "service-account-", "" }, { "spiffe://corp/", "" },
    }, *const groups[][2] = {
        { "", "" }, { "/", "" }, { "/hr/", "" }, { "/marketing/", "" }, { "/HR: ", "" }, { "/", ", Europe" },
        { "kafka:", "" }, { "grafana:", "" }, { "", "@corp.com" }, { "CORP\\\\", "" }, { "CI/", "" }, { "", "/CD" },
        { "Former ", "" }, { "", ",guests" }, { "*", "" }, { "CN=", ",OU=a" }, { "CN=", ",OU=b" },
    };
    arena_init(&arena, SIZE_MAX);
    rng = (struct rng){ 1 };
    for (int round = 0; round < 4000; round++) {
        const char *word = ANY_OF(words);
        bool is_group = below(2) == 0;
        const char *const(*forms)[2] = is_group ? groups : users;
        size_t forms_n = is_group ? COUNT(groups) : COUNT(users);
        size_t own = below(forms_n), other = (own + 1 + below(forms_n - 1)) % forms_n;
        const char *name = arena_printf(&arena, "%s%s%s", forms[own][0], word, forms[own][1]);
        const char *denied = arena_printf(&arena, "%s:%s%s%s", is_group ? "Group" : "User",
                                          forms[other][0], word, forms[other][1]);
        const char *claim = arena_printf(&arena, "[%s'%s']", below(2) ? "'/staff'," : "", name);
        if (!may_read(denied, arena_printf(&arena, "User:%s", is_group ? "service" : name),
                      is_group ? claim : NULL, true))
            fail_msg("%s binds %s", denied, name);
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

TEST(a_deny_binds_each_caller_with_the_right_strength)
{
    static const struct {
        enum deny_strength strength;
        const char *denied, *user, *claim;
    } rows[] = {
        { DENY_CERTAIN, "User:OU=temps,O=corp", "User:CN=ann,OU=Temps,O=corp", NULL },
        { DENY_CERTAIN, "User:Subject: CN=ann, O=corp", "User:CN=ann,O=corp", NULL },
        { DENY_CERTAIN, "User:CN=John Doe,O=corp", "User:CN=John  Doe,O=corp", NULL },
        { DENY_CERTAIN, "User:Doe, John", "User:Doe, John", NULL },
        { DENY_CERTAIN, "User:Maria", "User:maria", "['/payments']" },
        { DENY_CERTAIN, "User:\u0418\u0432\u0430\u043d", "User:\u0438\u0432\u0430\u043d", NULL },
        { DENY_CERTAIN, "User:\u0141ukasz", "User:\u0142ukasz", NULL },
        { DENY_CERTAIN, "User:Vi\u1ec7t", "User:Vie\u0323\u0302t", NULL },
        { DENY_CERTAIN, "User:\ud55c", "User:\u1112\u1161\u11ab", NULL },
        { DENY_CERTAIN, "Group:/\u00c9quipe", "User:s", "['/E\u0301quipe']" },
        { DENY_CERTAIN, "Group:/CI/CD", "User:s", "['/CI~/CD']" },
        { DENY_CERTAIN, "Group:*Contractors", "User:s", "['*Contractors']" },
        { DENY_CERTAIN, "Group:Temps (*)", "User:s", "['Temps (*)']" },
        { DENY_CERTAIN, "Group:contractors", "User:s", "'staff contractors'" },
        { DENY_POSSIBLE, "User:billing@staging.example", "User:billing", NULL },
        { DENY_POSSIBLE, "User:CN=billing,OU=staging,O=corp", "User:billing", NULL },
        { DENY_POSSIBLE, "User:Orders", "User:orders", NULL },
        { DENY_POSSIBLE, "Group:temps", "User:s", "['CORP\\\\Temps']" },
        { DENY_POSSIBLE, "Group:CORP\\temps", "User:s", "['temps']" },
        { DENY_POSSIBLE, "Group:CI/CD", "User:s", "['CD']" },
        { DENY_POSSIBLE, "Group:ext", "User:s", "['ext/temps']" },
        { DENY_POSSIBLE, "Group:/marketing/admins", "User:s", "['admins@corp.com']" },
        { DENY_POSSIBLE, "Group:/dev", "User:s",
          "['system:serviceaccounts','system:serviceaccounts:dev']" },
        { DENY_POSSIBLE, "Group:/contractors", "User:s", "['CI/CD','interns','payments']" },
        { DENY_POSSIBLE, "Group:/contractors", "User:s", "''" },
        { DENY_POSSIBLE, "Group:/contractors", "User:s", "['']" },
        { DENY_POSSIBLE, "Group:contractors", "User:s", "['staff contractors']" },
        { DENY_POSSIBLE, "Group:t", "User:s",
          "'staff /a/path/that/is/much/longer/than/any/rule/t'" },
        { DENY_UNRELATED, "User:Doe, John", "User:john", NULL },
        { DENY_UNRELATED, "User:Doe, John", "User:john@corp.com", "[]" },
        { DENY_UNRELATED, "User:OU=temps,O=corp", "User:CN=ann,OU=temps,O=other", NULL },
        { DENY_UNRELATED, "User:CN=ann,O=corp", "User:O=corp", NULL },
        { DENY_UNRELATED, "User:\u0141ukasz", "User:\u0143ukasz", NULL },
        { DENY_UNRELATED, "User:api", "User:spiffe://corp/api", NULL },
        { DENY_UNRELATED, "Group:/marketing/admins", "User:s", "['/payments','kafka:admins']" },
        { DENY_UNRELATED, "Group:/Europe", "User:s", "['/Sales, Europe']" },
        { DENY_UNRELATED, "Group:/Sales", "User:s", "['/Sales, Europe']" },
        { DENY_UNRELATED, "Group:/contractors", "User:s", "['/payments','/HR: Contractors']" },
        { DENY_UNRELATED, "Group:/CI", "User:s", "['/CI~/CD']" },
        { DENY_UNRELATED, "Group:readonly", "User:s", "['kafka:writer','grafana:readonly']" },
        { DENY_UNRELATED, "Group:CORP\\temps", "User:s", "['OTHER\\\\temps']" },
        { DENY_UNRELATED, "Group:readonly", "User:s", "['grafana:readonly']" },
        { DENY_UNRELATED, "Group:CN=t,OU=a", "User:s", "['CN=t,OU=b']" },
        { DENY_UNRELATED, "Group:Users", "User:s", "['Domain Users','staff']" },
        { DENY_UNRELATED, "Group:Sales, Europe", "User:s", "['Sales']" },
    };
    for (size_t i = 0; i < COUNT(rows); i++) {
        enum deny_strength strength =
            !may_read(rows[i].denied, rows[i].user, rows[i].claim, true)    ? DENY_CERTAIN
            : !may_read(rows[i].denied, rows[i].user, rows[i].claim, false) ? DENY_POSSIBLE
                                                                            : DENY_UNRELATED;
        if (strength != rows[i].strength)
            fail_msg("row %zu, %s: strength %d", i, rows[i].denied, strength);
    }
}

static bool count_lookup(void *arg, struct slice user)
{
    ++*(int *)arg;
    return false;
}

/* A Deny in another case makes each search for the caller's names ask about its password. */
TEST(a_run_of_decisions_searches_the_names_of_its_caller_once)
{
    struct acl_set *set = ACL_SET(ALLOW(ACL_ANY_USER, ALL, "*"), DENY("User:Ann", ALL, "a"),
                                  DENY("Group:/temps", ALL, "b"));
    struct slice string = slice_of_text("Parts:/staff,/temps");
    struct acl_query query = { slice_of_text("User:ann"), .operation = ACL_OP_READ,
                               .resource_type = ACL_RESOURCE_TOPIC, .groups = &string,
                               .groups_n = 1 };
    struct acl_memo *memo = acl_memo_new();
    int lookups = 0;
    acl_set_know_passwords(set, count_lookup, &lookups);
    for (const char *topic = "abc"; *topic != '\0'; topic++) {
        query.resource_name = slice_of(topic, 1);
        assert_int_equal(acl_memo_decide(memo, set, &query).is_allowed, *topic == 'c');
    }
    assert_int_equal(lookups, 1);
    acl_memo_free(memo);
    acl_set_free(set);
}

enum { TENANTS = 200 };

struct probes {
    uint64_t keys[8 * TENANTS];
    size_t keys_n, probes_n;
};

static void note_key(void *arg, uint64_t key, bool is_step)
{
    struct probes *p = arg;
    assert_true(p->keys_n < COUNT(p->keys));
    p->keys[p->keys_n++] = key;
}

static bool count_probe(void *arg, uint64_t key, enum deny_strength strength)
{
    struct probes *p = arg;
    size_t i = 0;
    while (i < p->keys_n && p->keys[i] != key) i++;
    p->probes_n++;
    return i < p->keys_n;
}

TEST(the_denies_of_other_tenants_add_no_work_beyond_the_subsets_of_a_subject)
{
    static struct probes p;
    const struct slice caller = slice_of_text("User:CN=client,OU=tenant-x,O=corp");
    for (int i = 0; i < TENANTS; i++) {
        char denied[64];
        snprintf(denied, sizeof denied, "User:CN=client,OU=tenant-%d,O=corp", i);
        deny_keys_of_rule(slice_of_text(denied), note_key, &p);
        assert_int_equal(deny_match(slice_of_text(denied), caller), DENY_UNRELATED);
    }
    deny_probe(caller, SIZE_MAX, count_probe, &p);
    assert_true(p.probes_n <= 3 + 7);
}

/* The path leads from "in" to "out". */
static bool path_runs(const struct acl_set *set, enum copy_path_kind kind)
{
    struct copy_owner owner;
    assert_true(copy_owner_parse(slice_of_text("::1 Group:/pay\tUser:pat\tGroup:/ext\tGroup:/pay"),
                                 &owner));
    struct slice ends[] = { slice_of_text("in"), slice_of_text("out") };
    bool runs = true;
    for (enum acl_operation op = ACL_OP_READ; op <= ACL_OP_WRITE; op++) {
        struct acl_query query = { slice_of_text("Group:/pay"),
                                   owner.ip,
                                   op,
                                   ACL_RESOURCE_TOPIC,
                                   ends[op == ACL_OP_WRITE],
                                   .restrictions = copy_owner_restrictions(&owner, set, kind, op,
                                                                           ends[0], ends[1]) };
        runs &= acl_set_decide(set, &query).is_allowed;
    }
    return runs;
}

TEST(the_path_of_a_group_outlasts_a_caller_that_cannot_use_it)
{
    const struct acl_binding allow = ALLOW("Group:/pay", ALL, "*");
    struct acl_binding from_one_host = DENY("User:pat", READ, "out");
    from_one_host.host = slice_of_text("::1");
    const struct {
        struct acl_set *set;
        bool delivers, moves_dead_letters;
    } rows[] = {
        { ACL_SET(allow, DENY("User:pat", ALL, "*")), true, true },
        { ACL_SET(allow, DENY("User:pat", READ, "*")), true, true },
        { ACL_SET(allow, DENY("User:pat", WRITE, "*")), true, false },
        { ACL_SET(allow, DENY("User:pat", READ, "in")), false, false },
        { ACL_SET(allow, DENY("User:pat", WRITE, "out")), false, false },
        { ACL_SET(allow, DENY("User:pat", READ, "in"), DENY("Group:/ext", READ, "out")), false,
          false },
        { ACL_SET(allow, DENY("User:pat", READ, "in"), from_one_host), false, false },
        { ACL_SET(allow, DENY("User:pat", ALL, "*"), DENY("Group:/pay", READ, "in")), false,
          false },
    };
    for (size_t i = 0; i < COUNT(rows); i++) {
        assert_int_equal(path_runs(rows[i].set, COPY_PATH_DELIVERY), rows[i].delivers);
        assert_int_equal(path_runs(rows[i].set, COPY_PATH_DEAD_LETTERS),
                         rows[i].moves_dead_letters);
        acl_set_free(rows[i].set);
    }
}

TEST(a_deny_for_a_queue_binds_changes_of_its_groups_but_no_consumer)
{
    struct acl_binding groups = ALLOW(ACL_ANY_USER, ALL, "*");
    groups.resource_type = ACL_RESOURCE_GROUP;
    struct acl_set *set = ACL_SET(groups, DENY("User:ann", ALL, "jobs"));
    static const struct {
        const char *group;
        enum acl_operation operation;
        bool is_allowed;
    } rows[] = { { "jobs.sqs", ACL_OP_DELETE, false }, { "jobs.redriven", ACL_OP_DELETE, false },
                 { "jobs.sqs", ACL_OP_READ, true },    { "jobs.sqs", ACL_OP_DESCRIBE, true },
                 { "jobs", ACL_OP_DELETE, true },      { "other.sqs", ACL_OP_DELETE, true } };
    for (size_t i = 0; i < COUNT(rows); i++) {
        struct acl_query query = { slice_of_text("User:ann"), .operation = rows[i].operation,
                                   .resource_type = ACL_RESOURCE_GROUP,
                                   .resource_name = slice_of_text(rows[i].group) };
        assert_int_equal(acl_set_decide(set, &query).is_allowed, rows[i].is_allowed);
    }
    acl_set_free(set);
}
