import { isDeepStrictEqual } from 'node:util'
import { ErrorCode, OFFSETS_TOPIC } from '@millrace/base'
import type { Random, Uuid } from '@millrace/base'
import { describe, expect, inject, test } from 'vitest'
import {
  avoidsLeadership,
  createControllerMachine,
  createImage,
  dueSuccessors,
  isReassigning,
  minInsyncReplicas,
  neededInSync,
  originalReplicas,
  sparedReplicas,
  targetReplicas,
  UNASSIGNED,
} from '../src/index.ts'
import type { BrokerImage, FollowedImage, PartitionImage, RegisterBroker } from '../src/index.ts'
import { met } from './divided.ts'
import { directory, Harness, plain } from './harness.ts'
import { SeededRandom } from '../../runtime/src/random.ts'

const STEPS = 600
const FIRST = Number(process.env['MILLRACE_SEED'] ?? 1)
/** Seeds that together reach the rare states which the final tests in this file check for. */
const VARIED = [1, 2]
const SEEDS = [...new Set([...VARIED, ...Array.from({ length: 2 * inject('depth') }, (_, at) => FIRST + at)])]

/** A small pool of topic names, so that names are reused. */
const NAMES = [OFFSETS_TOPIC, ...Array.from({ length: 11 }, (_, at) => `t${at}`)]

/**
 * A model of the brokers' data, which the controller cannot see: the number of acknowledged records in each broker's
 * directory.
 */
interface Log {
  acked: number
  readonly held: Map<string, number>
}

function describeLocation(partition: PartitionImage, brokerId: number): string {
  return `${brokerId}/${partition.directories[partition.replicas.indexOf(brokerId)]}`
}

/**
 * Drives a controller machine with random broker actions, operator actions and failures, and keeps a model of the data
 * that each replica holds.
 */
class World {
  readonly harness: Harness
  readonly random: Random
  readonly logs = new Map<string, Log>()
  readonly shadow = new Map<string, PartitionImage>()
  readonly directories = new Map<number, Uuid[]>()
  readonly modes = new Map<number, 'fsync' | 'pagecache'>()
  unclean = false
  begun = 0
  moves = 0
  /** The replicas that joined the ISR in this step by a proposal. */
  joined: readonly number[] = []
  /** The broker that reported in this step that its replica never had records, or -1 if no broker did. */
  reportedBlank = -1
  readonly restarts: (() => void)[] = []

  /** Whether brokers get demoted. Such a cluster is finalized, has racks, and heals faster. */
  readonly demotes: boolean
  spared = 0

  constructor(seed: number, { demotes }: { readonly demotes: boolean }) {
    this.demotes = demotes
    this.random = new SeededRandom(`${seed}`)
    const pagecache = this.chance(0.3)
    this.harness = new Harness({
      'min.insync.replicas': String(1 + this.random.below(2)),
      'default.replication.factor': '3',
    })
    this.harness.leadersHandOver = false
    for (let id = 1; id <= 5; id++) {
      this.directories.set(id, this.chance(0.6) ? [directory(id), directory(id, 1)] : [directory(id)])
      this.modes.set(id, pagecache || this.chance(0.1) ? 'pagecache' : 'fsync')
    }
  }

  chance(probability: number): boolean {
    return this.random.uint32() < probability * 0x1_0000_0000
  }

  pick<T>(items: readonly T[]): T | undefined {
    return items[this.random.below(Math.max(1, items.length))]
  }

  partitions(): PartitionImage[] {
    return [...this.harness.image.topics.values()].flatMap((topic) => topic.partitions)
  }

  log(partition: PartitionImage): Log {
    const key = nameOf(partition)
    let log = this.logs.get(key)
    if (log === undefined) {
      log = { acked: 0, held: new Map() }
      this.logs.set(key, log)
    }
    return log
  }

