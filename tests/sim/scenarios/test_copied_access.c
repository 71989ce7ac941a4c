/* Who can log in and read, on an original and on its copies:
 *
 * A9  A copy whose check passes admits exactly the callers that a plain model of the original admits,
 *     also after a failover, on the way back, and after a restore. The checker tries every password,
 *     access key and certificate that a user has ever had against each broker's own authenticator.
 *     A return undoes no revocation of either cluster, and keeps what only one of them has changed.
 * A10 The check fails while the copy's mode or options allow more than the original's. */
#include <sys/mman.h>
#include <unistd.h>

#include "common/remote/backup_keys.h"
#include "common/rpc/gate.h"
#include "common/security/access_key.h"
#include "common/security/access_rows.h"
#include "common/security/authenticator.h"
#include "proto/gen/alter_user_scram_credentials.h"
#include "proto/gen/describe_user_scram_credentials.h"
#include "proto/gen/revoke_certificate.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/restore_story.h"
#include "tests/sim/cluster/sim_operator.h"
#include "tests/sim/cluster/sim_secure.h"

enum { USERS = 4, SECRETS = 3, ROUND_MS = 35000 };

/* ---- the clusters ---- */

#define TLS_LISTENER                                                                               \
    "listeners.tls.kind=kafka", "listeners.tls.bind=0.0.0.0:9094",                                 \
        "listeners.tls.authentication=SCRAM-SHA-256"
/* The test's own clients are anonymous. */
#define ENFORCING "authorization=enforce", "super_users=User:ANONYMOUS"

static struct sim_secure source_tls[FLOTILLA_NODES + 1], target_tls[FLOTILLA_NODES + 1];

static void install_tls(struct sim_secure *tls, int node, struct env *env)
{
    static const char key[] = "0123456789abcdef0123456789abcdef";
    struct process_id process = { .node_id = node, .role = PROCESS_CONTROLLER };
    struct env_file *file;
    if (node >= BROKER(1)) process = (struct process_id){ node - BROKER(0), PROCESS_BROKER };
    *tls = (struct sim_secure){ .secure.mode = SECURE_DIAL,
                                .certificate = { secure_peer_of_process(process), .ca = 1 },
                                .tls_listener = "tls" };
    sim_secure_install(tls, env);
    assert_int_equal(env_file_open(env, "backup.key", ENV_OPEN_WRITE | ENV_OPEN_CREATE_OR_OPEN,
                                   &file),
                     STATUS_OK);
    assert_int_equal(env_file_write(file, key, strlen(key), 0), STATUS_OK);
    env_file_close(file);
}

static void install_source_tls(int node, struct env *env)
{
    install_tls(&source_tls[node], node, env);
}

static void install_target_tls(int node, struct env *env)
{
    install_tls(&target_tls[node], node, env);
}

static struct sim_operator last; /* has the error of the last command */

static int run(struct served_cluster *c, const char *line)
{
    last = (struct sim_operator){ .f = c->f, .admin = c->admin };
    return operator_runs(&last, "%s", line);
}

static void must(struct served_cluster *c, const char *line)
{
    if (run(c, line) != 0) fail_msg("%s: %s", line, last.error);
}

static void restart(struct served_cluster *c, int node, const char *option)
{
    flotilla_stop(c->f, node);
    flotilla_reconfigure(c->f, node, (const char *const[]){ option, NULL });
    flotilla_start(c->f, node);
    flotilla_settle(c->f, PATIENCE_MS);
    flotilla_run(c->f, 2000); /* until the nodes have greeted each other */
}

/* ---- secrets ---- */

static void set_password(struct served_cluster *c, const char *name, const char *password)
{
    uint8_t salted[SCRAM_KEY_BYTES_MAX];
    struct alter_user_scram_credentials_upsertion user = {
        .name = slice_of_text(name),
        .mechanism = SCRAM_SHA_256,
        .iterations = SCRAM_ITERATIONS_MIN,
        .salt = slice_of_text(flotilla_host(c->f, BROKER(1))),
        .salted_password = slice_of(salted, scram_key_bytes(SCRAM_SHA_256)),
    };
    scram_salt_password(SCRAM_SHA_256, slice_of_text(password), user.salt, SCRAM_ITERATIONS_MIN,
                        salted);
    struct alter_user_scram_credentials_request q = { .upsertions = { .at = &user, .n = 1 } };
    struct alter_user_scram_credentials_response a;
    CALL(c, VIA_CONTROLLER, API_ALTER_USER_SCRAM_CREDENTIALS, alter_user_scram_credentials, 0, &q,
         &a);
    assert_int_equal(a.results.at->error_code, 0);
}

static struct authenticator *authenticator_of(struct served_cluster *c)
{
    return gate_authenticator(service_gate(flotilla_broker(c->f, 1)->node.service));
}

static bool logs_in(struct served_cluster *c, const char *name, const char *password)
{
    const struct scram_credential *credential =
        authenticator_credential(authenticator_of(c), slice_of_text(name), AUTH_SCRAM_SHA_256);
    return credential != NULL && scram_password_matches(credential, slice_of_text(password));
}

static struct access_key key_numbered(int user, int number)
{
    const uint8_t random[ACCESS_KEY_SECRET_LENGTH] = { (uint8_t)user, (uint8_t)(number % 16),
                                                       (uint8_t)(number / 16) };
    struct access_key key;
    access_key_generate(random, &key);
    return key;
}

struct key_change {
    struct served_cluster *cluster;
    struct metadata_command command;
    struct command_op op;
    bool is_done;
};

static void on_key_changed(struct command_op *op, enum status result)
{
    assert_true(result == STATUS_OK && op->applied.status == STATUS_OK);
    CONTAINER_OF(op, struct key_change, op)->is_done = true;
}

