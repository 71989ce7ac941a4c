/* The limits of share groups in a partition and on a broker. docs/reference/limits.md lists them. */
#ifndef FLOTILLA_BROKER_SHARE_SHARE_LIMITS_H
#define FLOTILLA_BROKER_SHARE_SHARE_LIMITS_H

enum {
    /* Unfinished records of one group in a partition, and of all its groups together. At either
     * limit no new record is delivered until older ones finish. A record takes at most 48 bytes of
     * replicated state, so the second limit stands for 18 MiB. */
    SHARE_UNFINISHED_MAX = 65536,
    SHARE_PARTITION_UNFINISHED_MAX = 6 * SHARE_UNFINISHED_MAX,
    /* Groups in a partition, and the bytes of their ids. More: GROUP_MAX_SIZE_REACHED. */
    SHARE_GROUPS_MAX = 1000,
    SHARE_GROUP_IDS_BYTES_MAX = 2 << 20,
    /* Sessions of a broker, as in Kafka, and the partitions in one session and in all of them.
     * More: SHARE_SESSION_LIMIT_REACHED. */
    SHARE_SESSIONS_MAX = 2000,
    SHARE_SESSION_PARTITIONS_MAX = 20000,
    SHARE_SESSIONS_PARTITIONS_MAX = 1000000,
    /* A member id. Clients send UUIDs. Longer: INVALID_REQUEST. */
    SHARE_MEMBER_ID_MAX = 255,
    /* Topics that one record passes through as a dead letter. It stays in the last one. */
    SHARE_DEAD_LETTER_PATH_MAX = 32,
    /* Records that one request lists. */
    SHARE_CALL_RECORDS_MAX = 10000,
    /* Records that one Queue request leases or names, the longest lease, and the longest wait for
     * work. More: INVALID_REQUEST. */
    SHARE_QUEUE_RECORDS_MAX = 1000,
    SHARE_LEASE_MS_MAX = 12 * 3600 * 1000,
    SHARE_POLL_MS_MAX = 60 * 1000,
};

#endif
