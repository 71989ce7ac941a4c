#include "controller/api/status_files.h"

#include "common/config/option.h"
#include "controller/api/default_replication.h"
#include "controller/api/history_collector.h"
#include "controller/notify/alerter.h"
#include "controller/reconcile/broker_file.h"
#include "controller/reconcile/file_agreement.h"

static bool is_set_for_cluster(const struct config_rows *settings, const char *name)
{
    for (size_t i = 0; i < settings->n; i++)
        if (strcmp(settings->at[i].name, name) == 0) return true;
    return false;
}

static bool add_overruled(const struct broker_file *file, const struct config_rows *settings,
                          struct arena *arena, struct cluster_status_overruled_option_array *out)
{
    if (!cluster_status_overruled_option_array_init(out, arena, FILE_OPTIONS)) return false;
    out->n = 0;
    for (enum file_option i = 0; i < FILE_OPTIONS; i++) {
        const char *name = file_option_name(i);
        int64_t in_force;
        if (file_agreement_stored(settings, i, &in_force) && in_force != file->values[i] &&
            !is_set_for_cluster(settings, name))
            out->at[out->n++] = (struct cluster_status_overruled_option){
                .name = slice_of_text(name), .stated = file->values[i], .in_force = in_force
            };
    }
    return true;
}

static bool add_logins(const struct broker_file *file, struct arena *arena,
                       struct cluster_status_listener_login_array *out)
{
    const char *const *names =
        config_option_find(CONFIG_BROKER, "listeners.*.authentication")->names;
    size_t names_n = 0;
    while (names[names_n] != NULL) names_n++;
    if (!cluster_status_listener_login_array_init(out, arena, (uint32_t)file->listeners_n))
        return false;
    for (size_t i = 0; i < file->listeners_n; i++) {
        const struct broker_file_listener *l = &file->listeners[i];
        struct string_array *mechanisms = &out->at[i].mechanisms;
        out->at[i].listener = arena_slice(arena, slice_of_text(l->name));
        mechanisms->at = arena_array(arena, names_n, sizeof *mechanisms->at);
        if (mechanisms->at == NULL || slice_is_null(out->at[i].listener)) return false;
        for (size_t bit = 0; bit < names_n; bit++)
            if ((l->authentication >> bit & 1U) != 0)
                mechanisms->at[mechanisms->n++] = slice_of_text(names[bit]);
    }
    return true;
}

bool status_add_files(struct controller *c, struct arena *arena,
                      struct cluster_status_response *out)
{
    struct store *store = metadata_group_store(c->metadata);
    struct config_rows settings;
    if (query_cluster_configs(store, arena, &settings) != STATUS_OK) return false;
    out->notify_failure = slice_of_text(alerter_failure(c->alerter));
    int32_t in_force = default_replication_in_force(c);
    for (uint32_t i = 0; i < out->controllers.n; i++) {
        struct cluster_status_controller *row = &out->controllers.at[i];
        row->notify_failure =
            slice_of_text(history_collector_notify_failure(c->history_collector, row->node_id));
        int32_t stated = default_replication_stated(c, row->node_id);
        if (stated == 0 || stated == in_force) continue;
        row->overruled_replication = stated;
        row->replication_in_force = in_force;
    }
    for (uint32_t i = 0; i < out->brokers.n; i++) {
        struct cluster_status_broker *b = &out->brokers.at[i];
        struct session_facts f;
        if (!sessions_find(c->sessions, b->node_id, &f) || !f.is_alive || f.file == NULL) continue;
        if (!add_overruled(f.file, &settings, arena, &b->overruled) ||
            !add_logins(f.file, arena, &b->logins))
            return false;
    }
    return true;
}
