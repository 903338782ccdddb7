import { type Disk, ErrorCode, randomUuid, readSmallFile, type Uuid, type World } from '@millrace/base'
import { MemoryLogger, SeededRandom } from '@millrace/runtime'
import { Hello } from '@millrace/rpc'
import {
  type PersistentFault,
  createFaultBudget,
  createNetwork,
  createSchedule,
  type DiskCopy,
  drive,
  type Incarnation,
  type Network,
  SimBucket,
  SimClock,
  type SimSchedule,
  VirtualMachine,
} from '@millrace/sim-world'
import { type Broker, type BrokerConfig, type BrokerStatus, createBroker, type Replica } from '../src/index.ts'
import type { BrokerReplica } from '../src/replicas/replica.ts'
import { batchOf, SETTINGS } from './cluster.ts'
import { FakeController } from './fake-controller.ts'
import { brokerConfig } from './broker-config.ts'

interface Machine {
  readonly id: number
  readonly hardware: VirtualMachine
  directoryId: Uuid
  broker: Broker | null
}

/** Brokers in virtual time, with a fake controller that the test drives. Runs are deterministic for a given seed. */
export class VirtualCluster {
  readonly random: SeededRandom
  readonly log = new MemoryLogger()
  readonly controller: FakeController
  readonly network: Network
  private readonly controllerIncarnation: ReturnType<SimSchedule['newIncarnation']>
  private readonly settings: Partial<BrokerConfig>
  private readonly schedule: SimSchedule
  private readonly machines: readonly Machine[]
  private readonly properties: BrokerConfig['properties']
  private starts = 0
  private simBucket: SimBucket | null = null
  /** Extra log directories, besides `/data`, for brokers that are started from now on. */
  moreLogDirs: BrokerConfig['logDirs'] = []

  constructor(
    seed: string,
    brokers: number,
    properties: BrokerConfig['properties'] = new Map(),
    settings: Partial<BrokerConfig> = SETTINGS,
  ) {
    const random = new SeededRandom(seed)
    const schedule = createSchedule(random.fork('schedule'))
    const network = createNetwork({ schedule, random: random.fork('network') })
    const incarnation = schedule.newIncarnation('c0')
    this.random = random
    this.network = network
    this.controllerIncarnation = incarnation
    this.settings = settings
    this.schedule = schedule
    this.properties = properties
    // In a single-broker cluster, the controller runs on the broker's machine and has no separate clock.
    const clock = brokers > 1 ? { clock: new SimClock(schedule) } : {}
    this.controller = new FakeController({
      name: 'c0',
      ...clock,
      network: { peers: (name) => network.peers(name, incarnation) },
    })
    const ids = Array.from({ length: brokers }, (_, at) => at + 1)
    const options = { brokers: ids, voters: ids, minInsyncReplicas: 1, failures: false, beyondRepair: false }
    const faultBudget = createFaultBudget(options)
    this.machines = ids.map((id) => {
      const parts = { schedule, network, random: random.fork(`disk ${id}`), node: id, faultBudget }
      return { id, hardware: new VirtualMachine(parts), directoryId: randomUuid(random), broker: null }
    })
    for (const id of ids) this.start(id)
  }

  /** The simulated bucket behind `remote.log.storage.url`. */
  get bucket(): SimBucket {
    return (this.simBucket ??= new SimBucket({ schedule: this.schedule, random: this.random.fork('bucket') }))
  }

  /** The IDs of the running brokers. */
  get running(): readonly number[] {
    return this.machines.filter(({ broker }) => broker !== null).map(({ id }) => id)
  }

  start(id: number): void {
    const machine = this.machine(id)
    const name = `b${id}`
    const world = machine.hardware.start({
      host: name,
      random: this.random.fork(`${name}#${++this.starts}`),
      log: this.log.child({ node: id }),
    })
    const openObjectStore = { value: () => this.bucket.store(machine.hardware.incarnation as Incarnation) }
    const broker = createBroker(Object.create(world, { openObjectStore }) as World, this.configOf(machine, world))
    machine.broker = broker
    const accept = (bytes: Uint8Array, ...rest: readonly unknown[]): ReturnType<Broker['accept']> =>
      broker.accept(Hello.decode(bytes), ...(rest as [never, never]))
    world.peers.listen({ host: name, port: 1 }, accept, () => broker.start(() => {}))
  }

  /** Kills a broker as SIGKILL would. The controller notices immediately. */
  kill(id: number): void {
    const machine = this.machine(id)
    if (machine.broker === null) return
    machine.hardware.kill()
    machine.broker = null
    this.controller.fence(id)
  }

  /** Performs a controlled shutdown of a broker. */
  async stop(id: number): Promise<void> {
    const { broker } = this.machine(id)
    if (broker !== null) await this.answer((answered) => broker.stop(answered))
    this.kill(id)
  }

  /** A snapshot of the broker's disk. */
  backup(id: number): DiskCopy {
    return this.machine(id).hardware.storage.copy() as DiskCopy
  }

  /** Replaces the disk of a stopped broker by an empty one. */
  wipe(id: number): void {
    const machine = this.machine(id)
    machine.hardware.storage.wipe()
    machine.directoryId = randomUuid(this.random)
  }

