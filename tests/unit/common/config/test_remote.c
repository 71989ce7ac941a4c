#include <stdio.h>
#include <string.h>

#include "tests/lib/c/test.h"
#include "tests/unit/common/config/load.h"

#define REMOTE(options) "remote: {credentials_file: keys, " options "}\n"
#define AT(endpoint) REMOTE("bucket: b, endpoint: '" endpoint "'")

TEST(spellings_of_one_bucket_have_one_location)
{
    static const char *const texts[] = {
        REMOTE("endpoint: 'https://s3.test', bucket: b, prefix: x/y"),
        REMOTE("endpoint: 'HTTPS://S3.test:443/', bucket: b, prefix: /x/y/, path_style: false"),
    };
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        char location[CONFIG_REMOTE_LOCATION_SIZE];
        struct config *c = loaded((enum config_program)i, texts[i], NO_ENVIRONMENT, NO_SETS);
        config_remote_location(config_remote(c), location);
        assert_string_equal(location, "https://s3.test/b/x/y");
        config_free(c);
    }
}

TEST(path_style_is_the_default_except_for_amazon)
{
    static const struct {
        const char *text;
        bool path_style;
    } cases[] = {
        { AT("http://[::1]:8333"), true },
        { AT("http://localhost"), true },
        { AT("https://s3.eu-west-1.amazonaws.com"), false },
        { REMOTE("bucket: a.b, endpoint: 'https://s3.eu-west-1.amazonaws.com'"), true },
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct config *c = loaded(CONFIG_BROKER, cases[i].text, NO_ENVIRONMENT, NO_SETS);
        assert_int_equal(config_remote(c)->path_style, cases[i].path_style);
        config_free(c);
    }
}

TEST(deleted_topics_are_kept_for_a_day_unless_delete_after_is_stated)
{
    static const struct {
        const char *text;
        int64_t keep_ms;
    } cases[] = {
        { "node_id: 1\n", 86400000 },
        { "remote.delete_after: 3s\n", 3000 },
        { "remote.delete_after: 3s\nremote.keep_deleted_topics: 1h\n", 3600000 },
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct config *c = loaded(CONFIG_CONTROLLER, cases[i].text, NO_ENVIRONMENT, NO_SETS);
        assert_int_equal(config_remote(c)->keep_deleted_topics_ms, cases[i].keep_ms);
        config_free(c);
    }
}

static void assert_error(const char *text, const char *const *sets, const char *expected)
{
    struct config *c;
    struct err err;
    assert_int_equal(load(CONFIG_BROKER, text, NO_ENVIRONMENT, sets, &c, &err), STATUS_INVALID);
    if (strstr(err.text, expected) == NULL) fail_msg("'%s' is not in: %s", expected, err.text);
    assert_null(strstr(err.text, "hunter2"));
}

TEST(mistakes_are_named)
{
    assert_error(AT("s3.test"), NO_SETS, "starts with https://");
    assert_error(AT("https://s3.test/b"), NO_SETS, "belongs in remote.bucket");
    assert_error(AT("https://key:hunter2@s3.test"), NO_SETS, "remote.credentials_file");
    assert_error(AT("https://"), NO_SETS, "only a host");
    assert_error(AT("http://s3.test"), NO_SETS, "remote.insecure: true");
    assert_error(REMOTE("endpoint: 'https://s3.test', bucket: 's3://b'"), NO_SETS, "without s3://");
    assert_error(REMOTE("endpoint: 'https://s3.test', bucket: b, prefix: a/../b"), NO_SETS,
                 "single slashes");
    assert_error(REMOTE("endpoint: 'https://s3.test'"), NO_SETS, "without remote.bucket");
    assert_error("remote: {bucket: b}\n", NO_SETS, "needs remote.endpoint");
    assert_error(AT("https://s3.test"), (const char *const[]){ "remote.bucket=other", NULL },
                 "only in the configuration file");
}

TEST(ambiguous_or_unsafe_cloud_options_are_refused)
{
#define STORE(options) "remote: {endpoint: 'https://s3.test', bucket: b, " options "}\n"
    static const char *const cases[][2] = {
        { STORE("credentials_file: k, identity: {source: container}"), "exactly one source" },
        { STORE("credentials_file: k, identity: {endpoint: e}"), "without identity.source" },
        { STORE("identity: {source: container, role_arn: r}"), "the platform chooses the role" },
        { STORE("credentials_file: k, storage_class: GLACIER"), "cannot read" },
        { STORE("credentials_file: k, kms_key: 'a b'"), "remote.kms_key" },
        { STORE("credentials_file: k, proxy: 'http://a:b@c@proxy.test:1'"), "percent-encoded" },
        { "remote: {identity: {source: container}}", "without remote.bucket" },
        { "mirror: {identity: {source: container}}", "needs mirror.iam_hosts" },
        { "mirror: {credentials_file: k, iam_hosts: '*.a.test, *'}", "HOST or *.DOMAIN" },
        { "mirror: {credentials_file: k, iam_hosts: 'a.test:9098'}", "without ports" },
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        assert_error(cases[i][0], NO_SETS, cases[i][1]);
    assert_error(STORE("prefix: p"), (const char *[]){ "remote.identity.source=container", NULL },
                 "only in the configuration file");
}
