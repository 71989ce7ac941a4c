#include <openssl/evp.h>

#include "common/cloud/cloud.h"
#include "common/cloud/token_login.h"
#include "tests/lib/c/test.h"
#include "tests/sim/env/env_sim.h"

static struct sim_single world;
static struct cloud cloud;
static struct token_login *login;
static struct arena arena;

static void write_keys(const char *key_id)
{
    const char *text =
        arena_printf(&arena, "aws_access_key_id=%s\naws_secret_access_key=s", key_id);
    sim_disk_put(world.disk, "keys", text, strlen(text));
}

static int set_up(void **state)
{
    arena_init(&arena, SIZE_MAX);
    world = sim_single_new(1, NULL, NULL);
    cloud =
        (struct cloud){ .http.env = world.env, .msk_hosts = "msk.test, *.eu-west-1.amazonaws.com" };
    cloud.msk = credential_cache_new(&cloud.http, aws_identity_of_file("keys"));
    world.env->cloud = &cloud;
    login =
        token_login_new(world.env,
                        &(struct token_login_opts){ .mechanism = slice_of_text(MECHANISM_MSK_IAM),
                                                    .settings.region = slice_of_text("us-east-2") },
                        NULL);
    write_keys("FIRST");
    credential_cache_renew(cloud.msk);
    sim_run_for(world.sim, 1000);
    return 0;
}

static int tear_down(void **state)
{
    token_login_free(login);
    credential_cache_renew(cloud.msk); /* its job outlives it */
    credential_cache_free(cloud.msk);
    sim_run_for(world.sim, 1000);
    assert_int_equal(sim_process_exit(world.process), 0);
    sim_single_free(&world);
    arena_close(&arena);
    return 0;
}

TEST_FIXTURE(set_up, tear_down)

static void expect_in_url_or_error(const char *host, const char *expected)
{
    struct err seen = { "" };
    const char *token = token_login_message(login, host, &arena, &seen).token;
    if (token != NULL) {
        char *standard = arena_printf(&arena, "%s", token);
        for (char *at = standard; (at = strpbrk(at, "-_")) != NULL;) *at = *at == '-' ? '+' : '/';
        EVP_DecodeBlock((uint8_t *)seen.text, (const uint8_t *)standard,
                        (int)strlen(standard) / 4 * 4);
    }
    if (strstr(seen.text, expected) == NULL) fail_msg("%s: %s", host, seen.text);
}

TEST(region_of_the_host_name_wins_over_the_setting)
{
    expect_in_url_or_error("b-1.a.c2.kafka.eu-west-1.amazonaws.com", "//kafka.eu-west-1.");
    expect_in_url_or_error("boot-a.c1.kafka-serverless.eu-west-1.amazonaws.com",
                           "//kafka.eu-west-1.");
    expect_in_url_or_error("MSK.test", "//kafka.us-east-2.");
}

TEST(host_outside_the_list_gets_no_token)
{
    static const char *const hosts[] = { "a.msk.test", "test", "xeu-west-1.amazonaws.com",
                                         "a.eu-west-1.amazonaws.com.test" };
    for (size_t i = 0; i < sizeof hosts / sizeof *hosts; i++)
        expect_in_url_or_error(hosts[i], "mirror.iam_hosts does not include");
}

TEST(changed_credentials_file_takes_effect)
{
    write_keys("SECOND");
    sim_run_for(world.sim, 31000);
    expect_in_url_or_error("msk.test", "X-Amz-Credential=SECOND");
}
