import { type Clock, type Disk, ErrorCode, type IoError, randomUuid, type World } from '@millrace/base'
import {
  DirectNetwork,
  MemoryDisk,
  MemoryLogger,
  memoryWorld,
  type KillableWorld,
  killableWorld,
  SeededRandom,
  SystemClock,
} from '@millrace/runtime'
import { type BatchOptions, encodeBatch, readRecords, splitBatches } from '@millrace/records'
import { Hello } from '@millrace/rpc'
import type { LogSlice } from '@millrace/storage'
import { type Broker, type BrokerConfig, createBroker, type Replica } from '../src/index.ts'
import { logOf } from './contents.ts'
import { FakeController } from './fake-controller.ts'
import { type Faults, faultyDisk, noFaults } from './faulty-disk.ts'
import { brokerConfig } from './broker-config.ts'

export const SETTINGS = {
  heartbeatMs: 40,
  sessionTimeoutMs: 2_000,
  replicaLagTimeMaxMs: 1_000,
  controlledShutdownTimeoutMs: 1_500,
}

/**
 * Settings with a short session timeout, so that a broker notices a one-second process pause or controller outage. They
 * are not the default in tests, because any process can stall that long on a busy machine.
 */
export const ATTENTIVE = { sessionTimeoutMs: SETTINGS.sessionTimeoutMs }

/** A system clock that a test can move forward, to simulate a process pause. */
export class JumpingClock implements Clock {
  private readonly inner = new SystemClock()
  private aheadUs = 0

  monotonicUs(): number {
    return this.inner.monotonicUs() + this.aheadUs
  }

  wallMs(): number {
    return this.inner.wallMs() + Math.floor(this.aheadUs / 1000)
  }

  jump(ms: number): void {
    this.aheadUs += ms * 1000
  }
}

export interface Produced {
  readonly error: ErrorCode
  readonly baseOffset: number
  readonly logStart: number
  readonly logAppendTimeMs: number
}

/** One broker of a test, which can be stopped, killed and started again. */
export class TestBroker {
  readonly id: number
  readonly name: string
  readonly clock = new JumpingClock()
  disk: Disk
  directoryId: string
  log = new MemoryLogger()
  faults = noFaults()
  broker: Broker | null = null
  config: BrokerConfig | null = null
  world: World | null = null
  fatal: string | null = null
  private killable: KillableWorld | null = null
  private readonly cluster: Cluster

  constructor(cluster: Cluster, id: number) {
    this.cluster = cluster
    this.id = id
    this.name = `b${id}`
    this.disk = new MemoryDisk({ clock: this.clock })
    this.directoryId = randomUuid(cluster.random)
  }

  get running(): Broker {
    if (this.broker === null) throw new Error(`${this.name} does not run`)
    return this.broker
  }

  /** Starts the broker, and resolves once it is ready for requests. */
  start(change: Partial<BrokerConfig> = {}, faults: Partial<Faults> = {}): Promise<void> {
    const { cluster } = this
    this.faults = { ...noFaults(), ...faults }
    this.log = new MemoryLogger()
    this.killable = killableWorld(
      memoryWorld({
        name: this.name,
        seed: `${cluster.seed}/${cluster.incarnations++}`,
        network: cluster.network,
        disk: faultyDisk(this.disk, this.faults),
        log: this.log,
        clock: this.clock,
        fatal: (code) => {
          this.fatal = code
          this.kill()
        },
      }),
    )
    const { world } = this.killable
    this.world = world
    this.config = { ...this.configOf(world), ...change }
    const broker = createBroker(world, this.config)
    this.broker = broker
    return new Promise((resolve, reject) => {
      world.peers.listen(
        { host: this.name, port: 1 },
        (bytes, lane, stream) => broker.accept(Hello.decode(bytes), lane, stream),
        () => broker.start((error) => (error === null ? resolve() : reject(error))),
      )
    })
  }

  /** Like SIGKILL: nothing is written or sent any more. */
  kill(): void {
    this.killable?.die()
    this.cluster.network.kill(this.name)
    this.broker = null
  }

