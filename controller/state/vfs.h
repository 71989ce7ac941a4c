/* vfs -- the files of SQLite, through struct env: so the controllers' state lives on the same disk as
 * their log, in the simulator on the same faulty one.
 *
 * life    vfs_new (registered with SQLite under a name of its own) -> sqlite3_open_v2(.., vfs_name)
 *         -> every connection closed -> vfs_free
 * owner   struct store, one each
 * fails   no room is SQLITE_FULL; any other failure of a read, write or sync ends the process here,
 *         before SQLite can have an opinion about it
 * pages   SQLite has no checksums, and would hand out a value in which a bit has turned. So each page of a
 *         database ends with its position and a CRC32C, in the bytes that SQLite reserves for that; one
 *         that does not hold is SQLITE_CORRUPT. A database of format 1 has no such bytes. Of pages in the WAL
 *         the CRCs are in memory, and one that does not hold ends the process.
 * locks   none: the process holds its data folder, and has one connection a file
 * chance  SQLite's own random numbers (the salts of its WAL) are seeded from env, too */
#ifndef FLOTILLA_CONTROLLER_STATE_VFS_H
#define FLOTILLA_CONTROLLER_STATE_VFS_H

#include "common/env/env.h"

struct vfs;
struct sqlite3;

enum { VFS_PAGE_BYTES = 4096, VFS_SEAL_BYTES = 12 };

struct vfs *vfs_new(struct env *env);
void vfs_free(struct vfs *v);
const char *vfs_name(const struct vfs *v);
/* The env has ended: from now on files do nothing and say so to SQLite, for freeing memory. */
void vfs_end(struct vfs *v);
/* `to` is about to get the pages of `from`, and perhaps their header last. */
void vfs_seal_like(struct sqlite3 *to, struct sqlite3 *from);
void vfs_seal_page(uint8_t page[VFS_PAGE_BYTES], uint64_t position);
/* Past SQLite, in a database whose WAL a checkpoint has just emptied. A page that the disk refuses to read
 * or to take is not whole, and ends nothing. */
void vfs_uncache(struct sqlite3 *db);
bool vfs_page_is_whole(struct sqlite3 *db, uint64_t position);
/* The database as SQLite has it in memory, with zeros for every other page: nothing is read. For sqlite3_free. */
uint8_t *vfs_cached_pages(struct sqlite3 *db, size_t *size_bytes);
/* Sealed, written, synced; true if it is whole then. Zeros are no page. */
bool vfs_rewrite_page(struct sqlite3 *db, const uint8_t page[VFS_PAGE_BYTES], uint64_t position);
/* The folder of a path, for syncing its entries. */
void vfs_folder_of(const char *path, char *out, size_t size);

#endif
