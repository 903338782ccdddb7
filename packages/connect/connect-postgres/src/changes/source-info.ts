import { VERSION } from '@millrace/base'
import { type Row, sourceSchema } from '@millrace/cdc'
import { OPTIONAL_STRING, type Schema, STRING } from '@millrace/connect'

const OPTIONAL_INT64: Schema = Object.freeze({ type: 'int64', optional: true })

/** The schema of the `source` field. */
export const SOURCE = sourceSchema('postgresql', [
  { name: 'schema', schema: STRING },
  { name: 'table', schema: STRING },
  { name: 'txId', schema: OPTIONAL_INT64 },
  { name: 'lsn', schema: OPTIONAL_INT64 },
  { name: 'xmin', schema: OPTIONAL_INT64 },
  { name: 'origin', schema: OPTIONAL_STRING },
  { name: 'origin_lsn', schema: OPTIONAL_INT64 },
])

/** What all changes of a transaction, or all rows of a snapshot, have in common. */
export interface CommitInfo {
  readonly timeMicros: number
  readonly timeNanos: bigint
  readonly transaction: number | null
  readonly origin: string | null
  readonly originLsn: number | null
}

export function toCommitInfo(timeMicros: number, transaction: number | null): CommitInfo {
  return { timeMicros, timeNanos: BigInt(timeMicros) * 1000n, transaction, origin: null, originLsn: null }
}

interface RowOrigin {
  readonly path: readonly [string, string]
  /** The end LSN of the previous transaction. */
  readonly committed: number | null
  readonly lsn: number
  /**
   * Is added to the LSN in `sequence`. The rows of a `COPY` share an LSN, and without a key, a sink could not tell them
   * from duplicates. Their WAL record has more bytes than rows, so the sum stays below the next LSN.
   */
  readonly row?: number
  /**
   * The value of `source.snapshot`: `false` for a streamed change, or a marker such as `first`, `true` or `last` for a
   * snapshot row.
   */
  readonly snapshot: string
}

/** Builds the values of the `source` field. */
export class SourceInfo {
  private readonly name: string
  private readonly db: string

  constructor(name: string, db: string) {
    this.name = name
    this.db = db
  }

  at(commitInfo: CommitInfo, { path, committed, lsn, row = 0, snapshot }: RowOrigin): Row {
    return {
      version: VERSION,
      connector: 'postgresql',
      name: this.name,
      ts_ms: Math.floor(commitInfo.timeMicros / 1000),
      snapshot,
      db: this.db,
      sequence: committed === null ? `[null,"${lsn + row}"]` : `["${committed}","${lsn + row}"]`,
      ts_us: commitInfo.timeMicros,
      ts_ns: commitInfo.timeNanos,
      schema: path[0],
      table: path[1],
      txId: commitInfo.transaction,
      lsn,
      xmin: null,
      origin: commitInfo.origin,
      origin_lsn: commitInfo.originLsn,
    }
  }
}
