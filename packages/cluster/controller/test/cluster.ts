import type { PeerHandler, PeerStream } from '@millrace/base'
import { MemoryLogger } from '@millrace/runtime'
import { createImage } from '@millrace/metadata'
import type { PartitionImage } from '@millrace/metadata'
import { CreateTopicsApi } from '@millrace/protocol'
import type { Api } from '@millrace/protocol'
import { BrokerFrame, ControllerFrame, type Hello } from '@millrace/rpc'
import { decode, encodeToBytes } from '@millrace/codec'
import { createController } from '../src/index.ts'
import type { Controller } from '../src/index.ts'
import { FakeQuorum } from './fake-quorum.ts'
import { testWorld, VirtualTime } from '@millrace/sim-world'
import { Dials } from './dials.ts'
import { type Received, type Sent, SimpleBroker } from './simple-broker.ts'

/** A controller with a fake quorum, and brokers that exchange messages with it. */
export class Cluster {
  readonly time = new VirtualTime({ startMs: 1000 })
  readonly dials = new Dials(this.time)
  readonly log = new MemoryLogger()
  readonly controller: Controller
  readonly formed: string[] = []
  quorum!: FakeQuorum

  constructor(properties: Record<string, string> = {}) {
    this.controller = createController(
      { ...testWorld({ peers: this.dials }, this.time), log: this.log },
      {
        quorum: {
          nodeId: 100,
          directoryId: 'AAAAAAAAAAAAAAAAAAAAAQ',
          address: { host: 'c', port: 9 },
          voters: [{ id: 100, address: { host: 'c', port: 9 } }],
          directory: '/none',
          clusterId: null,
          electionTimeoutMs: 1000,
          heartbeatMs: 100,
          snapshotMaxBytes: 1,
        },
        properties: new Map(Object.entries(properties)),
        sessionTimeoutMs: 9000,
        clusterFormed: (id) => this.formed.push(id),
      },
      (_world, _config, listener) => {
        this.quorum = new FakeQuorum(this.time, listener)
        return this.quorum
      },
    )
    this.controller.start()
  }

  /** Creates an active controller with registered and unfenced brokers. */
  static led(
    ids: readonly number[] = [],
    properties: Record<string, string> = {},
  ): { cluster: Cluster; brokers: FakeBroker[] } {
    const cluster = new Cluster(properties)
    cluster.quorum.lead()
    cluster.time.pass(10)
    const brokers = ids.map((id) => cluster.broker(id))
    for (const broker of brokers) {
      broker.join()
      broker.heartbeat()
    }
    return { cluster, brokers }
  }

  broker(id: number): FakeBroker {
    return new FakeBroker(this, id)
  }

  partition(topic: string, partition = 0): PartitionImage {
    return this.controller.image.topicByName(topic)?.partitions[partition] as PartitionImage
  }
}

let incarnations = 0

/** A broker that sends only what the test tells it to. */
export class FakeBroker extends SimpleBroker {
  readonly frames: ControllerFrame[] = []
  closed: string | null = null
  /** While true, messages are held in the connection, as on a slow network. */
  stalled = false
  /** Whether this broker makes the handovers that the controller requests. */
  handsOver = true
  private readonly cluster: Cluster
  private handler: PeerHandler | null = null
  private queue: Uint8Array[] = []
  private stream: PeerStream | null = null

  constructor(cluster: Cluster, id: number, incarnationId = uuidOf(++incarnations)) {
    const address = { host: `b${id}`, port: 9000 }
    super({ id, incarnationId, directoryId: uuidOf(1000 + id), address, image: createImage() })
    this.cluster = cluster
  }

  override hello(more: Partial<Hello> = {}): Hello {
    return super.hello({ clusterId: 'the-cluster', ...more })
  }