static void propose_key_change(void *arg)
{
    struct key_change *x = arg;
    command_start(flotilla_controller(x->cluster->f, 1)->metadata, &x->op, &x->command);
}

/* The operator's connection has no TLS, so AccessKeys would reject the secret. */
static void set_key(struct served_cluster *c, const char *name, struct access_key key, bool exists)
{
    struct stored_access_key row = { slice_of_text(key.id), slice_of_text(name),
                                     slice_of_text(key.secret), .created_ms = 1 };
    struct key_change x = { c,
                            { .kind = METADATA_COMMAND_ALTER_CREDENTIALS },
                            .op.cb = on_key_changed };
    metadata_command_alter_credentials_init(&x.command.alter_credentials);
    x.command.alter_credentials.key_creations =
        (struct stored_access_key_array){ .at = &row, .n = exists };
    x.command.alter_credentials.key_deletions =
        (struct string_array){ .at = &row.key_id, .n = !exists };
    sim_process_call(flotilla_process(c->f, CONTROLLER(1)), propose_key_change, &x);
    EVENTUALLY(x.is_done);
}

static void set_revoked(struct served_cluster *c, int user, bool is_revoked)
{
    const uint8_t fingerprint[ACCESS_FINGERPRINT_BYTES] = { 1, (uint8_t)user };
    struct revoke_certificate_request q = {
        .action = is_revoked ? REVOKE_CERTIFICATE_ACTION_REVOKE : REVOKE_CERTIFICATE_ACTION_RESTORE,
        .fingerprint = slice_of(fingerprint, sizeof fingerprint),
        .note = slice_of_text(""),
    };
    struct revoke_certificate_response a;
    CALL(c, VIA_CONTROLLER, API_REVOKE_CERTIFICATE, revoke_certificate, 0, &q, &a);
    assert_int_equal(a.error_code, 0);
}

static bool accepts_certificate(struct served_cluster *c, int user)
{
    const uint8_t fingerprint[ACCESS_FINGERPRINT_BYTES] = { 1, (uint8_t)user };
    const struct secure *tls = &(c == SOURCE ? source_tls : target_tls)[BROKER(1)].secure;
    return !tls->is_revoked(tls->owner, fingerprint);
}

/* ---- the model ---- */

static struct model_user {
    int password; /* from 1 to SECRETS; 0: the user does not exist */
    bool has_key[SECRETS], is_revoked, may_read;
} model[USERS];

static const char *name_of(int user)
{
    return arena_printf(&arena, "u%d", user);
}

static const char *password_numbered(int number)
{
    return arena_printf(&arena, "password %d", number);
}

enum change { NEW_PASSWORD, TOGGLE_KEY, DELETE_USER, TOGGLE_CERTIFICATE, TOGGLE_ACL, CHANGES };

static void change(struct served_cluster *c, int user, enum change kind)
{
    struct model_user *u = &model[user];
    const char *name = name_of(user);
    int key = (int)draw(SECRETS);
    if (kind == TOGGLE_CERTIFICATE) {
        set_revoked(c, user, u->is_revoked = !u->is_revoked);
    } else if (kind == TOGGLE_ACL) {
        u->may_read = !u->may_read;
        must(c, arena_printf(&arena, "acl %s %s --operation read --topic t",
                             u->may_read ? "add --force" : "delete --yes", name));
    } else if (kind == NEW_PASSWORD || u->password == 0) {
        u->password = u->password % SECRETS + 1;
        set_password(c, name, password_numbered(u->password));
    } else if (kind == TOGGLE_KEY) {
        set_key(c, name, key_numbered(user, key), u->has_key[key] = !u->has_key[key]);
    } else {
        must(c, arena_printf(&arena, "user delete %s --yes", name));
        *u = (struct model_user){ .is_revoked = u->is_revoked, .may_read = u->may_read };
    }
}

static void grant_everything(struct served_cluster *c)
{
    memset(model, 0, sizeof model);
    for (int user = 0; user < USERS; user++) {
        change(c, user, NEW_PASSWORD);
        change(c, user, TOGGLE_KEY);
        change(c, user, TOGGLE_ACL);
    }
}

/* Each kind of change happens, to any user. */
static void change_some(struct served_cluster *c)
{
    for (int i = 0; i < 2 * CHANGES; i++) change(c, (int)draw(USERS), (enum change)(i % CHANGES));
}

static bool may_read(struct served_cluster *c, const char *name, const char *topic)
{
    struct principal principal;
    assert_true(principal_init(&principal, PRINCIPAL_USER, slice_of_text(name)));
    struct authorizer_client client = { .principal = &principal, .ip = &(struct env_ip){ { 0 } } };
    struct authorizer_action read = { ACL_OP_READ, ACL_RESOURCE_TOPIC,
                                      .resource_name = slice_of_text(topic) };
    return authorizer_decide(service_authorizer(flotilla_broker(c->f, 1)->node.service), &client,
                             &read)
               .verdict != AUTHORIZER_DENIED;
}

static void expect_effect(struct served_cluster *c, int user, const char *what, bool works,
                          bool should_work)
{
    if (works != should_work)
        fail_msg("A9: %s %s %s of u%d", flotilla_host(c->f, BROKER(1)),
                 works ? "accepts" : "rejects", what, user);
}

static void expect_model(struct served_cluster *c)
{
    flotilla_run(c->f, 1000);
    for (int user = 0; user < USERS; user++) {
        const struct model_user *u = &model[user];
        for (int i = 0; i < SECRETS; i++) {
            struct access_key key = key_numbered(user, i);
            const struct stored_access_key *found =
                authenticator_access_key(authenticator_of(c), slice_of_text(key.id));
            expect_effect(c, user, "a password",
                          logs_in(c, name_of(user), password_numbered(i + 1)),
                          u->password == i + 1);
            expect_effect(c, user, "an access key",
                          found != NULL && slice_equal_text(found->secret, key.secret),
                          u->has_key[i]);
        }
        expect_effect(c, user, "the certificate", accepts_certificate(c, user), !u->is_revoked);
        expect_effect(c, user, "a Fetch", may_read(c, name_of(user), "t"), u->may_read);
    }
}

