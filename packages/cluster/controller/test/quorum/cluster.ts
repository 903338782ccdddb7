import {
  type Address,
  type Disk,
  type FatalCode,
  type Lane,
  type PeerStream,
  randomUuid,
  type Uuid,
} from '@millrace/base'
import { MemoryLogger, SeededRandom } from '@millrace/runtime'
import { Hello, PROTOCOL_VERSION } from '@millrace/rpc'
import { FAULTLESS, createNetwork, createSchedule, type SimNetwork } from '@millrace/sim-world'
import { helloOf as anyHello } from '../../../rpc/test/hello-of.ts'
import { createQuorum } from '../../src/quorum/quorum.ts'
import type { ChangeOutcome, Leadership, Quorum, QuorumConfig, VoterRequest } from '../../src/quorum/types.ts'
import { SimMachine } from '../sim-machine.ts'
import { VirtualScenario } from '../virtual-scenario.ts'
import { halves, secondStep } from './stepwise.ts'

const encoder = new TextEncoder()
const decoder = new TextDecoder()

export interface ClusterOptions {
  readonly nodes: number
  readonly electionTimeoutMs?: number
  readonly snapshotMaxBytes?: number
  /** The nodes that controller.quorum.voters lists; all by default. */
  readonly configured?: (node: number) => readonly number[]
  /** The nodes whose addresses are in controller.quorum.bootstrap.servers. */
  readonly bootstrap?: (node: number) => readonly number[]
  /** The controller list saved in a node's log directories. */
  readonly known?: (node: number) => QuorumConfig['known']
  /** A node's port in all nodes' settings. */
  readonly port?: (node: number) => number
  /** A node's host name in all nodes' settings. */
  readonly host?: (node: number) => string
  /** The host name that a node advertises, if it differs from the configured one. Both names reach the node. */
  readonly ownHost?: (node: number) => string
  readonly oldestReader?: (node: number) => number
  /** A stopped cluster whose machines these nodes reuse. */
  readonly after?: Cluster
}

/** Quorum members in virtual time, each on its own machine. Their replicated state is a list of strings. */
export class Cluster extends VirtualScenario {
  readonly network: SimNetwork
  readonly members = new Map<number, TestMember>()
  /** Extra nodes that duplicate the ID of another node. */
  readonly twins: TestMember[] = []
  /** Called at once when a node learns the id of its cluster. */
  onFormed: (id: number) => void = () => {}
  readonly #machines: Map<number, SimMachine>
  readonly #options: ClusterOptions
  readonly #random = new SeededRandom('quorum test')

