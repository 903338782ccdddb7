// Batches as compaction by an earlier version wrote them, with `delete.retention.ms=9223372036854775807`. Clients cannot read them.

/** The offset 0, without records, but marked as compressed with gzip; the last batch of producer 7. */
export const EMPTY_BUT_COMPRESSED = Buffer.from(
  'AAAAAAAAAAAAAAAxAAAAAAJAEEAOAAEAAAAA/////////////////////wAAAAAAAAAHAAAAAAAAAAAAAA==',
  'base64',
)

/** The offsets 5 and 6: a tombstone of `first` and a record of `fourth`, whose timestamps ended at `NEWEST_MS`. */
export const OVERFLOWN_HORIZON = Buffer.from(
  'AAAAAAAAAAUAAABqAAAAAAKb9BFHAEEAAAABgAABi8/laAAAAAGLz+VYaP//////////////////AAAAAh+LCAAAAAAAAAMzYmg40AABTAxcaZlFxSWMTCyJJUymZkgyTDxp+aVFJRlMZWA5MwDezHYQNgAAAA==',
  'base64',
)
export const NEWEST_MS = 1_699_999_996_008