/* ---- standbys ---- */

#define COPY_PERMISSION "mover --operation cluster-action --cluster"

static void begin_with_primary(uint64_t seed)
{
    mirror_story_begin(
        seed,
        &(struct flotilla_opts){ ONE_BROKER,
                                 .broker_sets = { ENFORCING, TLS_LISTENER,
                                                  "listeners.tls.advertised=source-broker1:9094" },
                                 .before_open = install_source_tls },
        &(struct flotilla_opts){
            ONE_BROKER, .controller_sets = { "audit_file=data/audit.log", "log_level=debug" },
            .broker_sets = { ENFORCING, TLS_LISTENER, "listeners.tls.advertised=broker1:9094" },
            .before_open = install_target_tls });
    fill(SOURCE, "t", 1);
    set_password(SOURCE, "mover", "moving");
    must(SOURCE, "acl add mover --operation read --operation describe-configs --topic * --force");
    must(
        SOURCE,
        "acl add mover --operation describe --operation describe-configs --group * --cluster --force");
    must(SOURCE, "acl add " COPY_PERMISSION);
}

static struct alter_mirror_request standby_of(struct served_cluster *source)
{
    struct alter_mirror_request q = creation_from(source);
    q.is_standby = q.source->uses_tls = true;
    q.source->bootstrap =
        slice_of_text(arena_printf(&arena, "%s:9094", flotilla_host(source->f, BROKER(1))));
    q.source->ca_pem = slice_of_text("1");
    q.source->mechanism = slice_of_text("SCRAM-SHA-256");
    q.source->user = slice_of_text("mover");
    q.source->password = slice_of_text("moving");
    return q;
}

static void await_check(struct served_cluster *c)
{
    flotilla_run(c->f, ROUND_MS);
    must(c, "mirror status m --check");
}

static void follow(void)
{
    struct alter_mirror_request q = standby_of(SOURCE);
    mirror_admin_require(TARGET, &q);
    await_check(TARGET);
}

static void expect_failing_check(const char *words)
{
    flotilla_run(t.target.f, ROUND_MS);
    if (run(TARGET, "mirror status m --check") == 0) fail_msg("A10: the check passes: %s", words);
    expect_words(findings(), words);
}

static void fail_over_and_return(void *arg, uint64_t seed)
{
    begin_with_primary(seed);
    grant_everything(SOURCE);
    set_password(SOURCE, "operator", "east");
    set_password(TARGET, "operator", "west");
    set_password(SOURCE, "keeper", "east");
    set_password(TARGET, "keeper", "west");
    set_password(TARGET, "local", "west");
    must(TARGET, "acl add operator --operation alter --cluster");
    must(SOURCE, "acl add keeper --operation alter --cluster");
    must(SOURCE, "acl add operator --operation alter --cluster");
    follow();
    for (int round = 0; round < 2; round++) {
        change_some(SOURCE);
        if (round == 1) restart(TARGET, CONTROLLER(1), NULL);
        await_check(TARGET);
        expect_model(SOURCE);
        expect_model(TARGET);
    }
    steer(ALTER_MIRROR_ACTION_FAILOVER, "");
    await_state("t", DESCRIBE_MIRRORS_STATE_PROMOTED);
    expect_model(TARGET);

    change(TARGET, 0, NEW_PASSWORD);
    change(TARGET, 1, TOGGLE_KEY);
    change(TARGET, 2, model[2].password != 0 ? DELETE_USER : NEW_PASSWORD);
    must(TARGET, "user delete operator --yes"); /* the primary's namesake is another user */
    set_revoked(TARGET, USERS, true); /* outside the model, because no source can take it back */
    change(SOURCE, 3, model[3].password != 0 ? DELETE_USER : NEW_PASSWORD); /* it was not copied */
    struct alter_mirror_request back = standby_of(TARGET);
    back.is_reverse = true;
    mirror_admin_require(SOURCE, &back);
    await_check(SOURCE);
    expect_model(SOURCE);
    assert_false(accepts_certificate(SOURCE, USERS));
    must(SOURCE, "mirror promote m --wait --timeout 60s --leave-source-writable");
    change(SOURCE, 0, NEW_PASSWORD);
    steer(ALTER_MIRROR_ACTION_RESTART, "");
    EVENTUALLY(run(TARGET, "mirror status m --check") == 0);
    must(SOURCE, "mirror delete m");
    change_some(SOURCE);
    await_check(TARGET);
    expect_model(TARGET);
    assert_true(logs_in(SOURCE, "operator", "east") && !logs_in(SOURCE, "operator", "west"));
    assert_true(logs_in(SOURCE, "keeper", "east") && logs_in(TARGET, "keeper", "west"));
    assert_true(logs_in(TARGET, "local", "west") && !logs_in(SOURCE, "local", "west"));
    mirror_story_end(NULL);
}

TEST(standby_admits_the_callers_of_its_primary_through_a_failover_and_a_return)
{
    sim_for_seeds(1, 3, fail_over_and_return, NULL);
}

TEST(promotion_takes_the_latest_credentials)
{
    begin_with_primary(1);
    grant_everything(SOURCE);
    follow();
    change_some(SOURCE);
    steer(ALTER_MIRROR_ACTION_PROMOTE, "");
    await_state("t", DESCRIBE_MIRRORS_STATE_PROMOTED);
    expect_model(TARGET);
}