  /** Connects to the controller. Returns the reason if the connection is refused. */
  open(more: Partial<Hello> = {}): string | null {
    this.closed = null
    this.queue = []
    const stream: PeerStream = {
      send: (frame) => {
        if (this.stream !== stream) return false
        this.queue.push(frame.slice())
        if (!this.stalled) this.cluster.time.after(100, () => this.deliver())
        return true
      },
      sendParts: (parts) => stream.send(Buffer.concat(parts)),
      get queuedBytes() {
        return queued()
      },
      close: (reason) => {
        const { handler } = this
        this.cluster.time.after(200, () => {
          if (this.stream !== stream) return
          this.deliver()
          this.stream = null
          this.closed = reason
          handler?.closed('local', reason)
        })
      },
    }
    const queued = (): number => this.queue.reduce((sum, frame) => sum + frame.length, 0)
    this.stream = stream
    let refused: string | null = null
    this.cluster.time.turn(() => {
      const answer = this.cluster.controller.accept(this.hello(more), 'control', stream)
      if ('refused' in answer) refused = answer.refused
      else this.handler = answer.handler
    })
    return refused
  }

  /** Delivers the waiting messages. */
  flow(): void {
    this.stalled = false
    this.deliver()
    this.cluster.time.turn(() => this.handler?.drained())
  }

  /** Breaks the connection and notifies the controller. */
  break(): void {
    const { handler } = this
    this.stream = null
    this.handler = null
    this.queue = []
    this.cluster.time.turn(() => handler?.closed('broken', 'connection reset'))
  }

  send(frame: BrokerFrame): void {
    const bytes = BrokerFrame.encode(frame)
    this.cluster.time.turn(() => this.handler?.frame(bytes))
  }

  raw(bytes: Uint8Array): void {
    this.cluster.time.turn(() => this.handler?.frame(bytes))
  }

  /** Connects, registers and waits for the response. */
  join(more: Partial<Sent<'register'>> = {}): this {
    this.open()
    this.register(more)
    this.cluster.time.pass(20)
    return this
  }

  /** Sends a heartbeat and returns the reply. */
  heartbeat(more: Partial<Sent<'heartbeat'>> = {}): Received<'heartbeatReply'> | undefined {
    this.sendHeartbeat(more)
    this.cluster.time.pass(20)
    return this.last('heartbeatReply')
  }

  /** Forwards an admin request in this version, and returns the response or the error. */
  forward<Q, R>(api: Api<Q, R>, version: number, request: Q): { error: number; index: number; response: R | null } {
    this.send({
      kind: 'forward',
      requestId: 5,
      apiKey: api.key,
      apiVersion: version,
      clientId: 'test',
      principal: 'User:ANONYMOUS',
      body: encodeToBytes(api.request, version, request),
    })
    this.cluster.time.pass(20)
    const reply = this.last('forwardReply')
    if (reply === undefined) return { error: -2, index: -1, response: null }
    const response = reply.error === 0 ? decode(api.response, version, reply.body) : null
    return { error: reply.error, index: reply.index, response }
  }

  createTopic(name: string, replicas: readonly (readonly number[])[], configs: Record<string, string> = {}): void {
    this.forward(CreateTopicsApi, 7, {
      topics: [
        {
          name,
          numPartitions: -1,
          replicationFactor: -1,
          assignments: replicas.map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds })),
          configs: Object.entries(configs).map(([key, value]) => ({ name: key, value })),
        },
      ],
      timeoutMs: 1000,
      validateOnly: false,
    })
  }

  all<K extends ControllerFrame['kind']>(kind: K): Received<K>[] {
    return this.frames.filter((frame): frame is Received<K> => frame.kind === kind)
  }

  last<K extends ControllerFrame['kind']>(kind: K): Received<K> | undefined {
    return this.all(kind).at(-1)
  }

  private deliver(): void {
    for (const bytes of this.queue.splice(0)) {
      const frame = ControllerFrame.decode(bytes)
      this.frames.push(frame)
      this.follow(frame)
      if (frame.kind === 'handOver' && this.handsOver) this.cluster.time.after(100, () => this.handOver(frame))
    }
  }

  private handOver({ handovers }: Received<'handOver'>): void {
    const { image } = this.cluster.controller
    const items = handovers.map((handover) => {
      const { isr, partitionEpoch } = image.partition(handover.topicId, handover.partition) as PartitionImage
      const members = isr.map((brokerId) => ({ brokerId, brokerEpoch: image.brokers.get(brokerId)?.epoch ?? -1 }))
      return { ...handover, requestId: 1, partitionEpoch, isr: members, resignsTo: [] }
    })
    this.send({ kind: 'alterPartitions', brokerEpoch: this.epoch, items })
  }
}

export function uuidOf(n: number): string {
  return `${String(n).padStart(21, 'A')}A`
}
