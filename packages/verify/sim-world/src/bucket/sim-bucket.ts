import { Draw, IoError, type ObjectDone, type ObjectStore, type Random } from '@millrace/base'
import type { Incarnation, Schedule } from '../interfaces.ts'
import { type BucketRequest, SimObjectStore } from './sim-object-store.ts'

/** The latency of a bucket, and its fault rates per 1,000 requests. */
export interface BucketFaults {
  readonly delayMeanUs: number
  /** Requests that are rejected with status 503 and have no effect. */
  readonly refusedPer1000: number
  /** Requests that never get a response. Half of them take effect. */
  readonly hangsPer1000: number
  /** Requests that take effect, but return an error to the caller. */
  readonly lostPer1000: number
  /** Requests that take effect only after about `lateMeanUs`. Half of them return an error before then. */
  readonly latePer1000: number
  readonly lateMeanUs: number
}

/** A bucket without faults. */
export const FAULTLESS_BUCKET: BucketFaults = {
  delayMeanUs: 2_000,
  refusedPer1000: 0,
  hangsPer1000: 0,
  lostPer1000: 0,
  latePer1000: 0,
  lateMeanUs: 1,
}

/** What can go wrong with a request. */
export type BucketFault = 'refused' | 'hangs' | 'lost' | 'late'

export interface BucketDeps {
  readonly schedule: Schedule
  readonly random: Random
  /** The number of entries per page of a listing. The default is 1,000. */
  readonly pageEntries?: number
  /** Called before a process's write or removal takes effect. `bytes` is null for a removal. */
  readonly changing?: (key: string, bytes: Uint8Array | null, by: Incarnation) => void
}

interface Outage {
  readonly fault: BucketFault
  readonly untilUs: number
  readonly affects: (incarnation: Incarnation) => boolean
}

/**
 * A simulated bucket that all processes share. Once a request is sent, cancelling it or killing the sending process
 * does not prevent it from taking effect.
 */
export class SimBucket {
  faults: BucketFaults = FAULTLESS_BUCKET
  readonly objects = new Map<string, Uint8Array>()
  /** The number of requests hit by each fault. */
  readonly counts: Record<BucketFault, number> = { refused: 0, hangs: 0, lost: 0, late: 0 }
  /** The time by which all requests that were sent so far have taken effect. */
  settledUs = 0
  private readonly deps: BucketDeps
  private readonly draw: Draw
  private readonly incarnation: Incarnation
  /** Whether listings are unordered, as in S3 Express. True for a third of the seeds. */
  private readonly isUnsorted: boolean
  private outages: readonly Outage[] = []

  constructor(deps: BucketDeps) {
    this.deps = deps
    this.draw = new Draw(deps.random)
    this.isUnsorted = deps.random.fork('listing order').uint32() % 3 === 0
    this.incarnation = deps.schedule.newIncarnation('bucket')
  }

  /** Returns the object store through which a process accesses this bucket. */
  store(incarnation: Incarnation): ObjectStore {
    const { schedule, pageEntries = 1_000, changing } = this.deps
    return new SimObjectStore({
      objects: this.objects,
      pageEntries,
      isUnsorted: this.isUnsorted,
      changing: (key, bytes) => changing?.(key, bytes, incarnation),
      later: (run) => void schedule.post(this.delayUs(), incarnation, run),
      send: (request, done) => this.send(incarnation, request, done),
    })
  }

  /** Injects a fault into every request for `forUs`, optionally only for some processes. */
  outage(fault: BucketFault, forUs: number, affects: Outage['affects'] = () => true): void {
    this.outages = [...this.outages, { fault, untilUs: this.deps.schedule.nowUs + forUs, affects }]
  }

  /** Stops injecting faults. Requests that are already hanging or delayed are not affected. */
  heal(): void {
    this.faults = FAULTLESS_BUCKET
    this.outages = []
  }

  private send<T>(incarnation: Incarnation, { key, execute }: BucketRequest<T>, done: ObjectDone<T>): void {
    const { schedule } = this.deps
    const fault = this.drawFault(incarnation)
    const respond = (result: T | IoError): void => {
      schedule.post(this.delayUs(), incarnation, () =>
        result instanceof IoError ? done(result, undefined as T) : done(null, result),
      )
    }
    if (fault !== null) this.counts[fault]++
    if (fault === 'refused') return respond(new IoError('EAGAIN', key, 'the bucket answers 503 SlowDown'))
    if (fault === 'hangs' && this.draw.chance(50)) return
    const breaks = fault === 'lost' || (fault === 'late' && this.draw.chance(50))
    if (breaks) respond(new IoError('EAGAIN', key, 'the connection to the bucket was reset'))
    const delayUs = fault === 'late' ? this.draw.around(this.faults.lateMeanUs) : this.delayUs()
    this.settledUs = Math.max(this.settledUs, schedule.nowUs + delayUs)
    schedule.post(delayUs, this.incarnation, () => {
      schedule.note(key)
      const result = execute()
      if (!breaks && fault !== 'hangs') respond(result)
    })
  }

  private drawFault(incarnation: Incarnation): BucketFault | null {
    const outage = this.outages.find(
      ({ untilUs, affects }) => this.deps.schedule.nowUs < untilUs && affects(incarnation),
    )
    if (outage !== undefined) return outage.fault
    const { refusedPer1000: refused, hangsPer1000: hangs, lostPer1000: lost, latePer1000: late } = this.faults
    const none = Math.max(0, 1_000 - refused - hangs - lost - late)
    const fault = this.draw.weighted({ none, refused, hangs, lost, late })
    return fault === 'none' ? null : fault
  }

  private delayUs(): number {
    return this.draw.around(this.faults.delayMeanUs)
  }
}
