import type { BrokerReplica } from './replica.ts'

/** The replicas that have something to do at the end of this turn. */
export class PendingReplicas {
  private readonly schedule: () => void
  private produced: BrokerReplica[] = []
  private replicated: BrokerReplica[] = []
  private delayed = new Set<BrokerReplica>()
  private changed = new Set<BrokerReplica>()

  constructor(schedule: () => void) {
    this.schedule = schedule
  }

  /** Clients have produced batches to this leader. */
  addProduced(replica: BrokerReplica): void {
    this.produced.push(replica)
    this.schedule()
  }

  /** The disk does not keep up, so the batches of this leader wait until `resume`. */
  delay(replica: BrokerReplica): void {
    this.delayed.add(replica)
  }

  /** A disk has caught up. */
  resume(): void {
    const { delayed } = this
    this.delayed = new Set()
    for (const replica of delayed) replica.produced.resume()
  }

  /** This follower has received batches from its leader. */
  addReplicated(replica: BrokerReplica): void {
    this.replicated.push(replica)
    this.schedule()
  }

  /** The watermark, the log start or the leadership of the replica changed. */
  addChanged(replica: BrokerReplica): void {
    this.changed.add(replica)
    this.schedule()
  }

  /** Writes all batches of this turn, with one write for each partition. */
  write(): void {
    const { replicated, produced } = this
    if (replicated.length + produced.length === 0) return
    this.replicated = []
    this.produced = []
    for (const replica of replicated) replica.replicated.write()
    for (const replica of produced) replica.produced.write()
  }

  /** Notifies those who watch the replicas that changed. */
  notify(): void {
    if (this.changed.size === 0) return
    const { changed } = this
    this.changed = new Set()
    for (const replica of changed) replica.notify()
  }
}
