import type { IoError } from '@millrace/base'
import { type ClusterImage, mayErase } from '@millrace/metadata'
import { DIGEST_RANGES, digestWidth } from '@millrace/protocol'
import { baseOffset, batchBytes, isGap } from '@millrace/records'
import type { Damage, LogIntegrity, PartitionLog, Scrubbed, ScrubOptions } from '@millrace/storage'
import type { BrokerEnv } from '../env.ts'
import type { BrokerReplica } from '../replicas/replica.ts'
import type { ReplicaSlots } from '../replicas/replica-slots.ts'
import { contentDigest, headerDigest, mayBeRecompressed } from './batch-digest.ts'
import { type Repairs, URGENT_ATTEMPTS } from './repairs.ts'

/** A verification ends if nobody has asked for its result for this long. */
export const UNPOLLED_US = 30_000_000
const WAIT_US = 100_000
/** A verification that cannot read a segment for this long reports the error, and lets the next one run. */
const FAILING_US = 10_000_000
/** A segment that is still damaged after this many repairs is on a disk that keeps nothing. */
const MAX_REPAIRS = 3

/** The offsets that are compared with other replicas. */
export interface ComparedRange {
  readonly from: number
  readonly below: number
}

export interface VerificationDeps {
  readonly image: ClusterImage
  readonly slots: ReplicaSlots
  readonly repairs: Repairs
}

/** One requested scrub of a replica. It waits for the repair of what it finds, and computes digests of the batches. */
export class Verification {
  readonly log: PartitionLog
  polledUs = 0
  /** The broker's metadata index when a client first asked for the result. */
  metadataIndex: number | null = null
  isDone = false
  checkedBytes = 0
  rebuiltIndexes = 0
  /** The digests, or null once damage has been skipped. */
  digests: Int32Array | null = new Int32Array(DIGEST_RANGES)
  /** Why the verification cannot go on, or null. */
  problem: string | null = null
  /** The damage that came back after each repair. */
  readonly recurring: Damage[] = []
  private readonly env: BrokerEnv
  private readonly deps: VerificationDeps
  private readonly integrity: LogIntegrity
  private readonly range: ComparedRange
  private readonly endOffset: number
  private readonly repairedBefore: number
  /** False while the cluster may have brokers of a release without erasures, which digest every batch's CRC. */
  private readonly mayErase: boolean
  private next = 0
  private failingSinceUs: number | null = null
  /** Once a repair has failed, the verification reads on, and waits for all other repairs together. */
  private hasSkippedDamage = false
  /** The batches below this offset are in the digests. A segment may be read more than once. */
  private digestedEnd: number
  /** The batches of the last chunk that must be decompressed for their digests. */
  private readonly compressed: Uint8Array[] = []

  constructor(env: BrokerEnv, deps: VerificationDeps, { log, directory }: BrokerReplica, range: ComparedRange) {
    this.env = env
    this.deps = deps
    this.log = log
    this.integrity = directory.logs.integrity(log)
    this.range = range
    this.mayErase = mayErase(deps.image)
    this.digestedEnd = range.from
    this.endOffset = log.endOffset
    this.repairedBefore = deps.repairs.countRepaired(log)
    // A log that was replaced meanwhile may not have all of the range yet.
    if (log.endOffset < range.below) this.digests = null
  }

  get isWanted(): boolean {
    return (
      this.deps.slots.withLog(this.log) !== null && this.env.world.clock.monotonicUs() - this.polledUs < UNPOLLED_US
    )
  }

  get repairedSegments(): number {
    return this.deps.repairs.countRepaired(this.log) - this.repairedBefore
  }