TEST(new_mirror_of_the_same_source_goes_on_following_the_copied_users)
{
    begin_with_primary(2);
    grant_everything(SOURCE);
    follow();
    must(TARGET, "mirror delete m --keep-topics --yes");
    expect_model(TARGET);
    must(TARGET, "topic delete t --yes --wait");
    change(SOURCE, 0, NEW_PASSWORD);
    change(SOURCE, 1, TOGGLE_KEY);
    change(SOURCE, 2, DELETE_USER);
    follow();
    expect_model(TARGET);
}

TEST(abandoned_standby_loses_the_copied_users_and_keeps_its_own)
{
    struct access_key key = key_numbered(0, 0);
    begin_with_primary(2);
    set_password(SOURCE, "ann", "secret");
    set_key(SOURCE, "ann", key, true);
    set_password(TARGET, "local", "west");
    follow();
    assert_true(logs_in(TARGET, "ann", "secret"));
    must(TARGET, "mirror delete m --delete-topics --yes");
    EVENTUALLY(!logs_in(TARGET, "ann", "secret"));
    assert_null(authenticator_access_key(authenticator_of(TARGET), slice_of_text(key.id)));
    assert_true(logs_in(TARGET, "local", "west"));
}

TEST(second_list_of_users_is_adopted_and_administrators_only_by_name)
{
    static const char *const namesakes[] = { "admin", "excluded" };
    begin_with_primary(3);
    grant_everything(TARGET);
    memset(model, 0, sizeof model);
    for (int user = 0; user < USERS; user++) change(SOURCE, user, NEW_PASSWORD);
    for (int user = 0; user < USERS; user++) change(SOURCE, user, TOGGLE_ACL);
    for (size_t i = 0; i < sizeof namesakes / sizeof *namesakes; i++) {
        set_password(SOURCE, namesakes[i], "east");
        set_password(TARGET, namesakes[i], "west");
    }
    set_password(TARGET, "local", "west");
    must(TARGET, "acl add admin --operation alter --cluster");
    struct alter_mirror_request q = standby_of(SOURCE);
    mirror_admin_require(TARGET, &q);
    must(TARGET, "mirror update m --exclude-user excluded");
    expect_failing_check("user u0: this cluster has its own user");
    expect_words(slice_of_text(last.error), "mirror resume m --adopt-user u0");
    must(TARGET, "mirror resume m --adopt-user * --dry-run");
    expect_failing_check("user u0: this cluster has its own user");

    must(TARGET, "mirror resume m --adopt-user * --yes");
    flotilla_run(t.target.f, 3000);
    expect_model(TARGET);
    change_some(SOURCE);
    await_check(TARGET);
    expect_model(TARGET);
    assert_int_not_equal(run(TARGET, "mirror resume m --adopt-user a*,local,excluded --yes"), 0);
    assert_true(logs_in(TARGET, "admin", "west"));
    must(TARGET, "mirror resume m --adopt-user admin --yes");
    EVENTUALLY(logs_in(TARGET, "admin", "east"));
    assert_true(logs_in(TARGET, "local", "west") && logs_in(TARGET, "excluded", "west"));
}

TEST(a_plan_sets_the_password_of_an_own_user_and_leaves_a_copy_to_the_mirror)
{
    static const char file[] = "users: {own: {password-env: A}, copy: {password-env: B}}";
    int fd = memfd_create("cluster-file", 0);
    assert_int_equal(write(fd, file, strlen(file)), strlen(file));
    begin_with_primary(3);
    set_password(SOURCE, "own", "east");
    set_password(SOURCE, "copy", "east");
    set_password(TARGET, "own", "west");
    struct alter_mirror_request q = standby_of(SOURCE);
    mirror_admin_require(TARGET, &q);
    EVENTUALLY(logs_in(TARGET, "copy", "east"));
    flotilla_run(t.target.f, 3000);
    must(TARGET, arena_printf(&arena, "diff --set-passwords /proc/self/fd/%d", fd));
    expect_words(slice_of_text(last.output), "~ user password own");
    expect_words(slice_of_text(last.output), "= user copy is left to mirror m\n");
    expect_words(slice_of_text(last.output), "\n1 step, 1 skipped.");
    close(fd);
}

TEST(own_user_is_never_changed_and_fails_the_check_while_it_differs_from_its_namesake)
{
    begin_with_primary(3);
    set_password(SOURCE, "ann", "leaked");
    set_password(TARGET, "ann", "leaked");
    set_password(TARGET, "mover", "for the way back");
    set_password(SOURCE, "ann", "new");
    struct alter_mirror_request q = standby_of(SOURCE);
    mirror_admin_require(TARGET, &q);
    expect_failing_check("user ann: this cluster has its own user");
    assert_true(logs_in(TARGET, "ann", "leaked"));
    assert_int_not_equal(run(TARGET, "mirror promote m"), 0);
    must(TARGET, "user delete ann --yes");
    await_check(TARGET);
    assert_true(logs_in(TARGET, "ann", "new"));
}

TEST(standby_without_the_permission_names_it_and_still_copies_revocations)
{
    begin_with_primary(4);
    must(SOURCE, "acl delete --yes " COPY_PERMISSION);
    set_password(SOURCE, "ann", "leaked");
    set_password(TARGET, "ann", "leaked");
    follow();
    set_password(SOURCE, "ann", "new");
    set_revoked(SOURCE, 0, true);
    expect_failing_check("old one works here, because the mirror's login lacks the permission "
                         "ClusterAction");
    assert_false(accepts_certificate(TARGET, 0));
    set_password(TARGET, "ann", "new");
    await_check(TARGET);
    set_password(SOURCE, "bob", "secret");
    expect_failing_check("run flotilla acl add mover --operation cluster-action --cluster");
    assert_false(contains(slice_of_text(last.error), "user create"));
    must(SOURCE, "acl add " COPY_PERMISSION);
    must(TARGET, "user delete ann --yes");
    await_check(TARGET);
}

