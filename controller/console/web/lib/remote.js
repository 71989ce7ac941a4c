// What the pages about tiered storage share. The types are those of `flotilla remote status -o json`.
import { bytes, duration } from "./format.js";
import { numberColumn, textColumn } from "./table.js";

/**
 * @typedef {{node: string, state: string, detail: ?string}} RemoteNode
 * @typedef {{topic: string, partition_count: number, reported_partitions: number,
 *   local_bytes: ?number, remote_bytes: ?number, upload_lag_ms: ?number, error: ?string,
 *   partitions?: object[]}} RemoteTopic
 * @typedef {{age_ms: number, size_bytes: number}} BackupPart
 * @typedef {{records: BackupPart, offsets: BackupPart & {groups: number},
 *   metadata: BackupPart & {backups: number}, problems: string[]}} Backup
 * @typedef {{bucket: ?string, nodes: RemoteNode[], topics: RemoteTopic[],
 *   purge_count: number, backup: ?Backup}} RemoteStatus
 */

/** @param {?number} ms */
export const uploadLag = (ms) => (ms != null && ms < 1000 ? "0 s" : duration(ms));

export const USAGE_COLUMNS = [
  numberColumn("Local", "local_bytes", bytes),
  numberColumn("Remote", "remote_bytes", bytes),
  numberColumn("Objects", "objects"),
  numberColumn("Upload lag", "upload_lag_ms", uploadLag),
  textColumn("Error", "error"),
];