  step(): string {
    const actions: readonly [number, string, () => void][] = [
      [6, 'register', () => this.register()],
      [10, 'heartbeat', () => this.heartbeat()],
      [this.demotes ? 8 : 0, 'demote', () => this.demote()],
      [this.demotes ? 70 : 0, 'heal', () => this.heal()],
      [this.dueHandovers().length > 0 ? 10 : 0, 'hand over', () => this.handOver()],
      [3, 'fence', () => this.harness.fence(1 + this.random.below(5))],
      [1, 'fence some', () => this.fenceSome()],
      [3, 'create', () => this.create()],
      [1, 'delete', () => this.remove()],
      [1, 'grow', () => this.grow()],
      [12, 'write', () => this.write()],
      [12, 'isr', () => this.alterIsr()],
      [4, 'resign', () => this.resign()],
      [2, 'quarantine', () => this.quarantine()],
      [this.restarts.length > 0 ? 40 : 1, 'blank', () => this.blank()],
      [2, 'config', () => this.configure()],
      [1, 'elect', () => this.elect()],
      [4, 'reassign', () => this.reassign()],
      [1, 'cancel', () => this.cancel()],
      [1, 'balance', () => void this.harness.ask({ kind: 'balanceLeaders', brokers: [1 + this.random.below(5)] })],
      [1, 'ids', () => this.producerIds()],
      [
        0.3,
        'unregister',
        () => void this.harness.ask({ kind: 'unregisterBroker', brokerId: 1 + this.random.below(5) }),
      ],
    ]
    let left = (this.random.uint32() / 0x1_0000_0000) * actions.reduce((sum, [weight]) => sum + weight, 0)
    this.unclean = false
    this.joined = []
    this.reportedBlank = -1
    for (const [weight, name, run] of actions) {
      left -= weight
      if (left > 0) continue
      this.harness.changes = null
      run()
      return name
    }
    return 'nothing'
  }

  register(): void {
    const brokerId = 1 + this.random.below(5)
    const old = this.harness.image.brokers.get(brokerId)
    const clean = this.chance(0.3)
    const lost = this.chance(0.1)
    const more: Partial<RegisterBroker> = { flushMode: this.modes.get(brokerId) as 'fsync' }
    if (this.demotes) Object.assign(more, { rack: rackOf(brokerId) })
    if (clean && old !== undefined) Object.assign(more, { previousBrokerEpoch: old.epoch })
    if (lost) this.directories.set(brokerId, [directory(brokerId, this.random.below(3))])
    if (this.chance(0.1) && old !== undefined) Object.assign(more, { incarnationId: old.incarnationId })
    const restarts = more.incarnationId === undefined
    const damaged = restarts && !clean ? this.lose(brokerId, old?.flushMode ?? 'fsync') : []
    this.harness.register(brokerId, { directories: this.directories.get(brokerId) as Uuid[], damaged, ...more })
  }

  /**
   * Simulates the data that a broker's replicas may lose in an unclean restart. Returns the partitions whose loss the
   * broker would notice and report as damaged.
   */
  lose(brokerId: number, mode: 'fsync' | 'pagecache'): { topicId: Uuid; partition: number }[] {
    const damaged: { topicId: Uuid; partition: number }[] = []
    for (const partition of this.harness.image.partitionsOf(brokerId)) {
      const log = this.log(partition)
      const topicPartition = describeLocation(partition, brokerId)
      const held = log.held.get(topicPartition) ?? 0
      const reported = this.chance(0.05)
      if (reported) damaged.push(partition)
      if (reported || (mode === 'pagecache' && this.chance(0.5)))
        log.held.set(topicPartition, this.random.below(held + 1))
    }
    return damaged
  }

  heartbeat(): void {
    const brokerId = 1 + this.random.below(5)
    const offline = this.chance(0.1) ? [this.pick(this.directories.get(brokerId) as Uuid[]) as Uuid] : []
    this.harness.heartbeat(brokerId, {
      wantFence: this.chance(0.05),
      wantShutdown: this.chance(0.05),
      mayAwaitIsrReplacement: this.demotes && this.chance(0.8),
      offlineDirectories: offline,
      appliedIndex: this.chance(0.8) ? this.harness.index : 0,
    })
  }

  /** Brings a broker back or completes an ISR, because only a mostly healthy cluster can spare a replica. */
  heal(): void {
    const { harness } = this
    for (const [id, directories] of this.directories) {
      const broker = harness.image.brokers.get(id)
      if (broker === undefined || broker.shuttingDown || broker.offlineDirectories.length > 0)
        return void harness.register(id, { directories, rack: rackOf(id), flushMode: this.modes.get(id) as 'fsync' })
      if (broker.fenced) return void harness.heartbeat(id)
    }
    this.alterIsr(1)
  }