TEST(new_mirror_without_the_permission_knows_what_has_ended_under_and_since_its_predecessor)
{
    static const char *const users[] = { "ann", "bob", "carol" };
    begin_with_primary(4);
    must(SOURCE, "acl delete --yes " COPY_PERMISSION);
    for (size_t i = 0; i < 3; i++) {
        set_password(SOURCE, users[i], "leaked");
        set_password(TARGET, users[i], "leaked");
    }
    follow();
    set_password(SOURCE, "ann", "new");
    expect_failing_check("user ann: the source has changed its password");
    must(TARGET, "mirror delete m --keep-topics --yes");
    must(TARGET, "topic delete t --yes --wait");
    set_password(SOURCE, "bob", "new");
    struct alter_mirror_request q = standby_of(SOURCE);
    mirror_admin_require(TARGET, &q);
    expect_failing_check("user ann: the source has changed its password");
    set_password(TARGET, "ann", "new");
    expect_failing_check("user bob: the source has changed its password");
    set_password(TARGET, "bob", "new");
    await_check(TARGET);
}

static void count_secret(void *count, const struct sim_sent *x)
{
    *(size_t *)count += contains(x->bytes, key_numbered(0, 0).secret);
}

static struct describe_user_scram_credentials_response export_without_tls(void)
{
    struct describe_user_scram_credentials_request q = { .users.is_null = true,
                                                         .wants_export = true,
                                                         .wants_secrets = true };
    struct describe_user_scram_credentials_response a;
    CALL(SOURCE, 1, API_DESCRIBE_USER_SCRAM_CREDENTIALS, describe_user_scram_credentials, 0, &q,
         &a);
    return a;
}

TEST(secrets_travel_only_over_tls_and_appear_in_no_log)
{
    static size_t sent;
    struct access_key key = key_numbered(0, 0);
    size_t n = 0;
    begin_with_primary(5);
    set_password(SOURCE, "ann", "secret");
    set_key(SOURCE, "ann", key, true);
    flotilla_run(t.target.f, 1000);
    sim_on_sent(flotilla_sim(t.target.f), count_secret, &sent);
    assert_int_equal(export_without_tls().results.at->passwords.n, 0);
    struct alter_mirror_request q = creation_from(SOURCE);
    q.is_standby = true;
    mirror_admin_require(TARGET, &q);
    expect_failing_check("passwords are copied only over TLS");
    assert_int_equal(sent, 0);

    q = standby_of(SOURCE);
    q.action = ALTER_MIRROR_ACTION_UPDATE;
    mirror_admin_require(TARGET, &q);
    await_check(TARGET);
    assert_true(sent > 0 && logs_in(TARGET, "ann", "secret"));
    uint8_t *log = sim_disk_read(flotilla_disk(t.target.f, CONTROLLER(1)), "data/audit.log", &n);
    assert_true(contains(slice_of(log, n), "mirror=m copy"));
    assert_false(contains(slice_of(log, n), key.secret));
    free(log);
    assert_int_equal(sim_process_trace_count(flotilla_process(t.target.f, CONTROLLER(1)),
                                             key.secret),
                     0);
}

TEST(super_user_of_only_one_cluster_is_not_copied)
{
    begin_with_primary(6);
    restart(SOURCE, BROKER(1), "super_users=User:ANONYMOUS,User:east");
    restart(TARGET, BROKER(1), "super_users=User:ANONYMOUS,User:west");
    set_password(SOURCE, "east", "secret");
    set_password(SOURCE, "west", "secret");
    struct alter_mirror_request q = standby_of(SOURCE);
    mirror_admin_require(TARGET, &q);
    expect_failing_check("User:west is a super user only here");
    expect_words(findings(), "user east: it cannot log in here, because it is a super user");
    assert_false(logs_in(TARGET, "east", "secret") || logs_in(TARGET, "west", "secret"));
    set_password(TARGET, "west", "its own");
    must(TARGET, "mirror update m --exclude-user east");
    await_check(TARGET);
}

TEST(no_user_is_deleted_while_the_mirror_is_paused_or_the_source_has_lost_all_topics)
{
    begin_with_primary(7);
    fill(SOURCE, "u", 1);
    set_password(SOURCE, "ann", "secret");
    follow();
    steer(ALTER_MIRROR_ACTION_PAUSE, "");
    must(SOURCE, "user delete ann --yes");
    flotilla_run(t.target.f, ROUND_MS);
    must(SOURCE, "topic delete t u --yes --wait");
    steer(ALTER_MIRROR_ACTION_RESUME, "");
    flotilla_run(t.target.f, ROUND_MS);
    assert_true(logs_in(TARGET, "ann", "secret"));
}

/* ---- random histories ---- */

enum grant_kind { GRANT_PASSWORD, GRANT_KEY, GRANT_ALLOW, GRANT_KINDS };
enum { GRANTS_MAX = 250, EPISODES = 5 };

/* Each is made only once, and its index is its secret, its key or its topic. */
static struct grant {
    enum grant_kind kind;
    int user;
    bool is_ended; /* by the primary, or by the standby in a real failover */
} given[GRANTS_MAX];
static int given_n;

static const char *acl_of(int i)
{
    return arena_printf(&arena, "%s --operation read --topic x%d", name_of(given[i].user), i);
}

static bool works(struct served_cluster *c, int i)
{
    const char *name = name_of(given[i].user);
    struct access_key key = key_numbered(given[i].user, i);
    if (given[i].kind == GRANT_PASSWORD) return logs_in(c, name, password_numbered(i));
    if (given[i].kind == GRANT_ALLOW) return may_read(c, name, arena_printf(&arena, "x%d", i));
    return authenticator_access_key(authenticator_of(c), slice_of_text(key.id)) != NULL;
}

/* The oldest one that works, or -1. */
static int find_grant(struct served_cluster *c, int user, enum grant_kind kind)
{
    for (int i = 0; i < given_n; i++)
        if (given[i].user == user && given[i].kind == kind && works(c, i)) return i;
    return -1;
}

