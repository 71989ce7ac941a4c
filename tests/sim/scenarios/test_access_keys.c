/* The controller does not rely on its clients to keep the secret of an access key off the network. */
#include "proto/gen/access_keys.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/mirror_story.h"

TEST(a_secret_that_arrives_in_plaintext_is_rejected)
{
    struct access_keys_request q = { .action = ACCESS_KEYS_ACTION_CREATE,
                                     .user = slice_of_text("ann"),
                                     .key_id = slice_of_text("FKAAAAAAAAAAAAAAAAAA"),
                                     .secret = slice_of_text("secret") };
    struct access_keys_response a;
    mirror_story_begin(1, NULL, NULL);
    CALL(TARGET, VIA_CONTROLLER, API_ACCESS_KEYS, access_keys, 0, &q, &a);
    expect_words(a.error_message, "only over TLS or loopback");
    mirror_story_end(NULL);
}