  /** Calls `ended` when the verification is done, has a `problem` or is no longer wanted. */
  run(ended: () => void, repairs = 0): void {
    if (!this.isWanted) return ended()
    const { log, checkedBytes } = this
    const again = (repaired = 0): void => {
      this.checkedBytes = checkedBytes
      this.run(ended, repairs + repaired)
    }
    const advance = ({ endOffset, hasRebuiltIndex, isDamaged }: Scrubbed): void => {
      if (isDamaged) this.digests = null
      const hadSkippedDamage = this.hasSkippedDamage
      this.hasSkippedDamage ||= isDamaged && repairs < MAX_REPAIRS
      this.rebuiltIndexes += Number(hasRebuiltIndex)
      this.env.counters.rebuiltIndexes += Number(hasRebuiltIndex)
      this.next = endOffset
      if (endOffset < Math.min(this.endOffset, log.endOffset)) this.run(ended)
      else if (hadSkippedDamage) this.awaitRepair(() => this.integrity.damage.length === 0, finish)
      else finish()
    }
    const finish = (): void => {
      this.isDone = true
      ended()
    }
    this.integrity.scrub(Math.max(this.next, log.logStart), this.options, (error, scrubbed) => {
      this.noteError(error)
      if (error !== null)
        return void this.env.world.timers.after(WAIT_US, this.problem === null ? () => again() : ended)
      const { isDamaged, baseOffset: offset, endOffset: below } = scrubbed
      const isRepaired = (): boolean => !this.integrity.suspects.includes(offset)
      if (isDamaged && repairs >= MAX_REPAIRS)
        this.recurring.push({ offset, below, reason: 'the damage returns after each repair: replace the disk' })
      else if (isDamaged && !this.hasSkippedDamage)
        return this.awaitRepair(isRepaired, () => (isRepaired() ? again(1) : advance(scrubbed)))
      advance(scrubbed)
    })
  }

  /** A segment that has changed during the read is no failure. */
  private noteError(error: IoError | null): void {
    const nowUs = this.env.world.clock.monotonicUs()
    this.failingSinceUs = error === null || error.code === 'ECLOSED' ? null : (this.failingSinceUs ?? nowUs)
    this.problem = error !== null && nowUs - (this.failingSinceUs ?? nowUs) >= FAILING_US ? error.message : null
  }

  /** Waits until the condition holds, or the urgent attempts have failed. */
  private awaitRepair(isRepaired: () => boolean, done: () => void): void {
    const { repairs } = this.deps
    const failures = (): number => repairs.of(this.log)?.failures ?? 0
    const limit = failures() + URGENT_ATTEMPTS
    const check = (): void => {
      if (isRepaired() || failures() >= limit || !this.isWanted) done()
      else this.env.world.timers.after(WAIT_US, check)
    }
    repairs.hurry(this.log)
    check()
  }

  private addDigest(offset: number, digest: number): void {
    const { digests, range } = this
    const index = Math.floor((offset - range.from) / digestWidth(range))
    if (digests !== null) digests[index] = (digests[index] as number) + digest
  }

  private digestCompressed(done: () => void): void {
    const batch = this.compressed.pop()
    if (batch === undefined) return done()
    contentDigest(this.env.world.compute, batch, (error, digest) => {
      if (error === null) this.addDigest(baseOffset(batch, 0), digest)
      else this.digests = null
      this.digestCompressed(done)
    })
  }

  /** Gaps are left out, because replicas may split them at different offsets. */
  private isDue(header: Uint8Array, at: number): boolean {
    const offset = baseOffset(header, at)
    return this.digests !== null && offset >= this.digestedEnd && offset < this.range.below && !isGap(header, at)
  }

  private readonly needsRecords = (header: Uint8Array, at: number): boolean =>
    this.mayErase && mayBeRecompressed(header, at) && this.isDue(header, at)

  private readonly options: ScrubOptions = {
    pace: (bytes, resume) => {
      this.checkedBytes += bytes
      this.env.counters.scrubbedBytes += bytes
      this.digestCompressed(() => resume(this.isWanted))
    },
    needsRecords: this.needsRecords,
    onBatch: (bytes, at) => {
      if (!this.isDue(bytes, at)) return
      const offset = baseOffset(bytes, at)
      if (this.needsRecords(bytes, at)) this.compressed.push(bytes.slice(at, at + batchBytes(bytes, at)))
      else this.addDigest(offset, headerDigest(bytes, at))
      this.digestedEnd = offset + 1
    },
  }
}
