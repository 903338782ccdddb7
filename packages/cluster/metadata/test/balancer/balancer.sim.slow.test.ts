import { Draw, overrideLimits } from '@millrace/base'
import { expect, type ExpectStatic, inject, test } from 'vitest'
import { SeededRandom } from '../../../runtime/src/random.ts'
import {
  balancerState,
  isCordoned,
  isReassigning,
  moveKey,
  type PartitionImage,
  targetReplicas,
} from '../../src/index.ts'
import { BalancedCluster, DELAY_MS, REPLACE_AFTER_MS } from './balanced-cluster.ts'
import { directory } from '../harness.ts'

const FIRST = Number(process.env['MILLRACE_SEED'] ?? 1)
const SEEDS = Array.from({ length: 20 * inject('depth') }, (_, at) => FIRST + at)
const MAX_BROKERS = 9

const nameOf = ({ topic, partition }: Pick<PartitionImage, 'topic' | 'partition'>): string => `${topic}-${partition}`
const isCancellation = (reason: string): boolean => reason.startsWith('the move was cancelled')

/** Random events in a cluster, with a model of what the balancer may do in each step. */
class Scene {
  readonly cluster: BalancedCluster
  private readonly draw: Draw
  private readonly expect: ExpectStatic
  private readonly racks: readonly (string | null)[]
  private readonly maxMoves: number
  private readonly downSinceMs = new Map<number, number>()
  /** The partitions that the operator is reassigning. */
  private readonly manual = new Set<string>()
  private isEnabled = true
  private excluded = ''
  private topics = 0

  constructor(draw: Draw, expectOfTest: ExpectStatic) {
    this.expect = expectOfTest
    this.draw = draw
    const names = draw.pick([[null], ['a', 'b'], ['a', 'b', 'c'], ['a', 'b', 'c', 'd']])
    this.racks = Array.from({ length: MAX_BROKERS + 1 }, (_, at) => names[at % names.length] ?? null)
    this.maxMoves = draw.between(1, 6)
    this.cluster = new BalancedCluster(this.racks.slice(0, draw.between(3, 7)), { 'max.moves': `${this.maxMoves}` })
    this.create()
  }

  event(): void {
    const { cluster, draw } = this
    const id = draw.between(1, MAX_BROKERS)
    const isUp = this.isUp(id)
    const weights = { nothing: 60, start: 10, stop: 4, unregister: 1, cordon: 2, fill: 2, create: 1, remove: 1 }
    const kind = draw.weighted({ ...weights, reassign: 2, failover: 1, toggle: 1, exclude: 3, delay: 2 })
    if (kind === 'start' && !isUp) this.start(id)
    if (kind === 'stop' && isUp) this.stop(id)
    if (kind === 'unregister' && !isUp) cluster.ask({ kind: 'unregisterBroker', brokerId: id })
    if (kind === 'cordon') cluster.configure('broker', `${id}`, { 'cordoned.log.dirs': draw.chance(30) ? '*' : null })
    if (kind === 'fill' && isUp) cluster.heartbeat(id, { fullDirectories: draw.chance(30) ? [directory(id)] : [] })
    if (kind === 'create') this.create()
    if (kind === 'remove' && this.topics > 1) this.remove(`t${draw.between(1, this.topics - 1)}`)
    if (kind === 'reassign') this.reassign()
    if (kind === 'failover') cluster.progress = null
    if (kind === 'toggle') this.enable(!this.isEnabled || draw.chance(50))
    if (kind === 'exclude') this.exclude(draw.pick(['', ...cluster.moving.map(({ topic }) => topic)]))
    if (kind === 'delay') cluster.set({ 'delay.ms': `${draw.pick([0, DELAY_MS, 2 * REPLACE_AFTER_MS])}` })
    for (const entry of cluster.all) cluster.catchUp(entry, draw.subset(entry.replicas, 30))
  }