static bool exists(struct served_cluster *c, int user)
{
    return authenticator_credential(authenticator_of(c), slice_of_text(name_of(user)),
                                    AUTH_SCRAM_SHA_256) != NULL;
}

static const char *text_of(int i)
{
    static const char *const kinds[] = { "password", "access key", "Allow" };
    return arena_printf(&arena, "%s %d", kinds[given[i].kind], i);
}

static void trace_grant(struct served_cluster *c, const char *verb, int i)
{
    TRACE_INFO(c->client->env->trace, "event: %s %s %s of u%d", c == SOURCE ? "primary" : "standby",
               verb, text_of(i), given[i].user);
}

static void give(struct served_cluster *c, int user, enum grant_kind kind)
{
    int i = given_n++;
    assert_true(given_n <= GRANTS_MAX);
    given[i] = (struct grant){ .kind = kind, .user = user };
    trace_grant(c, "gives", i);
    if (kind == GRANT_PASSWORD) set_password(c, name_of(user), password_numbered(i));
    if (kind == GRANT_KEY) set_key(c, name_of(user), key_numbered(user, i), true);
    if (kind == GRANT_ALLOW) must(c, arena_printf(&arena, "acl add --force %s", acl_of(i)));
    flotilla_run(c->f, 300);
}

static void take(struct served_cluster *c, int i)
{
    const char *name = name_of(given[i].user);
    trace_grant(c, "takes", i);
    if (given[i].kind == GRANT_KEY)
        set_key(c, name, key_numbered(given[i].user, i), false);
    else if (given[i].kind == GRANT_ALLOW)
        must(c, arena_printf(&arena, "acl delete --yes %s", acl_of(i)));
    else
        must(c, arena_printf(&arena, "user delete %s --yes", name));
    flotilla_run(c->f, 300);
}

struct working {
    bool at[GRANTS_MAX];
};

static struct working working_on(struct served_cluster *c)
{
    struct working w = { 0 };
    for (int i = 0; i < given_n; i++) w.at[i] = works(c, i);
    return w;
}

enum purpose { FOR_A_TRIAL, FOR_GOOD };

static void change_at_random(struct served_cluster *c, enum purpose purpose)
{
    flotilla_run(c->f, 1000); /* until the broker has the last change */
    const struct working before = working_on(c);
    int first_new = given_n;
    for (int n = 0; n < 7; n++) {
        int user = (int)draw(USERS);
        enum grant_kind kind =
            exists(c, user) ? (enum grant_kind)draw(GRANT_KINDS) : GRANT_PASSWORD;
        int held = find_grant(c, user, kind);
        if (held >= 0 && draw(3) < (kind == GRANT_PASSWORD ? 1 : 2))
            take(c, held);
        else
            give(c, user, kind);
    }
    for (int i = 0; purpose == FOR_GOOD && i < given_n; i++)
        given[i].is_ended |= (before.at[i] || i >= first_new) && !works(c, i);
}

static void expect_grant(struct served_cluster *c, int i, bool should_work)
{
    expect_effect(c, given[i].user, text_of(i), works(c, i), should_work);
}

/* The operator repairs the standby only if its check fails. */
static void expect_truthful_check(void)
{
    flotilla_run(t.target.f, ROUND_MS);
    if (run(TARGET, "mirror status m --check") != 0) {
        for (int i = 0; i < given_n; i++)
            if (works(TARGET, i) &&
                (given[i].kind == GRANT_ALLOW ? !works(SOURCE, i) : !exists(SOURCE, given[i].user)))
                take(TARGET, i);
        run(TARGET, "mirror resume m --adopt-user * --yes"); /* fails if there is no namesake */
        await_check(TARGET);
    }
    for (int i = 0; i < given_n; i++) expect_grant(TARGET, i, works(SOURCE, i));
}

static void create_standby(void)
{
    struct alter_mirror_request q = standby_of(SOURCE);
    mirror_admin_require(TARGET, &q);
}

static void fail_over(void)
{
    steer(ALTER_MIRROR_ACTION_FAILOVER, "");
    await_state("t", DESCRIBE_MIRRORS_STATE_PROMOTED);
}

static void hold_drill(void)
{
    fail_over();
    change_at_random(TARGET, FOR_A_TRIAL);
    change_at_random(SOURCE, FOR_GOOD);
    must(TARGET, "mirror delete m --yes");
    must(TARGET, "topic delete t --yes --wait");
    create_standby();
}

static void create_mirror_again(void)
{
    change_at_random(SOURCE, FOR_GOOD);
    must(TARGET, "mirror delete m --delete-topics --yes");
    change_at_random(TARGET, FOR_A_TRIAL);
    EVENTUALLY(run(TARGET, "topic describe t") != 0);
    create_standby();
}

/* `common` is what both clusters had when the standby last copied. */
static void expect_merge(const struct working *common, const struct working *primary,
                         const struct working *standby)
{
    for (int i = 0; i < given_n; i++) {
        const struct grant *g = &given[i];
        bool had_user = false, has_kept_password = false, has_user[2] = { false, false };
        for (int k = 0; k < given_n; k++) {
            if (given[k].kind != GRANT_PASSWORD || given[k].user != g->user) continue;
            had_user |= common->at[k];
            has_kept_password |= common->at[k] && primary->at[k];
            has_user[0] |= primary->at[k];
            has_user[1] |= standby->at[k];
        }
        bool is_deleted = g->kind != GRANT_ALLOW && had_user && !(has_user[0] && has_user[1]);
        bool loses = g->kind == GRANT_PASSWORD && has_user[0] && !has_kept_password;
        expect_grant(SOURCE, i,
                     !g->is_ended && !is_deleted && (primary->at[i] || (standby->at[i] && !loses)));
    }
}