  stop(): Promise<void> {
    const { running } = this
    return new Promise((resolve, reject) => {
      running.stop((error: IoError | null) => {
        this.kill()
        if (error === null) resolve()
        else reject(error)
      })
    })
  }

  /** Replaces the disk with an empty one, which has another directory id. */
  wipe(): void {
    this.disk = new MemoryDisk({ clock: this.clock })
    this.directoryId = randomUuid(this.cluster.random)
  }

  replica(topic: string, partition = 0): Replica {
    const found = this.running.context.replicas.find(topic, partition)
    if (typeof found === 'number') throw new Error(`${this.name} has no ${topic}-${partition}: ${found}`)
    return found
  }

  append(topic: string, batch: Uint8Array, acks: 0 | 1 | -1 = -1, partition = 0): Promise<Produced> {
    const found = this.running.context.replicas.find(topic, partition)
    if (typeof found === 'number')
      return Promise.resolve({ error: found, baseOffset: -1, logStart: -1, logAppendTimeMs: -1 })
    return new Promise((resolve) => {
      let called = 0
      found.produced.append(batch, acks, (error, baseOffset, logStart, logAppendTimeMs) => {
        if (++called > 1) throw new Error('answered twice')
        resolve({ error, baseOffset, logStart, logAppendTimeMs })
      })
      if (called > 0) throw new Error('answered inside the call')
    })
  }

  produce(topic: string, values: readonly string[], acks: 0 | 1 | -1 = -1, partition = 0): Promise<Produced> {
    return this.append(topic, batchOf(values), acks, partition)
  }

  /** Reads the record values from offset `from` up to the high watermark, as a consumer would. */
  async read(topic: string, from = 0, partition = 0): Promise<string[]> {
    const values: string[] = []
    for (let offset = from; ;) {
      const replica = this.replica(topic, partition)
      const limits = { maxBytes: 1 << 20, currentLeaderEpoch: -1, isolation: 0 } as const
      const state = replica.fetchState(offset, limits)
      if (state.error !== ErrorCode.NONE) throw new Error(`fetch at ${offset}: ${state.error}`)
      if (state.availableBytes === 0) return values
      const slice = await new Promise<LogSlice>((resolve, reject) => {
        const now = replica.read(offset, limits, (error, late) => (error === null ? resolve(late) : reject(error)))
        if (now !== null) resolve(now)
      })
      for (const part of slice.parts)
        for (const batch of splitBatches(part))
          for (const record of readRecords(batch, 0))
            if (record.offset >= from) values.push(new TextDecoder().decode(record.value ?? new Uint8Array()))
      offset = slice.nextOffset
    }
  }

  private configOf(world: World): BrokerConfig {
    const address = { host: this.name, port: 9 }
    return brokerConfig(this.id, {
      incarnationId: randomUuid(world.random),
      listeners: [{ name: 'PLAINTEXT', bind: address, advertised: address, securityProtocol: 'PLAINTEXT' }],
      controllers: this.cluster.controllers.map(({ name }, at) => ({ id: 100 + at, address: { host: name, port: 1 } })),
      logDirs: [{ path: '/data', directoryId: this.directoryId }],
      ...SETTINGS,
      sessionTimeoutMs: 60_000,
      ...this.cluster.settings,
    })
  }
}

/** Several brokers in one process, with a controller that the test controls. */
export class Cluster implements AsyncDisposable {
  readonly network = new DirectNetwork()
  readonly random: SeededRandom
  readonly controllers: FakeController[]
  readonly brokers: TestBroker[] = []
  readonly settings: Partial<BrokerConfig>
  readonly seed: string
  incarnations = 0

  constructor(seed: string, brokers: number, settings: Partial<BrokerConfig> = {}) {
    this.seed = seed
    this.settings = settings
    this.random = new SeededRandom(seed)
    this.controllers = [new FakeController({ name: 'c0', network: this.network })]
    for (let id = 1; id <= brokers; id++) this.brokers.push(new TestBroker(this, id))
  }

