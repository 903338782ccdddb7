import { ErrorCode, randomUuid } from '@millrace/base'
import type { Random } from '@millrace/base'
import { createImage } from '@millrace/metadata'
import { type KillableWorld, killableWorld, SeededRandom } from '@millrace/runtime'
import { describe, expect, inject, test } from 'vitest'
import { type Kept, Node } from '../trio.ts'
import { FAULTLESS, createNetwork, type Incarnation, testWorld, VirtualTime } from '@millrace/sim-world'
import { fingerprint, Member, SharedLog } from './shared-log.ts'

const SEEDS = inject('depth')
const FIRST = Number(process.env['MILLRACE_SEED'] ?? 1)
const STEPS = 250
const IDS = [1, 2, 3]

/**
 * Controllers and brokers in virtual time, with a simulated log that keeps Raft's guarantees, and with random faults.
 */
class Simulation {
  readonly time = new VirtualTime({ startMs: 1000 })
  readonly random: Random
  readonly network
  readonly log: SharedLog
  readonly nodes = new Map<number, Node>()
  private readonly kept = new Map<number, Kept>()
  private readonly processes = new Map<number, KillableWorld>()
  private readonly incarnations = new Map<number, Incarnation>()
  private readonly epochs = new Map<number, { incarnation: string; epoch: number }>()
  private topics = 0
  /**
   * The topics whose creation failed with NOT_CONTROLLER. This error promises that nothing was applied, so a broker
   * would retry the request with the next controller.
   */
  private readonly returned = new Set<string>()

  constructor(seed: number) {
    this.random = new SeededRandom(`controllers ${seed}`)
    this.network = createNetwork(
      { schedule: this.time.schedule, random: this.random.fork('network') },
      { ...FAULTLESS, delayMinUs: 50, delayMeanUs: 1500 },
    )
    this.log = new SharedLog(this.time, this.random.fork('log'))
    for (const id of IDS)
      this.kept.set(id, { directoryId: randomUuid(this.random), clusterId: null, image: createImage() })
    for (const id of IDS) this.start(id)
    this.time.pass(5)
    this.log.elect(1)
    this.time.pass(500)
    for (const id of IDS) this.time.turn(() => this.create(id))
    this.time.pass(100)
  }

  start(id: number): void {
    const name = `node-${id}`
    const random = this.random.fork(`${name} ${this.time.nowUs}`)
    const incarnation = this.time.schedule.newIncarnation(name)
    this.incarnations.set(id, incarnation)
    const base = testWorld({ random, peers: this.network.peers(name, incarnation) }, this.time)
    const kept = this.kept.get(id) as Kept
    // A broker may restart with its metadata or without it.
    if (this.random.below(2) === 0) kept.image = createImage()
    const makeQuorum = (_world: unknown, _config: unknown, listener: ConstructorParameters<typeof Member>[2]): Member =>
      new Member(this.log, id, listener)
    this.time.turn(() => {
      const process = killableWorld(base)
      this.processes.set(id, process)
      const node = new Node({ id, world: process.world, kept, snapshotMaxBytes: 1, makeQuorum })
      node.heard = (frame) => {
        if (frame.kind === 'registered') this.checkEpoch(node, frame.brokerEpoch)
      }
      this.nodes.set(id, node)
    })
  }

  kill(id: number): void {
    const node = this.nodes.get(id)
    if (node === undefined) return
    this.processes.get(id)?.die()
    const member = this.log.members.get(id)
    if (member !== undefined) member.dead = true
    this.time.schedule.end(this.incarnations.get(id) as Incarnation)
    this.nodes.delete(id)
  }

  step(): string {
    const id = IDS[this.random.below(3)] as number
    const other = IDS[this.random.below(3)] as number
    const actions: readonly [string, () => void][] = [
      ['kill', () => this.nodes.size > 1 && this.kill(id)],
      ['start', () => !this.nodes.has(id) && this.start(id)],
      ['start', () => !this.nodes.has(id) && this.start(id)],
      ['elect', () => this.log.elect(id)],
      ['break', () => this.network.breakStreams(`node-${id}`, `node-${other}`)],
      ['cut', () => this.cut(`node-${id}`, `node-${other}`)],
      ['heal', () => this.network.healAll()],
      ['heal', () => this.network.healAll()],
      ['create', () => this.create(id)],
      ['create', () => this.create(id)],
      ['hand over', () => this.handOver(id, other)],
      ['hand over', () => this.handOver(id, other)],
      ['propose', () => this.propose(id)],
      ['propose', () => this.propose(id)],
      ['propose', () => this.propose(id)],
      ['wait', () => this.time.pass(this.random.below(5) === 0 ? 4000 : 400)],
      ['sleep', () => this.random.below(6) === 0 && this.time.sleep(20_000)],
    ]
    const [name, run] = actions[this.random.below(actions.length)] as [string, () => void]
    this.time.turn(run)
    this.time.pass(this.random.below(300))
    if (this.log.leader?.dead === true && this.random.below(3) > 0) this.log.elect(this.someoneAlive())
    this.check()
    return `${name}${id}`
  }

  private cut(one: string, other: string): void {
    this.network.cut(one, other)
    this.network.cut(other, one)
  }

