import { balancerState, levelOfFeature } from '../../src/index.ts'
import type { BalancerChange, BalancerProgress, BalancerStatus, PartitionImage } from '../../src/index.ts'
import { Harness } from '../harness.ts'

export const PROTOCOL = levelOfFeature('balancer')
export const DELAY_MS = 5_000
export const REPLACE_AFTER_MS = 30_000

/** A cluster with automatic balancing, whose time passes and whose replicas catch up when the test says so. */
export class BalancedCluster extends Harness {
  progress: BalancerProgress | null = null
  nowMs = 0
  /** All changes of the balancer. */
  readonly made: BalancerChange[] = []

  /** The brokers get the ids from 1 on. */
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

  join(id: number, rack: string | null = null, protocolVersion = PROTOCOL): void {
    this.register(id, { rack, protocolVersion })
    this.heartbeat(id)
  }

  /** Creates a topic that the controller places. */
  placed(name: string, partitions: number, replicationFactor: number): void {
    const topics = [{ name, partitions, replicationFactor, assignments: [], configs: [] }]
    this.ask({ kind: 'createTopics', validateOnly: false, topics })
  }

  replicasOn(id: number): number {
    return this.all.filter(({ replicas }) => replicas.includes(id)).length
  }

  /** One step, a second after the previous one. */
  step(): readonly BalancerChange[] {
    this.nowMs += 1_000
    const { nowMs, progress } = this
    const request = { progress, nowMs, wallMs: nowMs, controller: 1 }
    const response = this.ask({ kind: 'balanceReplicas', ...request })
    this.progress = response.progress
    this.made.push(...response.changes)
    return response.changes
  }

  /** Time passes, and nothing catches up. */
  wait(seconds: number): void {
    for (let second = 0; second < seconds; second++) this.step()
  }

  /** Time passes, and everything catches up at once. */
  run(seconds: number): void {
    for (let second = 0; second < seconds; second++) {
      this.step()
      for (const partition of this.all) this.catchUp(partition)
    }
  }

  /** The leader adds these replicas to the ISR, as far as their brokers can be in it. */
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
