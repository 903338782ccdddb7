import { LIMITS, type Timer, type Uuid } from '@millrace/base'
import { type ClusterImage, type PartitionImage, topicIncarnation } from '@millrace/metadata'
import type { LogDirectories } from '../directories/log-directories.ts'
import type { FoundLog } from '../directories/log-directory.ts'
import type { BrokerEnv } from '../env.ts'
import type { Peers } from './peers.ts'
import { scrubKey } from './scrub-checkpoint.ts'
import { UNPOLLED_US } from './verification.ts'

const POLL_US = 500_000
/** Each log asks its peers at least once in this many polls, because they give up a check that nobody asks for. */
const POLLS_PER_ROUND = UNPOLLED_US / POLL_US / 3

export interface RetiredLogsDeps {
  readonly image: ClusterImage
  readonly directories: LogDirectories
  readonly peers: Peers
}

/**
 * Keeps the log of a replica that a reassignment has removed, until a remaining replica is known to be intact. The
 * remaining replicas can repair themselves from it meanwhile. After a restart, such a log moves to `stray/`.
 */
export class RetiredLogs {
  private readonly env: BrokerEnv
  private readonly deps: RetiredLogsDeps
  private readonly logs = new Map<string, { readonly found: FoundLog; readonly seekIntact: () => void }>()
  private timer: Timer | null = null

  constructor(env: BrokerEnv, deps: RetiredLogsDeps) {
    this.env = env
    this.deps = deps
  }

  get size(): number {
    return this.logs.size
  }

  find(id: { readonly topicId: Uuid; readonly partition: number }): FoundLog | undefined {
    return this.logs.get(scrubKey(id))?.found
  }

  /** Deletes the log of a removed replica as soon as that is safe. `last` is the partition before the removal. */
  retire(found: FoundLog, last: PartitionImage): void {
    const { log } = found
    const { topic, partition } = log
    // A new replica has just been copied batch by batch. That proves the copy intact, and its source too.
    const isProved = [this.env.config.nodeId, ...this.deps.peers.inSync(log)].some((id) =>
      last.addingReplicas.includes(id),
    )
    if (isProved || log.sizeBytes === 0 || this.isDeleted(found)) return this.deps.directories.delete(found)
    this.logs.set(scrubKey(log), { found, seekIntact: this.deps.peers.intactSearch(log, () => this.delete(found)) })
    this.env.partitionLogger.info({ topic, partition }, 'the removed log is kept until a remaining replica is verified')
    this.timer ??= this.env.world.timers.after(0, () => this.poll())
  }

  /** Frees the directory names that new logs may need. Call this before a metadata change reaches the replicas. */
  imageChanged(): void {
    for (const [key, { found }] of this.logs) {
      const { topicId, partition } = found.log
      if (this.isDeleted(found)) this.delete(found)
      else if (this.deps.image.partition(topicId, partition)?.replicas.includes(this.env.config.nodeId) === true) {
        this.logs.delete(key)
        this.deps.directories.setAside(found)
      }
    }
  }

  stop(): void {
    this.timer?.cancel()
    this.logs.clear()
  }

  private isDeleted({ log }: FoundLog): boolean {
    const { image } = this.deps
    return !image.topics.has(log.topicId) || log.incarnation < topicIncarnation(image, log.topicId)
  }

  private delete(found: FoundLog): void {
    if (this.find(found.log) !== found) return
    this.logs.delete(scrubKey(found.log))
    this.deps.directories.delete(found)
  }

  /** The logs take turns, so that removing many replicas does not flood their peers. */
  private poll(): void {
    const count = Math.max(LIMITS.replicasPerTurn, Math.ceil(this.logs.size / POLLS_PER_ROUND))
    for (const [key, retired] of [...this.logs].slice(0, count)) {
      this.logs.delete(key)
      this.logs.set(key, retired)
      retired.seekIntact()
    }
    this.timer = this.logs.size === 0 ? null : this.env.world.timers.after(POLL_US, () => this.poll())
  }
}