  dueHandovers(): (readonly [PartitionImage, successor: number])[] {
    const { image } = this.harness
    return this.partitions().flatMap((partition) => {
      const [successor] = dueSuccessors(image, partition, sparedReplicas(image, partition)) ?? []
      return successor === undefined ? [] : [[partition, successor] as const]
    })
  }

  handOver(): void {
    const due = this.pick(this.dueHandovers())
    if (due !== undefined) this.harness.handOver(...due)
  }

  demote(): void {
    const brokers = (): BrokerImage[] => [...this.harness.image.brokers.values()].filter(avoidsLeadership)
    const id = (this.chance(0.5) ? brokers()[0]?.id : undefined) ?? 1 + this.random.below(5)
    this.harness.demote([id], {
      stage: this.pick(['demoted', 'demoted', 'probation', 'readmitted'] as const) ?? 'demoted',
    })
    must(brokers().length <= 1, 'at most one machine is demoted')
  }

  fenceSome(): void {
    const ids = [1, 2, 3, 4, 5].filter(() => this.chance(0.4))
    const brokers = ids.map((brokerId) => ({ brokerId, brokerEpoch: this.harness.epoch(brokerId) }))
    this.harness.ask({ kind: 'fenceBrokers', brokers })
  }

  create(): void {
    const { image } = this.harness
    if (image.topics.size > 8) return
    const name = this.pick(NAMES.filter((candidate) => image.topicByName(candidate) === null)) as string
    const configs = this.chance(0.2) ? [{ name: 'min.insync.replicas', value: String(1 + this.random.below(3)) }] : []
    const [result] = this.harness.ask({
      kind: 'createTopics',
      validateOnly: this.chance(0.1),
      topics: [
        {
          name,
          partitions: 1 + this.random.below(4),
          replicationFactor: 1 + this.random.below(4),
          assignments: [],
          configs,
        },
      ],
    })
    must(
      [0, ErrorCode.INVALID_REPLICATION_FACTOR].includes(result?.error as number),
      'a topic is made or has too many replicas',
    )
    const found = [...image.configs({ kind: 'topic', name }).keys()].filter((key) => key !== 'cleanup.policy')
    must(
      image.topicByName(name) === null || found.length === configs.length,
      'a new topic has no settings of an earlier one',
    )
  }

  remove(): void {
    const topic = this.pick([...this.harness.image.topics.values()])
    if (topic !== undefined) this.harness.ask({ kind: 'deleteTopics', topics: [{ name: null, topicId: topic.id }] })
  }

  grow(): void {
    const topic = this.pick([...this.harness.image.topics.values()])
    if (topic === undefined || topic.partitions.length >= 8) return
    const [result] = this.harness.ask({
      kind: 'createPartitions',
      validateOnly: false,
      topics: [{ topic: topic.name, count: topic.partitions.length + 2, assignments: null }],
    })
    must(topic.name !== OFFSETS_TOPIC || result?.error !== 0, 'an internal topic keeps its number of partitions')
  }

  /** Simulates an acknowledged write to all in-sync replicas of each partition whose ISR is large enough. */
  write(): void {
    for (const partition of this.partitions()) {
      if (partition.leader === -1 || this.chance(0.5)) continue
      const log = this.log(partition)
      const enough = neededInSync(partition, minInsyncReplicas(this.harness.image, partition.topic))
      if (partition.isr.length < enough) continue
      log.acked++
      for (const member of partition.isr) log.held.set(describeLocation(partition, member), log.acked)
    }
  }

