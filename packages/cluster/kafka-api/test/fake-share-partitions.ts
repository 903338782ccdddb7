import { ErrorCode, type World } from '@millrace/base'
import type {
  Acknowledgement,
  Acquired,
  AcquireLimits,
  SharePartitionKey,
  SharePartitions,
  ShareReader,
} from '@millrace/broker'
import { encodeBatch } from '@millrace/records'

const NOTHING: Acquired = { error: ErrorCode.NONE, records: null, ranges: [] }
const RELEASE = 2
const RENEW = 4

interface FakeRecord {
  readonly batch: Uint8Array
  /** The member that holds the record; null while it is available. */
  holder: string | null
  isFinished: boolean
  deliveries: number
}

/** A share partition whose locks never expire. */
export class FakeSharePartition {
  readonly records: FakeRecord[] = []
  /** The `ready` callbacks of the open readers. */
  readonly readers = new Set<() => void>()
  error: ErrorCode = ErrorCode.NONE
  /** How long reads and commits take. */
  readMs = 0
  commitMs = 0
  private readonly world: World

  constructor(world: World) {
    this.world = world
  }

  /** For each record: `done`, `free`, or the member that holds it. */
  get states(): string[] {
    return this.records.map(({ holder, isFinished }) => (isFinished ? 'done' : (holder ?? 'free')))
  }

  /** Appends one batch, and returns it. */
  append(count: number, valueBytes = 10): Uint8Array {
    const batch = encodeBatch(
      Array.from({ length: count }, () => ({ timestamp: 0, key: null, value: new Uint8Array(valueBytes) })),
    )
    for (let i = 0; i < count; i++) this.records.push({ batch, holder: null, isFinished: false, deliveries: 0 })
    this.wake()
    return batch
  }

  wake(): void {
    this.world.timers.after(0, () => {
      for (const ready of this.readers) ready()
    })
  }

  open(member: string, ready: () => void): ShareReader {
    this.readers.add(ready)
    const isReady = (): boolean => this.error !== ErrorCode.NONE || this.states.includes('free')
    return {
      get isReady() {
        return isReady()
      },
      acquire: (limits, done) => this.after(this.readMs, () => done(this.acquire(member, limits))),
      acknowledge: (all, done) => {
        const error = this.error === ErrorCode.NONE ? this.acknowledge(member, all) : this.error
        this.after(this.commitMs, () => done(error))
      },
      giveBack: (ranges) => {
        for (const { firstOffset, lastOffset } of ranges)
          for (const record of this.records.slice(firstOffset, lastOffset + 1)) {
            record.holder = null
            record.deliveries--
          }
        this.wake()
      },
      close: () => {
        this.readers.delete(ready)
        for (const record of this.records) if (record.holder === member) record.holder = null
        this.wake()
      },
    }
  }

  /** Acquires records of one batch. */
  private acquire(member: string, { maxRecords, isRecordLimit }: AcquireLimits): Acquired {
    const { states, error } = this
    const firstOffset = states.indexOf('free')
    const first = this.records[firstOffset]
    if (error !== ErrorCode.NONE || first === undefined) return { ...NOTHING, error }
    const taken = this.records
      .filter(({ batch }, offset) => batch === first.batch && states[offset] === 'free')
      .slice(0, isRecordLimit ? maxRecords : Infinity)
    for (const record of taken) {
      record.holder = member
      record.deliveries++
    }
    const ranges = [{ firstOffset, lastOffset: firstOffset + taken.length - 1, deliveryCount: first.deliveries }]
    return { error, records: first.batch, ranges }
  }

  private acknowledge(member: string, all: readonly Acknowledgement[]): ErrorCode {
    const changes = all.flatMap(({ firstOffset, lastOffset, acknowledgeTypes: types }) =>
      this.records.slice(firstOffset, lastOffset + 1).map((record, at) => ({ record, type: types[at] ?? types[0] })),
    )
    if (changes.some(({ record }) => record.holder !== member)) return ErrorCode.INVALID_RECORD_STATE
    for (const { record, type } of changes.filter((change) => change.type !== RENEW)) {
      record.holder = null
      record.isFinished = type !== RELEASE
    }
    this.wake()
    return ErrorCode.NONE
  }

  private after(ms: number, run: () => void): void {
    if (ms === 0) run()
    else this.world.timers.after(ms * 1000, run)
  }
}

export class FakeSharePartitions implements SharePartitions {
  allowsRenewal = true
  private readonly partitions = new Map<string, FakeSharePartition>()
  private readonly world: World

  constructor(world: World) {
    this.world = world
  }

  of({ groupId, topicId, partition }: SharePartitionKey): FakeSharePartition {
    const key = `${groupId} ${topicId} ${partition}`
    const found = this.partitions.get(key) ?? new FakeSharePartition(this.world)
    this.partitions.set(key, found)
    return found
  }

  open(key: SharePartitionKey, { memberId }: { readonly memberId: string }, ready: () => void): ShareReader {
    return this.of(key).open(memberId, ready)
  }

  lockDurationMs(): number {
    return 30_000
  }

  deliveries(): [] {
    return []
  }

  hasLocks(): boolean {
    return false
  }

  mayRenew(): boolean {
    return this.allowsRenewal
  }
}
