import { Draw } from '@millrace/base'
import { expect, inject, test } from 'vitest'
import { isLost } from '../../src/partitions/leader-lineage.ts'
import { directory, Harness } from '../harness.ts'
import { SeededRandom } from '../../../runtime/src/random.ts'

const FIRST = Number(process.env['MILLRACE_SEED'] ?? 1)
const SEEDS = Array.from({ length: 40 * inject('depth') }, (_, at) => FIRST + at)
const BROKERS = [1, 2, 3]

/** One partition whose brokers fail together, and come back in any order with older copies. */
class Outages {
  readonly cluster: Harness
  private readonly draw: Draw
  /** How many records each broker has, and the generation on its disk. */
  private readonly disks = new Map(BROKERS.map((id) => [id, { records: 0, generation: 0 }]))
  private now = 0

  constructor(draw: Draw) {
    this.draw = draw
    this.cluster = new Harness({ 'min.insync.replicas': String(draw.between(1, 2)) }).start(...BROKERS)
    this.cluster.topic('t', [BROKERS])
  }

  /** Simulates an outage and recovery. Returns the record counts of the final leader and of the best copy. */
  strike(): readonly [led: number, best: number] {
    const { cluster, draw } = this
    const writtenEpoch = cluster.partition('t').leaderEpoch
    for (const [id, disk] of this.disks) {
      this.reportGeneration(id)
      disk.records = draw.chance(40) ? 10 : draw.between(1, 9)
      if (disk.records < 10 && draw.chance(70)) disk.generation--
    }
    for (const id of this.shuffled()) cluster.fence(id)
    const running: number[] = []
    for (const id of this.shuffled()) {
      running.push(id)
      this.start(id)
      for (let left = draw.between(0, 3); left > 0; left--) this.disturb(draw.pick(running), writtenEpoch)
    }
    for (const id of [...BROKERS, ...BROKERS]) this.follow(id, writtenEpoch)
    const led = this.disk(cluster.partition('t').leader).records
    cluster.propose('t', BROKERS)
    return [led, Math.max(...BROKERS.map((id) => this.disk(id).records))]
  }

  private disturb(id: number, writtenEpoch: number): void {
    const actions = [() => this.start(id), () => this.reportGeneration(id), () => this.follow(id, writtenEpoch)]
    this.draw.pick(actions)()
    if (isLost(this.cluster.partition('t'), writtenEpoch)) throw new Error('acknowledged records were given up')
  }

  private start(id: number): void {
    this.cluster.register(id, { generations: [{ directoryId: directory(id), generation: this.disk(id).generation }] })
    this.cluster.heartbeat(id)
  }

  private reportGeneration(brokerId: number): void {
    const generation = (this.disk(brokerId).generation = this.now += 10)
    const generations = [{ directoryId: directory(brokerId), generation }]
    this.cluster.ask({ kind: 'reportGenerations', brokerId, brokerEpoch: this.cluster.epoch(brokerId), generations })
  }

  /**
   * Simulates a follower comparing its log with the leader's. If the leader has fewer records, the follower reports
   * that to the controller.
   */
  private follow(brokerId: number, writtenEpoch: number): void {
    const { topicId, leader, leaderEpoch } = this.cluster.partition('t')
    if (leader === -1) return
    const [from, to] = [this.disk(leader).records, this.disk(brokerId).records]
    const missing = from < to ? [{ topicId, partition: 0, leaderEpoch, from, to, writtenEpoch }] : []
    this.cluster.ask({ kind: 'replaceLeaders', brokerId, brokerEpoch: this.cluster.epoch(brokerId), missing })
  }

  private disk(id: number): { records: number; generation: number } {
    return this.disks.get(id) as { records: number; generation: number }
  }

  private shuffled(): readonly number[] {
    const left = [...BROKERS]
    return BROKERS.flatMap(() => left.splice(this.draw.between(0, left.length - 1), 1))
  }
}

test('the best copy leads in the end, after each of several restores', () => {
  for (const seed of SEEDS) {
    const outages = new Outages(new Draw(new SeededRandom(`${seed}`)))
    for (let outage = 0; outage < 3; outage++) {
      const [led, best] = outages.strike()
      expect({ seed, records: led }).toEqual({ seed, records: best })
      expect(outages.cluster.partition('t').staleLeaderEpoch).toBe(0)
    }
  }
})
