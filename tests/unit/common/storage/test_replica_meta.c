/* partition.meta and adopt as bytes, and the annals that they carry. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/storage/replica_meta.h"
#include "tests/lib/c/test.h"

static void example(struct replica_meta *m)
{
    *m = (struct replica_meta){ .id = { .partition = 3, .raft_group = 1001, .replica_id = 7 },
                                .birth_index = 2,
                                .birth_term = 1,
                                .base_index = 10,
                                .base_term = 4,
                                .checkpoint = { 40, 6, 4000, 17, 12 },
                                .state = { "state-40", 123, 456 } };
    memset(m->id.topic_id.bytes, 9, 16);
    annals_add_entry(&m->annals, 3, 0, 4);
    annals_add_entry(&m->annals, 20, 700, 5);
    annals_add_entry(&m->annals, 21, 800, 5);
    annals_add_entry(&m->annals, 39, 3900, 6);
    annals_add_entry(&m->annals, 41, 4000, 8);
    annals_add_configuration(&m->annals, 9, slice_of_text("nine"));
    annals_add_configuration(&m->annals, 12, slice_of_text("twelve"));
    annals_add_configuration(&m->annals, 50, slice_of_text("fifty"));
}

TEST(what_was_encoded_is_decoded_up_to_the_checkpoint)
{
    struct replica_meta m, back;
    struct err err;
    example(&m);
    struct buf *bytes = replica_meta_encode(&m);
    assert_int_equal(replica_meta_decode(buf_slice(bytes), &back, &err), STATUS_OK);
    assert_memory_equal(&back.id, &m.id, sizeof m.id);
    assert_int_equal(back.base_index, 10);
    assert_int_equal(back.base_term, 4);
    assert_int_equal(back.checkpoint.index, 40);
    assert_int_equal(back.checkpoint.offset, 4000);
    assert_int_equal(back.checkpoint.log_start_offset, 17);
    assert_int_equal(back.checkpoint.configuration_index, 12);
    assert_string_equal(back.state.name, "state-40");
    assert_int_equal(back.state.crc, 456);
    assert_int_equal(back.annals.runs_n, 3);
    assert_int_equal(back.annals.runs[1].first_index, 20);
    assert_int_equal(back.annals.runs[1].first_offset, 700);
    assert_int_equal(back.annals.configurations_n, 2);
    assert_true(slice_equal_text(buf_slice(back.annals.configurations[1].bytes), "twelve"));
    buf_unref(bytes);
    replica_meta_close(&m);
    replica_meta_close(&back);
}

TEST(any_bit_or_length_that_is_wrong_is_seen)
{
    struct replica_meta m, back;
    struct err err;
    example(&m);
    struct buf *bytes = replica_meta_encode(&m);
    for (size_t bit = 0; bit < bytes->size_bytes * 8; bit++) {
        bytes->bytes[bit / 8] ^= (uint8_t)(1u << bit % 8);
        assert_int_equal(replica_meta_decode(buf_slice(bytes), &back, &err), STATUS_FAULTY);
        bytes->bytes[bit / 8] ^= (uint8_t)(1u << bit % 8);
    }
    for (size_t n = 0; n < bytes->size_bytes; n++)
        assert_int_equal(replica_meta_decode(slice_of(bytes->bytes, n), &back, &err),
                         STATUS_FAULTY);
    buf_unref(bytes);
    replica_meta_close(&m);
}

TEST(an_adoption_carries_its_files_and_its_meta)
{
    struct adoption a = { .keep_to = 12, .files_n = 2 }, back;
    struct err err;
    example(&a.meta);
    a.files = calloc(2, sizeof *a.files);
    snprintf(a.files[0], sizeof a.files[0], "00000000000000000013.log");
    snprintf(a.files[1], sizeof a.files[1], "state-40");
    struct buf *bytes = adoption_encode(&a);
    assert_int_equal(adoption_decode(buf_slice(bytes), &back, &err), STATUS_OK);
    assert_int_equal(back.keep_to, 12);
    assert_int_equal(back.files_n, 2);
    assert_string_equal(back.files[1], "state-40");
    assert_int_equal(back.meta.checkpoint.index, 40);
    adoption_close(&back);
    buf_unref(bytes);
    /* a name that leads elsewhere is no name of ours */
    snprintf(a.files[1], sizeof a.files[1], "state-/../../x");
    bytes = adoption_encode(&a);
    assert_int_equal(adoption_decode(buf_slice(bytes), &back, &err), STATUS_FAULTY);
    adoption_close(&back);
    buf_unref(bytes);
    adoption_close(&a);
}

TEST(more_terms_than_a_file_takes_are_seen_before_it_is_written)
{
    struct replica_meta m;
    example(&m);
    annals_cut(&m.annals, 41);
    m.checkpoint.index = 40 + LIMIT_ARRAY_ELEMENTS;
    for (uint32_t i = 0; i < LIMIT_ARRAY_ELEMENTS; i++) {
        m.checkpoint.term = 7 + i;
        annals_add_entry(&m.annals, 41 + i, 4000 + i, 7 + i);
    }
    assert_false(replica_meta_is_sane(&m));
    annals_drop_runs(&m.annals, 41);
    m.base_index = 40;
    assert_true(replica_meta_is_sane(&m));
    buf_unref(replica_meta_encode(&m));
    replica_meta_close(&m);
}

TEST(runs_and_configurations_answer_for_an_index)
{
    struct replica_meta m;
    example(&m);
    struct annals *h = &m.annals;
    assert_int_equal(annals_term(h, 2), 0);
    assert_int_equal(annals_term(h, 3), 4);
    assert_int_equal(annals_term(h, 19), 4);
    assert_int_equal(annals_term(h, 38), 5);
    assert_int_equal(annals_term(h, 1000), 8);
    assert_null(annals_configuration(h, 8));
    assert_int_equal(annals_configuration(h, 11)->index, 9);
    assert_int_equal(annals_configuration(h, 12)->index, 12);
    annals_cut(h, 39);
    assert_int_equal(annals_term(h, 1000), 5);
    assert_int_equal(h->configurations_n, 2);
    annals_drop_configurations(h, 12);
    assert_int_equal(h->configurations_n, 1);
    assert_int_equal(h->configurations[0].index, 12);
    replica_meta_close(&m);
}

TEST(annals_that_do_not_reach_from_base_to_checkpoint_are_not_sane)
{
    struct replica_meta m;
    example(&m);
    assert_true(replica_meta_is_sane(&m));
    m.checkpoint.term = 7;
    assert_false(replica_meta_is_sane(&m));
    m.checkpoint.term = 6;
    m.base_index = 1;
    assert_false(replica_meta_is_sane(&m));
    m.base_index = 41;
    assert_false(replica_meta_is_sane(&m));
    m.base_index = 10;
    annals_cut(&m.annals, 0);
    assert_false(replica_meta_is_sane(&m));
    replica_meta_close(&m);
}
