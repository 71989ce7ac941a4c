#include "common/config/client_properties.h"
#include "tests/lib/c/test.h"

#define SASL "security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\n"
#define JAAS(options) SASL "sasl.jaas.config=a.b.PlainLoginModule required " options "\n"
#define OAUTH "security.protocol=SASL_SSL\nsasl.mechanism=OAUTHBEARER\n"
#define IAM "security.protocol=SASL_SSL\nsasl.mechanism=AWS_MSK_IAM\n"

static struct client_properties parsed(const char *text)
{
    struct client_properties p;
    struct err err;
    if (client_properties_parse(slice_of_text(text), &p, &err) != STATUS_OK)
        fail_msg("%s", err.text);
    return p;
}

TEST(passwords_are_read_as_each_client_reads_them)
{
    static const char *const cases[][2] = {
        { JAAS("username=\"ana\" password=\"a b;c=#d\";"), "a b;c=#d" },
        { JAAS("\\\n   username = 'ana' \\\n\tpassword='x\"y' ;  "), "x\"y" },
        { JAAS("username=ana password=bare;"), "bare" },
        { JAAS("/* it's new; */ username=ana/**/password= /**/ 'a//b/*c'; // rotated"), "a//b/*c" },
        { JAAS("// first\\n \"username\"=ana password='\\\\101\\\\374\\\\477\\\\v';"), "Aü'7\v" },
        { JAAS("username=\"ana\" password=\"a\\\\\"b\\\\\\\\c\";"), "a\"b\\c" },
        { JAAS("username=\"ana\" password=\"\\u00fc\\ud83d\\ude00\";"), "ü😀" },
        { JAAS("username=\"ana\" password=\"gr\xfcn\";"), "grün" },
        { JAAS("username=\"ana\" password=\"grün\";"), "grün" },
        { SASL "sasl.password=\"a\\u #b\\\nsasl.username=ana", "\"a\\u #b\\" },
        { SASL "sasl.username = ana \nsasl.password=old\n#sasl.password=x\nsasl.password==new",
          "=new" },
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct client_properties p = parsed(cases[i][0]);
        assert_string_equal(p.user, "ana");
        assert_string_equal(p.password, cases[i][1]);
        assert_true(p.has_secret && p.uses_tls);
        client_properties_close(&p);
    }
}

TEST(the_other_keys_decide_whether_a_shared_key_has_escapes)
{
#define KEYSTORE                                                                                   \
    "security.protocol=ssl\nssl.keystore.location=k.p12\nssl.keystore.password=a\\\\b\n"
    struct client_properties java = parsed(KEYSTORE "ssl.truststore.location: t.p12");
    struct client_properties kcat = parsed(KEYSTORE "ssl.ca.location=probe");
    assert_string_equal(java.key.password, "a\\b");
    assert_string_equal(java.trust.path, "t.p12");
    assert_string_equal(kcat.key.password, "a\\\\b");
    assert_null(kcat.trust.setting);
    client_properties_close(&java);
    client_properties_close(&kcat);
}

TEST(settings_without_effect_cause_a_warning)
{
    static const char *const cases[][2] = {
        { "sasl.username=ana\nsecurity_protocol=SASL_SSL", "login is not used" },
        { "ssl.ca.location=ca.pem", "TLS is not used" },
        { "security.protocol=SSL\nssl.endpoint.identification.algorithm=", "check of host names" },
        { "security.protocol=SSL\nssl.endpoint.identification.algorithm=htps", "verified anyway" },
        { "security.protocol=SSL\nenable.ssl.certificate.verification=false", "verified anyway" },
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct client_properties p = parsed(cases[i][0]);
        assert_non_null(strstr(p.warning, cases[i][1]));
        client_properties_close(&p);
    }
}

TEST(a_refusal_names_the_setting_and_no_secret)
{
    static const char *const cases[][2] = {
        { "hunter2", "no setting such as bootstrap.servers" },
        { "security.protocol=TLS", "security.protocol: must be" },
        { "security.protocol=SASL_SSL", "GSSAPI" },
        { SASL "sasl.password=hunter2", "SASL needs" },
        { IAM "sasl.jaas.config=M required \\ \n awsRoleArn=hunter2;", "semicolon" },
        { OAUTH "sasl.jaas.config=M required clientSecret=hunter2\n scope=read;", "semicolon" },
        { OAUTH "sasl.jaas.config=M required oauth.refresh.token.location=hunter2;",
          "client_credentials" },
        { OAUTH "sasl.jaas.config=M required oauth.access.token=hunter2;", "client_credentials" },
        { OAUTH "sasl.jaas.config=M required oauth.client.credentials.grant.type=hunter2;",
          "client_credentials" },
        { OAUTH "sasl.oauthbearer.grant.type=hunter2", "client_credentials" },
        { OAUTH "sasl.oauthbearer.assertion.file=hunter2", "client_credentials" },
        { IAM "sasl.jaas.config=M required awsRoleArn=hunter2;", "awsRoleArn" },
        { OAUTH "sasl.jaas.config=M required oauth.refresh.token=hunter2;", "client_credentials" },
        { JAAS("username=\"ana\" password=\"hunter2;"), "quote is not closed" },
        { JAAS("\n username=\"ana\" password=\"hunter2\";"), "with a backslash" },
        { JAAS("username=ana password=hunter2 hunter2;"), "sasl.jaas.config: expected" },
        { JAAS("username=ana password=hunter2\\users;"), "escape is invalid" },
        { JAAS("username=ana password=hunter2 tokenauth=true;"), "delegation tokens" },
        { JAAS("username=ana password=\"${file:/hunter2:p}\";") "config.providers=file",
          "providers" },
        { "security.protocol=SSL\nssl.key.location=k", "ssl.key.location: its certificate" },
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct client_properties p;
        struct err err;
        assert_int_equal(client_properties_parse(slice_of_text(cases[i][0]), &p, &err),
                         STATUS_INVALID);
        if (strstr(err.text, cases[i][1]) == NULL || strstr(err.text, "hunter2") != NULL)
            fail_msg("case %zu: %s", i, err.text);
    }
}

