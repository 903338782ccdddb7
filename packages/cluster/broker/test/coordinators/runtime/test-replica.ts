import { type CoordinatorRecord, ErrorCode } from '@millrace/base'
import { readRecords } from '@millrace/records'
import type { CoordinatedReplica } from '../../../src/coordinators/runtime/coordinated-replica.ts'
import { FakeReplica } from '../../../../kafka-api/test/fake-replica.ts'

/** A replica whose role, limits and errors are set by the test. */
export class TestReplica extends FakeReplica implements CoordinatedReplica {
  role: 'leader' | 'follower' | 'none' = 'leader'
  outOfService: ErrorCode = ErrorCode.NONE
  maxMessageBytes = 1024 * 1024
  /** The number of upcoming log reads that will return nothing. */
  emptyReads = 0
  readonly log: CoordinatedReplica['log'] = logOf(this)
  readonly machine: CoordinatedReplica['machine'] = machineOf(this)
  readonly settings = settingsFor(this)

  /** The error with which appends are rejected up front. Use `appendError` to make them fail later. */
  refusal: ErrorCode = ErrorCode.NONE

  override appendRejection(): ErrorCode {
    return this.error === ErrorCode.NONE ? this.refusal : this.error
  }
}

function logOf(replica: TestReplica): CoordinatedReplica['log'] {
  return {
    get logStart() {
      return replica.logStart
    },
    get endOffset() {
      return replica.endOffset
    },
    read: (from, maxBytes, _below, done) => {
      if (replica.emptyReads-- > 0) return { parts: [], bytes: 0, nextOffset: from }
      const before = replica.highWatermark
      replica.highWatermark = replica.endOffset
      try {
        return replica.read(from, { maxBytes, currentLeaderEpoch: -1, isolation: 0 }, done)
      } finally {
        replica.highWatermark = before
      }
    },
  }
}

function machineOf(replica: TestReplica): CoordinatedReplica['machine'] {
  return {
    get role() {
      return replica.role
    },
    get leaderEpoch() {
      return replica.leaderEpoch
    },
    get highWatermark() {
      return replica.highWatermark
    },
  }
}

function settingsFor(replica: TestReplica): CoordinatedReplica['settings'] {
  return {
    config: {
      get maxMessageBytes() {
        return replica.maxMessageBytes
      },
    },
  }
}

const text = new TextEncoder()
const words = new TextDecoder()

export const logRecord = (key: string, value: string | null): CoordinatorRecord => ({
  key: text.encode(key),
  value: value === null ? null : text.encode(value),
})

/** The records in the log, as `key=value`. */
export function written(replica: FakeReplica): string[] {
  return replica.batches.flatMap((batch) =>
    [...readRecords(batch, 0)].map(
      ({ key, value }) => `${words.decode(key ?? undefined)}=${value === null ? 'null' : words.decode(value)}`,
    ),
  )
}
