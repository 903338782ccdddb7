import { getOrInsert, type Timer } from '@millrace/base'
import type { PartitionLog } from '@millrace/storage'
import type { LogDirectory } from '../directories/log-directory.ts'
import type { BrokerEnv } from '../env.ts'
import type { BrokerReplica } from '../replicas/replica.ts'
import { type ComparedRange, UNPOLLED_US, Verification, type VerificationDeps } from './verification.ts'

const MAX_PER_LOG = 8

export interface VerificationsDeps extends VerificationDeps {
  /** Called when all of a log was read in a pass that began at this time. */
  checked(directory: LogDirectory, log: PartitionLog, beganMs: number): void
}

/** Runs the requested scrubs, one per directory at a time, and keeps their results while they are polled. */
export class Verifications {
  private readonly env: BrokerEnv
  private readonly deps: VerificationsDeps
  private readonly byLog = new Map<PartitionLog, Map<string, Verification>>()
  /** The first verification of each queue is running. */
  private readonly queues = new Map<LogDirectory, Set<Verification>>()
  private sweep: Timer | null = null

  constructor(env: BrokerEnv, deps: VerificationsDeps) {
    this.env = env
    this.deps = deps
  }

  /** Returns the verification with this ID, and starts it if it is new. Returns null if the replica has too many. */
  poll(replica: BrokerReplica, id: string, range: ComparedRange): Verification | null {
    const { clock, timers } = this.env.world
    const own = getOrInsert(this.byLog, replica.log, () => new Map<string, Verification>())
    if (!own.has(id) && own.size >= MAX_PER_LOG) {
      const finished = [...own].find(([, { isDone }]) => isDone)
      if (finished === undefined) return null
      own.delete(finished[0])
    }
    const verification = getOrInsert(own, id, () => new Verification(this.env, this.deps, replica, range))
    verification.polledUs = clock.monotonicUs()
    this.sweep ??= timers.after(UNPOLLED_US, () => this.dropUnwanted())
    const queue = getOrInsert(this.queues, replica.directory, () => new Set<Verification>())
    if (!verification.isDone && !queue.has(verification) && queue.add(verification).size === 1)
      this.runFirst(replica.directory, queue)
    return verification
  }

  stop(): void {
    this.sweep?.cancel()
  }

  private runFirst(directory: LogDirectory, queue: Set<Verification>): void {
    const { clock, timers } = this.env.world
    const [first] = queue
    const beganMs = clock.wallMs()
    first?.run(() => {
      if (first.isDone) this.deps.checked(directory, first.log, beganMs)
      timers.after(0, () => {
        queue.delete(first)
        this.runFirst(directory, queue)
      })
    })
  }

  private dropUnwanted(): void {
    for (const [log, own] of this.byLog) {
      for (const [id, { isWanted }] of own) if (!isWanted) own.delete(id)
      if (own.size === 0) this.byLog.delete(log)
    }
    for (const queue of this.queues.values())
      for (const waiting of [...queue].slice(1)) if (!waiting.isWanted) queue.delete(waiting)
    this.sweep = this.byLog.size === 0 ? null : this.env.world.timers.after(UNPOLLED_US, () => this.dropUnwanted())
  }
}
