// Malformed batches that an older release's compaction wrote with `delete.retention.ms=9223372036854775807`. Clients
// cannot read them.

/** An empty batch at offset 0 that is marked as gzip-compressed. It is the last batch of producer 7. */
export const EMPTY_BUT_COMPRESSED = Buffer.from(
  'AAAAAAAAAAAAAAAxAAAAAAJAEEAOAAEAAAAA/////////////////////wAAAAAAAAAHAAAAAAAAAAAAAA==',
  'base64',
)

/**
 * A batch at offsets 5 and 6 whose delete horizon overflowed. It has a tombstone for key `first` and a record for key
 * `fourth`, with timestamps up to `NEWEST_MS`.
 */
export const OVERFLOWN_HORIZON = Buffer.from(
  'AAAAAAAAAAUAAABqAAAAAAKb9BFHAEEAAAABgAABi8/laAAAAAGLz+VYaP//////////////////AAAAAh+LCAAAAAAAAAMzYmg40AABTAxcaZlFxSWMTCyJJUymZkgyTDxp+aVFJRlMZWA5MwDezHYQNgAAAA==',
  'base64',
)
export const NEWEST_MS = 1_699_999_996_008