  /**
   * Makes a leader propose an ISR that adds caught-up followers and drops some members, sometimes with stale epochs.
   */
  alterIsr(share = 0.6): void {
    const partition = this.pick(this.partitions().filter(({ leader }) => leader !== -1))
    if (partition === undefined) return
    const log = this.log(partition)
    const isr = partition.replicas.filter((id) => {
      if (id === partition.leader) return true
      if (!this.chance(share)) return false
      return this.harness.image.brokers.has(id)
    })
    const stale = this.chance(0.1)
    const oldMember = this.chance(0.1)
    // A follower catches up with the leader's log before it is proposed for the ISR.
    const before = new Map(log.held)
    const led = log.held.get(describeLocation(partition, partition.leader)) ?? 0
    for (const id of isr) log.held.set(describeLocation(partition, id), led)
    const [answer] = this.harness.ask({
      kind: 'alterPartitions',
      brokerId: partition.leader,
      brokerEpoch: this.harness.epoch(partition.leader),
      items: [
        {
          topicId: partition.topicId,
          partition: partition.partition,
          requestId: 9,
          leaderEpoch: partition.leaderEpoch,
          partitionEpoch: partition.partitionEpoch - (stale ? 1 : 0),
          isr: isr.map((brokerId) => ({
            brokerId,
            brokerEpoch: this.harness.epoch(brokerId) - (oldMember ? 1 : 0),
          })),
        },
      ],
    })
    if (answer?.error !== ErrorCode.NONE) return restore(log.held, before)
    this.joined = isr
    if (answer.partitionEpoch !== partition.partitionEpoch)
      must(!stale && !oldMember, 'only a proposal with present epochs changes the ISR')
  }

  /** Makes a leader offer to resign in favor of random brokers, sometimes with a stale epoch. */
  resign(): void {
    const partition = this.pick(this.partitions().filter(({ leader, elr }) => leader !== -1 && elr.length > 0))
    if (partition === undefined) return
    const { topic, isr, elr, leader } = partition
    const resignsTo = [1, 2, 3, 4, 5, 6].filter((id) => id !== leader && this.chance(0.8))
    const stale = this.chance(0.1)
    const { topicId, leaderEpoch, partitionEpoch } = partition
    const item = { topicId, partition: partition.partition, requestId: 9, leaderEpoch, resignsTo }
    const members = isr.map((brokerId) => ({ brokerId, brokerEpoch: this.harness.epoch(brokerId) }))
    const items = [{ ...item, isr: members, partitionEpoch: partitionEpoch - (stale ? 1 : 0) }]
    this.harness.ask({ kind: 'alterPartitions', brokerId: leader, brokerEpoch: this.harness.epoch(leader), items })
    const now = this.harness.partition(topic, partition.partition)
    if (now.leader === leader) return
    must(!stale && elr.includes(now.leader), 'only a present offer counts, and only for the ELR')
  }

  /** Reassigns a partition to random brokers, including stopped or unknown ones, even during another reassignment. */
  reassign(): void {
    const partition = this.pick(this.partitions())
    if (partition === undefined) return
    const target = [...new Set(Array.from({ length: 1 + this.random.below(4) }, () => 1 + this.random.below(6)))]
    this.move(partition, target)
    const now = this.harness.image.partition(partition.topicId, partition.partition) as PartitionImage
    if (this.harness.records.length > 0)
      must(equal(targetReplicas(now), target), 'the reassignment has the requested target')
  }

  cancel(): void {
    const partition = this.pick(this.partitions().filter(isReassigning))
    if (partition !== undefined) this.move(partition, null)
  }

  move(partition: PartitionImage, replicas: readonly number[] | null): void {
    const [result] = this.harness.ask({
      kind: 'alterReassignments',
      partitions: [{ topic: partition.topic, partition: partition.partition, replicas }],
      mayChangeFactor: this.chance(0.8),
    })
    const { INVALID_REPLICA_ASSIGNMENT, INVALID_REPLICATION_FACTOR } = ErrorCode
    must(
      [0, INVALID_REPLICA_ASSIGNMENT, INVALID_REPLICATION_FACTOR].includes(result?.error as number),
      'a partition moves or cannot',
    )
  }

  quarantine(): void {
    const partition = this.pick(this.partitions())
    const brokerId = this.pick(partition?.replicas ?? [])
    if (partition === undefined || brokerId === undefined) return
    this.report(partition, brokerId, false)
    if (this.harness.image.brokers.has(brokerId)) this.log(partition).held.set(describeLocation(partition, brokerId), 0)
  }

