#include <stdio.h>

#include "common/security/scram_exchange.h"
#include "tests/lib/c/test.h"

#define BYTES(literal) slice_of(literal, sizeof(literal) - 1)

/* The example of RFC 7677. Its server nonce is not base64, so the client's side is checked. */
#define NONCE "rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0"

static const uint8_t CLIENT_RANDOM[SCRAM_RANDOM_BYTES] = { 1 };
static const uint8_t SERVER_RANDOM[SCRAM_RANDOM_BYTES] = { 2 };

TEST(client_proof_and_server_signature_match_rfc_7677)
{
    static const char first[] = "n,,n=user,r=rOprNGfwEbeRWgbNEkqO";
    struct scram_exchange x = { .n = sizeof first - 1, .signed_from = 3 };
    memcpy(x.messages, first, x.n);
    x.header = slice_of(x.messages, 3);
    x.client_nonce = slice_of(x.messages + 12, 20);
    assert_null(scram_client_prove(&x, SCRAM_SHA_256, BYTES("pencil"),
                                   BYTES("r=" NONCE ",s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096")));
    assert_true(slice_equal_text(x.reply, "c=biws,r=" NONCE
                                          ",p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="));
    assert_null(scram_client_verify(&x, BYTES("v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=")));
    assert_non_null(
        scram_client_verify(&x, BYTES("v=7rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=")));
}

/* Signs a final message with any header and nonce, as a client that knows the password could. */
static const char *verify_final(const char *header, const char *before, const char *after)
{
    struct scram_exchange server;
    struct scram_client_first first;
    struct scram_credential c;
    uint8_t salted[SCRAM_KEY_BYTES_MAX], key[SCRAM_KEY_BYTES_MAX], signature[SCRAM_KEY_BYTES_MAX];
    char final[256], all[512], proof[BASE64_SIZE(32)];
    scram_salt_password(SCRAM_SHA_256, BYTES("pencil"), BYTES("salt"), 4096, salted);
    assert_null(
        scram_credential_init(&c, SCRAM_SHA_256, BYTES("salt"), 4096, slice_of(salted, 32)));
    assert_null(scram_client_first_parse(BYTES("n,,n=user,r=mine"), &first));
    scram_server_challenge(&server, &first, &c, SERVER_RANDOM);
    int n = snprintf(final, sizeof final, "c=%s,r=%s%.*s%s", header, before, (int)server.nonce.n,
                     (const char *)server.nonce.at, after);
    snprintf(all, sizeof all, "n=user,r=mine,%.*s,%s", (int)server.reply.n,
             (const char *)server.reply.at, final);
    scram_client_key(SCRAM_SHA_256, slice_of(salted, 32), key);
    scram_hmac(SCRAM_SHA_256, slice_of(c.stored_key, 32), slice_of_text(all), signature);
    for (size_t i = 0; i < 32; i++) key[i] ^= signature[i];
    snprintf(final + n, sizeof final - (size_t)n, ",p=%s", base64_encode(slice_of(key, 32), proof));
    return scram_server_verify(&server, slice_of_text(final));
}

TEST(final_nonce_is_ours_or_has_the_prefix_of_old_librdkafka)
{
    assert_null(verify_final("biws", "", ""));
    assert_null(verify_final("biws", "mine", ""));
    assert_non_null(verify_final("biws", "else", ""));
    assert_non_null(verify_final("biws", "minemine", ""));
    assert_non_null(verify_final("biws", "", "x"));
    assert_non_null(verify_final("eSws", "", ""));
}

TEST(client_rejects_a_foreign_nonce_and_a_weak_or_huge_iteration_count)
{
    static const char *const endings[] = { "x,s=c2FsdA==,i=4095", "x,s=c2FsdA==,i=99999999999",
                                           ",s=c2FsdA==,i=4096", "x,s=c2FsdA=,i=4096" };
    struct scram_exchange x;
    char challenge[128];
    scram_client_begin(&x, BYTES("user"), CLIENT_RANDOM);
    assert_non_null(scram_client_prove(&x, SCRAM_SHA_256, BYTES("pencil"),
                                       BYTES("r=" NONCE ",s=c2FsdA==,i=4096")));
    for (size_t i = 0; i < sizeof endings / sizeof *endings; i++) {
        snprintf(challenge, sizeof challenge, "r=%.*s%s", (int)x.client_nonce.n,
                 (const char *)x.client_nonce.at, endings[i]);
        assert_non_null(
            scram_client_prove(&x, SCRAM_SHA_256, BYTES("pencil"), slice_of_text(challenge)));
    }
}

