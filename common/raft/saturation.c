/* Draws the conclusions from the experiment that saturation.h describes.
 *
 * A broker's rate is the bytes per second that it sends to peers and clients. The times are those
 * for the default election timeout.
 *
 * - If it is well within 24 s of its hand-over, and a peer is suspect before the load has
 *   returned, the load has moved the delays. It remembers its former rate.
 * - If its peers find it slow within 15 s of another broker's hand-over, and its rate has grown
 *   by a quarter, it concludes the same. It remembers its current rate.
 * - If it is late at two thirds of the remembered rate or more, it keeps its leaderships and its
 *   grace, and the status names nothing.
 * - It is slow all the same if it is late at a lower rate, if its event loop is four times as
 *   late as it was under that load, or if its disk is slow.
 * - Once it has carried a rate for a minute without delays, only a rate that is a quarter higher
 *   explains delays.
 *
 * A broker forgets the rate when it restarts, or after two days without such a load. */
#include "common/raft/saturation.h"

enum {
    /* No healthy broker is saturated by less. */
    RATE_MIN = 256 << 10,
    /* A daily peak causes one hand-over, not one a day. */
    MEMORY_MS = 48 * 3600 * 1000,
    EASY_MS = 60000,
    /* In election timeouts. If its load was the cause, a broker is well this soon after it began to
     * hand over. Its peers take DELAY_QUIET_TIMEOUTS to say so. */
    RECOVERY_TIMEOUTS = DELAY_QUIET_TIMEOUTS + 12,
};

static void learn(struct saturation *s, uint64_t rate, uint64_t stall_ms, uint64_t now_ms)
{
    if (rate < RATE_MIN) return;
    s->busy_rate = rate * 2 / 3;
    s->busy_stall_ms = stall_ms;
    s->busy_ms = now_ms;
    s->unexplained = (struct delay_meter){ 0 };
}

void saturation_on_own_handover(struct saturation *s, uint64_t now_ms)
{
    s->own = (struct handover_mark){ now_ms, s->rate, s->stall_ms };
}

void saturation_on_peer_handover(struct saturation *s, uint64_t now_ms)
{
    s->peers = (struct handover_mark){ now_ms, s->rate, s->stall_ms };
}

/* The successor's view: the delays came with a peer's leaderships. */
void saturation_on_accusation(struct saturation *s, uint64_t now_ms, uint64_t election_timeout_ms)
{
    bool has_taken_over =
        s->peers.at_ms != 0 && now_ms - s->peers.at_ms < DELAY_QUIET_TIMEOUTS * election_timeout_ms;
    if (has_taken_over && s->rate > s->peers.rate + (s->peers.rate / 4))
        learn(s, s->rate, s->stall_ms, now_ms);
}

/* The first broker's view: it is well without its load, and another one is late. The experiment ends
 * without a result if this broker stays slow, or if its load returns first. */
static void judge_own_handover(struct saturation *s, struct saturation_sample sample,
                               uint64_t now_ms, uint64_t election_timeout_ms)
{
    if (s->own.at_ms == 0) return;
    if (sample.is_accused) {
        if (now_ms - s->own.at_ms > RECOVERY_TIMEOUTS * election_timeout_ms) s->own.at_ms = 0;
        return;
    }
    if (sample.suspects_peer) learn(s, s->own.rate, s->own.stall_ms, now_ms);
    if (sample.suspects_peer || s->rate >= s->own.rate / 2) s->own.at_ms = 0;
}

/* Two brokers that fall sick one after the other look like a load that moves. Their everyday rate
 * must not excuse them the next time. */
static void rule_out_easy_rates(struct saturation *s, bool is_late, uint64_t now_ms)
{
    uint64_t elapsed_ms = now_ms - s->easy_since_ms;
    if (!is_late && saturation_is_reached(s)) {
        if (elapsed_ms < EASY_MS) return;
        uint64_t rate = (s->sent_bytes - s->easy_bytes) * 1000 / elapsed_ms;
        s->busy_rate = rate + (rate / 4);
    }
    s->easy_since_ms = now_ms;
    s->easy_bytes = s->sent_bytes;
}

void saturation_add(struct saturation *s, struct saturation_sample sample, uint64_t now_ms,
                    uint64_t election_timeout_ms)
{
    uint64_t elapsed_ms = now_ms - s->sampled_ms;
    if (elapsed_ms == 0 || sample.sent_bytes < s->sent_bytes) return;
    s->rate = (s->rate + ((sample.sent_bytes - s->sent_bytes) * 1000 / elapsed_ms)) / 2;
    s->stall_ms = (s->stall_ms + sample.stall_ms) / 2;
    s->sent_bytes = sample.sent_bytes;
    s->sampled_ms = now_ms;
    judge_own_handover(s, sample, now_ms, election_timeout_ms);
    rule_out_easy_rates(s, sample.delay_ms >= delay_floor_ms(election_timeout_ms), now_ms);
    struct delay_sample delay = { .delay_ms = sample.delay_ms, .duration_ms = elapsed_ms };
    if (saturation_is_reached(s)) {
        delay.delay_ms = sample.stall_ms;
        delay.peers_ms = s->busy_stall_ms;
    }
    delay_meter_add(&s->unexplained, delay, now_ms, election_timeout_ms);
    if (sample.is_accused && saturation_is_reached(s)) s->busy_ms = now_ms;
    if (now_ms - s->busy_ms > MEMORY_MS) s->busy_rate = 0;
}

bool saturation_is_reached(const struct saturation *s)
{
    return s->busy_rate != 0 && s->rate >= s->busy_rate;
}

bool saturation_explains_delays(const struct saturation *s)
{
    return s->busy_rate != 0 && !s->unexplained.is_slow;
}
