/* The part of ClusterStatus that names validated topics whose subject has no version. */
#ifndef FLOTILLA_CONTROLLER_API_STATUS_SUBJECTS_H
#define FLOTILLA_CONTROLLER_API_STATUS_SUBJECTS_H

#include "controller/context/context.h"
#include "proto/gen/cluster_status.h"

/* Returns false if the arena is full. */
bool status_add_missing_subjects(struct controller *c, struct arena *arena,
                                 struct cluster_status_missing_subject_array *out);

#endif