static void lose_primary_and_return(void)
{
    const struct working common = working_on(SOURCE);
    steer(ALTER_MIRROR_ACTION_PAUSE, "");
    change_at_random(SOURCE, FOR_GOOD);
    fail_over();
    change_at_random(TARGET, FOR_GOOD);
    const struct working primary = working_on(SOURCE), standby = working_on(TARGET);
    /* These are blockers in the plan of `mirror return`. */
    for (int i = 0; i < given_n; i++)
        if (given[i].kind == GRANT_ALLOW && given[i].is_ended && primary.at[i]) take(SOURCE, i);
    struct alter_mirror_request back = standby_of(TARGET);
    back.is_reverse = true;
    mirror_admin_require(SOURCE, &back);
    flotilla_run(t.target.f, ROUND_MS);
    expect_merge(&common, &primary, &standby);
    for (int i = 0; i < given_n; i++)
        if (given[i].kind == GRANT_ALLOW && !standby.at[i] && works(SOURCE, i)) take(SOURCE, i);
    /* The applications go on at the standby while the primary copies it. */
    for (int i = given_n - 1; i >= 0; i--) {
        if (!standby.at[i] || !works(SOURCE, i) || primary.at[i] || draw(2) == 0) continue;
        if (given[i].kind == GRANT_PASSWORD)
            give(TARGET, given[i].user, GRANT_PASSWORD);
        else
            take(TARGET, i);
        given[i].is_ended = true;
    }
    await_check(SOURCE);
    must(SOURCE, "mirror promote m --wait --timeout 60s --leave-source-writable");
    steer(ALTER_MIRROR_ACTION_RESTART, "");
    flotilla_run(t.target.f, 10000);
    must(SOURCE, "mirror delete m");
    for (int i = 0; i < given_n; i++)
        if (given[i].is_ended) expect_grant(SOURCE, i, false);
}

static void live_through_episodes(void *arg, uint64_t seed)
{
    begin_with_primary(seed);
    given_n = 0;
    for (int user = 0; user < USERS; user++) {
        must(SOURCE, arena_printf(&arena, "acl add --force u%d --operation read --topic t", user));
        for (int kind = 0; kind < GRANT_KINDS; kind++) give(SOURCE, user, (enum grant_kind)kind);
    }
    create_standby();
    expect_truthful_check();
    for (int episode = 0; episode < EPISODES; episode++) {
        switch (draw(4)) {
        case 0: hold_drill(); break;
        case 1: create_mirror_again(); break;
        default: lose_primary_and_return(); break;
        }
        expect_truthful_check();
    }
    mirror_story_end(NULL);
}

TEST(no_history_of_drills_new_mirrors_and_returns_revives_ended_access)
{
    sim_for_seeds(1, 4, live_through_episodes, NULL);
}

TEST(
    new_mirror_replaces_a_password_of_the_drill_and_reports_an_own_user_that_the_source_has_deleted)
{
    begin_with_primary(1);
    set_password(SOURCE, "tester", "real");
    must(SOURCE, "acl add leaver --operation read --topic t");
    follow();
    fail_over();
    set_password(TARGET, "tester", "drill");
    set_password(TARGET, "leaver", "ended");
    must(TARGET, "mirror delete m --yes");
    must(TARGET, "topic delete t --yes --wait");
    create_standby();
    expect_failing_check("user leaver: the source has no such user");
    assert_true(logs_in(TARGET, "tester", "real"));
    must(TARGET, "mirror update m --exclude-user leaver");
    await_check(TARGET);
}

/* ---- modes and options ---- */

TEST(mirror_to_an_open_cluster_is_refused_unless_it_leaves_the_acls_out)
{
    begin_with_primary(8);
    restart(TARGET, BROKER(1), "authorization=off");
    struct alter_mirror_request q = standby_of(SOURCE);
    q.validate_only = true;
    expect_refusal(q, STATUS_CONFLICT, "authorization is off here");
    q.is_standby = false;
    expect_refusal(q, STATUS_CONFLICT, "--no-acls");
    q.skips_acls = true;
    mirror_admin_require(TARGET, &q);
    restart(TARGET, BROKER(1), "authorization=audit");
    q.skips_acls = q.validate_only = false;
    mirror_admin_require(TARGET, &q);
    must(TARGET, "mirror update m --exclude-user *");
    await_check(TARGET);
}

TEST(laxer_mode_or_option_fails_the_check_also_after_a_restart_without_the_source)
{
    static const char *const laxer[][2] = {
        { "authorization=off", "authorization is off here" },
        { "authorization=audit", "authorization is audit here" },
        { "tls.principal=dn", "the option tls.principal differs" },
    };
    begin_with_primary(9);
    follow();
    for (size_t i = 0; i < sizeof laxer / sizeof *laxer; i++) {
        restart(TARGET, BROKER(1), laxer[i][0]);
        expect_failing_check(laxer[i][1]);
    }
    assert_int_equal(produce_one(SOURCE, "t"), 0);
    await_end(TARGET, "t", 11);
    restart(TARGET, BROKER(1), "deny_principals=User:eve");
    await_check(TARGET);
    restart(SOURCE, BROKER(1), "deny_principals=User:mallory");
    expect_failing_check("the option deny_principals differs");
    kill_all(SOURCE);
    restart(TARGET, CONTROLLER(1), NULL);
    expect_failing_check("the option deny_principals differs");
}

TEST(allow_that_the_source_lacks_fails_the_check_unless_its_user_belongs_to_the_standby)
{
    static const char *const grants[] = {
        "bob --operation alter --cluster", "bob --operation read --group billing",
        "certified --operation write --transactional-id billing"
    };
    begin_with_primary(2);
    set_password(SOURCE, "bob", "east");
    set_password(SOURCE, "operator", "east");
    set_password(TARGET, "operator", "west");
    set_password(TARGET, "local", "west");
    must(SOURCE, "acl add certified --operation read --topic t");
    must(TARGET, "acl add operator --operation alter --cluster");
    must(TARGET, "acl add local --operation read --topic t");
    follow();
    for (size_t i = 0; i < sizeof grants / sizeof *grants; i++) {
        must(TARGET, arena_printf(&arena, "acl add %s", grants[i]));
        expect_failing_check("only this cluster has the ACL");
        must(TARGET, arena_printf(&arena, "acl delete %s --yes", grants[i]));
        await_check(TARGET);
    }
}