TEST(a_jaas_file_gives_the_login_of_its_client_section)
{
    static const char *const cases[][2] = {
        { "KafkaClient{a.B required username=ana password=\"x//y;}\";};", "x//y;}" },
        { "// it's old: KafkaClient {\nKafkaServer { a.B required username=s password=\"}\"; };\n"
          "KafkaClient /* { */ {\n a.B required // ;\n username=\"ana\"\n password=\"a\\\"b\";\n};",
          "a\"b" },
        { "KafkaServer { a.B required username=s password=hunter2; };", NULL },
        { "KafkaClient { a.B required username=ana password=\"hunter2", NULL },
        { "/* KafkaClient { a.B required username=ana password=hunter2; };", NULL },
        { "", NULL },
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct client_properties p = parsed(SASL);
        struct err err;
        enum status s = client_properties_add_jaas(&p, slice_of_text(cases[i][0]), &err);
        assert_int_equal(s, cases[i][1] != NULL ? STATUS_OK : STATUS_INVALID);
        if (s == STATUS_OK)
            assert_string_equal(p.password, cases[i][1]);
        else
            assert_null(strstr(err.text, "hunter2"));
        client_properties_close(&p);
    }
}

TEST(each_spelling_of_client_credentials_gives_the_same_login)
{
#define URL "sasl.oauthbearer.token.endpoint.url=https://a.test/t\n"
#define ENTRY "M required clientId=ana clientSecret='s' scope='a b' extension_pool=p extension_x=y;"
    static const char *const texts[] = {
        OAUTH URL,
        OAUTH URL "sasl.jaas.config=" ENTRY,
        OAUTH URL "sasl.oauthbearer.client.id=ana\nsasl.oauthbearer.client.secret=s\n"
                  "sasl.oauthbearer.scope=a b\nsasl.oauthbearer.extensions=pool=p,x=y",
        OAUTH
        "sasl.jaas.config=M required oauth.client.id=ana oauth.client.secret=s oauth.scope='a b' "
        "oauth.token.endpoint.uri='https://a.test/t' oauth.sasl.extension.pool=p extension_x=y;",
    };
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        struct client_properties p = parsed(texts[i]);
        const struct client_token *t = &p.token;
        struct err all;
        if (i == 0)
            assert_int_equal(client_properties_add_jaas(&p,
                                                        slice_of_text("KafkaClient {" ENTRY "};"),
                                                        NULL),
                             STATUS_OK);
        err_set(&all, "%s|%s|%s|%s|%s|%s", t->mechanism, t->url, t->client_id, t->client_secret,
                t->scope, t->extensions);
        assert_string_equal(all.text, "OAUTHBEARER|https://a.test/t|ana|s|a b|pool=p,x=y");
        assert_true(p.warning == NULL && p.password == NULL && p.has_secret == (i > 0));
        client_properties_close(&p);
    }
}

TEST(amazons_callback_handler_turns_oauthbearer_into_an_iam_login)
{
    struct client_properties p =
        parsed(OAUTH "sasl.jaas.config=M required;\nsasl.login.callback.handler.class="
                     "software.amazon.msk.auth.iam.IAMOAuthBearerLoginCallbackHandler");
    assert_string_equal(p.token.mechanism, "AWS_MSK_IAM");
    client_properties_close(&p);
}

TEST(last_of_two_jaas_options_with_one_name_counts)
{
    static const char text[] = OAUTH "sasl.jaas.config=M required clientId=admin clientId=reader;";
    struct client_properties p;
    struct err err;
    assert_int_equal(client_properties_parse(slice_of_text(text), &p, &err), STATUS_OK);
    assert_string_equal(p.token.client_id, "reader");
    client_properties_close(&p);
}

TEST(token_login_of_librdkafka_takes_no_jaas_file)
{
    static const char text[] = OAUTH "sasl.oauthbearer.client.id=reader";
    struct client_properties p;
    struct err err;
    assert_int_equal(client_properties_parse(slice_of_text(text), &p, &err), STATUS_OK);
    assert_false(p.is_jaas_file_optional);
    assert_null(p.mechanism_without_login);
    client_properties_close(&p);
}
