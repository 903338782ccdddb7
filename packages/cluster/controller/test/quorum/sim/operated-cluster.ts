import { randomUuid } from '@millrace/base'
import { MemoryLogger, SeededRandom } from '@millrace/runtime'
import { createNetwork, createSchedule, type DiskCopy, type SimNetwork, type SimSchedule } from '@millrace/sim-world'
import type { VoterAddress } from '../../../src/quorum/types.ts'
import { SimMachine } from '../../sim-machine.ts'
import { PORT, SimNode, type SimHooks } from './sim-node.ts'

const STEP_US = 20_000
/** A new entry is proposed once per this many simulation steps. */
const STEPS_PER_ENTRY = 5
const CALM = {
  delayMinUs: 100,
  delayMeanUs: 800,
  breakPer10k: 0,
  retransmitPer10k: 0,
  retransmitMeanUs: 0,
  deliverAfterBreakPercent: 0,
}

/**
 * Simulates an operator who randomly stops, starts, moves and replaces nodes, in virtual time. The cluster has grown,
 * but the settings list only its initial nodes.
 *
 * It checks that there is only one cluster ID, that committed entries are never lost, and that there is a leader once
 * all nodes are running. The operator replaces a disk or starts a duplicate node only when the cluster is able to
 * detect it; see `replaceDisk` and `startSecond`.
 */
export class OperatedCluster {
  readonly schedule: SimSchedule
  readonly network: SimNetwork
  readonly log = new MemoryLogger(400)
  /** How often each operation was done. */
  readonly counts = new Map<string, number>()
  /** The committed texts, by index. */
  readonly committed = new Map<number, string>()
  readonly #random: SeededRandom
  readonly #ids: readonly number[]
  readonly #first: readonly number[]
  readonly #machines = new Map<number, SimMachine>()
  /** The host name of each node, as listed in all nodes' settings. */
  readonly #hosts = new Map<number, string>()
  readonly #nodes = new Map<number, SimNode>()
  /** An extra node that duplicates the ID of another node. */
  #second: SimNode | null = null
  /** The disk that has been temporarily removed from a node. */
  #missing: { readonly id: number; readonly disk: SimMachine } | null = null
  readonly #clusterIds = new Set<string>()
  /** A backup of the first node from before the cluster grew. */
  #backup: { readonly machine: SimMachine; readonly copy: DiskCopy | null } | null = null
  #names = 0
  #isWriting = true
  #steps = 0

