import { randomUuid } from '@millrace/base'
import type { Address, Lane, PeerStream, Timer, Uuid, World } from '@millrace/base'
import { MemoryLogger, SeededRandom } from '@millrace/runtime'
import { createImage } from '@millrace/metadata'
import type { FollowedImage } from '@millrace/metadata'
import { CreateTopicsApi } from '@millrace/protocol'
import type { CreateTopicsResponse } from '@millrace/protocol'
import { BrokerFrame, ControllerFrame, Hello } from '@millrace/rpc'
import { decode, encodeToBytes } from '@millrace/codec'
import { createController } from '../src/index.ts'
import type { Controller, QuorumFactory } from '../src/index.ts'
import { FAULTLESS, createNetwork, createSchedule, type SimNetwork } from '@millrace/sim-world'
import { SimMachine } from './sim-machine.ts'
import { SimpleBroker } from './simple-broker.ts'
import { VirtualScenario } from './virtual-scenario.ts'

const IDS = [1, 2, 3] as const

/** The broker state that survives a restart. */
export interface Kept {
  readonly directoryId: Uuid
  clusterId: Uuid | null
  image: FollowedImage
}

class Machine extends SimMachine implements Kept {
  image = createImage()
}

/**
 * Three nodes in virtual time, each with a controller, a real quorum, and a simple broker that only follows the
 * metadata.
 */
export class Trio extends VirtualScenario {
  readonly nodes = new Map<number, Node>()
  private readonly network: SimNetwork
  private readonly machines = new Map<number, Machine>()
  private readonly random = new SeededRandom('trio')
  private readonly snapshotMaxBytes: number

  constructor(snapshotMaxBytes = 1_000_000) {
    super(createSchedule(new SeededRandom('trio')), new MemoryLogger(100_000))
    this.network = createNetwork({ schedule: this.schedule, random: this.random }, FAULTLESS)
    this.snapshotMaxBytes = snapshotMaxBytes
  }

  start(...ids: readonly number[]): void {
    for (const id of ids.length === 0 ? IDS : ids) {
      const machine = this.machine(id)
      const process = { host: `node-${id}`, random: this.random.fork('process'), log: this.log.child({ node: id }) }
      const world = machine.start(process)
      this.nodes.set(id, new Node({ id, world, kept: machine, snapshotMaxBytes: this.snapshotMaxBytes }))
    }
  }

  kill(id: number): void {
    this.machine(id).kill()
    this.nodes.delete(id)
  }

  /** Runs a function inside a node's simulated process. */
  ask(node: Node, run: () => void): void {
    this.machine(node.id).call(run)
  }

  node(id: number): Node {
    const node = this.nodes.get(id)
    if (node === undefined) throw new Error(`node ${id} is not up`)
    return node
  }

  get leader(): Node | undefined {
    return [...this.nodes.values()].find(({ controller }) => controller.active)
  }

  /** Whether every running node is unfenced and all have the same metadata. */
  get settled(): boolean {
    const nodes = [...this.nodes.values()]
    const index = this.leader?.controller.image.index
    return (
      this.leader !== undefined &&
      nodes.every((node) => node.image.index === index && node.image.brokers.get(node.id)?.fenced === false)
    )
  }

  protected describe(): string {
    return `${this.nodes.size} nodes`
  }

  private machine(id: number): Machine {
    let machine = this.machines.get(id)
    if (machine !== undefined) return machine
    const { schedule, network, random } = this
    machine = new Machine(randomUuid(random), { schedule, network, random: random.fork('disk') })
    this.machines.set(id, machine)
    return machine
  }
}

export interface NodeDeps {
  readonly id: number
  readonly world: World
  readonly kept: Kept
  readonly snapshotMaxBytes: number
  /** Replaces the real quorum. */
  readonly makeQuorum?: QuorumFactory
}