  /** Lets the balancer make a step, and checks each of its changes. */
  step(): number {
    const { cluster } = this
    const before = new Map(cluster.all.map((entry) => [nameOf(entry), entry]))
    for (const name of this.manual)
      if (before.get(name)?.addingReplicas.length === 0 && before.get(name)?.removingReplicas.length === 0)
        this.manual.delete(name)
    const down = this.downWithReplicas()
    const changes = cluster.step()
    for (const change of changes) {
      const [old, now] = [
        before.get(nameOf(change)) as PartitionImage,
        cluster.partition(change.topic, change.partition),
      ]
      this.expect(this.manual).not.toContain(nameOf(change))
      this.expect(targetReplicas(now)).toHaveLength(targetReplicas(old).length)
      this.expect(now.leader).not.toBe(-1)
      // Only a completed move, whose replicas are all in sync, may remove a complete replica.
      if (now.isr.length < now.replicas.length)
        this.expect(now.replicas).toEqual(expect.arrayContaining([...old.isr, ...old.elr]))
      if (!isCancellation(change.reason)) this.checkStart(old, now, down)
    }
    const changed = cluster.all.filter((entry) => entry.partitionEpoch !== before.get(nameOf(entry))?.partitionEpoch)
    this.expect(changed.map(nameOf).toSorted()).toEqual(changes.map(nameOf).toSorted())
    // Check the limit on concurrent moves only when a move starts. At other times the limit may be exceeded, because an
    // idle move resumes as soon as its partition's leader returns.
    const hasStarted = changes.some(
      ({ from, to, reason }) => !isCancellation(reason) && to.some((id) => !from.includes(id)),
    )
    const copying = changed.filter(
      (entry) => this.isCopying(entry) && !this.isCopying(before.get(nameOf(entry)) as PartitionImage),
    )
    if (hasStarted && copying.length > 0) this.expect(this.ownCopies()).toBeLessThanOrEqual(this.maxMoves)
    this.checkGivenUp()
    return changes.length
  }

  /** Ends all faults, and returns the brokers. */
  repair(): readonly number[] {
    const { cluster } = this
    const ids = new Set([...cluster.image.brokers.keys(), ...cluster.all.flatMap(({ replicas }) => replicas)])
    for (const id of ids) {
      if (!this.isUp(id)) this.start(id)
      cluster.heartbeat(id)
      cluster.configure('broker', `${id}`, { 'cordoned.log.dirs': null })
    }
    cluster.ask({ kind: 'electLeaders', election: 'unclean', partitions: null })
    for (const partition of cluster.all) cluster.catchUp(partition)
    this.enable(true)
    this.exclude('')
    cluster.set({ 'delay.ms': `${DELAY_MS}` })
    cluster.progress = null
    return [...ids]
  }

  stop(id: number): void {
    this.cluster.fence(id)
    this.downSinceMs.set(id, this.cluster.nowMs)
  }

  /** Counts the pairs of replicas that share a rack. */
  crowding(replicas: readonly number[]): number {
    const racks = replicas.map((id) => this.racks[id - 1] ?? id)
    return racks.flatMap((rack, at) => racks.slice(0, at).filter((other) => other === rack)).length
  }

  /** Runs until the balancer has been idle for a while, and fails if that never happens. */
  settle(): void {
    const { cluster } = this
    for (let quiet = 0, steps = 0; quiet < 40; steps++) {
      this.expect(steps).toBeLessThan(3_000)
      const isResting = this.step() === 0 && ['balanced', 'blocked'].includes(cluster.status.state)
      quiet = isResting ? quiet + 1 : 0
      for (const partition of cluster.all) cluster.catchUp(partition)
    }
    // Only a broker that is down may keep a move from completing.
    const canEnd = (partition: PartitionImage): boolean =>
      partition.leader !== -1 && targetReplicas(partition).every((id) => this.isUp(id))
    this.expect(cluster.all.filter((partition) => isReassigning(partition) && canEnd(partition))).toEqual([])
  }

  /** Adds a broker, and returns while the first moves to it are still in progress. */
  grow(): number {
    const id = MAX_BROKERS + 1
    this.start(id)
    for (let steps = 0; steps < 30 && this.cluster.moving.length === 0; steps++) this.step()
    return id
  }

  private checkStart(old: PartitionImage, now: PartitionImage, down: readonly number[]): void {
    const { image, nowMs } = this.cluster
    const [from, to] = [targetReplicas(old), targetReplicas(now)]
    const isLost = (id: number): boolean => nowMs - (this.downSinceMs.get(id) ?? nowMs) >= REPLACE_AFTER_MS
    const left = from.filter((id) => !to.includes(id))
    this.expect(this.isEnabled).toBe(true)
    this.expect(now.topic).not.toBe(this.excluded)
    this.expect(down.length).toBeLessThanOrEqual(2)
    for (const id of to.filter((broker) => !from.includes(broker)))
      this.expect([this.isUp(id), isCordoned(image, id), image.brokers.get(id)?.fullDirectories]).toEqual([
        true,
        false,
        [],
      ])
    if (left.some((id) => !image.brokers.has(id))) return
    this.expect(this.crowding(to)).toBeLessThanOrEqual(this.crowding(from))
    this.expect(left.filter((id) => isCordoned(image, id))).toEqual([])
    if (left.length > 0 && left.every(isLost)) return
    this.expect([old.isr.length, this.manual.size, down.filter((id) => !isLost(id))]).toEqual([from.length, 0, []])
  }

  private ownCopies(): number {
    const { moves } = balancerState(this.cluster.committed)
    return this.cluster.all.filter((partition) => moves.has(moveKey(partition)) && this.isCopying(partition)).length
  }