  get controller(): FakeController {
    return this.controllers[0] as FakeController
  }

  broker(id: number): TestBroker {
    return this.brokers[id - 1] as TestBroker
  }

  static async started(seed: string, brokers: number, settings: Partial<BrokerConfig> = {}): Promise<Cluster> {
    const cluster = new Cluster(seed, brokers, settings)
    await Promise.all(cluster.brokers.map((broker) => broker.start()))
    return cluster
  }

  /** The leader, as the controller knows it. */
  leader(topic: string, partition = 0): TestBroker {
    return this.broker(this.controller.partition(topic, partition).leader)
  }

  /** Creates a topic with one partition, and waits until all replicas serve it. */
  async topic(
    name: string,
    replicas: readonly number[],
    configs: Readonly<Record<string, string>> = {},
  ): Promise<string> {
    const id = this.controller.createTopic(name, [replicas], configs)
    for (const broker of replicas) await eventually(() => void this.broker(broker).replica(name))
    await eventually(() => {
      if (
        this.broker(replicas[0] as number)
          .replica(name)
          .latestOffset(-1, 0).error !== ErrorCode.NONE
      )
        throw new Error(`${name} has no leader yet`)
    })
    return id
  }

  /**
   * Waits until one of broker 1's disk operations is blocked in `held`. Then deletes and recreates the topic, and
   * unblocks the operations.
   */
  async createAgain(topic: string, held: (() => void)[]): Promise<void> {
    const { running, faults } = this.broker(1)
    await eventually(() => {
      if (held.length === 0) throw new Error('the broker is not busy')
    })
    this.controller.deleteTopic(topic)
    const id = this.controller.createTopic(topic, [[1]])
    await eventually(() => {
      if (running.context.image.topicByName(topic)?.id !== id) throw new Error('the broker does not know the new topic')
    })
    Object.assign(faults, { held: null, repairs: null })
    for (const run of held) run()
  }

  async isr(topic: string, expected: readonly number[]): Promise<void> {
    await eventually(() => {
      const isr = inOrder(this.controller.partition(topic).isr)
      if (isr !== inOrder(expected)) throw new Error(`the ISR of ${topic} is ${isr}`)
    })
  }

  /**
   * Makes broker 2 the leader of `t` and reconnects broker 1, which truncates its divergent record. Broker 1's disk
   * writes are held until the returned function is called.
   */
  async truncateHeld(): Promise<() => void> {
    const { faults } = this.broker(1)
    const held: (() => void)[] = []
    faults.held = held
    this.controller.force('t', { leader: 2 })
    this.network.heal('b1', 'b2')
    await eventually(() => {
      if (logOf(this.broker(1), 't').endOffset !== 1) throw new Error('broker 1 still has its own record')
    })
    return () => {
      faults.held = null
      for (const go of held) go()
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const broker of this.brokers) if (broker.broker !== null) broker.kill()
  }
}

function inOrder(ids: readonly number[]): string {
  return [...ids].sort((a, b) => a - b).join()
}

export function batchOf(values: readonly string[], timestamp = 1_700_000_000_000, options?: BatchOptions): Uint8Array {
  return encodeBatch(
    values.map((value) => ({ timestamp, key: null, value: new TextEncoder().encode(value) })),
    options,
  )
}

export function bigBatch(bytes: number): Uint8Array {
  return encodeBatch([{ timestamp: 1_700_000_000_000, key: null, value: new Uint8Array(bytes) }])
}

export const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms))

/**
 * Retries `attempt` until it stops throwing. `withinMs` is converted to a number of attempts, so that a busy machine
 * gets as many attempts as an idle one.
 */
export async function eventually<T>(attempt: () => T | Promise<T>, withinMs = 8_000): Promise<T> {
  for (let left = withinMs / 5; ; left--) {
    try {
      return await attempt()
    } catch (error) {
      if (left <= 0) throw error
      await sleep(5)
    }
  }
}
