import { balancerState } from '../../src/index.ts'
import type { BalancerChange, BalancerProgress, BalancerStatus, PartitionImage } from '../../src/index.ts'
import { Harness } from '../harness.ts'

export const DELAY_MS = 5_000
export const REPLACE_AFTER_MS = 30_000

/** A cluster with automatic balancing, in which the test controls the clock and when replicas catch up. */
export class BalancedCluster extends Harness {
  progress: BalancerProgress | null = null
  nowMs = 0
  /** All changes that the balancer has made. */
  readonly made: BalancerChange[] = []

  /** Creates one broker per entry of `racks`, with ids starting at 1. */
  constructor(racks: readonly (string | null)[], settings: Record<string, string> = {}) {
    super()
    for (const [at, rack] of racks.entries()) this.join(at + 1, rack)
    this.set({ enable: 'true', 'delay.ms': `${DELAY_MS}`, 'replace.after.ms': `${REPLACE_AFTER_MS}`, ...settings })
  }

  get all(): readonly PartitionImage[] {
    return [...this.image.topics.values()].flatMap(({ partitions }) => [...partitions])
  }

  get moving(): readonly PartitionImage[] {
    return this.all.filter(({ addingReplicas }) => addingReplicas.length > 0)
  }

  get status(): BalancerStatus {
    return balancerState(this.committed).status
  }

  set(settings: Record<string, string>): void {
    const named = Object.entries(settings).map(([name, value]) => [`auto.balance.${name}`, value] as const)
    const [outcome] = this.configure('broker', '', Object.fromEntries(named))
    if (outcome?.error !== 0) throw new Error(outcome?.message ?? 'not set')
  }

  join(id: number, rack: string | null = null): void {
    this.register(id, { rack })
    this.heartbeat(id)
  }

  /** Creates a topic, and lets the controller assign its replicas. */
  placed(name: string, partitions: number, replicationFactor: number): void {
    const topics = [{ name, partitions, replicationFactor, assignments: [], configs: [] }]
    this.ask({ kind: 'createTopics', validateOnly: false, topics })
  }

  replicasOn(id: number): number {
    return this.all.filter(({ replicas }) => replicas.includes(id)).length
  }

  /** Advances the clock by a second and runs one balancer step. */
  step(): readonly BalancerChange[] {
    this.nowMs += 1_000
    const { nowMs, progress } = this
    const request = { progress, nowMs, wallMs: nowMs, controller: 1 }
    const response = this.ask({ kind: 'balanceReplicas', ...request })
    this.progress = response.progress
    this.made.push(...response.changes)
    return response.changes
  }

  /** Runs the balancer for `seconds` without letting any replica catch up. */
  wait(seconds: number): void {
    for (let second = 0; second < seconds; second++) this.step()
  }

  /** Runs the balancer for `seconds`, letting all replicas catch up immediately. */
  run(seconds: number): void {
    for (let second = 0; second < seconds; second++) {
      this.step()
      for (const partition of this.all) this.catchUp(partition)
    }
  }

  /** Makes the leader add these replicas to the ISR, if their brokers are eligible. */
  catchUp(partition: PartitionImage, replicas = partition.replicas): void {
    const { topicId, leader, leaderEpoch, partitionEpoch } = partition
    const able = replicas.filter((id) => {
      const broker = this.image.brokers.get(id)
      return broker?.fenced === false && broker.fullDirectories.length === 0 && !partition.isr.includes(id)
    })
    if (leader === -1 || able.length === 0) return
    const isr = [...partition.isr, ...able].map((brokerId) => ({ brokerId, brokerEpoch: this.epoch(brokerId) }))
    const items = [{ topicId, partition: partition.partition, requestId: 1, leaderEpoch, partitionEpoch, isr }]
    this.ask({ kind: 'alterPartitions', brokerId: leader, brokerEpoch: this.epoch(leader), items })
  }
}