/** One process: the controller, and a broker that registers, follows the metadata and sends heartbeats. */
export class Node extends SimpleBroker {
  readonly controller: Controller
  mayShutDown = false
  wantShutdown = false
  registrations = 0
  readonly replies: {
    /** The topic of the request. */
    readonly topic: string
    readonly index: number
    readonly response: CreateTopicsResponse | number
  }[] = []
  /** Called with every message before it is handled. */
  heard: (frame: ControllerFrame) => void = () => {}
  private readonly world: World
  private readonly requested: string[] = []
  private readonly kept: Kept
  stream: PeerStream | null = null
  private target = 0
  private hint: number | null = null
  private beat: Timer | null = null

  constructor(deps: NodeDeps) {
    const { id, world, kept, snapshotMaxBytes, makeQuorum } = deps
    const { directoryId, image } = kept
    super({ id, incarnationId: randomUuid(world.random), directoryId, address: addressOf(id), image })
    this.world = world
    this.kept = kept
    this.controller = createController(
      world,
      {
        quorum: {
          nodeId: id,
          directoryId,
          address: addressOf(id),
          voters: IDS.map((voter) => ({ id: voter, address: addressOf(voter) })),
          directory: '/quorum',
          clusterId: kept.clusterId,
          electionTimeoutMs: 300,
          heartbeatMs: 40,
          snapshotMaxBytes,
        },
        properties: new Map([['min.insync.replicas', '2']]),
        sessionTimeoutMs: 3000,
        clusterFormed: (clusterId) => (kept.clusterId = clusterId),
      },
      makeQuorum,
    )
    world.peers.listen(
      addressOf(id),
      (hello, lane, stream) => this.controller.accept(Hello.decode(hello), lane, stream),
      (error) => {
        if (error !== null) throw error
        this.controller.start()
        this.dial()
      },
    )
  }

  send(frame: BrokerFrame): void {
    this.stream?.send(BrokerFrame.encode(frame))
  }

  createTopic(name: string, partitions: number, replicationFactor = 3): void {
    const topic = { name, numPartitions: partitions, replicationFactor, assignments: [], configs: [] }
    const body = encodeToBytes(CreateTopicsApi.request, 7, { topics: [topic], timeoutMs: 1000, validateOnly: false })
    const requestId = this.requested.push(name)
    this.send({ kind: 'forward', requestId, apiKey: 19, apiVersion: 7, clientId: '', principal: '', body })
  }

  private dial(): void {
    const to = this.hint ?? IDS[this.target++ % 3] ?? 1
    this.hint = null
    this.stream = this.world.peers.open(
      addressOf(to),
      'control' satisfies Lane,
      Hello.encode(this.hello({ clusterId: this.kept.clusterId ?? '' })),
      {
        opened: () => this.register(),
        frame: (bytes) => this.receive(ControllerFrame.decode(bytes)),
        drained: () => {},
        closed: () => {
          this.stream = null
          this.beat?.cancel()
          this.world.timers.after(20_000, () => this.dial())
        },
      },
    )
  }

  private receive(frame: ControllerFrame): void {
    this.heard(frame)
    this.follow(frame)
    switch (frame.kind) {
      case 'notLeader':
        this.hint = frame.leaderId === -1 ? null : frame.leaderId
        return
      case 'registered':
        this.registrations++
        return this.heartbeat()
      case 'heartbeatReply':
        this.mayShutDown ||= frame.mayShutDown
        return
      case 'forwardReply':
        this.replies.push({
          topic: this.requested[frame.requestId - 1] as string,
          index: frame.index,
          response: frame.error === 0 ? decode(CreateTopicsApi.response, 7, frame.body) : frame.error,
        })
    }
  }

  private heartbeat(): void {
    this.sendHeartbeat({ wantShutdown: this.wantShutdown })
    this.beat = this.world.timers.after(30_000, () => this.heartbeat())
  }
}

function addressOf(id: number): Address {
  return { host: `node-${id}`, port: 9000 + id }
}
