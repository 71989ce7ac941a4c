#include "common/security/user_stamp.h"

#include <stdlib.h>

#include "common/base/crc32c.h"
#include "common/base/order.h"
#include "proto/wire.h"

static int compare_with_row(const void *user, const void *row)
{
    return slice_compare(*(const struct slice *)user,
                         ((const struct stored_credential *)row)->user);
}

struct stored_credential_array user_credentials_of(const struct access *access, struct slice user)
{
    const struct stored_credential_array *all = &access_rows(access)->credentials;
    struct stored_credential *row =
        all->n > 0 ? bsearch(&user, all->at, all->n, sizeof *row, compare_with_row) : NULL;
    if (row == NULL) return (struct stored_credential_array){ 0 };
    if (row > all->at && slice_equal(row[-1].user, user)) row--;
    bool has_both = row + 1 < all->at + all->n && slice_equal(row[1].user, user);
    return (struct stored_credential_array){ .at = row, .n = has_both ? 2 : 1 };
}

struct mirror_user_stamps user_stamps_of(const struct access *access, struct slice user)
{
    struct mirror_user_stamps out = { .local = USER_STAMP_ABSENT };
    struct stored_credential_array rows = user_credentials_of(access, user);
    for (uint32_t i = 0; i < rows.n; i++) {
        uint8_t hash[SCRAM_KEY_BYTES_MAX];
        scram_hmac(SCRAM_SHA_256, access_secret(access), rows.at[i].stored_key, hash);
        struct reader r = reader_of(slice_of(hash, sizeof out.local));
        out.local = (out.local ^ read_uint64(&r)) | 1ULL << 63;
    }
    struct stored_access_key_array keys = access_keys_of(access, user);
    for (uint32_t i = 0; i < keys.n; i++)
        out.local_keys = crc32c(out.local_keys, keys.at[i].key_id.at, keys.at[i].key_id.n);
    return out;
}

/* Before feature level 8, a mirror stores only the names of the source's users. */
struct mirror_user_stamps user_stamps_stored(const struct stored_mirror *m, struct slice user)
{
    const struct string_array *names = &m->source_users;
    const struct slice *found =
        names->n > 0 ? bsearch(&user, names->at, names->n, sizeof user, order_slices) : NULL;
    if (found != NULL && m->user_stamps.n == names->n) return m->user_stamps.at[found - names->at];
    return (struct mirror_user_stamps){ .source = found != NULL ? USER_STAMP_UNKNOWN
                                                                : USER_STAMP_ABSENT };
}

bool user_stamps_have_key(const struct stored_mirror *m, struct slice key_id)
{
    const struct string_array *ids = &m->user_key_ids;
    return ids->n > 0 && bsearch(&key_id, ids->at, ids->n, sizeof key_id, order_slices) != NULL;
}