TEST(listener_without_logins_fails_the_check_once_an_acl_allows_everybody)
{
    begin_with_primary(10);
    restart(SOURCE, BROKER(1), "listeners.kafka.authentication=SCRAM-SHA-256");
    follow();
    must(SOURCE, "acl add User:* --operation read --topic t --force");
    expect_failing_check("serves clients without one");
}

TEST(migration_that_may_not_read_the_claim_for_groups_fails_the_check)
{
    begin_with_primary(11);
    must(SOURCE, "acl add Group:staff --operation read --topic t --force");
    must(SOURCE, "acl delete mover --operation describe-configs --cluster --yes");
    struct alter_mirror_request q = standby_of(SOURCE);
    q.is_standby = false;
    q.skips_quotas = true;
    mirror_admin_require(TARGET, &q);
    expect_failing_check("denies reading its oauth.groups_claim");
}

/* ---- restores ---- */

static void begin_with_bucket(uint64_t seed)
{
    arena_init(&arena, SIZE_MAX);
    t.source.f = NULL;
    bucket = sim_bucket_new(seed);
    const struct flotilla_opts opts = {
        ONE_BROKER,
        .bucket = bucket,
        .controller_sets = { "remote.upload_every=1h", "remote.backup_key_file=backup.key" },
        .broker_sets = { ENFORCING, "deny_principals=User:mallory" },
        .before_open = install_target_tls,
    };
    *HERE = served_cluster_start(flotilla_new(seed, &opts));
    flotilla_run(HERE->f, 2000);
    create_tiered("t", "delete");
    grant_everything(HERE);
    flotilla_run(HERE->f, ROUND_MS);
}

static void lose_and_restore(void *arg, uint64_t seed)
{
    begin_with_bucket(seed);
    change_some(HERE);
    flotilla_run(HERE->f, 3000);
    expect_model(HERE);
    lose_all_disks();
    restore(HERE, REQUEST(START));
    expect_model(HERE);
    restore_story_end(NULL);
}

TEST(restored_cluster_admits_the_callers_of_a_few_seconds_before_the_loss)
{
    sim_for_seeds(1, 3, lose_and_restore, NULL);
}

/* Seed 2 damages the newest backup, so that the restore needs its copy in the history. */
static void go_back_in_time(void *arg, uint64_t seed)
{
    struct model_user earlier[USERS];
    begin_with_bucket(seed);
    set_revoked(HERE, 0, model[0].is_revoked = true);
    change(HERE, 1, TOGGLE_ACL);
    flotilla_run(HERE->f, ROUND_MS);
    int64_t earlier_ms = env_wall_ms(flotilla_broker(HERE->f, 1)->env);
    memcpy(earlier, model, sizeof model);
    change_some(HERE);
    flotilla_run(HERE->f, ROUND_MS);
    lose_all_disks();
    if (seed == 2) sim_bucket_store(bucket, BACKUP_METADATA_KEY, slice_of_text("corrupt"));
    restore(HERE, REQUEST(START, .backup_ms = earlier_ms));
    for (int user = 0; user < USERS; user++) {
        model[user].is_revoked |= earlier[user].is_revoked;
        model[user].may_read &= earlier[user].may_read;
    }
    expect_model(HERE);
    restore_story_end(NULL);
}

TEST(older_backup_revives_no_access_that_a_newer_one_has_ended)
{
    sim_for_seeds(1, 3, go_back_in_time, NULL);
}

TEST(operator_is_told_what_stays_ended_and_can_undo_a_mistake)
{
    begin_with_bucket(1);
    int64_t earlier_ms = env_wall_ms(flotilla_broker(HERE->f, 1)->env);
    must(HERE, "user delete u0 --yes");
    must(HERE, "acl delete --yes u1 --operation read --topic t");
    must(HERE, "acl add --force u2 --deny --operation read --topic t");
    flotilla_run(HERE->f, ROUND_MS);
    lose_all_disks();
    const struct restore_cluster_preview *p =
        restore_admin_send(HERE, REQUEST(RESTORE_CLUSTER_ACTION_PREVIEW, .backup_ms = earlier_ms),
                           &arena)
            .preview;
    assert_int_equal(p->access_changes, 3);
    expect_words(p->access_change_texts.at[0], "u0 was deleted");
    expect_words(p->access_change_texts.at[1], "Allow User:u1 Read");
    expect_words(p->access_change_texts.at[2], "Deny User:u2 Read");
    restore(HERE, REQUEST(START, .backup_ms = earlier_ms, .revives_access = true));
    expect_model(HERE);
    restore_story_end(NULL);
}

TEST(restore_into_a_laxer_cluster_is_refused_unless_the_operator_accepts_it)
{
    begin_with_bucket(1);
    lose_all_disks();
    restart(HERE, BROKER(1), "deny_principals=User:eve");
    expect_refused(restore_admin_send(HERE, REQUEST(START), &arena), "deny_principals");
    restart(HERE, BROKER(1), "authorization=off");
    expect_refused(restore_admin_send(HERE, REQUEST(START), &arena), "authorization is off here");
    restore(HERE, REQUEST(START, .allows_laxer_access = true));
    restore_story_end(NULL);
}

static int end_story(void **state)
{
    return t.source.f != NULL ? mirror_story_end(state) : restore_story_end(state);
}

TEST_FIXTURE(NULL, end_story)