  /** Kills the controller as SIGKILL would, so that its port refuses connections. */
  killController(): void {
    this.schedule.end(this.controllerIncarnation)
  }

  /** Cuts or heals the links between a host and others, in both directions. */
  links(how: 'cut' | 'heal', host: string, others: readonly string[]): void {
    for (const other of others) {
      this.network[how](host, other)
      this.network[how](other, host)
    }
  }

  setPersistentFault(id: number, persistentFault: PersistentFault | null): void {
    this.machine(id).hardware.storage.setPersistentFault(persistentFault)
  }

  hardware(id: number): VirtualMachine {
    return this.machine(id).hardware
  }

  broker(id: number): Broker {
    const { broker } = this.machine(id)
    if (broker === null) throw new Error(`broker ${id} does not run`)
    return broker
  }

  /** Waits until all brokers serve, then creates a topic and waits for its replicas. */
  async topic(name: string, assignments: readonly (readonly number[])[]): Promise<void> {
    await this.until(() => this.running.every((id) => !this.broker(id).status().fenced))
    this.controller.createTopic(name, assignments)
    await this.pass(1_000)
  }

  named(id: number, topic: string, partition = 0): BrokerReplica {
    return this.broker(id).context.replicas.find(topic, partition) as BrokerReplica
  }

  /** Appends with acks=all, and advances time until the response arrives. */
  produce(id: number, topic: string, partition = 0): Promise<ErrorCode> {
    return this.answer((answered) => this.named(id, topic, partition).produced.append(batchOf(['a']), -1, answered))
  }

  replica(id: number, topicId: Uuid, partition: number): Replica | ErrorCode {
    const { broker } = this.machine(id)
    return broker?.context.replicas.findById(topicId, partition) ?? ErrorCode.BROKER_NOT_AVAILABLE
  }

  directories(id: number): BrokerStatus['directories'] {
    return this.machine(id).broker?.status().directories ?? []
  }

  async pass(ms: number): Promise<void> {
    await drive(this.schedule, { untilUs: this.schedule.nowUs + ms * 1000 })
    for (const { broker } of this.machines)
      for (const replica of broker?.inspection.replicas() ?? []) replica.checkInvariants()
  }

  /**
   * Simulates one event loop turn of a CPU-starved process that hosts this broker and the controller. It stalls for
   * `ms`, then handles only the events that became due.
   */
  async starve(id: number, ms: number): Promise<void> {
    this.machine(id).hardware.stall(ms * 1000)
    this.schedule.pause(this.controllerIncarnation)
    await this.pass(ms)
    this.schedule.resume(this.controllerIncarnation)
    await this.pass(0)
  }

  /** Advances time until the condition holds. Returns false if that takes more than a minute. */
  async until(condition: () => boolean): Promise<boolean> {
    const untilUs = this.schedule.nowUs + 60_000_000
    return (await drive(this.schedule, { untilUs, until: condition })) === 'until'
  }

  /** Advances time until `begin` has called its callback. */
  async answer<T>(begin: (answered: (value: T) => void) => void): Promise<T> {
    const answers: T[] = []
    begin((value) => void answers.push(value))
    if (!(await this.until(() => answers.length > 0))) throw new Error('no answer within a minute')
    return answers[0] as T
  }

  /** The partition directories in the log directory of a broker. */
  async dirs(id: number): Promise<readonly string[]> {
    return (await this.list(id, '/data')).filter(({ kind }) => kind === 'directory').map(({ name }) => name)
  }

  async list(id: number, path: string): Promise<readonly { readonly name: string; readonly kind: string }[]> {
    const incarnation = this.schedule.newIncarnation('look')
    const disk: Disk = this.machine(id).hardware.storage.disk(incarnation)
    const entries = await this.answer<readonly { readonly name: string; readonly kind: string }[]>((answered) =>
      disk.list(path, (_, found) => answered(found)),
    )
    this.schedule.end(incarnation)
    return entries
  }

  /** The content of all files below a path, as Latin-1 text. */
  async diskText(id: number, path = '/data'): Promise<string> {
    const incarnation = this.schedule.newIncarnation('look')
    const disk: Disk = this.machine(id).hardware.storage.disk(incarnation)
    const read = (file: string): Promise<string> =>
      this.answer((answered) =>
        readSmallFile(disk, file, (_, bytes) => answered(Buffer.from(bytes ?? []).toString('latin1')), 2 ** 26),
      )
    let text = ''
    for (const { name, kind } of await this.list(id, path))
      if (!name.startsWith('reserved-'))
        text += await (kind === 'directory' ? this.diskText(id, `${path}/${name}`) : read(`${path}/${name}`))
    this.schedule.end(incarnation)
    return text
  }

  private machine(id: number): Machine {
    return this.machines[id - 1] as Machine
  }

  private configOf({ id, directoryId }: Machine, world: World): BrokerConfig {
    return brokerConfig(id, {
      incarnationId: randomUuid(world.random),
      controllers: [{ id: 100, address: { host: 'c0', port: 1 } }],
      logDirs: [{ path: '/data', directoryId }, ...this.moreLogDirs],
      properties: this.properties,
      ...this.settings,
    })
  }
}
