import type { ClientClock } from '@millrace/client/internal'
import { Draw } from '@millrace/base'
import type { Operation } from '@millrace/history-checker'
import { SimClock } from '@millrace/sim-world'
import { type SimEnv, type WorkloadContext, SimClient } from '../workload/client.ts'
import type { Workload } from '../workload/types.ts'
import { Administrator, type AdminRequest } from '../workload/administrator.ts'
import { Elector } from '../workload/elector.ts'
import { drawRates, type WorkloadOptions } from '../workload/shape.ts'
import { ClientProcess } from '../workload/programs/client-process.ts'
import { type TopicOptions, UserClient } from './user-client.ts'

/**
 * A process on a machine of its own that uses the real client (`@millrace/client`). Its clocks and timers are virtual.
 */
export type SimulatedProcess = Pick<
  ClientProcess,
  'name' | 'client' | 'run' | 'sleep' | 'kill' | 'disconnect' | 'left' | keyof ClientClock
>

/** The simulated cluster for a user's workload. All times are virtual. Every call is retried until it succeeds. */
export interface SimulatedCluster {
  createTopic(name: string, options?: Partial<TopicOptions>): Promise<void>
  /**
   * Sends with acks=all, and resolves with the offset when it is acknowledged. The value may be in the log twice, as
   * with any producer that retries without idempotence.
   */
  send(topic: string, partition: number, value: string): Promise<number>
  /** Reads the values of a partition from an offset up to the high watermark. The default offset is 0. */
  read(topic: string, partition: number, from?: number): Promise<string[]>
  /** Waits for virtual milliseconds. */
  sleep(ms: number): Promise<void>
  /** Starts a process. Its name must be unique in the run. */
  startProcess(name: string): SimulatedProcess
  /** Resolves when the faults have ended and the cluster has recovered. */
  readonly healed: Promise<void>
  /** The warnings and errors that the nodes have logged so far. */
  readonly warnings: ReadonlySet<string>
}

/** The number of connection IDs reserved for each client, which is more than any client uses. */
const CONNECTIONS_OF_A_CLIENT = 100_000

export interface UserLoadDeps {
  readonly env: SimEnv
  readonly options: Pick<WorkloadOptions, 'bootstrap' | 'onOperationEnded'>
  readonly brokers: number
  readonly run: (cluster: SimulatedCluster) => Promise<void>
  readonly failed: (cause: unknown) => void
}

/**
 * Runs a user's workload in place of the simulator's built-in clients. The usual history checks apply to the workload's
 * operations.
 */
export class UserWorkload implements Workload, WorkloadContext, SimulatedCluster {
  readonly env: SimEnv
  readonly bootstrap
  readonly epochMs = new SimClock({ nowUs: 0 }).wallMs()
  readonly rates
  readonly topics = []
  readonly quiet = false
  readonly history: Operation[] = []
  readonly ledger = null
  readonly recurring = null
  readonly healed: Promise<void>
  readonly warnings = new Set<string>()
  progress = 0
  private readonly deps: UserLoadDeps
  private readonly client: UserClient
  private operators = 0
  private over = false
  private waiting: (() => void) | null = null
  private heal: () => void = () => undefined

  constructor(deps: UserLoadDeps) {
    const { env, options } = deps
    this.deps = deps
    this.env = env
    this.bootstrap = options.bootstrap
    const random = env.random.fork('user')
    this.rates = { ...drawRates(new Draw(random.fork('rates'))), requestTimeoutUs: 3_000_000 }
    this.healed = new Promise((resolve) => (this.heal = resolve))
    this.client = new UserClient(new SimClient(this, { host: 'user', name: 'user', random, firstConnection: 0 }))
  }

  start(): void {
    this.deps.run(this).then(
      () => this.finish(),
      (cause: unknown) => {
        this.deps.failed(cause)
        this.finish()
      },
    )
  }

  quiesce(done: () => void): void {
    this.heal()
    if (this.over) done()
    else this.waiting = done
  }

  readAll(done: () => void): void {
    done()
  }

  warned(text: string): void {
    this.warnings.add(text)
  }

  lagging(): null {
    return null
  }

  elect(topic: string, partition: number): void {
    const client = this.newOperator()
    client.begin(new Elector(client, topic, partition))
  }

  operate(next: () => AdminRequest | null): void {
    const client = this.newOperator()
    client.begin(new Administrator(client, next))
  }

  private newOperator(): SimClient {
    const name = `operator.${++this.operators}`
    const random = this.env.random.fork(name)
    const firstConnection = this.operators * CONNECTIONS_OF_A_CLIENT
    return new SimClient(this, { host: 'operator', name, random, firstConnection })
  }

  begun(operation: Operation): void {
    this.history.push(operation)
  }

  ended(operation: Operation): void {
    this.progress++
    this.deps.options.onOperationEnded?.(operation)
  }

  createTopic(name: string, options: Partial<TopicOptions> = {}): Promise<void> {
    const { partitions = 1, replicas = Math.min(3, this.deps.brokers) } = options
    return this.client.createTopic(name, {
      partitions,
      replicas,
      minInSync: options.minInSync ?? Math.max(1, replicas - 1),
    })
  }

  send(topic: string, partition: number, value: string): Promise<number> {
    return this.client.send(topic, partition, value)
  }

  read(topic: string, partition: number, from = 0): Promise<string[]> {
    return this.client.read(topic, partition, from)
  }

  sleep(ms: number): Promise<void> {
    return this.client.sleep(ms)
  }

  startProcess(name: string): SimulatedProcess {
    const { env, bootstrap, epochMs } = this
    const ignore = (): void => undefined
    return new ClientProcess({
      env,
      bootstrap,
      epochMs,
      host: name,
      name,
      errorsPer1000: () => 0,
      trace: ignore,
      connecting: ignore,
    })
  }

  private finish(): void {
    this.over = true
    this.waiting?.()
  }
}