  /**
   * Plays a scenario in which all brokers of an empty partition restart before they have created the partition's log.
   * Each call performs the next action of the scenario.
   */
  blank(): void {
    const next = this.restarts.shift()
    if (next !== undefined) return next()
    const chosen = this.pick(this.partitions().filter(({ replicas }) => replicas.length > 1))
    if (chosen === undefined) return
    const { topicId, partition: number, replicas } = chosen
    const register = (id: number) => (): void =>
      void this.harness.register(id, { directories: this.directories.get(id) as Uuid[] })
    const report = (id: number) => (): void => {
      const now = this.harness.image.partition(topicId, number)
      if (now === null || this.log(now).acked > 0) return
      this.report(this.chance(0.1) ? { ...now, partitionEpoch: now.partitionEpoch - 1 } : now, id, true)
    }
    this.restarts.push(...replicas.map(register), ...replicas.map(report))
  }

  report(partition: PartitionImage, brokerId: number, blank: boolean): void {
    if (blank) this.reportedBlank = brokerId
    const brokerEpoch = this.harness.epoch(brokerId)
    this.harness.ask({
      kind: 'quarantine',
      brokerId,
      brokerEpoch,
      partitions: [{ ...partition, blank, hasNotLed: false }],
    })
  }

  configure(): void {
    const settings = this.chance(0.5)
      ? { 'min.insync.replicas': String(1 + this.random.below(3)) }
      : { 'unclean.leader.election.enable': String(this.chance(0.3)) }
    const topic = this.pick([...this.harness.image.topics.values()])
    if (this.chance(0.5) || topic === undefined) this.harness.configure('broker', '', settings)
    else this.harness.configure('topic', topic.name, settings)
  }

  elect(): void {
    const election = this.chance(0.5) ? 'preferred' : 'unclean'
    this.unclean = election === 'unclean'
    this.harness.ask({ kind: 'electLeaders', election, partitions: null })
  }

  producerIds(): void {
    const brokerId = 1 + this.random.below(5)
    const before = this.harness.image.nextProducerId
    const { error, first, count } = this.harness.ask({
      kind: 'allocateProducerIds',
      brokerId,
      brokerEpoch: this.harness.epoch(brokerId),
    })
    if (error !== ErrorCode.NONE) return
    must(
      first === before && this.harness.image.nextProducerId === first + count,
      'blocks of producer ids follow each other',
    )
  }
}

function rackOf(brokerId: number): string {
  return brokerId <= 3 ? 'a' : 'b'
}

function must(condition: unknown, what: string): void {
  if (condition !== true) throw new Error(`broken: ${what}`)
}

function restore(held: Map<string, number>, before: ReadonlyMap<string, number>): void {
  held.clear()
  for (const [topicPartition, records] of before) held.set(topicPartition, records)
}

function equal(a: readonly number[], b: readonly number[]): boolean {
  return a.length === b.length && a.every((item, at) => item === b[at])
}

function nameOf({ topicId, partition }: { topicId: Uuid; partition: number }): string {
  return `${topicId}-${partition}`
}

/** Checks every partition after every step. */
function checkPartition(world: World, partition: PartitionImage): void {
  const { image } = world.harness
  const { replicas, isr, elr, leader, directories } = partition
  must(directories.length === replicas.length, 'every replica has a directory')
  must(new Set(isr).size === isr.length, 'the ISR has no broker twice')
  must(
    isr.every((id) => replicas.includes(id)),
    'only replicas are in sync',
  )
  must(
    elr.every((id) => replicas.includes(id) && !isr.includes(id)),
    'the eligible are replicas that are not in sync',
  )
  const { addingReplicas, removingReplicas } = partition
  must(replicas.length > 0 && new Set(replicas).size === replicas.length, 'there are replicas, and no broker twice')
  must(
    [...addingReplicas, ...removingReplicas].every((id) => replicas.includes(id)),
    'who comes or goes is a replica',
  )
  const abandoned = addingReplicas.filter((id) => removingReplicas.includes(id))
  must(abandoned.length <= 1, 'only one replica, which had to hand over, is both added and removed')
  must(originalReplicas(partition).length > 0 && targetReplicas(partition).length > 0, 'a move has two ends')
  must(
    !isReassigning(partition) ||
      partition.leaderRecovery === 'recovering' ||
      removingReplicas.includes(leader) ||
      !targetReplicas(partition).every((id) => isr.includes(id)),
    'a move ends when the target is in sync and the leader has handed over',
  )
  must((leader === -1) === (isr.length === 0), 'there is no leader exactly if the ISR is empty')
  must(leader === -1 || isr.includes(leader), 'the leader is in sync')
  for (const id of isr) {
    const broker = image.brokers.get(id)
    must(broker?.fenced === false && !broker.shuttingDown, `broker ${id} may be in sync`)
    must(broker?.directories.includes(directories[replicas.indexOf(id)] as Uuid), `the directory of ${id} is online`)
  }
  const enough = neededInSync(partition, minInsyncReplicas(image, partition.topic))
  must(isr.length < enough || elr.length === 0, 'the ELR is empty if the ISR is large enough')
}

