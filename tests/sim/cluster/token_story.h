/* Simulated clusters whose nodes verify the tokens of tests/unit/common/oauth/signer.h. Include it after
 * cmocka.h. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_TOKEN_STORY_H
#define FLOTILLA_TESTS_SIM_CLUSTER_TOKEN_STORY_H

#include "tests/sim/cluster/flotilla.h"
#include "tests/unit/common/oauth/signer.h"

#define READS_GROUPS "oauth.groups_claim=groups"
/* For struct flotilla_opts. */
#define WITH_KEY_SET                                                                               \
    .config_lines = "oauth: {jwks: keys.json, issuer: issuer, audience: kafka}\n",                 \
    .before_open = write_key_set
/* A broker's options. The test's own clients are anonymous. */
#define ACCEPTS_TOKENS                                                                             \
    "authorization=enforce", "super_users=User:ANONYMOUS", "listeners.sasl.kind=kafka",            \
        "listeners.sasl.bind=127.0.0.1:9094", "listeners.sasl.authentication=OAUTHBEARER"

static inline void write_key_set(int node, struct env *env)
{
    static const char keys[] = SIGNER_JWKS("one");
    struct env_file *file;
    assert_int_equal(env_file_open(env, "keys.json", ENV_OPEN_WRITE | ENV_OPEN_CREATE_OR_OPEN,
                                   &file),
                     STATUS_OK);
    assert_int_equal(env_file_write(file, keys, strlen(keys), 0), STATUS_OK);
    env_file_close(file);
}

#endif