  constructor(seed: number) {
    this.#random = new SeededRandom(`operated cluster ${seed}`)
    this.schedule = createSchedule(this.#random.fork('schedule'))
    this.network = createNetwork({ schedule: this.schedule, random: this.#random.fork('network') }, CALM)
    this.#ids = [1, 2, 3, 4, 5].slice(0, 3 + 2 * this.#random.below(2))
    this.#first = this.#ids.slice(0, 1 + this.#random.below(3))
  }

  /** Creates the cluster and lets it grow. */
  begin(): void {
    for (const id of this.#ids) this.#replaceMachine(id)
    for (const id of this.#first) this.#start(id)
    this.#until('a leader', () => this.#leader !== null)
    this.#backup = { machine: this.#machine(1), copy: this.#machine(1).storage.copy() }
    for (const id of this.#ids) if (!this.#first.includes(id)) this.#start(id)
    this.#until('all votes', () => this.#isWhole)
  }

  /** Performs a random operation, then lets the cluster run for a while. */
  operate(): void {
    const operations = {
      kill: () => this.#kill(this.#any()),
      start: () => this.#ids.filter((id) => !this.#nodes.has(id)).forEach((id) => this.#start(id)),
      move: () => this.#move([this.#any()]),
      moveAll: () => this.#move(this.#ids),
      replaceDisk: () => this.#replaceDisk(this.#any()),
      loseFolder: () => this.#loseDirectory(this.#any()),
      restore: () => this.#restore(),
      startSecond: () => this.#startSecond(this.#any()),
      stopSecond: () => this.#stopSecond(),
    }
    const names = Object.keys(operations) as (keyof typeof operations)[]
    const name = names[this.#random.below(names.length)] as keyof typeof operations
    // Propose an entry first, so that one is in flight during the operation.
    this.#write()
    if (operations[name]() !== false) this.counts.set(name, (this.counts.get(name) ?? 0) + 1)
    this.#run(100_000 + this.#random.below(6_000_000))
  }

  /**
   * Repairs all faults and starts every node with the current settings. All nodes must then be voters and have every
   * committed entry.
   */
  end(): void {
    this.#stopSecond()
    this.#returnDirectory()
    for (const id of this.#ids) this.#kill(id)
    for (const id of this.#ids) this.#start(id)
    this.#until('all votes', () => this.#isWhole)
    this.#isWriting = false
    const hasAll = ({ state }: SimNode): boolean => state.count === this.committed.size
    this.#until('all entries on all nodes', () => [...this.#nodes.values()].every(hasAll))
  }

  // The operator's actions. Each returns false if it is not possible right now.

  #start(id: number): void {
    this.#nodes.set(id, this.#newNode(id, this.#machine(id), this.#hosts.get(id) as string))
  }

  #kill(id: number): boolean {
    const node = this.#nodes.get(id)
    node?.kill(false)
    this.#nodes.delete(id)
    return node !== undefined
  }

  /** Moves nodes to new addresses and updates all settings. Nodes that are already running keep their old settings. */
  #move(ids: readonly number[]): void {
    for (const id of ids) this.#kill(id)
    for (const id of ids) this.#hosts.set(id, this.#newHost(id))
    for (const id of ids) this.#start(id)
  }

  /**
   * Replaces a node's disk, but only while all other nodes are running. This ensures that a majority keeps its data. It
   * also lets the peers contact the empty node, which could otherwise create a new cluster if its settings list only
   * itself.
   */
  #replaceDisk(id: number): boolean {
    if (!this.#isWhole) return false
    this.#kill(id)
    this.#replaceMachine(id)
    this.#start(id)
    this.#until('the node with the new disk', () => this.#machine(id).clusterId !== null)
    return true
  }

  /** Restores node 1 from its backup, and starts it once the other nodes have a leader. */
  #restore(): boolean {
    const copy = this.#backup?.machine === this.#machine(1) ? this.#backup.copy : null
    if (copy === null || !this.#isWhole) return false
    this.#kill(1)
    const before = this.committed.size
    this.#until('entries without the first node', () => this.committed.size > before + 3)
    copy.restore()
    this.#start(1)
    this.#until('the restored node', () => (this.#nodes.get(1) as SimNode).state.count > before + 3)
    return true
  }

  /**
   * Temporarily empties a node's metadata log directory. Its other directories still have the cluster ID and the
   * controller addresses.
   */
  #loseDirectory(id: number): boolean {
    if (this.#missing !== null) return this.#returnDirectory()
    if (!this.#isWhole) return false
    this.#kill(id)
    this.#missing = { id, disk: this.#machine(id) }
    this.#replaceMachine(id)
    this.#machine(id).clusterId = this.#missing.disk.clusterId
    this.#start(id)
    return true
  }

  #returnDirectory(): boolean {
    if (this.#missing === null) return false
    const { id, disk } = this.#missing
    this.#missing = null
    this.#kill(id)
    this.#machines.set(id, disk)
    this.#start(id)
    return true
  }

  /**
   * Starts a duplicate node with copied settings and an empty disk, and checks that the original node keeps its vote.
   * Does nothing unless all nodes are running, because the duplicate can be detected only while the original responds.
   */
  #startSecond(id: number): boolean {
    if (!this.#isWhole) return false
    const votes = (): string => JSON.stringify(this.#leader?.quorum.status.voters.map(({ directoryId }) => directoryId))
    const before = votes()
    this.#second = this.#newNode(id, this.#newMachine(), this.#newHost(id))
    this.#run(6_000_000)
    if (votes() !== before) throw new Error(`a second node ${id} took the vote of the first: ${this.#describe()}`)
    return true
  }

  #stopSecond(): boolean {
    const second = this.#second
    second?.kill(false)
    this.#second = null
    return second !== null
  }

  // The machines.

  #any(): number {
    return this.#ids[this.#random.below(this.#ids.length)] as number
  }

  #machine(id: number): SimMachine {
    return this.#machines.get(id) as SimMachine
  }

  #newMachine(): SimMachine {
    const name = `machine ${this.#names++}`
    const { schedule, network } = this
    const random = this.#random.fork(name)
    return new SimMachine(randomUuid(this.#random.fork(`${name} ids`)), { schedule, network, random })
  }

  #newHost(id: number): string {
    return `node-${id}-${this.#names++}`
  }

  #replaceMachine(id: number): void {
    this.#machines.set(id, this.#newMachine())
    if (!this.#hosts.has(id)) this.#hosts.set(id, this.#newHost(id))
  }

  #addresses(ids: readonly number[]): readonly VoterAddress[] {
    return ids.map((id) => ({ id, address: { host: this.#hosts.get(id) as string, port: PORT } }))
  }

  #newNode(id: number, machine: SimMachine, host: string): SimNode {
    return new SimNode(id, {
      machine,
      host,
      hooks: this.#hooks,
      log: this.log,
      random: this.#random.fork(`process ${this.#names++}`),
      configured: this.#addresses(this.#first),
      known: machine.clusterId === null ? [] : this.#addresses(this.#ids),
      snapshotMaxBytes: 2000 / STEPS_PER_ENTRY,
    })
  }

  readonly #hooks: SimHooks = {
    committed: (node, index, _term, text) => {
      const known = this.committed.get(index) ?? text
      if (known !== text) throw new Error(`entry ${index} is ${known}, but ${text} at node ${node.id}`)
      this.committed.set(index, text)
    },
    restored: () => {},
    leadership: () => {},
    sent: () => {},
  }

  #write(): void {
    if (this.#isWriting) this.#leader?.propose(`text ${this.#names++}`)
  }

  // Advancing time.

  #run(us: number): void {
    for (const endUs = this.schedule.nowUs + us; this.schedule.nowUs < endUs;) {
      const next = this.schedule.nowUs + STEP_US
      while (this.schedule.step(next));
      this.schedule.pass(next)
      if (this.#steps++ % STEPS_PER_ENTRY === 0) this.#write()
      this.#check()
    }
  }

  #until(what: string, condition: () => boolean): void {
    for (let left = 3000; !condition(); left--) {
      if (left === 0) throw new Error(`still waiting for ${what}: ${this.#describe()}`)
      this.#run(STEP_US)
      this.#addObserver()
    }
  }

  /** Checks that there is only one cluster, and that no node has stopped itself. */
  #check(): void {
    const nodes = [...this.#nodes.values(), ...(this.#second === null ? [] : [this.#second])]
    for (const { id, quorum, fatal } of nodes) {
      if (fatal !== null) throw new Error(`node ${id} stopped itself: ${String(fatal.cause)}`)
      if (quorum.clusterId !== null) this.#clusterIds.add(quorum.clusterId)
    }
    if (this.#clusterIds.size > 1) throw new Error(`there are several clusters: ${this.#describe()}`)
  }

  get #leader(): SimNode | null {
    return [...this.#nodes.values()].find(({ leadership }) => leadership.kind === 'leader') ?? null
  }

  /** Whether all nodes are running voters that follow the leader, and no duplicate node exists. */
  get #isWhole(): boolean {
    const { voters = [], learners = [] } = this.#leader?.quorum.status ?? {}
    const isVoter = ({ id, quorum }: SimNode): boolean => {
      const own = quorum.status.voters.find((voter) => voter.id === id)
      return (
        own !== undefined &&
        quorum.status.leader !== null &&
        voters.some(({ directoryId }) => directoryId === own.directoryId)
      )
    }
    return (
      this.#second === null &&
      this.#missing === null &&
      this.#nodes.size === this.#ids.length &&
      voters.length === this.#ids.length &&
      learners.length === 0 &&
      [...this.#nodes.values()].every(isVoter)
    )
  }

  /** Promotes an observer, which the settings do not list, to voter. */
  #addObserver(): void {
    const [voter] = this.#leader?.quorum.status.learners ?? []
    if (voter === undefined) return
    this.#leader?.change({ kind: 'add', voter, timeoutMs: 1000, untilCommitted: true }, () => {})
  }

  #describe(): string {
    const nodes = [...this.#nodes.values()].map((node) => `\n${node.id}: ${JSON.stringify(node.quorum.status)}`)
    const lines = this.log.lines.slice(-60).map(({ fields, event }) => `\n  ${event} ${JSON.stringify(fields)}`)
    return `${[...this.counts].join(' ')}${nodes.join('')}${lines.join('')}`
  }
}