/**
 * Checks that two leaders never share a leader epoch, that epochs never decrease, and that a cleanly elected leader has
 * all acknowledged records.
 */
function checkHistory(world: World, partition: PartitionImage): void {
  const key = nameOf(partition)
  const old = world.shadow.get(key)
  world.shadow.set(key, partition)
  const log = world.log(partition)
  if (old === undefined || isDeepStrictEqual(old, partition)) return
  const { leader, leaderEpoch } = partition
  must(partition.partitionEpoch === old.partitionEpoch + 1, 'the partition epoch rises by one')
  const moved = leader !== old.leader
  const removed = old.replicas.filter((id) => !partition.replicas.includes(id))
  if (isReassigning(old) && !isReassigning(partition)) world.moves++
  checkRemoval(world, partition, old, removed)
  must(
    leaderEpoch === old.leaderEpoch + (moved || removed.length > 0 ? 1 : 0),
    'the leader epoch rises exactly with the leader, and when a replica goes',
  )
  if (leader === -1 || !moved) return
  const held = log.held.get(describeLocation(partition, leader)) ?? 0
  const same = describeLocation(old, leader) === describeLocation(partition, leader)
  if (same && (old.isr.includes(leader) || old.elr.includes(leader) || world.joined.includes(leader))) {
    must(held === log.acked, `${key}: leader ${leader} holds ${held} of ${log.acked} acknowledged records`)
    return
  }
  const assigned = old.directories.filter((id) => id !== UNASSIGNED)
  const blank = log.acked === 0 && assigned.length < 2
  // Determine whether the controller treated the partition as empty. Normally the sign is that the new leader is not
  // marked as recovering. That mark is never set with a single replica. In that case, check whether the replica has no
  // directory or has just reported that it never had records.
  const isNew =
    old.replicas.length === 1
      ? assigned.length === 0 || world.reportedBlank === leader
      : blank || partition.leaderRecovery === 'recovered'
  if (isNew) {
    must(log.acked === 0, 'only a partition without records gets a leader from outside ISR and ELR')
    world.begun++
    return
  }
  must(mayLeadUncleanly(world, old, leader, same), 'an election outside ISR and ELR was allowed')
  must(partition.replicas.length === 1 || partition.leaderRecovery === 'recovering', 'it shows')
  log.acked = held
  for (const [topicPartition, records] of log.held) log.held.set(topicPartition, Math.min(records, held))
}

/** Checks that a demotion keeps the ISR floor, and that a demoted broker is elected only as a last resort. */
function checkDemotion(world: World, partition: PartitionImage, step: string): void {
  const { image } = world.harness
  const { isr, leader } = partition
  const old = world.shadow.get(nameOf(partition))
  const isAvoided = (id: number): boolean => avoidsLeadership(image.brokers.get(id))
  if (leader !== old?.leader) must(!isAvoided(leader) || isr.every(isAvoided), 'a healthy replica leads if it can')
  if (old === undefined || old.partitionEpoch === partition.partitionEpoch || isReassigning(old)) return
  const offered = step === 'demote' || step === 'hand over' ? old.isr : world.joined
  if (offered.every((id) => isr.includes(id))) return
  world.spared++
  const racks = (ids: readonly number[]): number => new Set(ids.map((id) => image.brokers.get(id)?.rack)).size
  must(isr.length >= Math.max(2, minInsyncReplicas(image, partition.topic)), 'the ISR keeps its floor')
  must(racks(isr) >= Math.min(2, racks(offered)), 'the ISR keeps two racks')
}