  someoneAlive(): number {
    const ids = [...this.nodes.keys()]
    return ids[this.random.below(ids.length)] as number
  }

  create(id: number): void {
    if (this.log.reference.topics.size < 30)
      this.nodes.get(id)?.createTopic(`t${this.topics++}`, 1 + this.random.below(4), 1 + this.random.below(3))
  }

  /** Elects another controller while requests are still in flight. */
  private handOver(asking: number, next: number): void {
    for (let requests = 0; requests < 3; requests++) this.create(asking)
    this.time.after(this.random.below(10_000), () => this.log.elect(next))
  }

  /** Makes a broker propose a random ISR for a partition that it believes it leads. */
  propose(id: number): void {
    const node = this.nodes.get(id)
    if (node === undefined) return
    const led = [...node.image.partitionsOf(id)].filter(({ leader }) => leader === id)
    const partition = led[this.random.below(Math.max(1, led.length))]
    if (partition === undefined) return
    const members = partition.replicas.filter((replica) => replica === id || this.random.below(2) === 0)
    const { topicId, leaderEpoch, partitionEpoch } = partition
    const isr = members.map((brokerId) => ({ brokerId, brokerEpoch: node.image.brokers.get(brokerId)?.epoch ?? -1 }))
    const items = [
      {
        topicId,
        partition: partition.partition,
        requestId: 1,
        leaderEpoch,
        partitionEpoch,
        isr,
        resignsTo: [],
        successor: null,
      },
    ]
    node.send({ kind: 'alterPartitions', brokerEpoch: node.epoch, items })
  }

  /** Checks that broker epochs are unique and rise. */
  private checkEpoch(node: Node, epoch: number): void {
    const last = this.epochs.get(node.id)
    if (last?.incarnation === node.incarnationId) must(epoch === last.epoch, 'an incarnation keeps its epoch')
    else must(epoch > (last?.epoch ?? 0), 'a new incarnation has a higher epoch')
    this.epochs.set(node.id, { incarnation: node.incarnationId, epoch })
  }

  /**
   * Checks that every node holds only committed metadata, and that each change reported in a response is in the log at
   * the index that the response names.
   */
  check(): void {
    for (const node of this.nodes.values()) {
      must(this.log.states.get(node.image.index) === fingerprint(node.image), `node ${node.id} follows the log`)
      const { image } = node.controller
      must(
        this.log.states.get(image.index) === fingerprint(image as Node['image']),
        `controller ${node.id} follows the log`,
      )
      for (const { topic, index, response } of node.replies.splice(0)) {
        if (response === ErrorCode.NOT_CONTROLLER) this.returned.add(topic)
        if (typeof response === 'number') continue
        for (const { errorCode, topicId } of response.topics)
          must(
            errorCode !== 0 || this.log.createdAt.get(topicId) === index,
            'a response is committed at the returned index',
          )
      }
    }
  }

  /** Ends all faults. Within seconds all brokers must be unfenced, and every partition must have a leader. */
  settle(): void {
    this.network.healAll()
    for (const id of IDS) if (!this.nodes.has(id)) this.start(id)
    this.time.pass(500)
    if (this.log.leader === null || this.log.leader.dead) this.log.elect(2)
    this.time.pass(15_000)
    this.check()
    for (const topic of this.returned)
      must(!this.log.createdNames.has(topic), `nobody carries out the returned creation of ${topic}`)
    const { reference } = this.log
    for (const node of this.nodes.values()) {
      must(node.image.index === reference.index, `node ${node.id} has everything`)
      const broker = reference.brokers.get(node.id)
      must(broker?.fenced === false && broker.epoch === node.epoch, `broker ${node.id} serves`)
    }
    for (const topic of reference.topics.values())
      for (const { leader, partition } of topic.partitions) must(leader !== -1, `${topic.name}-${partition} is led`)
    must(
      [...this.nodes.values()].filter(({ controller }) => controller.active).length === 1,
      'there is one active controller',
    )
  }

  /** Checks that a killed node loses all its leaderships immediately in an otherwise healthy cluster. */
  failFast(): void {
    const victim = IDS.find((id) => id !== this.log.leader?.id) as number
    this.kill(victim)
    this.time.pass(60)
    const { reference } = this.log
    must(reference.brokers.get(victim)?.fenced, 'a dead broker is fenced at once')
    must(
      [...reference.partitionsOf(victim)].every(({ leader }) => leader !== victim),
      'a dead broker leads nothing',
    )
  }
}

function must(condition: unknown, what: string): void {
  if (condition !== true) throw new Error(`check failed: ${what}`)
}

describe('controllers with random requests and faults', () => {
  test.each(Array.from({ length: SEEDS }, (_, at) => FIRST + at))(
    'expose only committed state, and eventually settle (seed %i)',
    (seed) => {
      const simulation = new Simulation(seed)
      const trail: string[] = []
      try {
        for (let step = 0; step < STEPS; step++) trail.push(simulation.step())
        simulation.settle()
        simulation.failFast()
      } catch (error) {
        throw new Error(`seed ${seed}, step ${trail.length}: ${trail.slice(-12).join(' ')}`, { cause: error })
      }
      expect(simulation.log.committed.length).toBeGreaterThan(STEPS / 10)
    },
  )
})
