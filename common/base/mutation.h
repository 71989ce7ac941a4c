/* mutation -- single mistakes, of the kind that people make, in the one build that is wrong on purpose.
 * tests/mutants/run shows that some test sees each of them. In every other build MUTATION(NAME) is a
 * constant false, and the compiler leaves nothing of it.
 *
 * Put it last in its condition, so that it is asked only where the mistake would change something: storms
 * that never ask are not run again with it. */
#ifndef FLOTILLA_BASE_MUTATION_H
#define FLOTILLA_BASE_MUTATION_H

#define MUTATION_LIST(X)                                                                           \
    X(1, SKIP_SYNC, "a sync says that it is done, and has not begun")                              \
    X(2, NO_DEDUP, "a batch that an idempotent producer repeats is appended again")                \
    X(3, ACK_BEFORE_SYNC, "a write counts as durable before its file is synced")                   \
    X(4, EARLIER_SYNC_COUNTS, "a sync that began before the write counts for it")                  \
    X(5, SYNC_TRIED_AGAIN,                                                                         \
      "a failed sync is tried again, and the second one says that all is well")                    \
    X(6, RENAME_NOT_SYNCED, "a file is renamed into its place, and the folder is not synced")      \
    X(7, GOOD_TWIN_OVERWRITTEN,                                                                    \
      "a vote is written over the last one that is whole, not over its elder twin")                \
    X(8, STALE_COMPLETION, "a write that ends after a cut counts for what stands there since")     \
    X(9, CUT_NOT_SYNCED, "a cut does not wait until the index is cut on disk")                     \
    X(10, CUT_UNPROMISED, "a log is cut below the end that its hard state promises")               \
    X(11, INDEX_BEFORE_SYNC,                                                                       \
      "an index record is written while its entry is still on the way to the disk")                \
    X(12, ROLL_NOT_SYNCED, "the next segment begins before the index of the full one is synced")   \
    X(13, SEAL_IS_A_PREFIX,                                                                        \
      "the seal ends where the first sealed entry is damaged, and the rest is cut away")           \
    X(14, TAIL_NOT_REWRITTEN,                                                                      \
      "a start believes an unsealed tail that may stand in the page cache alone")                  \
    X(15, TORN_TAIL_STAYS, "a torn tail is written over and not cut off")                          \
    X(16, INDEX_NOT_REWRITTEN,                                                                     \
      "a start believes index records that may stand in the page cache alone")                     \
    X(17, LOST_END_ACCEPTED, "a log that is shorter than what was promised votes on")              \
    X(18, ADOPTION_CUTS_TWICE,                                                                     \
      "an adoption that a crash interrupted cuts away what it had renamed")                        \
    X(19, VOTE_FORGOTTEN, "a restart forgets whom it has voted for in its term")                   \
    X(20, PROMISE_NOT_KEPT, "a vote leaves without being written down")                            \
    X(21, PERSISTED_IN_MEMORY, "an entry counts as persisted as soon as it is in memory")          \
    X(22, OFFSET_USED_AGAIN,                                                                       \
      "a new leader counts offsets from what is committed, not from its log's end")                \
    X(23, COMMIT_FALLS, "the commit index goes back with libraft's")                               \
    X(24, SERVES_TOO_EARLY, "a new leader serves before an entry of its own term is committed")    \
    X(25, DEPOSED_LEADER_ANSWERS, "a leader that hears no majority goes on answering")             \
    X(26, ACK_BEFORE_COMMIT,                                                                       \
      "an entry is acknowledged because its term stands in the log, committed or not")             \
    X(27, ACK_BY_INDEX, "an entry is acknowledged though another leader's stands in its place")    \
    X(28, CLOSED_LOG_GROWS, "records are taken behind the entry that closes a deleted topic")      \
    X(29, CHANGE_WITHOUT_OWN_COMMIT,                                                               \
      "a leader changes the members before it has committed an entry of its own term")             \
    X(30, CHANGE_NOT_SPLIT, "a change of members is handed over in the middle of an append")       \
    X(31, COMMIT_NOT_CLAMPED, "libraft is told of a commit beyond what the append proves")         \
    X(32, PROMOTED_TOO_EARLY, "a stand-by gets a vote before it has caught up")                    \
    X(33, COPY_BY_INDEX, "a copied log is joined to the own one by index, whatever the terms")     \
    X(34, OLD_VOTE_MISSED, "a replica whose vote is lost starts under its old id")                 \
    X(35, DUPLICATE_ANSWERED_EARLY,                                                                \
      "a repeated batch is answered before the first one is committed")                            \
    X(36, PRODUCERS_AT_LEADER_ONLY, "followers do not learn which batches producers have written") \
    X(37, PRODUCERS_NOT_IN_SNAPSHOT,                                                               \
      "what producers have written below the checkpoint is forgotten at a start")                  \
    X(38, PENDING_KEPT, "a deposed leader remembers batches that never were committed")            \
    X(39, UNCOMMITTED_READ, "readers are given entries that are not committed")                    \
    X(40, LOG_START_UNCOMMITTED, "the log start moves before that is committed")                   \
    X(41, WIPED_REPLICA_BEGINS_ANEW,                                                               \
      "a replica whose folder is gone begins empty under its old id")                              \
    X(42, FOREIGN_FOLDER_ERASED, "a folder is erased by its name alone, whoever's log it holds")   \
    X(43, FOREIGN_CLUSTER_STARTED, "replicas of another cluster are started")                      \
    X(44, OLD_COMMAND_OBEYED, "a Start or Stop of a deposed controller is obeyed")                 \
    X(45, FENCE_NOT_DURABLE, "a command is obeyed before its place is on disk")                    \
    X(46, TOMBSTONES_FORGOTTEN, "a restart forgets which replicas were deleted")                   \
    X(47, OLD_IMAGE_TAKEN, "an older image of the cluster takes the place of a newer one")         \
    X(48, PRODUCER_IDS_AGAIN, "a restart hands out the same producer ids again")                   \
    X(49, LOWER_BOOT_ACCEPTED, "a data folder that was restored from an old copy is let in")       \
    X(50, FOUNDED_BY_MAJORITY, "a majority of the controllers founds a cluster")                   \
    X(51, FOUNDED_AGAIN, "a founding voter that is late founds the raft group again (join=false)") \
    X(52, LOST_REPLICA_STARTED,                                                                    \
      "a replica that its broker has lost is started again under its id")                          \
    X(53, OLD_LEADER_BELIEVED,                                                                     \
      "of two who say that they lead the last to report is believed, not the newer term")          \
    X(54, MOVED_TOO_EARLY, "a replica leaves before a majority of the others has caught up")       \
    X(55, DELETED_UNCLOSED, "a topic's name is free though no majority has closed its logs")       \
    X(56, COMMAND_APPLIED_TWICE, "a start applies commands that the database has already")         \
    X(57, REJECTED_HALF_DONE, "a rejected command leaves behind what it had done before")          \
    X(58, WIPED_BROKER_TAKEN,                                                                      \
      "a broker that comes with an empty folder is taken for the one before")                      \
    X(59, CONFIRMED_BY_OLD_ANSWERS,                                                                \
      "a read is confirmed by answers to a question that was sent before it came")                 \
    X(60, CONFIRMED_BY_THE_DISLOYAL,                                                               \
      "a read is confirmed by voters that have promised themselves to a newer leader")             \
    X(61, TOMBSTONE_GOES_AT_ONCE, "a compaction takes a tombstone before its time is over")        \
    X(62, COMPACTED_NOT_SYNCED, "what a compaction wrote takes its place without being synced")    \
    X(63, REPLACED_TOO_EARLY,                                                                      \
      "old segments are removed before partition.meta names what was made of them")                \
    X(64, CLEAN_TOO_EARLY,                                                                         \
      "a compaction that ended on the way counts as done, and the rest is never looked at")        \
    X(65, BROKEN_BATCH_COUNTS, "records are replaced by some that no reader can open")             \
    X(66, COMPACTED_NOT_COPIED, "who copies a log leaves out what compaction had left")            \
    X(67, COMPACTED_WHILE_COPIED,                                                                  \
      "half of a copy is from before a compaction and half from after it")                         \
    X(69, CONTENT_NOT_IN_SNAPSHOT,                                                                 \
      "offsets that were committed below the checkpoint are forgotten at a start")                 \
    X(70, CONTENT_AT_LEADER_ONLY, "followers do not learn which offsets were committed")           \
    X(71, OFFSETS_UNCONFIRMED,                                                                     \
      "a coordinator hands out offsets without asking whether it is still the one")                \
    X(76, ASSIGNMENT_UNSTORED,                                                                     \
      "a leader gets its partitions before their assignment is committed")                         \
    X(77, OLD_GENERATION_COMMITS, "a member commits though others have its partitions by now")     \
    X(78, FENCED_MEMBER_UNKNOWN, "a static member that was replaced is only told to come again")   \
    X(79, NOBODY_WATCHES, "a new coordinator does not notice that members are silent")             \
    X(80, GENERATIONS_BEGIN_ANEW, "a new coordinator counts generations from the beginning")       \
    X(81, WAITING_IS_SILENCE, "a member that waits for our answer is taken for silent")            \
    X(82, LEADER_IS_AWAY, "a member leads that did not come to the rebalance")                     \
    X(83, COMMIT_DURING_ASSIGNMENT, "offsets are committed while partitions change hands")         \
    X(84, RETURN_UNSTORED, "a static member is back before its new id is committed")               \
    X(85, OLD_ASSIGNMENT_COUNTS, "an assignment ends the rebalance that came after it")            \
    X(86, ABSENT_MEMBERS_STAY, "who does not come to a rebalance is assigned partitions")          \
    X(87, LEFT_OUT_KEEPS, "whom the leader leaves out keeps the partitions that it had")           \
    X(91, PARTITION_SHARED, "a member gets a partition that another one has not let go of")        \
    X(92, EPOCH_UNSTORED, "a member hears of its new epoch before that is committed")              \
    X(93, LEFT_BEHIND_GOES_ON, "a member goes on in an epoch that was given up")                   \
    X(94, REVOCATION_FOR_EVER, "a member that does not let go keeps the others waiting for ever")  \
    X(95, FAILED_STORE_FORGOTTEN, "what could not be stored is never stored")                      \
    X(96, NO_LIMIT_IS_A_SIZE, "retention takes -1, no limit, for a number of bytes")               \
    X(97, FUTURE_TAKEN, "a client writes records of a far future, which retention never reaches")  \
    X(98, RETENTION_TAKES_MORE, "retention leaves a log smaller than retention.bytes")             \
    X(99, WATERMARK_FALLS,                                                                         \
      "a new leader counts its high watermark anew, as Kafka's did before KIP-207")                \
    X(100, STALE_IMAGE_SERVED, "a broker takes records for as long as its image has the topic")    \
    X(101, UNKNOWN_FOLDER_ERASED,                                                                  \
      "the reconciler erases a folder that stands in none of its tables")                          \
    X(102, ERASED_UNBURIED, "a replica that has left is erased before its tombstone is committed") \
    X(103, STANDBY_IS_ENOUGH,                                                                      \
      "a partition is called settled, and one of its replicas has no vote")                        \
    X(104, CANDIDATE_WAITS_FOR_EVER, "a candidate whose questions were lost does not ask again")   \
    X(105, VOTE_BEFORE_SYNC, "a vote leaves while it is on its way to the disk")                   \
    X(106, COMMITS_ALONE, "a leader commits all that is on its own disk")                          \
    X(107, CHANGES_AT_ONCE, "a change of members begins before the last one is committed")         \
    X(108, OWN_CLOCK_APPLIED, "each controller asks its own clock when a topic was made")          \
    X(109, FILE_LEFT_OPEN, "a file that takes the place of another is not closed")

enum mutation {
#define X(number, name, wrong) MUTATION_##name = (number),
    MUTATION_NONE,
    MUTATION_LIST(X)
#undef X
};

#ifdef FLOTILLA_MUTANTS
extern int mutation_in_force; /* tests/mutants/mutation.c */
extern volatile unsigned char *mutation_reached;
#define MUTATION(name) (mutation_reached[MUTATION_##name] = 1, mutation_in_force == MUTATION_##name)
#else
#define MUTATION(name) (MUTATION_##name == 0)
#endif

#endif