TEST(client_accepts_salts_iterations_and_extensions_that_our_server_never_sends)
{
    struct scram_exchange x;
    char message[SCRAM_MESSAGE_BYTES_MAX];
    scram_client_begin(&x, BYTES("user"), CLIENT_RANDOM);
    snprintf(message, sizeof message, "r=%.*sx,s=%01600d,i=20000", (int)x.client_nonce.n,
             (const char *)x.client_nonce.at, 0);
    assert_null(scram_client_prove(&x, SCRAM_SHA_256, BYTES("pencil"), slice_of_text(message)));
    snprintf(message, sizeof message, "%s,x=y", x.verifier);
    assert_null(scram_client_verify(&x, slice_of_text(message)));
    snprintf(message, sizeof message, "%sx", x.verifier);
    assert_non_null(scram_client_verify(&x, slice_of_text(message)));
}

TEST(first_scram_message_is_parsed_strictly)
{
    static const char *const bad[] = {
        "",
        "n,,",
        "n,,n=,r=x",
        "n,,n=u,r=",
        "n,,r=x,n=u",
        "n,,m=x,n=u,r=x",
        "n,,n=a=b,r=x",
        "n,,n=a\nb,r=x",
        "n,,n=\xff,r=x",
        "n,a=root,n=u,r=x",
        "p=tls-unique,,n=u,r=x",
        "n,,n=u,r=x,tokenauth=true",
    };
    struct scram_client_first first;
    assert_null(scram_client_first_parse(BYTES("y,a=\xc3\xa9=2C,n=\xc3\xa9=2C,r=x,k=v"), &first));
    assert_string_equal(principal_text(&first.user), "User:\xc3\xa9,");
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        assert_non_null(scram_client_first_parse(slice_of_text(bad[i]), &first));
    assert_non_null(scram_client_first_parse(BYTES("n,,n=root\0x,r=x"), &first));
}

TEST(plain_message_has_exactly_three_fields)
{
    struct plain_message m;
    assert_null(plain_message_parse(BYTES("u\0u\0p"), &m));
    assert_true(slice_equal_text(m.user, "u") && slice_equal_text(m.password, "p"));
    assert_non_null(plain_message_parse(BYTES("u\0p"), &m));
    assert_non_null(plain_message_parse(BYTES("\0u\0p\0"), &m));
}

TEST(oauthbearer_message_has_one_token_and_may_have_extensions)
{
    static const char *const bad[] = {
        "\1",
        "n,,\1\1",
        "n,,\1auth=Basic t\1\1",
        "n,,\1auth=Bearer \1\1",
        "n,,\1auth=Bearer t\1",
        "n,,\1auth=Bearer t\1\1x",
        "n,,\1auth=Bearer t\1auth=Bearer u\1\1",
    };
    struct oauthbearer_message m;
    assert_null(oauthbearer_message_parse(BYTES("n,,\1host=h\1auth=bearer  t\1k=v\1\1"), &m));
    assert_true(slice_equal_text(m.token, "t"));
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        assert_non_null(oauthbearer_message_parse(slice_of_text(bad[i]), &m));
}

TEST(user_name_cannot_imitate_an_administrator)
{
    struct principal user, parsed;
    assert_true(principal_init(&user, PRINCIPAL_USER, BYTES("Admin:root")));
    assert_true(principal_parse(&parsed, slice_of_text(principal_text(&user))));
    assert_int_equal(parsed.kind, PRINCIPAL_USER);
    assert_false(principal_parse(&parsed, BYTES("Group:x")));
    assert_string_equal(principal_text(&parsed), "User:ANONYMOUS");
}