  private isCopying({ leader, addingReplicas, isr }: PartitionImage): boolean {
    return leader !== -1 && addingReplicas.some((id) => !isr.includes(id) && this.isUp(id))
  }

  /** Checks that no move is waiting for a new replica that is unwanted or will never catch up. */
  private checkGivenUp(): void {
    const { cluster } = this
    const { moves } = balancerState(cluster.committed)
    const lost = new Set(Array.from(cluster.committed.table('balancerLostBroker').keys(), Number))
    const futile = cluster.all.filter(({ topic, leader, addingReplicas, isr, elr }) => {
      const behind = addingReplicas.filter((id) => !isr.includes(id) && !elr.includes(id))
      return leader !== -1 && behind.some((id) => !this.isEnabled || topic === this.excluded || lost.has(id))
    })
    this.expect(futile.filter((partition) => moves.has(moveKey(partition))).map(nameOf)).toEqual([])
  }

  private downWithReplicas(): readonly number[] {
    const { cluster } = this
    return [...cluster.image.brokers.keys()].filter((id) => !this.isUp(id) && cluster.replicasOn(id) > 0)
  }

  private isUp(id: number): boolean {
    return this.cluster.image.brokers.get(id)?.fenced === false
  }

  private start(id: number): void {
    this.cluster.join(id, this.racks[id - 1])
    this.downSinceMs.delete(id)
  }

  private enable(isEnabled: boolean): void {
    this.isEnabled = isEnabled
    this.cluster.set({ enable: `${isEnabled}` })
  }

  private exclude(topic: string): void {
    this.excluded = topic
    this.cluster.set({ 'excluded.topics': topic })
  }

  private create(): void {
    this.cluster.placed(`t${this.topics++}`, this.draw.between(3, 12), this.draw.between(1, 3))
  }

  private remove(name: string): void {
    const topic = this.cluster.image.topicByName(name)
    if (topic === null) return
    for (const entry of topic.partitions) this.manual.delete(nameOf(entry))
    this.cluster.ask({ kind: 'deleteTopics', topics: [{ name: null, topicId: topic.id }] })
  }

  private reassign(): void {
    const { cluster, draw } = this
    const one = draw.pick(cluster.all)
    const target = draw.subset([...cluster.image.brokers.keys()], 40).slice(0, 3)
    if (target.join() === targetReplicas(one).join()) return
    if (cluster.reassign(one.topic, target, { partition: one.partition }) === 0) this.manual.add(nameOf(one))
  }
}

/** Checks that no single move would improve the assignment. */
function expectEven(scene: Scene, brokers: readonly number[]): void {
  const { cluster } = scene
  const { all } = cluster
  const replicas = new Map(brokers.map((id) => [id, cluster.replicasOn(id)]))
  const leaders = new Map(brokers.map((id) => [id, all.filter((partition) => partition.replicas[0] === id).length]))
  const surplus = (counts: Map<number, number>, from: number, to: number): number =>
    (counts.get(from) ?? 0) - (counts.get(to) ?? 0)
  const better = all.flatMap((partition) =>
    partition.replicas.flatMap((from) =>
      brokers
        .filter((to) => {
          if (partition.replicas.includes(to)) return from === partition.replicas[0] && surplus(leaders, from, to) > 1
          const change =
            scene.crowding(partition.replicas.map((id) => (id === from ? to : id))) - scene.crowding(partition.replicas)
          return change < 0 || (change === 0 && surplus(replicas, from, to) > 1)
        })
        .map((to) => `${nameOf(partition)} from ${from} to ${to}`),
    ),
  )
  expect(better).toEqual([])
}

test.each(SEEDS)('seed %i: the balancer keeps its rules under faults, and then ends with an even cluster', (seed) => {
  const draw = new Draw(new SeededRandom(`balancer/${seed}`))
  using _ = overrideLimits({ balancerPartitions: draw.pick([5, 1000]) })
  const scene = new Scene(draw, expect)
  for (let at = 0; at < 200; at++) {
    scene.event()
    scene.step()
  }
  const brokers = scene.repair()
  scene.settle()
  expectEven(scene, brokers)

  const lost = draw.pick(brokers)
  const heirs = draw.chance(50) ? [...brokers, scene.grow()] : brokers
  scene.stop(lost)
  scene.settle()
  const canLeave = (replicas: readonly number[]): boolean =>
    replicas.length > 1 &&
    heirs.some(
      (to) =>
        !replicas.includes(to) &&
        scene.crowding(replicas.map((id) => (id === lost ? to : id))) <= scene.crowding(replicas),
    )
  expect(
    scene.cluster.all.filter(
      (partition) => targetReplicas(partition).includes(lost) && canLeave(targetReplicas(partition)),
    ),
  ).toEqual([])
})