/** Drops removed replicas from the model. If they held records, checks that a complete replica remains. */
// oxlint-disable-next-line max-params -- a step of a partition.
function checkRemoval(world: World, partition: PartitionImage, old: PartitionImage, removed: readonly number[]): void {
  if (removed.length === 0) return
  const log = world.log(partition)
  const held = removed.some((id) => (log.held.get(describeLocation(old, id)) ?? 0) > 0)
  must([...partition.isr, ...partition.elr].length > 0 || !held, 'a replica with all records stays')
  must(partition.leader !== -1 || old.leader === -1, 'a reassignment leaves no partition without a leader')
  for (const id of removed) log.held.delete(describeLocation(old, id))
}

function mayLeadUncleanly(world: World, old: PartitionImage, leader: number, sameDirectory: boolean): boolean {
  if (world.unclean) return true
  if (!sameDirectory) return false
  const { image } = world.harness
  const name = 'unclean.leader.election.enable'
  const own = image.configs({ kind: 'topic', name: old.topic }).get(name)
  return old.lastKnownElr.includes(leader) || (own ?? image.configs({ kind: 'broker', name: '' }).get(name)) === 'true'
}

/** Checks that the changes which the image reports for a log entry are exactly the changes that the entry made. */
class Follower {
  readonly partitions = new Map<string, PartitionImage>()

  follow(world: World): void {
    const { changes } = world.harness
    if (changes === null) return
    for (const topic of changes.deletedTopics)
      for (const deleted of topic.partitions) this.partitions.delete(nameOf(deleted))
    for (const topic of changes.createdTopics)
      for (const created of topic.partitions) this.partitions.set(nameOf(created), created)
    for (const { topicId, partition } of changes.partitions) {
      const one = world.harness.image.partition(topicId, partition) as PartitionImage
      this.partitions.set(nameOf(one), one)
    }
  }

  check(image: FollowedImage): void {
    const all = [...image.topics.values()].flatMap((topic) => topic.partitions)
    must(
      this.partitions.size === all.length &&
        all.every((partition) => isDeepStrictEqual(this.partitions.get(nameOf(partition)), partition)),
      'the changes add up to the image',
    )
  }
}

function checkCopies({ harness }: World): void {
  const speculative = plain(harness.image)
  expect(plain(harness.committed)).toEqual(speculative)
  const loaded = createImage()
  expect(loaded.load(harness.index, harness.committed.snapshot()).all).toBe(true)
  expect(plain(loaded)).toEqual(speculative)
  expect(loaded.index).toBe(harness.index)
  const machine = createControllerMachine({ random: new SeededRandom('3'), properties: new Map() }, harness.committed)
  expect(plain(machine.image)).toEqual(speculative)
}

describe('a cluster with random requests and failures', () => {
  let begun = 0
  let moves = 0
  let spared = 0
  const runs = SEEDS.flatMap((seed) => [false, true].map((demotes) => [seed, demotes] as const))

  test.each(runs)('keeps its invariants and every acknowledged record (seed %i, demotions: %s)', (seed, demotes) => {
    const world = new World(seed, { demotes })
    const follower = new Follower()
    const trail: string[] = []
    expect(world.harness.image.clusterId).toBe('harness')
    try {
      for (let step = 0; step < STEPS; step++) {
        trail.push(world.step())
        follower.follow(world)
        for (const partition of world.partitions()) {
          checkPartition(world, partition)
          checkDemotion(world, partition, trail.at(-1) as string)
          checkHistory(world, partition)
        }
        if (step % 20 === 0) checkCopies(world)
        if (step % 20 === 0) follower.check(world.harness.committed)
      }
      if (!VARIED.includes(seed)) return
      begun += world.begun
      spared += world.spared
      moves += world.moves
    } catch (error) {
      throw new Error(`seed ${seed}, step ${trail.length}: ${trail.slice(-8).join(' ')}`, { cause: error })
    }
  })

  test('included split decisions, rule 1 with exceptions, and controllers that completed a decision', () => {
    expect(Object.entries(met).filter(([, count]) => count === 0)).toEqual([])
  })

  test('included ISRs that spared a demoted replica', () => {
    expect(spared).toBeGreaterThan(0)
  })

  test('included reassignments', () => {
    expect(moves).toBeGreaterThan((5 * VARIED.length) / 3)
  })

  test('included partitions that started because all their replicas were blank', () => {
    expect(begun).toBeGreaterThan(0)
  })
})