  constructor(options: ClusterOptions) {
    const { after } = options
    super(after?.schedule ?? createSchedule(new SeededRandom('quorum test')), new MemoryLogger(100_000))
    this.#options = options
    this.network = after?.network ?? createNetwork({ schedule: this.schedule, random: this.#random }, FAULTLESS)
    this.#machines = after === undefined ? new Map<number, SimMachine>() : after.#machines
  }

  get ids(): readonly number[] {
    return Array.from({ length: this.#options.nodes }, (_, at) => at + 1)
  }

  start(...ids: readonly number[]): void {
    for (const id of ids.length > 0 ? ids : this.ids) this.members.set(id, this.#makeMember(id))
  }

  member(id: number): TestMember {
    const member = this.members.get(id)
    if (member === undefined) throw new Error(`node ${id} is not up`)
    return member
  }

  machine(id: number): SimMachine {
    let machine = this.#machines.get(id)
    if (machine === undefined) this.#machines.set(id, (machine = this.#newMachine()))
    return machine
  }

  /**
   * Starts a duplicate of a node on another machine, listening on and advertising `port`. Its disk is empty, but may
   * have the original's `directoryId`.
   */
  startTwin(id: number, port: number, directoryId?: Uuid): TestMember {
    const machine = this.#newMachine(directoryId)
    machine.port = port
    const twin = this.#makeMember(id, machine, `twin-${id}`)
    this.twins.push(twin)
    return twin
  }

  /** Asks the leader for a change of the voters. */
  async change(request: VoterRequest): Promise<ChangeOutcome> {
    const { machine, quorum } = await this.leads()
    return this.answer((answered) => machine.call(() => quorum.changeVoters(request, answered)))
  }

  /** Makes a node a voter. */
  add(id: number, timeoutMs = 10_000): Promise<ChangeOutcome> {
    const voter = { id, directoryId: this.machine(id).directoryId }
    return this.change({ kind: 'add', voter, timeoutMs, untilCommitted: true })
  }

  /** Stops a member gracefully, after it has transferred its leadership. */
  async stop(member: TestMember): Promise<void> {
    await this.answer((answered) => member.machine.call(() => member.quorum.stop(answered)))
    this.kill(member.id)
  }

  kill(id: number): void {
    this.member(id).machine.kill()
    this.members.delete(id)
  }

  /** Changes the port that a node listens on after its next restart. */
  move(id: number, port: number): void {
    this.machine(id).port = port
  }

  /** Replaces the node's disk by an empty one. */
  wipe(id: number): void {
    this.#machines.delete(id)
  }

  /** Cuts a node off from others, or connects it again. */
  connect(id: number, others: readonly number[], isConnected: boolean): void {
    const change = isConnected ? 'heal' : 'cut'
    for (const other of others) {
      this.network[change](this.#hostOf(id), this.#hostOf(other))
      this.network[change](this.#hostOf(other), this.#hostOf(id))
    }
  }

  withDisk<T>(id: number, use: (disk: Disk) => T): T {
    const incarnation = this.schedule.newIncarnation('test')
    try {
      return use(this.machine(id).storage.disk(incarnation))
    } finally {
      this.schedule.end(incarnation)
    }
  }

  async files(id: number, path: string): Promise<readonly string[]> {
    const incarnation = this.schedule.newIncarnation('test')
    const disk = this.machine(id).storage.disk(incarnation)
    const names = await this.answer<readonly string[]>((answered) =>
      disk.list(path, (_, entries) => answered(entries.map(({ name }) => name))),
    )
    this.schedule.end(incarnation)
    return names
  }

  get leader(): TestMember | null {
    const leaders = [...this.members.values()].filter((member) => member.leadership.kind === 'leader')
    return leaders.toSorted((a, b) => b.leadership.term - a.leadership.term)[0] ?? null
  }

  async leads(): Promise<TestMember> {
    await this.until(() => this.leader !== null, 'a leader')
    return this.leader as TestMember
  }

  /**
   * Proposes `text` until a leader accepts it, then waits for `members` (by default, all running members) to apply it.
   */
  async commit(text: string, members?: readonly TestMember[]): Promise<void> {
    await this.until(() => this.leader !== null && this.propose(this.leader, text) !== null, 'a taker')
    await this.until(
      () => (members ?? [...this.members.values()]).every((member) => member.applied.includes(text)),
      `${text} everywhere`,
    )
  }

  propose({ machine, quorum }: TestMember, text: string): ReturnType<Quorum['propose']> {
    return machine.call(() => quorum.propose(encoder.encode(text)))
  }

  protected describe(): string {
    const states = [...this.members.values()].map(
      (member) => `\n${member.id}: ${JSON.stringify(member.leadership)} ${JSON.stringify(member.quorum.status)}`,
    )
    return states.join('')
  }

  #newMachine(directoryId = randomUuid(this.#random)): SimMachine {
    const { schedule, network } = this
    return new SimMachine(directoryId, { schedule, network, random: this.#random.fork('disk') })
  }

  #hostOf(id: number): string {
    return this.#options.host?.(id) ?? `node-${id}`
  }

  #addressOf(id: number): Address {
    return { host: this.#hostOf(id), port: this.#options.port?.(id) ?? 9000 + id }
  }

  #makeMember(id: number, machine = this.machine(id), host = this.#hostOf(id)): TestMember {
    const addressOf = (node: number): Address => this.#addressOf(node)
    const ownHost = this.#options.ownHost?.(id) ?? host
    const config: QuorumConfig = {
      nodeId: id,
      directoryId: machine.directoryId,
      address: { host: ownHost, port: machine.port ?? addressOf(id).port },
      bootstrap: (this.#options.bootstrap?.(id) ?? []).map(addressOf),
      voters: (this.#options.configured?.(id) ?? this.ids).map((other) => ({ id: other, address: addressOf(other) })),
      known: this.#options.known?.(id) ?? [],
      oldestReader: () => this.#options.oldestReader?.(id) ?? 0,
      directory: '/quorum',
      clusterId: machine.clusterId,
      electionTimeoutMs: this.#options.electionTimeoutMs ?? 300,
      heartbeatMs: 40,
      snapshotMaxBytes: this.#options.snapshotMaxBytes ?? 1_000_000,
    }
    const log = this.log.child({ node: id, ...(host.startsWith('twin') && { twin: true }) })
    const member = new TestMember(machine, config, {
      process: { host: ownHost, random: this.#random.fork('process'), log },
      formed: () => this.onFormed(id),
    })
    // Simulate the second host name with a proxy process.
    if (ownHost !== host) {
      const incarnation = this.schedule.newIncarnation(host)
      machine.incarnation?.atEnd(() => this.schedule.end(incarnation))
      this.network.peers(host, incarnation).listen(addressOf(id), member.accept, () => {})
    }
    return member
  }
}

export function helloOf(nodeId: number, incarnationId: Uuid, more: Partial<Hello> = {}): Hello {
  return anyHello({ purpose: 'raft', nodeId, incarnationId, version: PROTOCOL_VERSION, ...more })
}

interface MemberDeps {
  readonly process: Parameters<SimMachine['start']>[0]
  readonly formed: () => void
}

/** One run of a quorum member, from start to stop. */
export class TestMember {
  readonly id: number
  readonly machine: SimMachine
  readonly quorum: Quorum
  readonly config: QuorumConfig
  applied: string[] = []
  appliedIndex = 0
  restores = 0
  leadership: Leadership = { kind: 'other', term: -1, leader: null }
  readonly notifications: Leadership[] = []
  fatal: { readonly code: FatalCode; readonly cause: unknown } | null = null

  constructor(machine: SimMachine, config: QuorumConfig, { process, formed }: MemberDeps) {
    this.id = config.nodeId
    this.machine = machine
    this.config = config
    const world = machine.start({ ...process, fatal: (code, cause) => (this.fatal = { code, cause }) })
    this.quorum = createQuorum(world, config, {
      clusterId: (clusterId) => {
        machine.clusterId = clusterId
        formed()
      },
      committed: (index, term, payload) => {
        this.#commit(index, term, payload)
        return 1
      },
      restore: (snapshot, index) =>
        secondStep(() => {
          this.restores++
          this.applied = JSON.parse(decoder.decode(snapshot)) as string[]
          this.appliedIndex = index
        }),
      takeSnapshot: () => halves(encoder.encode(JSON.stringify(this.applied))),
      leadership: (state) => {
        this.leadership = state
        this.notifications.push(state)
      },
    })
    world.peers.listen(config.address, this.accept, (error) => {
      if (error !== null) throw error
      this.quorum.start()
    })
  }

  readonly accept = (hello: Uint8Array, lane: Lane, stream: PeerStream): ReturnType<Quorum['accept']> =>
    this.quorum.accept(Hello.decode(hello), lane, stream)

  #commit(index: number, term: number, payload: Uint8Array): void {
    if (index <= this.appliedIndex)
      throw new Error(`node ${this.id} got entry ${index} after entry ${this.appliedIndex}`)
    if (this.leadership.kind === 'leader' && term > this.leadership.term)
      throw new Error('an entry of a later term than that of the leader')
    this.appliedIndex = index
    this.applied.push(decoder.decode(payload))
  }
}
